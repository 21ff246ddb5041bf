//! The baselines for round trips, which no RMW can beat: a futex ping-pong between two processes, and a memcpy of the
//! same bytes.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context as _, Result, anyhow};
use serde_json::json;
use shoal_bench_harness::clock::{cpu, nanos, now};
use shoal_bench_harness::histogram::Times;

use crate::control::{Control, send_json};
use crate::job::Job;

/// Maps the first `len` bytes of the job's file. The mapping is never removed.
pub(super) fn map(job: &Job, len: usize) -> Result<NonNull<u8>> {
    let open = || File::options().read(true).write(true).open(&job.file);
    let file = open().with_context(|| format!("open {}", job.file.display()))?;
    map_file(&file, len)
}

/// Maps the first `len` bytes of a file. The mapping is never removed.
pub fn map_file(file: &File, len: usize) -> Result<NonNull<u8>> {
    let (access, shared) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED);
    // SAFETY: no address is asked for, and the mapping is new memory of this process.
    let at = unsafe { libc::mmap(std::ptr::null_mut(), len, access, shared, file.as_raw_fd(), 0) };
    match NonNull::new(at.cast::<u8>()) {
        Some(at) if at.as_ptr().cast() != libc::MAP_FAILED => Ok(at),
        _ => Err(anyhow!("map the baseline's file: {}", std::io::Error::last_os_error())),
    }
}

/// Two futex words in the job's file, one for each direction. They are a few cache lines apart.
pub(super) fn words(job: &Job) -> Result<[&'static AtomicU32; 2]> {
    let first = map(job, 4096)?.cast::<AtomicU32>();
    // SAFETY: the mapping is a page long and is never removed, so its words may be borrowed for `'static`. All access
    // to them is atomic.
    unsafe { Ok([first.as_ref(), first.add(64).as_ref()]) }
}

/// Stores a number in a word, and wakes the process that sleeps on it.
#[inline]
pub fn send(word: &AtomicU32, value: u32) {
    word.store(value, Ordering::Release);
    // SAFETY: `word` is a valid futex word during the call.
    unsafe { libc::syscall(libc::SYS_futex, word.as_ptr(), libc::FUTEX_WAKE, 1) };
}

/// Sleeps until a word differs from `seen`. Returns false if it does not change for a while.
pub(super) fn receive(word: &AtomicU32, seen: u32) -> bool {
    let timeout = libc::timespec { tv_sec: 0, tv_nsec: 200_000_000 };
    for _ in 0..2 {
        if word.load(Ordering::Acquire) != seen {
            return true;
        }
        // SAFETY: the word and the time live through the call.
        unsafe { libc::syscall(libc::SYS_futex, word.as_ptr(), libc::FUTEX_WAIT, seen, &timeout) };
    }
    word.load(Ordering::Acquire) != seen
}

/// Measures round trips.
pub fn ping(job: &Job, control: &Control) -> Result<()> {
    trips(job, control, || (), || ())
}

/// Measures round trips with a payload. In each direction the payload is copied into shared memory. It is also copied
/// out again, unless the job is zero-copy.
pub fn carry_ping(job: &Job, control: &Control) -> Result<()> {
    let [there, back] = SharedPayload::both(job)?;
    let (mut message, mut answer) = (buffer(job.size), buffer(job.size));
    trips(
        job,
        control,
        || there.put(aligned(&mut message, job.size)),
        || back.get(aligned(&mut answer, copied_bytes(job))),
    )
}

/// How many bytes of a payload its receiver copies out of shared memory.
pub(super) fn copied_bytes(job: &Job) -> usize {
    if job.in_place { size_of::<u64>() } else { job.size }
}

fn trips(job: &Job, control: &Control, mut put: impl FnMut(), mut get: impl FnMut()) -> Result<()> {
    let [there, back] = words(job)?;
    control.ready()?;
    let (mut times, cpu_before) = (Times::default(), cpu());
    let end = now() + nanos(job.seconds);
    let (mut number, mut last) = (0u32, now());
    while last < end {
        number = number.wrapping_add(1);
        put();
        send(there, number);
        if receive(back, number.wrapping_sub(1)) {
            get();
            times.add(now() - last);
        }
        last = now();
    }
    let mut summary = times.summary();
    summary["cpu per trip"] = json!((cpu() - cpu_before) as f64 / 1000.0 / f64::from(number.max(1)));
    send_json(&summary)?;
    control.wait_for_stop();
    Ok(())
}

/// Answers each wake-up.
pub fn pong(job: &Job, control: &Control) -> Result<()> {
    answers(job, control, || ())
}

/// Sends each payload back.
pub fn carry_pong(job: &Job, control: &Control) -> Result<()> {
    let [there, back] = SharedPayload::both(job)?;
    let mut message = buffer(job.size);
    answers(job, control, || {
        there.get(aligned(&mut message, copied_bytes(job)));
        back.put(aligned(&mut message, job.size));
    })
}

fn answers(job: &Job, control: &Control, mut carry: impl FnMut()) -> Result<()> {
    let [there, back] = words(job)?;
    control.ready()?;
    let (mut seen, cpu_before) = (0, cpu());
    while !control.is_stopped() {
        if receive(there, seen) {
            seen = there.load(Ordering::Acquire);
            carry();
            send(back, seen);
        }
    }
    send_json(&json!({ "cpu per trip": (cpu() - cpu_before) as f64 / 1000.0 / f64::from(seen.max(1)) }))
}

/// Room for one payload in the shared file, after the futex words.
struct SharedPayload(NonNull<u8>);

impl SharedPayload {
    fn both(job: &Job) -> Result<[SharedPayload; 2]> {
        let first = map(job, payload_file_size(job.size))?;
        // SAFETY: after the page with the futex words, the mapping has room for two page-aligned payloads.
        Ok(unsafe {
            [SharedPayload(first.add(PAGE)), SharedPayload(first.add(PAGE + job.size.next_multiple_of(PAGE)))]
        })
    }

    fn put(&self, message: &[u8]) {
        // SAFETY: the shared area is as long as a payload, and the peer does not read it before the futex word changes.
        unsafe { std::ptr::copy_nonoverlapping(message.as_ptr(), self.0.as_ptr(), message.len()) };
    }

    fn get(&self, message: &mut [u8]) {
        // SAFETY: the shared area is as long as a payload, and the peer does not write it before this process has
        // answered.
        unsafe { std::ptr::copy_nonoverlapping(self.0.as_ptr(), message.as_mut_ptr(), message.len()) };
        std::hint::black_box(message);
    }
}

/// The size of the shared file for two processes that exchange payloads.
pub fn payload_file_size(size: usize) -> usize {
    PAGE + 2 * size.next_multiple_of(PAGE)
}

/// A buffer for `size` bytes. Writing to all of its pages makes the kernel provide them now.
pub fn buffer(size: usize) -> Vec<u8> {
    vec![1; size + PAGE]
}

/// Copies start at a multiple of this size. Some distances between source and destination, modulo a page, make memcpy
/// ten times slower.
const PAGE: usize = 4096;

/// The `size` bytes that start at the first page boundary in a buffer.
pub fn aligned(buffer: &mut [u8], size: usize) -> &mut [u8] {
    let start = buffer.as_ptr().align_offset(PAGE);
    &mut buffer[start..start + size]
}

/// Measures how long it takes to copy the payload from one private buffer to another.
pub fn copy(job: &Job, control: &Control) -> Result<()> {
    let (mut from, mut to) = (buffer(job.size), buffer(job.size));
    let (from, to) = (aligned(&mut from, job.size), aligned(&mut to, job.size));
    control.ready()?;
    let mut times = Times::default();
    let end = now() + nanos(job.seconds);
    // Make many copies between two readings of the clock, so that the cost of reading it is negligible.
    let batch = (1 << 16) / job.size.max(1) + 1;
    let mut last = now();
    while last < end {
        for _ in 0..batch {
            std::hint::black_box(&mut to[..]).copy_from_slice(std::hint::black_box(&from[..]));
        }
        let time = now();
        times.add((time - last) * 16 / batch as u64);
        last = time;
    }
    send_json(&json!({ "ns": times.median() / 16.0 }))?;
    control.wait_for_stop();
    Ok(())
}
