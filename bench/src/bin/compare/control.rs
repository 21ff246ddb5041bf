//! How a process of a measurement talks to the driver: it reports that it is ready, and is told when to begin and to
//! stop.

use std::io::{BufRead, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::Value;

/// How long to wait for the signal to begin.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(120);

type OnStop = Box<dyn FnOnce() + Send>;

/// The connection to the driver.
pub struct Control {
    go: Receiver<()>,
    stopped: Arc<AtomicBool>,
    on_stop: Arc<Mutex<Option<OnStop>>>,
}

impl Control {
    /// Reads standard input. The first line means "begin". The second line, or the end of the input, means "stop".
    pub fn new() -> Control {
        let (send, go) = channel();
        let (stopped, on_stop) = (Arc::new(AtomicBool::new(false)), Arc::new(Mutex::new(None::<OnStop>)));
        let (stop, call) = (stopped.clone(), on_stop.clone());
        std::thread::spawn(move || {
            let mut lines = std::io::stdin().lock().lines();
            if lines.next().is_some_and(|line| line.is_ok()) {
                let _ = send.send(());
                let _ = lines.next();
            }
            drop(send);
            stop.store(true, Ordering::Release);
            if let Some(call) = call.lock().ok().and_then(|mut call| call.take()) {
                call();
            }
        });
        Control { go, stopped, on_stop }
    }

    /// Reports that this process is ready, and waits until it has to begin.
    pub fn ready(&self) -> Result<()> {
        send_json(&Value::from("ready"))?;
        self.go.recv_timeout(BEGIN_TIMEOUT).ok().context("the driver has not sent the signal to begin")
    }

    /// Whether this process has to stop.
    pub fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }

    /// Calls `call` as soon as this process has to stop.
    pub fn on_stop(&self, call: impl FnOnce() + Send + 'static) {
        if let Ok(mut place) = self.on_stop.lock() {
            *place = Some(Box::new(call));
        }
    }

    /// Waits until this process has to stop.
    pub fn wait_for_stop(&self) {
        while !self.is_stopped() {
            // Polling is good enough here, because this wait is not measured.
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

/// Sends a line of JSON to the driver.
pub fn send_json(value: &Value) -> Result<()> {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{value}").and_then(|()| out.flush()).context("tell the driver")
}
