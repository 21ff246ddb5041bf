"""What goes on elsewhere in a domain, and what a node has to do with it."""
import resource

from support import ros, system
from support.case import case
from support.ros import Inbox, Int32


@case()
def changes_elsewhere_wake_no_idle_node(t):
    changes = 2000

    def idle(me, k):
        ros.start(f"idle{k}")
        keep = Inbox(Int32, f"own{k}")
        me.tell("up")
        ros.spin_for_ever()
        return keep

    def churner(me):
        node = ros.start("churner")
        me.tell("up")
        me.hear()
        for k in range(changes // 2):
            node.destroy_publisher(ros.publisher(Int32, f"other{k}"))
        keep = ros.publisher(Int32, "last")
        me.tell("done")
        me.hear()
        return keep

    def watcher(me):
        node = ros.start("watcher")
        me.tell("up")
        me.hear()
        return ros.until(lambda: [name for name, _ in node.get_topic_names_and_types() if name.startswith(("/other", "/last"))] == ["/last"])
    sleepers = [t.fork(idle, k) for k in range(10)]
    c, w = t.fork(churner), t.fork(watcher)
    for a in (*sleepers, c, w):
        a.expect()
    for a in sleepers:
        system.until_asleep(a.pid)
    before = [system.cost(a.pid)[1] for a in sleepers]
    t.equal(c.ask(), "done", "the churner")
    woken = [system.cost(a.pid)[1] - b for a, b in zip(sleepers, before)]
    t.check(w.ask(), "who asks for the graph does not see its final state")
    if ros.is_shoal():
        t.check(max(woken) <= changes // 20, f"wake-ups of the idle nodes: {woken}")
    t.note(f"{changes} changes; the idle nodes woke {min(woken)} to {max(woken)} times")


@case(shm="64m")
def a_process_with_little_memory_works_or_is_told_which_limit_to_raise(t):
    def talker(me, kind, room):
        if kind is not None:
            limit = room + (address_space() if kind == resource.RLIMIT_AS else 0)
            resource.setrlimit(kind, (limit, limit))
        ros.start("talker")
        publish = ros.numbers("small", ros.latched(5))
        publish(1)
        me.tell("up")
        me.hear()

    def listener(me):
        ros.start("listener")
        return Inbox(Int32, "small", ros.latched(5)).collect(1)

    def trial(kind=None, room=0):
        a = t.fork(talker, kind, room)
        try:
            a.expect()
            return t.fork(listener).result()
        except Exception as e:
            return f"{e} (exit {a.exit_code()})"
        finally:
            a.kill()
    t.equal(trial(resource.RLIMIT_MEMLOCK, 0), [1], "without locked memory, the listener got")
    t.equal(trial(resource.RLIMIT_AS, 2 << 30), [1], "with 2 GiB more of address space, the listener got")
    narrow = trial(resource.RLIMIT_AS, 16 << 20)
    t.check("ulimit -v" in narrow and "(exit 1)" in narrow or not ros.is_shoal(), f"with 16 MiB more: {narrow}")
    system.resize_shm("1m")
    tiny = trial()
    t.check(tiny == [1] or "bytes" in tiny and "(exit 1)" in tiny or not ros.is_shoal(), f"with 1 MiB of shared memory: {tiny}")
    t.note(f"16 MiB of address space: {narrow[:200]}; 1 MiB of shared memory: {tiny}")


def address_space():
    with open("/proc/self/statm") as f:
        return int(f.read().split()[0]) * resource.getpagesize()
