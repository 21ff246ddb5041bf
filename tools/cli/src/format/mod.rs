//! Formats all output of `shoal` that people read: numbers, names, tables and messages. Start at `escape`: text from
//! nodes or files must pass through it before it is printed.

mod escape;
mod lines;
mod message;
mod names;
mod numbers;
mod qos;
mod table;

pub use escape::{indented_json, plain, plain_json, plain_lines};
pub use lines::{fit, folded, width, width_of, wrapped};
pub use message::Shortening;
pub use names::{distinct, list, natural_order, owner_name, plural_noun, whole_list};
pub use numbers::{bytes, count, latency, number, rate, span};
pub use qos::{durability, history, life, liveliness, qos, reliability};
pub use table::{Side, Table};
