//! The ROS 2 distribution that a context runs on. A context stores its name before its entry becomes LIVE.

use std::sync::OnceLock;

static DISTRIBUTION: OnceLock<&'static str> = OnceLock::new();

/// Sets the distribution that contexts of this process report from now on, such as `jazzy`. Only the first call counts,
/// and only the first eight bytes of the name.
pub fn set_distribution(name: &'static str) {
    DISTRIBUTION.get_or_init(|| name);
}

/// The word with the name of this process's distribution. 0 for a program that belongs to none.
pub(crate) fn own_distribution_word() -> u64 {
    let name = DISTRIBUTION.get().map_or(&[][..], |name| name.as_bytes());
    u64::from_le_bytes(std::array::from_fn(|index| name.get(index).copied().unwrap_or(0)))
}

/// The name in a word. `None` if the word is 0 or damaged.
pub(crate) fn distribution_of_word(word: u64) -> Option<String> {
    let name: String = word.to_le_bytes().into_iter().take_while(|byte| *byte != 0).map(char::from).collect();
    Some(name).filter(|name| !name.is_empty() && name.chars().all(|c| c.is_ascii_graphic()))
}
