//! Reports the actions of a thread.

use crate::idle::sleep_until;
use crate::places::Order;
use crate::protocol::{request, Action};
use crate::supervisor::{ask, now, point};

/// Reports an action. The supervisor may delay the thread here.
pub fn report(action: Action, [a, b, c]: [usize; 3]) {
    point();
    let cost = loop {
        let answer = ask(request::ACTION, [action as usize, a, b, c]);
        match Order::of(answer) {
            Some(order) => order.obey(),
            None => break answer,
        }
    };
    if cost > 0 {
        let until = now() + cost as u64;
        while !sleep_until(until) {}
    }
}
