//! Finds the first system call that a piece of code makes.
//!
//! A seccomp filter reports the calls of a test's thread to a second thread, which notes them and lets them continue.
//! The kernel's syscall user dispatch would need no second thread, but arm64 kernels lack it.

use std::cell::OnceCell;
use std::io::Error;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Not the number of any system call.
const NO_CALL: i32 = -1;

/// The calls that count. A filter cannot be removed, so a thread chooses once.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Calls {
    All,
    AllButFutex,
}

thread_local! {
    static WATCH: OnceCell<Arc<Watch>> = const { OnceCell::new() };
}

impl Calls {
    /// Runs `f`, and returns the number of its first system call.
    pub fn first_in(self, f: impl FnOnce()) -> Option<libc::c_long> {
        let watch = self.watch();
        watch.first.store(NO_CALL, Ordering::SeqCst);
        f();
        let first = watch.first.load(Ordering::SeqCst);
        (first != NO_CALL).then_some(first.into())
    }

    /// Starts the second thread now. A thread under `SCHED_DEADLINE` cannot start it.
    pub fn prepare(self) {
        self.watch();
    }

    fn watch(self) -> Arc<Watch> {
        let watch = WATCH.with(|watch| watch.get_or_init(|| Watch::start(self)).clone());
        assert_eq!(watch.calls, self, "this thread already has another filter");
        watch
    }

    /// Installs the filter in the calling thread, and returns the descriptor that reports the calls.
    fn install_filter(self) -> OwnedFd {
        let ignored: &[_] = match self {
            Calls::All => &[],
            Calls::AllButFutex => &[libc::SYS_futex, libc::SYS_futex_waitv],
        };
        let statement = |code: u32, k: u32| libc::sock_filter { code: code as u16, jt: 0, jf: 0, k };
        // The call's number is at offset 0.
        let mut filter = vec![statement(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0)];
        for call in ignored {
            filter.push(libc::sock_filter { jf: 1, ..statement(libc::BPF_JMP | libc::BPF_JEQ, *call as u32) });
            filter.push(statement(libc::BPF_RET, libc::SECCOMP_RET_ALLOW));
        }
        filter.push(statement(libc::BPF_RET, libc::SECCOMP_RET_USER_NOTIF));
        // Freeing the filter could make a system call, which no thread would answer yet.
        let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.leak().as_mut_ptr() };
        // SAFETY: the program lives through the call, and the descriptor is new.
        unsafe {
            assert_eq!(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1_usize, 0_usize, 0_usize, 0_usize), 0);
            let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER;
            let listener = libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &program);
            assert!(listener >= 0, "cannot install a seccomp filter: {}", Error::last_os_error());
            OwnedFd::from_raw_fd(listener as i32)
        }
    }
}

/// What the two threads share.
struct Watch {
    calls: Calls,
    /// The watched thread. Threads that it starts inherit the filter, but their calls do not count.
    thread: u32,
    listener: OnceLock<OwnedFd>,
    first: AtomicI32,
}

impl Watch {
    fn start(calls: Calls) -> Arc<Watch> {
        // SAFETY: a call without arguments.
        let thread = unsafe { libc::gettid() } as u32;
        let watch = Arc::new(Watch { calls, thread, listener: OnceLock::new(), first: AtomicI32::new(NO_CALL) });
        let (shared, (started, has_started)) = (watch.clone(), std::sync::mpsc::channel());
        std::thread::spawn(move || {
            started.send(()).expect("the watched thread waits");
            shared.serve();
        });
        // A starting thread takes locks, which the watched thread may hold during a system call.
        has_started.recv().expect("the thread starts");
        watch.listener.get_or_init(|| calls.install_filter());
        watch
    }

    /// Answers calls until no thread has the filter any more.
    fn serve(&self) {
        // The watched thread cannot wake this thread, because that would be a system call.
        let listener = loop {
            match self.listener.get() {
                Some(listener) => break listener.as_raw_fd(),
                None => std::thread::sleep(Duration::from_micros(100)),
            }
        };
        let mut ready = libc::pollfd { fd: listener, events: libc::POLLIN, revents: 0 };
        while ready.revents & libc::POLLHUP == 0 {
            // SAFETY: one entry that lives through the call.
            if unsafe { libc::poll(&mut ready, 1, -1) } == 1 && ready.revents & libc::POLLIN != 0 {
                self.answer(listener);
            }
        }
    }

    /// Notes one call, and lets it continue. The `ioctl`s fail if a signal has interrupted that call.
    fn answer(&self, listener: i32) {
        // SAFETY: the structure has only integers. The kernel requires zeros.
        let mut call: libc::seccomp_notif = unsafe { std::mem::zeroed() };
        // SAFETY: the request's own structure, which lives through the call.
        if unsafe { libc::ioctl(listener, libc::SECCOMP_IOCTL_NOTIF_RECV, &mut call) } != 0 {
            return;
        }
        if call.pid == self.thread {
            let _ = self.first.compare_exchange(NO_CALL, call.data.nr, Ordering::SeqCst, Ordering::SeqCst);
        }
        let flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32;
        let response = libc::seccomp_notif_resp { id: call.id, val: 0, error: 0, flags };
        // SAFETY: as above.
        unsafe { libc::ioctl(listener, libc::SECCOMP_IOCTL_NOTIF_SEND, &response) };
    }
}

fn futex_and_getppid() {
    // SAFETY: the word lives through the first call, and the second has no arguments.
    unsafe {
        libc::syscall(libc::SYS_futex, &AtomicI32::new(0), libc::FUTEX_WAKE, 1);
        libc::syscall(libc::SYS_getppid);
    }
}

#[test]
fn the_first_call_is_found() {
    assert_eq!(Calls::All.first_in(futex_and_getppid), Some(libc::SYS_futex));
    assert_eq!(Calls::All.first_in(|| ()), None);
}

#[test]
fn futex_calls_can_be_ignored() {
    assert_eq!(Calls::AllButFutex.first_in(futex_and_getppid), Some(libc::SYS_getppid));
}
