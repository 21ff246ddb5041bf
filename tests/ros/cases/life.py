"""Processes that die, freeze, fork, share a PID; idle cost."""
import itertools
import os
import random
import signal
import time

import rclpy

from support import ros, system
from support.process import ProcessError
from support.case import IS_LONG, Skip, case, scaled
from support.ros import EmptySrv, Inbox, Int32, String
from support.target import at_most
from support.timing import PATIENCE


@case(timed=True)
def a_process_killed_anywhere_never_blocks_the_next(t):
    def churn(me):
        node = ros.start(f"churn{os.getpid()}")
        me.tell("churning")
        while True:
            extra = ros.make_node("extra")
            publish = ros.numbers("x", ros.latched(3), node=extra)
            publish(1)
            inbox = Inbox(Int32, "x", ros.latched(3), node=extra)
            inbox.take_all()
            extra.create_service(EmptySrv, "s", lambda q, r: r)
            node.create_client(EmptySrv, "s").destroy()
            extra.destroy_node()

    def probe(me, name):
        node = ros.start(name)
        return name in node.get_node_names()
    worst = 0
    for k in t.rounds(100, 15):
        victims = [t.fork(churn, name="churn") for _ in range(2)]
        for v in victims:
            v.expect()
        time.sleep(t.random.uniform(0, 0.03))
        for v in victims:
            v.signal(signal.SIGKILL)
        start = time.monotonic()
        p = t.fork(probe, f"probe{k}")
        t.check(p.result(), f"round {k}: the new node does not see itself")
        t.equal(p.exit_code(), 0, f"round {k}: exit of the new node")
        worst = max(worst, time.monotonic() - start)
        for v in victims:
            v.kill()
    t.target(worst, at_most(3), f"{k + 1} rounds, slowest {worst:.2f} s")


@case(shm="4g")
def equal_pids_in_two_pid_namespaces_talk_and_stay(t):
    count = 150

    def talker(me):
        ros.start("talker")
        publish = ros.numbers("data", ros.qos(500))
        own = ros.numbers("ids")
        me.tell(os.getpid())
        if not ros.matched(publish.publisher):
            return "never matched"
        for i in range(count):
            if i % 10 == 0:
                me.hear()
            publish(i)
        me.tell("sent")
        me.hear()
        own(0)

    def listener(me):
        ros.start("listener")
        inbox = Inbox(Int32, "data", ros.qos(500))
        own = ros.numbers("ids")
        me.tell(os.getpid())
        me.tell(inbox.collect(count))
        me.hear()
        own(0)

    def visitor(me):
        return len(ros.start("visitor").get_node_names())

    def look(me):
        node = ros.start("look")
        infos = lambda: node.get_publishers_info_by_topic("/ids")  # noqa: E731
        ros.until(lambda: len(infos()) == 2)
        return sorted(node.get_node_names()), len({bytes(i.endpoint_gid) for i in infos()})
    b = t.fork(listener, pid_namespace=True)
    pids = [b.expect()]
    a = t.fork(talker, pid_namespace=True)
    pids.append(a.expect())
    t.equal(pids, [1, 1], "the PIDs")
    for _ in range(15):
        t.fork(visitor).exit_code()
        a.tell("ten more")
    t.equal(a.expect(), "sent", "the talker")
    t.equal(b.expect(), list(range(count)), "the listener got")
    names, ids = t.fork(look).result()
    t.check({"talker", "listener"} <= set(names), f"listed: {names}")
    t.equal(ids, 2, "different GIDs")
    t.note(f"{count} samples between two processes of PID 1, 15 visitors from outside")


@case()
def a_frozen_subscriber_holds_nobody_up(t):
    t.need_shared_memory(20)

    def frozen(me):
        ros.start("frozen")
        inbox = Inbox(String, "flow", ros.qos(5))
        me.tell("listening")
        me.hear()
        return inbox.take_all()

    def talker(me):
        ros.start("talker")
        p = ros.publisher(String, "flow", ros.qos(5))
        ros.matched(p, 2)
        me.tell("matched")
        me.hear()
        before = system.sleeps()
        for i in range(2000):
            p.publish(String(data=f"{i:06d}" + "x" * 5000))
        me.tell(system.sleeps() - before)
        me.hear()

    def listener(me):
        ros.start("listener")
        inbox = Inbox(String, "flow", ros.qos(2500), value=lambda m: int(m.data[:6]))
        me.tell("listening")
        return inbox.collect(2000)
    f, b = t.fork(frozen), t.fork(listener)
    f.expect(), b.expect()
    a = t.fork(talker)
    a.expect()
    f.stop()
    sleeps = a.ask()
    t.equal(b.result(), list(range(2000)), "the live listener got")
    f.resume()
    t.equal([int(x[:6]) for x in f.ask()], list(range(1995, 2000)), "the frozen one finds the newest of its depth")
    # Whoever waits for a reader sleeps. A page that the kernel has to look for may be a sleep, too, now and then.
    t.check(sleeps <= 20, f"the talker slept {sleeps} times in 2000 publishes")
    t.note(f"2000 publishes beside a stopped reader, slept {sleeps} times")


@case()
def signals_end_a_node_that_waits(t):
    def body(kind):
        node = ros._node
        if kind == "silent subscription":
            keep = Inbox(Int32, "silent")
        elif kind == "call without a server":
            keep = node.create_client(EmptySrv, "nobody").call_async(EmptySrv.Request())
        elif kind == "latched publisher":
            keep = ros.numbers("lat", ros.latched())
            keep(1)
        else:
            keep = None
        return keep

    def waiter(me, kind):
        ros.start("waiter")
        keep = body(kind)
        try:
            me.tell("waiting")
            rclpy.spin(ros._node, ros._executor)
        except (KeyboardInterrupt, rclpy.executors.ExternalShutdownException):
            pass
        # rclpy's signal thread may still walk the guard conditions that the teardown frees (a crash on any RMW, when
        # it is delayed in between), so the teardown begins when everyone has seen the wait end.
        me.tell("ended")
        me.hear()
        return keep is None
    slowest, again, early, ends = 0, {signal.SIGINT: 0, signal.SIGTERM: 0}, 0, 0
    kinds = ("nothing", "silent subscription", "call without a server", "latched publisher")
    for k in t.rounds(6, 2):
        waiters = [(kind, s, t.fork(waiter, kind)) for kind in kinds for s in (signal.SIGINT, signal.SIGTERM)]
        for _, _, w in waiters:
            w.expect()
        for _, _, w in waiters:
            system.until_asleep(w.pid)  # in its wait; a signal before it is the easier case
        for kind, s, w in waiters:
            start = time.monotonic()
            w.signal(s)
            try:
                w.expect()
            except TimeoutError:
                again[s] += 1
                w.signal(s)
                w.expect()
            except ProcessError:
                pass  # judged by its exit below
            ends += 1
            slowest = max(slowest, time.monotonic() - start)
        for kind, s, w in waiters:
            code = w.leave()
            if code in (1, 3) and any(text in w.errors() for text in ("context", "rcl_shutdown already called")):
                early += 1  # rclpy raises when its own shutdown overtakes a wait that is being set up; the node ends
            else:
                t.check(code in (0, 130, -2, -15), f"{kind}: {s.name} gave {code}")
            w.kill()
    t.equal(again[signal.SIGINT], 0, "ends that needed SIGINT twice")
    # rclpy's deferred handling of SIGTERM can miss a spin (`cargo xtask cases --control`), which has to end all the same.
    late = again[signal.SIGTERM]
    t.check(late == 0 or not ros.is_shoal(), f"{late} of {ends // 2} needed SIGTERM twice")
    t.note(f"{ends} ends, slowest {slowest:.2f} s, {late} asked twice by SIGTERM, {early} with an error of rclpy's")


@case()
def a_clean_end_leaves_nothing_in_shared_memory(t):
    def node(me, k):
        ros.start(f"n{k}", start_parameter_services=True)
        publish = ros.numbers("lat", ros.latched(3))
        publish(k)
        inbox = Inbox(Int32, "lat", ros.latched(3))
        inbox.take_all()
        me.tell("up")
        me.hear()
    if not ros.is_shoal():
        raise Skip("about the plugin's own folder")
    everyone = [t.fork(node, k) for k in range(6)]
    for n in everyone:
        n.expect()
    files, size = system.used(t.shm)
    t.check(files > 0, "six nodes use no file in SHOAL_DIR: the case looks in the wrong place")
    for n in everyone[:3]:
        n.kill()
    for n in everyone[3:]:
        t.equal(n.leave(), 0, "exit")
    left, _ = system.used(t.shm)
    t.equal(left, 0, "files after three kills and three clean ends, the last one clean")
    t.note(f"6 nodes: {files} files, {size >> 10} KiB; afterwards none")


@case()
def crashes_do_not_fill_shared_memory(t):
    def victim(me, k):
        ros.start(f"victim{k}")
        p = ros.publisher(String, "ballast", ros.latched(1))
        p.publish(String(data="x" * 1_000_000))
        inbox = Inbox(Int32, "other")
        me.tell(inbox is not None)
        me.hear()

    def stayer(me):
        ros.start("stayer")
        me.tell("up")
        me.hear()
    s = t.fork(stayer)
    s.expect()
    before = system.used(t.shm)
    for k in t.rounds(60, 10):
        v = t.fork(victim, k, name="victim")
        v.expect()
        v.kill()
    # A domain is looked over for the dead by who comes and who goes, but at most once in 100 ms, which the life of a
    # node may be shorter than.
    end = time.monotonic() + PATIENCE
    for visitors in itertools.count(1):
        t.fork(stayer, name="clean").leave()
        after = system.used(t.shm)
        clear = after[1] - before[1] < 3 << 20 and after[0] - before[0] <= 4
        if clear or not ros.is_shoal() or time.monotonic() > end:
            break
    if ros.is_shoal():
        t.check(clear, f"files {before[0]} -> {after[0]}, bytes {before[1] >> 10} -> {after[1] >> 10} KiB")
    t.note(f"{k + 1} crashes, {visitors} visitors: files {before[0]} -> {after[0]}, {before[1] >> 10} -> {after[1] >> 10} KiB")


@case(timed=True, cores=0.2)
def an_idle_node_makes_no_wake_ups(t):
    def idle(me, kind):
        node = ros.start("idle_" + kind.replace(" ", "_"), start_parameter_services=kind == "everything")
        keep = []
        if kind in ("subscription whose publisher died", "everything"):
            keep.append(Inbox(Int32, "dead", ros.latched(3)))
        if kind in ("client whose server died", "everything"):
            c = node.create_client(EmptySrv, "dead_srv")
            c.wait_for_service(PATIENCE)
            keep.append((c, c.call_async(EmptySrv.Request())))
        if kind in ("latched publisher", "everything"):
            keep.append(ros.numbers("lat", ros.latched()))
            keep[-1](1)
        me.tell("up")
        ros.spin_for_ever()

    def victim(me):
        node = ros.start("victim")
        publish = ros.numbers("dead", ros.latched(3))
        node.create_service(EmptySrv, "dead_srv", lambda q, r: r)
        publish(1)
        me.tell("up")
        me.hear()
    v = t.fork(victim)
    v.expect()
    kinds = ("node alone", "latched publisher", "subscription whose publisher died", "client whose server died", "everything")
    everyone = {kind: t.fork(idle, kind) for kind in kinds}
    for a in everyone.values():
        a.expect()
    v.kill()
    for a in everyone.values():
        system.until_asleep(a.pid)
    start = time.monotonic()
    before = {k: system.cost(a.pid) for k, a in everyone.items()}
    time.sleep(8 if IS_LONG else 4)
    figures = []
    for kind, a in everyone.items():
        t.check(a.alive(), f"{kind}: died")
        cpu, wakes = (x - y for x, y in zip(system.cost(a.pid), before[kind]))
        seconds = round(time.monotonic() - start, 1)
        figures.append(f"{kind} {wakes}")
        if ros.is_shoal():
            for thread in os.listdir(f"/proc/{a.pid}/task"):
                system.wait_for_state(thread, "S")
            # A busy machine can only make periodic wake-ups rarer.
            t.check(wakes <= 6 * seconds, f"{kind}: {wakes} wake-ups in {seconds} s")
            t.target(cpu, at_most(0.02 * seconds), f"{kind}: {cpu:.2f} s of CPU in {seconds} s")
    t.note(f"wake-ups in {seconds} s: " + ", ".join(figures))


@case()
def forks_after_init_harm_neither_side(t):
    def parent(me):
        ros.start("parent")
        kept = ros.publisher(String, "kept", ros.latched())
        kept.publish(String(data="kept"))
        live = ros.numbers("live", ros.qos(500))
        ids = ros.publisher(Int32, "ids")
        ros.keep_spinning()
        ros.matched(live.publisher)
        codes = []
        for k in range(9):
            pid = os.fork()
            if pid == 0:
                os._exit(child(k % 3))
            codes.append(reap(pid))
            live(k)
        me.tell(codes)
        me.hear()
        return ids is not None

    def child(kind):
        try:
            if kind == 1:  # Python's own part of an ordinary end
                import gc
                ros._node, ros._executor = None, None
                gc.collect()
            if kind == 2:
                return own_context()
            return 0
        except BaseException:
            import traceback
            traceback.print_exc()
            return 9

    def own_context():
        context = rclpy.Context()
        rclpy.init(context=context, signal_handler_options=rclpy.signals.SignalHandlerOptions.NO)
        node = ros.make_node(f"child{os.getpid()}", context=context)
        publish = ros.numbers("from_child", ros.qos(50), node=node)
        ids = ros.publisher(Int32, "ids", node=node)
        if not ros.matched(publish.publisher):
            return 5
        publish(1)
        gids = lambda: [bytes(i.endpoint_gid) for i in node.get_publishers_info_by_topic("/ids")]  # noqa: E731
        ros.until(lambda: len(gids()) >= 2)
        got = gids()
        node.destroy_node()
        rclpy.shutdown(context=context)
        return 0 if len(got) == len(set(got)) == 2 and ids is not None else 6

    def reap(pid):
        end = time.monotonic() + PATIENCE
        while time.monotonic() < end:
            done, status = os.waitpid(pid, os.WNOHANG)
            if done:
                return os.waitstatus_to_exitcode(status)
            time.sleep(0.005)
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
        return "hung"

    def watcher(me):
        ros.start("watcher")
        live, children = Inbox(Int32, "live", ros.qos(500)), Inbox(Int32, "from_child", ros.qos(500))
        me.tell("watching")
        return live.collect(9), len(children.collect(3))

    def late(me):
        node = ros.start("late")
        return Inbox(String, "kept", ros.latched()).collect(1), "parent" in node.get_node_names()
    w = t.fork(watcher)
    w.expect()
    p = t.fork(parent)
    t.equal(p.expect(), [0] * 9, "ends of the children (_exit, collected, with a context of its own)")
    t.equal(w.result(), (list(range(9)), 3), "live samples, and samples from children")
    t.equal(t.fork(late).result(), (["kept"], True), "the parent's latched sample and its name afterwards")
    t.note("9 forks")


@case()
def create_and_destroy_while_another_thread_spins(t):
    depth, received = 1000, system.shared_numbers(1)

    def churner(me):
        node = ros.start("churner")
        inbox = Inbox(Int32, "canary", ros.qos(depth))
        spinner = ros.keep_spinning()
        me.tell("up")
        n = 0
        rng = random.Random(3)
        while n < scaled(7000) or not inbox.got:
            received[0] = len(inbox.got)
            made = [ros.publisher(Int32, "tmp"), node.create_subscription(Int32, "tmp", lambda m: None, 10),
                    node.create_service(EmptySrv, "tmp_s", lambda q, r: r), node.create_client(EmptySrv, "tmp_s")]
            time.sleep(rng.uniform(0, 0.001))
            node.destroy_publisher(made[0])
            node.destroy_subscription(made[1])
            node.destroy_service(made[2])
            node.destroy_client(made[3])
            n += 1
        me.tell(n)
        want = me.hear()
        ros.until(lambda: len(inbox.got) >= want)
        # InvalidHandle is rclpy's own race between its wait and a destroyed entity, on any RMW; the spin goes on.
        return inbox.got, [e for e in spinner.errors if "InvalidHandle" not in e][:3]

    def talker(me):
        ros.start("talker")
        publish = ros.numbers("canary", ros.qos(depth))
        ros.matched(publish.publisher)
        k = 0
        while not me.heard():
            if k < received[0] + depth:
                publish(k)
                k += 1
            time.sleep(0.001)
        me.tell(k)
        me.hear()
        me.hear()
    c = t.fork(churner)
    c.expect()
    a = t.fork(talker)
    n = c.expect()
    sent = a.ask("enough")
    got, errors = c.ask(sent)
    t.equal(errors, [], "errors of the executor")
    t.equal(got, list(range(sent)), "the canary got")
    t.note(f"{n} rounds of four entities beside {sent} samples")


@case()
def a_process_that_starts_ros_again_and_again_holds_no_more(t):
    count = scaled(300)

    def starter(me):
        warm = 20
        for k in range(warm + count):
            if k == warm:
                me.tell("warm")
                me.hear()
            rclpy.init()
            # Node.destroy_node() leaves a service of rclpy's own behind.
            rclpy.create_node("again").destroy_node()
            rclpy.shutdown()
        me.tell("done")
        me.hear()
    s = t.fork(starter)
    s.expect()
    before = system.descriptors(s.pid), system.threads(s.pid), system.mappings(s.pid), system.used(t.shm)
    t.equal(s.ask(), "done", "the process")
    after = system.descriptors(s.pid), system.threads(s.pid), system.mappings(s.pid), system.used(t.shm)
    if ros.is_shoal():
        t.check(after[0] <= before[0] + 2 and after[1:2] + after[3:] == before[1:2] + before[3:] and after[2] <= before[2] + 10,
                f"descriptors, threads, mappings, shared files: {before} -> {after}")
    t.note(f"{count} times: descriptors, threads, mappings, shared files {before} -> {after}")
