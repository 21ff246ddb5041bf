//! Tests of the ring. Most run on heap memory and on a mapped file.

mod arena;
mod behaviour;
mod forced;
mod hostile;
mod props;
mod stress;

use super::ReadError;
use super::testing::{Bench, body, on_both};
