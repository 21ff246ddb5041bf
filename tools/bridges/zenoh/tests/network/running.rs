//! Bridges that run beside the tests.

use shoal_bridge::{Bridge, LinkOptions, Options, Settings, Stop};
use shoal_test_support::slowed;
use socket2::{Domain, Socket, Type};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A free port of loopback. The kernel gives ports from 32,768 on to connections, so none of them takes this one.
pub fn endpoint() -> String {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let ports = (0..1000).map(|_| 10_000 + (std::process::id() * 100 + NEXT.fetch_add(1, Ordering::Relaxed)) % 20_000);
    let free = ports.map(|port| format!("127.0.0.1:{port}")).find(|address| is_free(address));
    format!("tcp/{}", free.expect("loopback has free ports"))
}

/// It does not listen: a child that another test starts just now would keep the port for a moment.
fn is_free(address: &str) -> bool {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
    let address: std::net::SocketAddr = address.parse().expect("an address");
    socket.set_reuse_address(true).and(socket.bind(&address.into())).is_ok()
}

/// Waits until something is there.
pub fn until<T>(what: &str, poll: impl FnMut() -> Option<T>) -> T {
    until_or(poll, || what.to_owned())
}

/// As [`until`]. If nothing comes, `describe` says what is missing.
pub fn until_or<T>(mut poll: impl FnMut() -> Option<T>, describe: impl FnOnce() -> String) -> T {
    let polls = slowed(Duration::from_secs(30)).as_millis() / POLL_INTERVAL.as_millis();
    for _ in 0..polls {
        if let Some(found) = poll() {
            return found;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    panic!("this never came: {}", describe());
}

/// A bridge in a thread of this process.
pub struct Running {
    stop: Stop,
    thread: Option<JoinHandle<()>>,
}

impl Running {
    /// Connects a domain with who listens at `endpoint`.
    pub fn start(domain_id: usize, endpoint: &str) -> Running {
        Self::with(
            domain_id,
            LinkOptions { connect: vec![endpoint.parse().expect("an endpoint")], ..LinkOptions::default() },
        )
    }

    /// Listens there for another bridge.
    pub fn listen(domain_id: usize, endpoint: &str) -> Running {
        Self::with(
            domain_id,
            LinkOptions { listen: vec![endpoint.parse().expect("an endpoint")], ..LinkOptions::default() },
        )
    }

    fn with(domain_id: usize, link: LinkOptions) -> Running {
        let settings = Settings { connect: vec!["127.0.0.1:1".parse().expect("an address")], ..Settings::default() };
        let options = Options { domain_id, link, ..settings.options(0).expect("the defaults are right") };
        let mut bridge = Bridge::start(options).expect("a bridge");
        let stop = bridge.stopper();
        let thread = std::thread::spawn(move || {
            bridge.run(|| ()).expect("the bridge works");
            bridge.close();
        });
        Running { stop, thread: Some(thread) }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.stop.stop();
        let ended = self.thread.take().expect("it was started").join();
        if !std::thread::panicking() {
            ended.expect("the bridge did not panic");
        }
    }
}
