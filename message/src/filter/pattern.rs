//! The patterns of the LIKE operator, in which `%` or `*` matches any text, and `_` or `?` one character.

#[derive(Debug)]
pub(super) struct Pattern(Vec<Part>);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Part {
    Byte(u8),
    /// Matches one character.
    One,
    /// Matches any text, even an empty one.
    Any,
}

impl Pattern {
    pub fn new(text: &str) -> Pattern {
        let part = |byte| match byte {
            b'%' | b'*' => Part::Any,
            b'_' | b'?' => Part::One,
            byte => Part::Byte(byte),
        };
        let mut parts: Vec<Part> = text.bytes().map(part).collect();
        parts.dedup_by(|next, before| *next == Part::Any && *before == Part::Any);
        Pattern(parts)
    }

    /// Whether the whole text matches. The time is at most proportional to the text's length times the pattern's
    /// length. There is no recursion.
    pub fn matches(&self, text: &[u8]) -> bool {
        let (mut part, mut at) = (0, 0);
        // The state to resume from if the parts after the last `Any` do not match. That `Any` then matches one more
        // character.
        let mut retry: Option<(usize, usize)> = None;
        loop {
            let advanced = match self.0.get(part) {
                None if at == text.len() => return true,
                None => None,
                Some(Part::Any) => {
                    retry = Some((part + 1, at));
                    Some(at)
                }
                Some(Part::One) => (at < text.len()).then(|| character_end(text, at)),
                Some(Part::Byte(byte)) => (text.get(at) == Some(byte)).then_some(at + 1),
            };
            match (advanced, &mut retry) {
                (Some(next), _) => {
                    part += 1;
                    at = next;
                }
                (None, Some((after, from))) if *from < text.len() => {
                    *from = character_end(text, *from);
                    part = *after;
                    at = *from;
                }
                (None, _) => return false,
            }
        }
    }
}

/// The end of the UTF-8 character at `at`. A byte that is not UTF-8 counts as a character.
fn character_end(text: &[u8], at: usize) -> usize {
    let is_continuation = |byte: &&u8| **byte & 0xc0 == 0x80;
    let max_continuations = match text[at] {
        0xc2..=0xdf => 1,
        0xe0..=0xef => 2,
        0xf0..=0xf4 => 3,
        _ => 0,
    };
    at + 1 + text[at + 1..].iter().take(max_continuations).take_while(is_continuation).count()
}
