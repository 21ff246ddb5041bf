//! Listens for peers and connects to them, and runs each new TCP stream as a link (see `connection`).
//!
//! Zenoh itself uses only Unix sockets, and the gateway joins each TCP stream to one of them. For a peer that connects,
//! the gateway connects to the socket on which Zenoh listens. For each address to dial, Zenoh connects to a socket of
//! the gateway. A `Port` is the UDP socket for a link's datagrams. An *obstacle* tells the user why an address fails.

use super::connection::{self, Setup};
use super::datagrams::Port;
use super::failure::{because, explain};
use super::inspector::Filter;
use super::links::Links;
use super::local::{Folder, PathHandle};
use super::peer::Peer;
use super::tls;
use crate::error::{Error, Result, link};
use parking_lot::Mutex;
use shoal_bridge_core::options::{Address, LinkOptions};
use socket2::SockRef;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream, lookup_host};
use tokio::runtime::Runtime;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

/// The kernel may hold at most this many unsent bytes. The kernel knows no priorities, so without this limit a short
/// message would wait for megabytes of a long one.
const MAX_UNSENT_BYTES: u32 = 64 << 10;

/// The first pause before the next try to connect.
const MIN_RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The pause doubles up to this time.
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The time-out of one connection attempt. Without it, TCP's back-off between its own retries would grow far longer.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the bridge retries a port that is in use, because a bridge that was just killed may still hold it.
const BIND_TIMEOUT: Duration = Duration::from_secs(2);

/// Zenoh normally reconnects to the gateway as soon as a link has ended. If it has not done so after this time, it has
/// given up on the endpoint.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(20);

/// At most this many peers may be connected to one listening address at a time.
const MAX_PEERS: usize = 1024;

/// Makes a link's access filter from the name in the peer's certificate. `None`: the link needs no filter.
pub(crate) type Filters = Box<dyn Fn(Option<&str>) -> Option<Filter> + Send + Sync>;

struct Shared {
    options: LinkOptions,
    links: Arc<Links>,
    filters: Filters,
}

/// The threads that serve all links.
pub(crate) struct Gateway {
    /// The Tokio runtime. `None`: the gateway is closed.
    runtime: Option<Runtime>,
    shared: Arc<Shared>,
    /// Zenoh removes the files at these `/proc/self/fd` paths when it closes, so the descriptors must not be reused
    /// until then.
    _handles: Vec<PathHandle>,
}

/// Where Zenoh has to listen and to connect.
pub(crate) struct LocalEndpoints {
    pub(crate) listen: String,
    pub(crate) connect: Vec<String>,
}

fn failed(what: impl Into<String>) -> impl FnOnce(io::Error) -> Error {
    move |reason| link(what)(explain(&reason))
}

impl Gateway {
    /// Calls `open_zenoh`, and then listens and connects in the background.
    pub(crate) fn start<Z>(
        options: &LinkOptions,
        links: Arc<Links>,
        filters: Filters,
        open_zenoh: impl FnOnce(LocalEndpoints) -> Result<Z>,
    ) -> Result<(Self, Z)> {
        if let Some(files) = &options.tls {
            tls::check(files).map_err(failed("TLS cannot be used"))?;
        }
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(2).thread_name("shoal-links").enable_all().build();
        let runtime = runtime.map_err(failed("cannot start a thread"))?;
        let listeners = options.listen.iter().map(|endpoint| {
            runtime.block_on(bind_with_retry(endpoint)).map_err(failed(format!("cannot listen on {endpoint}")))
        });
        let listeners = listeners.collect::<Result<Vec<_>>>()?;
        let no_socket = || failed("cannot make a socket in TMPDIR or /dev/shm");
        // The Unix sockets: one for each address to dial (`locals`), and the one on which Zenoh listens.
        let folder = Folder::make().map_err(no_socket())?;
        let locals = runtime.block_on(async { (0..options.connect.len()).map(|it| folder.listen(it)).collect() });
        let (locals, mut handles): (Vec<_>, Vec<_>) = io::Result::map_err(locals, no_socket())?;
        let connect = handles.iter().map(PathHandle::endpoint).collect();
        let zenoh = open_zenoh(LocalEndpoints { listen: folder.zenoh_endpoint(), connect })?;
        let inner = Arc::new(folder.zenoh().map_err(no_socket())?);
        handles.push(folder.handle);
        let shared = Arc::new(Shared { options: options.clone(), links, filters });
        for (endpoint, listener) in options.listen.iter().zip(listeners) {
            runtime.spawn(shared.clone().listen(endpoint.clone(), listener, inner.clone()));
        }
        for (endpoint, local) in options.connect.iter().zip(locals) {
            runtime.spawn(shared.clone().connect(endpoint.clone(), local));
        }
        Ok((Self { runtime: Some(runtime), shared, _handles: handles }, zenoh))
    }

    /// Stops making links, closes Zenoh, and waits for at most `longest` until Zenoh's last messages are sent.
    pub(crate) fn close(&mut self, longest: Duration, close_zenoh: impl FnOnce()) {
        self.shared.links.is_closing.send_replace(true);
        close_zenoh();
        let begun = Instant::now();
        while !self.shared.links.all().is_empty() && begun.elapsed() < longest {
            std::thread::sleep(Duration::from_millis(5));
        }
        // Do not wait for the runtime's threads: a look-up of a host name cannot be interrupted.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Binds a listening socket. `Ok(None)`: the computer does not have the address yet.
async fn bind(endpoint: &Address) -> io::Result<Option<TcpListener>> {
    let Ok(addresses) = lookup_host((endpoint.host.as_str(), endpoint.port)).await else { return Ok(None) };
    match TcpListener::bind(&addresses.collect::<Vec<_>>()[..]).await {
        Err(reason) if reason.kind() == ErrorKind::AddrNotAvailable => Ok(None),
        bound => bound.map(Some),
    }
}

async fn bind_with_retry(endpoint: &Address) -> io::Result<Option<TcpListener>> {
    let begun = Instant::now();
    loop {
        match bind(endpoint).await {
            Err(reason) if reason.kind() == ErrorKind::AddrInUse && begun.elapsed() < BIND_TIMEOUT => {
                sleep(Duration::from_millis(20)).await;
            }
            bound => return bound,
        }
    }
}

async fn dial(endpoint: &Address) -> io::Result<TcpStream> {
    let mut last = because("the name has no address");
    for address in lookup_host((endpoint.host.as_str(), endpoint.port)).await? {
        match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(reason)) => last = reason,
            Err(late) => last = late.into(),
        }
    }
    Err(last)
}

impl Shared {
    async fn closing(&self) {
        let _ = self.links.is_closing.subscribe().wait_for(|is_closing| *is_closing).await;
    }

    fn tune(&self, stream: &TcpStream) -> io::Result<()> {
        let socket = SockRef::from(stream);
        // Let TCP enforce this side's timeout. Zenoh uses the timeout that the peer has chosen, which may be longer.
        socket.set_tcp_user_timeout(Some(self.options.timeout))?;
        socket.set_tcp_nodelay(true)?;
        // Some sandboxes lack these two socket options. They only lower the latency, so errors are ignored.
        let _ = socket.set_tcp_notsent_lowat(MAX_UNSENT_BYTES).and(socket.set_tcp_thin_linear_timeouts(true));
        // The default algorithm treats each lost packet as congestion, and so uses only part of a mobile link.
        let _ = socket.set_tcp_congestion(b"bbr");
        Ok(())
    }

    async fn run_link(
        &self,
        network: impl AsyncRead + AsyncWrite,
        local: UnixStream,
        peer: Peer,
        port: Option<Arc<Port>>,
    ) -> io::Result<()> {
        let filter = (self.filters)(peer.tls_info.as_ref().and_then(|tls_info| tls_info.name.as_deref()));
        connection::run(network, local, Setup { peer, options: &self.options, links: &self.links, filter, port }).await
    }

    async fn listen(self: Arc<Self>, endpoint: Address, listener: Option<TcpListener>, zenoh: Arc<PathHandle>) {
        let listener = match listener {
            Some(listener) => listener,
            None => self.wait_for_address(&endpoint).await,
        };
        let port = match listener.local_addr() {
            Ok(address) => Port::bind(address).await,
            Err(_) => None,
        };
        let room = Arc::new(Semaphore::new(MAX_PEERS));
        let accept = async {
            while let Ok(permit) = room.clone().acquire_owned().await {
                let Ok((stream, address)) = listener.accept().await else {
                    // Pause, because the process may have run out of file descriptors.
                    sleep(MIN_RETRY_PAUSE).await;
                    continue;
                };
                let (shared, endpoint, zenoh, port) = (self.clone(), endpoint.clone(), zenoh.clone(), port.clone());
                tokio::spawn(async move { (shared.accept(&endpoint, (stream, address), &zenoh, port).await, permit) });
            }
        };
        tokio::select! { () = accept => {}, _ = Port::serve(port.as_deref()) => {}, () = self.closing() => {} }
    }

    async fn wait_for_address(&self, endpoint: &Address) -> TcpListener {
        loop {
            let reason = match bind(endpoint).await {
                Ok(Some(listener)) => {
                    log::info!("now listens on {endpoint}");
                    self.links.remove_obstacle(endpoint);
                    return listener;
                }
                Ok(None) => "this computer does not have that address".to_owned(),
                Err(reason) => explain(&reason),
            };
            self.links
                .set_obstacle(endpoint, format!("cannot listen on {endpoint}: {reason}. The bridge keeps trying"));
            sleep(MAX_RETRY_PAUSE).await;
        }
    }

    async fn accept(
        &self,
        endpoint: &Address,
        (stream, address): (TcpStream, SocketAddr),
        zenoh: &PathHandle,
        port: Option<Arc<Port>>,
    ) {
        let (peer_name, ip) = (Arc::new(Mutex::new(None)), address.ip().to_canonical());
        let text = format!("{}/{}", endpoint.protocol(), SocketAddr::new(ip, address.port()));
        let socket = stream.as_fd().try_clone_to_owned().ok();
        let peer = |tls_info| Peer { address, endpoint: text, was_dialed: false, tls_info, socket };
        let outcome = async {
            self.tune(&stream)?;
            let Some(files) = self.options.tls.as_ref().filter(|_| endpoint.is_tls) else {
                return self.run_link(stream, zenoh.connect().await?, peer(None), port).await;
            };
            let (stream, tls_info) =
                timeout(self.options.timeout, tls::accept(files, stream, peer_name.clone())).await??;
            self.run_link(stream, zenoh.connect().await?, peer(Some(tls_info)), port).await
        };
        if let Err(reason) = outcome.await {
            let name = peer_name.lock().take().map(|name: String| format!(" with the certificate of {name:.64}"));
            self.links.rejections.refuse_connection(&format!("{ip}{}", name.unwrap_or_default()), &explain(&reason));
        }
    }

    /// Zenoh connects to `local`, and its handshake waits until the gateway has reached the endpoint.
    async fn connect(self: Arc<Self>, endpoint: Address, local: UnixListener) {
        let mut pause = MIN_RETRY_PAUSE;
        loop {
            let dialed = async {
                let Ok(Ok((zenoh, _))) = timeout(RECONNECT_TIMEOUT, local.accept()).await else { return None };
                Some((zenoh, self.dial_with_retry(&endpoint).await))
            };
            let (zenoh, stream) = tokio::select! {
                biased;
                () = self.closing() => return,
                dialed = dialed => match dialed {
                    Some(dialed) => dialed,
                    None => return self.links.is_abandoned.store(true, Ordering::Relaxed),
                },
            };
            self.links.remove_obstacle(&endpoint);
            match self.run_dialed_link(&endpoint, stream, zenoh).await {
                Ok(()) => pause = MIN_RETRY_PAUSE,
                Err(reason) => self.cannot_connect(&endpoint, &reason),
            }
            // Add a random delay: two bridges that connect to each other at the same moment refuse both links.
            sleep(pause + Duration::from_millis(RandomState::new().hash_one(()) % 100)).await;
            pause = MAX_RETRY_PAUSE.min(2 * pause);
        }
    }

    fn cannot_connect(&self, endpoint: &Address, reason: &io::Error) {
        let was_closed = matches!(reason.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset);
        let hint = if was_closed && !endpoint.is_tls { "; if it uses TLS, write tls/ before the address" } else { "" };
        let text = format!("cannot connect to {endpoint}: {}{hint}. The bridge keeps trying", explain(reason));
        self.links.set_obstacle(endpoint, text);
    }

    async fn dial_with_retry(&self, endpoint: &Address) -> TcpStream {
        let mut pause = MIN_RETRY_PAUSE;
        loop {
            let next_try = tokio::time::Instant::now() + pause;
            match dial(endpoint).await {
                Ok(stream) => return stream,
                Err(reason) => self.cannot_connect(endpoint, &reason),
            }
            tokio::time::sleep_until(next_try).await;
            pause = MAX_RETRY_PAUSE.min(2 * pause);
        }
    }

    async fn run_dialed_link(&self, endpoint: &Address, stream: TcpStream, zenoh: UnixStream) -> io::Result<()> {
        self.tune(&stream)?;
        let address = stream.peer_addr()?;
        let mut own = stream.local_addr()?;
        own.set_port(0);
        let port = Port::bind(own).await;
        let socket = stream.as_fd().try_clone_to_owned().ok();
        let peer = |tls_info| Peer {
            address,
            endpoint: format!("{}/{address}", endpoint.protocol()),
            was_dialed: true,
            tls_info,
            socket,
        };
        let run_link = async {
            let Some(files) = self.options.tls.as_ref().filter(|_| endpoint.is_tls) else {
                return self.run_link(stream, zenoh, peer(None), port.clone()).await;
            };
            let (stream, tls_info) =
                timeout(self.options.timeout, tls::connect(files, &endpoint.host, stream)).await??;
            self.run_link(stream, zenoh, peer(Some(tls_info)), port.clone()).await
        };
        tokio::select! { outcome = run_link => outcome, never = Port::serve(port.as_deref()) => match never {} }
    }
}
