//! Writes users' words into the commands that the tools suggest.

use std::fmt::Display;

/// The word as it has to be typed in a shell.
pub fn quoted(word: impl Display) -> String {
    let word = word.to_string();
    // `shlex` would quote an option because of its `=`.
    if word.starts_with("--") && word.chars().all(|c| c.is_ascii_alphanumeric() || "-=./@_:".contains(c)) {
        return word;
    }
    shlex::try_quote(&word).unwrap_or_default().into_owned()
}

/// The words as a command line.
pub fn command_line(words: impl IntoIterator<Item: Display>) -> String {
    words.into_iter().map(quoted).collect::<Vec<_>>().join(" ")
}
