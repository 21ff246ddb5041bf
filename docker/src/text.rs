//! Texts whose letters are all determined by their sender and number, so that a reader can check each letter.

use shoal_tests::payload::{Mark, mix};

/// The text for `mark`, with at least `size` letters.
pub fn text(mark: Mark, size: usize) -> String {
    let mut text = format!("{:016x} {} ", mark.life, mark.number);
    let seed = mix(mark.life ^ mix(mark.number));
    let rest = (text.len()..size).map(|at| char::from(b'a' + (seed.wrapping_mul(at as u64 | 1) >> 32) as u8 % 26));
    text.extend(rest);
    text
}

/// Reads the mark of a text and checks each letter. Returns `None` if one is wrong.
pub fn mark(text: &[u8]) -> Option<Mark> {
    let found = std::str::from_utf8(text).ok()?;
    let (life, rest) = found.split_once(' ')?;
    let (number, _) = rest.split_once(' ')?;
    let mark = Mark { life: u64::from_str_radix(life, 16).ok()?, number: number.parse().ok()? };
    (self::text(mark, found.len()) == found).then_some(mark)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_letter_is_noticed() {
        let sent = Mark { life: 7 << 50, number: 12 };
        let whole = text(sent, 200);
        assert_eq!(whole.len(), 200);
        assert_eq!(mark(whole.as_bytes()), Some(sent));
        for at in 0..whole.len() {
            let mut torn = whole.clone().into_bytes();
            torn[at] ^= 1;
            assert_ne!(mark(&torn), Some(sent), "letter {at}");
        }
    }
}
