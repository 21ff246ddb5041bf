//! Shortens and wraps text to the width of the terminal.

use super::escape::plain;

/// The width of the terminal, or 80 if the output goes elsewhere.
pub fn width() -> usize {
    terminal_size::terminal_size().map_or(80, |(width, _)| usize::from(width.0).max(40))
}

pub fn width_of(text: &str) -> usize {
    text.chars().count()
}

/// Shortens a text to `width` columns. The middle is cut, because names differ at their ends. Control characters are
/// replaced.
pub fn fit(text: &str, width: usize) -> String {
    let text = &*plain(text);
    let n = width_of(text);
    if n <= width {
        return text.to_owned();
    }
    let kept = width.saturating_sub(1);
    let tail = kept / 2;
    let head = text.chars().take(kept - tail);
    head.chain((width > 0).then_some('…')).chain(text.chars().skip(n - tail)).collect()
}

/// Works like [`wrapped`], and shortens the words that are wider than a line.
pub fn folded(text: &str, lead: &str, width: usize) -> Vec<String> {
    wrapped(text, lead, width).iter().map(|line| fit(line, width)).collect()
}

/// Breaks a text into lines between words. The first line starts with `lead`, and the other lines are indented by its
/// length. A long word stays whole, so that it can be pasted.
pub fn wrapped(text: &str, lead: &str, width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = lead.to_owned();
    let indent = " ".repeat(lead.len());
    let mut is_line_empty = true;
    for word in text.split_whitespace() {
        if !is_line_empty && line.chars().count() + 1 + word.chars().count() > width {
            lines.push(std::mem::replace(&mut line, indent.clone()));
            is_line_empty = true;
        }
        if !is_line_empty {
            line.push(' ');
        }
        line.push_str(word);
        is_line_empty = false;
    }
    lines.push(line);
    lines.iter().map(|line| plain(line).into_owned()).collect()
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
    }
}
