//! Helpers for several roles.

use std::time::{Duration, Instant};

use shoal_bench::rmw_api::{Message, ServiceType};

use crate::error::{Error, Result};
use crate::job::Job;

/// How long to wait until endpoints match.
const MATCHING: Duration = Duration::from_secs(30);

/// A message of the job's type and size.
pub fn bytes(job: &Job) -> Result<Message> {
    let (mut message, size) = (Message::new(job.payload.load()?)?, job.size);
    message.set_bytes(size);
    if message.bytes().len() == size {
        Ok(message)
    } else {
        Err(Error::Other(format!("there is no memory for a message of {size} bytes")))
    }
}

/// The type of the measured service.
pub fn service_type() -> Result<ServiceType> {
    Ok(ServiceType::load("std_srvs", "SetBool")?)
}

/// Repeats a check until it succeeds.
pub fn until(what: &str, mut is_so: impl FnMut() -> Result<bool>) -> Result<()> {
    let start = Instant::now();
    while !is_so()? {
        if start.elapsed() > MATCHING {
            return Err(Error::Other(format!("{what}: not after {} s", MATCHING.as_secs())));
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    Ok(())
}
