//! The folder with the journals of this test program, and the file that names it.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use shoal_rmw::{Context, Durability, History, JournalOptions, Node, Publisher, Qos, Subscription};
use shoal_test_support::TempDir;

use crate::common::{context, domain, node, publisher, send, subscription, take};

/// How much the journals of `/bounded` keep.
pub const BOUND: u64 = 64 << 10;

/// The folder, which goes with this process. The first call sets `SHOAL_CONFIG`, which roles inherit.
pub fn folder() -> &'static Path {
    static FOLDER: OnceLock<TempDir> = OnceLock::new();
    FOLDER.get_or_init(|| {
        let folder = TempDir::on_disk();
        let at = folder.display();
        let text = format!(
            "[topics.\"/kept\"]\njournal = \"{at}\"\n[topics.\"/bounded\"]\njournal = \"{at}\"\njournal-bytes = {BOUND}\n"
        );
        let config = folder.join("shoal.toml");
        std::fs::write(&config, text).expect("a file can be written");
        // SAFETY: the test has a process of its own, whose other threads use only `std::env`, which locks.
        unsafe { std::env::set_var("SHOAL_CONFIG", config) };
        folder
    })
}

/// A domain that no other test uses, with its journals in [`folder`].
pub fn new_domain() -> usize {
    folder();
    domain()
}

pub fn member(domain: usize) -> (Arc<Context>, Arc<Node>) {
    let context = context(domain);
    let node = node(&context, "n");
    (context, node)
}

/// Reliable, KEEP_ALL and TRANSIENT_LOCAL.
pub fn everything() -> Qos {
    Qos { history: History::KeepAll, durability: Durability::TransientLocal, ..Qos::default() }
}

/// Reliable, KEEP_ALL and VOLATILE.
pub fn everything_new() -> Qos {
    Qos { durability: Durability::Volatile, ..everything() }
}

/// A publisher with a journal that only the program knows, and not the configuration.
pub fn with_journal(node: &Arc<Node>, topic: &str, qos: Qos) -> Arc<Publisher> {
    let publisher = publisher(node, topic, qos);
    let options = JournalOptions { folder: folder().join("own"), ..JournalOptions::default() };
    publisher.stream().make_journal(&options).expect("the folder can be written");
    publisher
}

pub fn reader(node: &Arc<Node>, topic: &str, qos: Qos) -> Arc<Subscription> {
    subscription(node, topic, qos)
}

/// Everything that can be taken now: the numbers, and what they say.
pub fn numbered(subscription: &Subscription) -> Vec<(u64, String)> {
    let taken = std::iter::from_fn(|| take(subscription));
    taken.map(|(body, info)| (info.publication_sequence, String::from_utf8(body).expect("text"))).collect()
}

/// Messages that say their own numbers.
pub fn plain(numbers: impl IntoIterator<Item = u64>) -> Vec<(u64, String)> {
    numbers.into_iter().map(|number| (number, number.to_string())).collect()
}

/// Publishes messages that say their own numbers.
pub fn send_numbers(publisher: &Publisher, numbers: std::ops::RangeInclusive<u64>) {
    for number in numbers {
        assert_eq!(send(publisher, number.to_string()), number);
    }
}
