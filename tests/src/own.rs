//! Gives a test program a domain of its own, with small helpers for its processes.

use shoal_rmw::{CDR_LITTLE_ENDIAN, Context, ContextOptions, Encapsulation, Incoming, Node, Outgoing, Result};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

/// Runs `body` with its own directory in shared memory, which goes with this process. Child processes use it, too.
pub fn in_own_directory(body: impl FnOnce(&Path) -> bool) -> ExitCode {
    if body(shoal_test_support::domain_root()) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The size in bytes of all files below `root`.
pub fn shared_memory(root: &Path) -> u64 {
    let (mut bytes, mut todo) = (0, vec![root.to_owned()]);
    while let Some(dir) = todo.pop() {
        for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
            if entry.path().is_dir() {
                todo.push(entry.path());
            } else {
                bytes += entry.metadata().map_or(0, |found| found.blocks() * 512);
            }
        }
    }
    bytes
}

/// Joins the domain and creates a node.
///
/// # Errors
/// The domain cannot be joined.
pub fn join(name: &str) -> Result<(Arc<Context>, Arc<Node>)> {
    let options = ContextOptions::new(0);
    let context = Context::new(options)?;
    let node = Node::new(&context, name, "/")?;
    Ok((context, node))
}

/// Joins the domain and leaves it. This removes what killed processes have left.
pub fn join_and_leave() {
    if let Err(error) = join("visitor") {
        eprintln!("the visitor: {error}");
    }
}

/// The exit code of a process: 0 if all its checks passed (`Ok(true)`).
pub fn ended(result: Result<bool>, who: &str) -> i32 {
    match result {
        Ok(true) => 0,
        Ok(false) => FAILED,
        Err(error) => {
            eprintln!("{who}: {error}");
            FAILED
        }
    }
}

const FAILED: i32 = 3;

/// A message that contains a number.
pub struct Number(pub u64);

impl Outgoing for Number {
    fn size(&self) -> Result<usize> {
        Ok(8)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out.copy_from_slice(&self.0.to_le_bytes());
        Ok(8)
    }
}

impl Number {
    /// The number in a message that is being taken; `None` if the message has another length.
    pub fn of(incoming: Incoming) -> Option<u64> {
        let mut bytes = [0; 8];
        incoming.body.copy_to(&mut bytes);
        (incoming.body.len() == bytes.len()).then(|| u64::from_le_bytes(bytes))
    }
}
