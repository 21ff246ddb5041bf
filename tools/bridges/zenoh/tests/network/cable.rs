//! A connection on loopback that a test can pull.

use crate::running::until;
use parking_lot::{Mutex, RwLock, RwLockWriteGuard};
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

#[derive(Default)]
struct Shared {
    /// What is sent is lost.
    is_dead: AtomicBool,
    is_dropped: AtomicBool,
    /// While a test holds this lock, what is sent waits.
    gate: RwLock<()>,
    /// So many more datagrams are lost.
    datagrams_to_lose: AtomicUsize,
    /// What both sides have sent.
    bytes: AtomicUsize,
    ends: Mutex<Vec<TcpStream>>,
}

pub struct Cable {
    /// Where the other bridge connects.
    pub endpoint: String,
    shared: Arc<Shared>,
}

fn connect(endpoint: &str) -> std::io::Result<TcpStream> {
    TcpStream::connect(endpoint.trim_start_matches("tcp/"))
}

fn pass_on(from: &TcpStream, to: &TcpStream, shared: &Arc<Shared>) {
    let [mut from, mut to, kept] = [from, to, to].map(|end| end.try_clone().expect("a descriptor"));
    to.set_nodelay(true).expect("it is TCP");
    shared.ends.lock().push(kept);
    let shared = shared.clone();
    std::thread::spawn(move || {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            shared.bytes.fetch_add(length, SeqCst);
            drop(shared.gate.read());
            if !shared.is_dead.load(SeqCst) && to.write_all(&buffer[..length]).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    });
}

impl Cable {
    pub fn to(target: &str) -> Cable {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
        let endpoint = format!("tcp/{}", listener.local_addr().expect("it is bound"));
        let cable = Cable { endpoint, shared: Arc::default() };
        let (shared, target) = (cable.shared.clone(), target.to_owned());
        std::thread::spawn(move || {
            for near in listener.incoming().flatten().take_while(|_| !shared.is_dropped.load(SeqCst)) {
                if let Some(Ok(far)) = (!shared.is_dead.load(SeqCst)).then(|| connect(&target)) {
                    pass_on(&near, &far, &shared);
                    pass_on(&far, &near, &shared);
                }
            }
        });
        cable
    }

    /// Passes datagrams on, too, also while it is [held](Self::hold).
    pub fn with_udp(target: &str) -> Cable {
        let address = |endpoint: &str| endpoint.trim_start_matches("tcp/").parse::<SocketAddr>().expect("an address");
        let (cable, socket) = until("a port that is free for both", || {
            let cable = Cable::to(target);
            UdpSocket::bind(address(&cable.endpoint)).ok().map(|socket| (cable, socket))
        });
        socket.set_read_timeout(Some(Duration::from_millis(100))).expect("it is not zero");
        let (shared, far) = (cable.shared.clone(), address(target));
        std::thread::spawn(move || {
            let (mut buffer, mut near) = ([0; 2000], far);
            while !shared.is_dropped.load(SeqCst) {
                let Ok((length, from)) = socket.recv_from(&mut buffer) else { continue };
                if shared.datagrams_to_lose.try_update(SeqCst, SeqCst, |count| count.checked_sub(1)).is_ok() {
                    continue;
                }
                near = if from == far { near } else { from };
                let _ = socket.send_to(&buffer[..length], if from == far { near } else { far });
            }
        });
        cable
    }

    pub fn lose_datagrams(&self, count: usize) {
        self.shared.datagrams_to_lose.store(count, SeqCst);
    }

    pub fn bytes(&self) -> usize {
        self.shared.bytes.load(SeqCst)
    }

    /// From now on it loses everything, and neither side knows.
    pub fn swallow(&self) {
        self.shared.is_dead.store(true, SeqCst);
    }

    /// Until the guard is dropped, what is sent waits, as it does in a socket during an outage.
    pub fn hold(&self) -> RwLockWriteGuard<'_, ()> {
        self.shared.gate.write()
    }

    /// Both sides learn that it is dead.
    pub fn pull(&self) {
        self.swallow();
        for end in self.shared.ends.lock().drain(..) {
            drop(end.shutdown(Shutdown::Both));
        }
    }

    pub fn plug_in(&self) {
        self.pull();
        self.shared.is_dead.store(false, SeqCst);
    }
}

impl Drop for Cable {
    fn drop(&mut self) {
        self.shared.is_dropped.store(true, SeqCst);
        self.pull();
        // This ends the thread that listens.
        let _ = connect(&self.endpoint);
    }
}
