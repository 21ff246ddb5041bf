//! Shortens and wraps text to the width of the terminal.

use super::escape::plain;
use textwrap::{Options, WordSplitter};
use unicode_truncate::UnicodeTruncateStr;
use unicode_width::UnicodeWidthStr;

/// The width of the terminal, or 80 if the output goes elsewhere.
pub fn width() -> usize {
    terminal_size::terminal_size().map_or(80, |(width, _)| usize::from(width.0).max(40))
}

/// The columns that a text takes in a terminal. A Chinese character takes two.
pub fn width_of(text: &str) -> usize {
    text.width()
}

/// Shortens a text to `width` columns. The middle is cut, because names differ at their ends. Control characters are
/// replaced.
pub fn fit(text: &str, width: usize) -> String {
    let text = &*plain(text);
    if width_of(text) <= width {
        return text.to_owned();
    }
    let Some(kept) = width.checked_sub(1) else { return String::new() };
    let (tail, tail_width) = text.unicode_truncate_start(kept / 2);
    let (head, _) = text.unicode_truncate(kept - tail_width);
    format!("{head}…{tail}")
}

/// Works like [`wrapped`], and shortens the words that are wider than a line.
pub fn folded(text: &str, lead: &str, width: usize) -> Vec<String> {
    wrapped(text, lead, width).iter().map(|line| fit(line, width)).collect()
}

/// Breaks a text into lines between words. The first line starts with `lead`, and the other lines are indented by its
/// length. A long word stays whole, so that it can be pasted.
pub fn wrapped(text: &str, lead: &str, width: usize) -> Vec<String> {
    let words = Vec::from_iter(text.split_whitespace()).join(" ");
    let (lead, indent) = (plain(lead), " ".repeat(width_of(lead)));
    let options = Options::new(width).break_words(false).word_splitter(WordSplitter::NoHyphenation);
    let options = options.initial_indent(&lead).subsequent_indent(&indent);
    textwrap::wrap(&plain(&words), options).into_iter().map(String::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_too_long_loses_its_middle() {
        assert_eq!(fit("/short", 6), "/short");
        assert_eq!(fit("/a/long/name", 7), "/a/…ame");
        assert_eq!(fit("/ünïcödé", 4), "/ü…é");
        assert_eq!(fit("abc", 0), "");
        assert_eq!(fit("/左前方のカメラ", 8), "/左前…ラ");
    }

    #[test]
    fn lines_break_only_between_words() {
        let lines = wrapped("run\n shoal --max-bag-size /a/long/name 左前方 カメラ", "-> ", 13);
        assert_eq!(lines, ["-> run shoal", "   --max-bag-size", "   /a/long/name", "   左前方", "   カメラ"]);
    }
}
