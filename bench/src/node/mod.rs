//! One process that produces load. It uses the RMW directly, with the entities of a real node.
//!
//! It reads commands from standard input and answers on standard output. Each answer is one line that begins with the
//! node's number. The node reports `up` when it has created its entities. If all nodes have to join at the same time,
//! it reports `loaded` before, and waits for `go`. Then it accepts these commands:
//!
//! - `matched?` → `matched yes|no`
//! - `run HZ` and `stop`: begin and end publishing
//! - `call STRIDE` → `called yes|no`: call a parameter service of the node that is STRIDE numbers further on
//! - `report` → `report SENT GOT ERRORS`
//! - `events?`: see `report::Events`
//!
//! The process ends when its input ends. `bench/rclpy/load_node.py` has the same commands.

mod entities;
mod live;
mod report;
mod workload;

pub use entities::{StandardEntities, service_name};
pub use workload::{Options, Topic, Workload};

use crate::rmw_api::{Result, Rmw, Session, load_all};
use entities::Entities;
use live::Node;
use report::reply;
use std::io::BufRead;
use std::sync::mpsc::{Receiver, Sender, channel};

/// The types whose libraries a real node loads.
const TYPES: [(&str, &str); 4] = [
    ("std_msgs", "String"),
    ("rcl_interfaces", "Log"),
    ("rcl_interfaces", "ParameterEvent"),
    ("type_description_interfaces", "TypeDescription"),
];

/// Runs until the input ends.
///
/// # Errors
/// Whatever the RMW refuses.
pub fn run(options: &Options) -> Result<()> {
    let rmw = Rmw::load(&options.rmw)?;
    load_all(&TYPES)?;
    let (send, commands) = channel();
    if options.baseline {
        return idle(options, send, &commands);
    }
    if options.workload.joins_at_once() {
        wait_for_all(options.index);
    }
    let mut session = Session::new(rmw, options.domain, &format!("node_{}", options.index))?;
    let guard = session.guard()?;
    let entities = Entities::new(&session, options)?;
    // The thread ends when the input ends, or with the process. After the input has ended, it no longer triggers the
    // guard.
    let listener = std::thread::spawn(move || read_commands(&send, || guard.trigger()));
    let result = Node::new(options, &session, &entities)?.run(&commands);
    // The guard has to live longer than the thread that triggers it.
    let _ = listener.join();
    result
}

/// The baseline: answers commands, but uses no middleware.
fn idle(options: &Options, send: Sender<String>, commands: &Receiver<String>) -> Result<()> {
    if options.workload.joins_at_once() {
        wait_for_all(options.index);
    }
    let _listener = std::thread::spawn(move || read_commands(&send, || ()));
    reply(options.index, "up");
    for command in commands {
        match command.as_str() {
            "matched?" => reply(options.index, "matched yes"),
            "report" => reply(options.index, "report 0 0 0"),
            _ => {}
        }
    }
    Ok(())
}

/// Reports that everything is loaded and waits for `go`. If the input ends instead, the caller notices it later.
fn wait_for_all(index: usize) {
    reply(index, "loaded");
    let _ = std::io::stdin().lock().read_line(&mut String::new());
}

fn read_commands(commands: &Sender<String>, wake: impl Fn()) {
    for line in std::io::stdin().lock().lines() {
        let Ok(line) = line else { break };
        if commands.send(line).is_err() {
            return;
        }
        wake();
    }
    let _ = commands.send("end".into());
    wake();
}
