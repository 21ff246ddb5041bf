//! Emulates the futex system calls. The scheduler keeps the waiters, and the words stay in the processes' memory. With
//! `Step::Resume`, the calling thread continues at once. With `Step::Park`, its turn ends, and it gets the answer in
//! its next turn, unless a futex wakes it.

use super::members::FutexWait;
use super::world::{Served, Step, World, value};
use crate::linux::listener::Answer;
use crate::protocol::{NEVER, from_clock};
use crate::scheduler::{Awaited, FutexKey, HORIZON, ThreadId, Wake};
use libc::{CLOCK_MONOTONIC, CLOCK_REALTIME};
use nix::errno::Errno;
use nix::unistd::Pid;

const ALL_BITS: u32 = u32::MAX;
// The parts of the word of a priority-inheriting lock.
const HAS_WAITERS: u32 = 1 << 31;
const OWNER_DIED: u32 = 1 << 30;
const OWNER: u32 = OWNER_DIED - 1;

/// The virtual time of the timeout at `address`: an absolute time on a clock, or else a relative one.
pub fn deadline(world: &World, id: ThreadId, address: u64, clock: Option<i32>) -> Result<u64, Errno> {
    if address == 0 {
        return Ok(NEVER);
    }
    let time = world.members.memory(id).timespec(address).ok_or(Errno::EFAULT)?.total().ok_or(Errno::EINVAL)?;
    Ok(clock.map_or(world.now().saturating_add(time), |clock| from_clock(clock, time)))
}

/// `futex`. `number` is the expected value of the word for a wait, and the number of threads for a wake-up.
pub fn serve(world: &mut World, id: ThreadId, [address, operation, number, timeout, _, bits]: [u64; 6]) -> Served {
    let operation = operation as i32;
    let is_private = operation & libc::FUTEX_PRIVATE_FLAG != 0;
    let key = world.members.futex_key(id, address, is_private);
    let clock = if operation & libc::FUTEX_CLOCK_REALTIME != 0 { CLOCK_REALTIME } else { CLOCK_MONOTONIC };
    let word = || vec![(key, FutexWait { address, expected: Some(number as u32), is_private })];
    match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => wait(world, id, word(), ALL_BITS, deadline(world, id, timeout, None)?),
        libc::FUTEX_WAIT_BITSET => wait(world, id, word(), bits as u32, deadline(world, id, timeout, Some(clock))?),
        libc::FUTEX_WAKE => wake(world, id, key, ALL_BITS, number as u32),
        libc::FUTEX_WAKE_BITSET => wake(world, id, key, bits as u32, number as u32),
        // Waiters must tolerate spurious wake-ups, so waking them all is as good as requeueing them.
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => wake(world, id, key, ALL_BITS, u32::MAX),
        libc::FUTEX_LOCK_PI => lock(world, id, key, address, deadline(world, id, timeout, Some(CLOCK_REALTIME))?),
        libc::FUTEX_LOCK_PI2 => lock(world, id, key, address, deadline(world, id, timeout, Some(clock))?),
        libc::FUTEX_TRYLOCK_PI if try_lock(world, id, key, address)? => value(0),
        libc::FUTEX_TRYLOCK_PI => Err(Errno::EAGAIN),
        libc::FUTEX_UNLOCK_PI => unlock(world, id, key, address),
        other => {
            world.report_unmodelled(id, format_args!("uses the futex operation {other}"));
            Err(Errno::ENOSYS)
        }
    }
}

/// Whether this is a wake-up within a process that finds no waiter, as after each `pthread_once`.
pub fn wakes_nobody(world: &mut World, id: ThreadId, [address, operation, ..]: [u64; 6]) -> bool {
    operation as i32 == libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG
        && !world.members.thread(id).was_interrupted
        && world.scheduler.waiters(world.members.futex_key(id, address, true), ALL_BITS).is_empty()
}

/// `futex_waitv`.
pub fn serve_vector(world: &mut World, id: ThreadId, [list, count, _, timeout, clock, _]: [u64; 6]) -> Served {
    const ENTRY_SIZE: u64 = 24;
    if !(1..=128).contains(&(count as u32)) {
        return Err(Errno::EINVAL);
    }
    let mut words = Vec::new();
    for entry in (0..u64::from(count as u32)).map(|index| list + index * ENTRY_SIZE) {
        let field = |offset| world.members.memory(id).read_u64(entry + offset).ok_or(Errno::EFAULT);
        let [expected, address, flags] = [field(0)?, field(8)?, field(16)?];
        let is_private = flags as i32 & libc::FUTEX_PRIVATE_FLAG != 0;
        let key = world.members.futex_key(id, address, is_private);
        words.push((key, FutexWait { address, expected: Some(expected as u32), is_private }));
    }
    wait(world, id, words, ALL_BITS, deadline(world, id, timeout, Some(clock as i32))?)
}

fn read(world: &World, id: ThreadId, address: u64) -> Result<u32, Errno> {
    world.members.memory(id).read_u32(address).ok_or(Errno::EFAULT)
}

fn write(world: &World, id: ThreadId, address: u64, word: u32) -> Result<(), Errno> {
    world.members.memory(id).write(address, &word.to_ne_bytes()).ok_or(Errno::EFAULT)
}

/// Answers the call, and ends the thread's turn if it is in a busy loop.
fn yield_if_busy(world: &mut World, id: ThreadId, answer: Answer) -> Served {
    Ok(if world.scheduler.interrupt_busy_loop(id, world.now()) { Step::Park(answer) } else { Step::Resume(answer) })
}

fn wait(world: &mut World, id: ThreadId, words: Vec<(FutexKey, FutexWait)>, bits: u32, until: u64) -> Served {
    for (_, FutexWait { address, expected, .. }) in &words {
        if expected.is_some() && *expected != Some(read(world, id, *address)?) {
            return yield_if_busy(world, id, Answer::Error(Errno::EAGAIN));
        }
    }
    // A wait on a shared word may be a wait for messages. The search for deadlocks uses this.
    let is_listening = words.iter().any(|(key, _)| matches!(key, FutexKey::Shared { .. }));
    let timeout = (until < HORIZON).then(|| until.saturating_sub(world.now()));
    world.members.thread(id).activity.on_wait(is_listening, timeout);
    let (keys, futexes) = words.into_iter().unzip();
    world.members.thread(id).futexes = futexes;
    world.scheduler.wait(id, Awaited::Futex { keys, bits }, until, world.now());
    Ok(Step::Park(Answer::Error(Errno::ETIMEDOUT)))
}

fn wake(world: &mut World, id: ThreadId, key: FutexKey, bits: u32, count: u32) -> Served {
    let count = count.max(1) as usize;
    // Threads that only wake each other count as one busy loop, so a woken thread does not start with a fresh load.
    if matches!(key, FutexKey::Private { .. }) {
        for (waiter, _) in world.scheduler.waiters(key, bits).into_iter().take(count) {
            world.scheduler.share_load(id, waiter);
        }
    }
    let woken = world.scheduler.wake_futex(key, bits, count, world.now());
    let answer = Answer::Value(woken as i64);
    // Let the woken threads run first after waking a subscriber, and always in a signal handler: rclpy's handler wakes
    // a thread that crashes if the main thread ends the interpreter first. `woken` can be 0 there, because `recheck`
    // may have woken that thread already.
    let is_in_handler = world.members.thread(id).was_interrupted;
    if is_in_handler || (woken > 0 && matches!(key, FutexKey::Shared { .. })) {
        world.scheduler.defer_to_woken(id, world.now());
        return Ok(Step::Park(answer));
    }
    yield_if_busy(world, id, answer)
}

/// Takes a priority-inheriting lock if it has no owner.
fn try_lock(world: &mut World, id: ThreadId, key: FutexKey, address: u64) -> Result<bool, Errno> {
    let word = read(world, id, address)?;
    let tid = world.members.thread(id).tid.as_raw() as u32;
    if word & OWNER == tid {
        return Err(Errno::EDEADLK);
    }
    if word & OWNER != 0 {
        return Ok(false);
    }
    let has_others = world.scheduler.waiters(key, ALL_BITS).iter().any(|(waiter, _)| *waiter != id);
    write(world, id, address, tid | (word & OWNER_DIED) | if has_others { HAS_WAITERS } else { 0 })?;
    Ok(true)
}

fn lock(world: &mut World, id: ThreadId, key: FutexKey, address: u64, until: u64) -> Served {
    if try_lock(world, id, key, address)? {
        return value(0);
    }
    write(world, id, address, read(world, id, address)? | HAS_WAITERS)?;
    wait(world, id, vec![(key, FutexWait { address, expected: None, is_private: false })], ALL_BITS, until)
}

fn unlock(world: &mut World, id: ThreadId, key: FutexKey, address: u64) -> Served {
    if read(world, id, address)? & OWNER != world.members.thread(id).tid.as_raw() as u32 {
        return Err(Errno::EPERM);
    }
    write(world, id, address, 0)?;
    if let Some(&(next_owner, _)) = world.scheduler.waiters(key, ALL_BITS).first() {
        recheck_thread(world, next_owner);
    }
    yield_if_busy(world, id, Answer::Value(0))
}

/// Wakes the waiters whose words the kernel has changed when a thread ended: for `pthread_join`, and for robust
/// mutexes. Only waiters of this process, and waiters on shared words, can be affected.
pub fn recheck(world: &mut World, pid: Pid) {
    let is_affected = |id: ThreadId| match world.scheduler.cause(id) {
        Some(Awaited::Futex { keys, .. }) => {
            world.members.threads[&id].pid == pid || keys.iter().any(|key| matches!(key, FutexKey::Shared { .. }))
        }
        _ => false,
    };
    let affected: Vec<ThreadId> = world.members.threads.keys().copied().filter(|id| is_affected(*id)).collect();
    for id in affected {
        recheck_thread(world, id);
    }
}

/// Wakes a waiter if a thread's end has changed its first word, or gives it its priority-inheriting lock if it is free.
fn recheck_thread(world: &mut World, id: ThreadId) {
    let Some(Awaited::Futex { keys, .. }) = world.scheduler.cause(id) else { return };
    let key = keys[0];
    let FutexWait { address, expected, .. } = world.members.threads[&id].futexes[0];
    let is_free = match expected {
        // If a process changed a shared word and died before its wake-up, the wake-up stays lost, as in the kernel.
        Some(expected) => read(world, id, address).is_ok_and(|word| {
            word != expected && (matches!(key, FutexKey::Private { .. }) || word & !HAS_WAITERS == OWNER_DIED)
        }),
        None => try_lock(world, id, key, address) == Ok(true),
    };
    if is_free {
        world.scheduler.make_ready(id, world.now(), Wake::Futex(0));
    }
}
