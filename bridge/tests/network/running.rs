//! Bridges that run beside the tests.

use shoal_bridge::{Bridge, LinkOptions, Options, Settings, Stop};
use std::thread::JoinHandle;
use std::time::Duration;

/// A port of loopback that was free a moment ago.
pub fn endpoint() -> String {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
    format!("tcp/{}", listener.local_addr().expect("it is bound"))
}

/// Waits until something is there.
pub fn until<T>(what: &str, look: impl FnMut() -> Option<T>) -> T {
    until_or(look, || what.to_owned())
}

/// As [`until`]. If nothing comes, `describe` says what is missing.
pub fn until_or<T>(mut look: impl FnMut() -> Option<T>, describe: impl FnOnce() -> String) -> T {
    for _ in 0..3000 {
        if let Some(found) = look() {
            return found;
        }
        std::thread::sleep(Duration::from_millis(10));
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
        Self::with(domain_id, LinkOptions { connect: vec![endpoint.to_owned()], ..LinkOptions::default() })
    }

    /// Listens there for another bridge.
    pub fn listen(domain_id: usize, endpoint: &str) -> Running {
        Self::with(domain_id, LinkOptions { listen: vec![endpoint.to_owned()], ..LinkOptions::default() })
    }

    fn with(domain_id: usize, link: LinkOptions) -> Running {
        let options = Options { domain_id, link, ..Settings::default().options(0).expect("the defaults are right") };
        let mut bridge = Bridge::start(options).expect("a bridge");
        let stop = bridge.stopper();
        let thread = std::thread::spawn(move || {
            bridge.run().expect("the bridge works");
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
