//! Messages whose bytes are all determined by their sender and number, so that a reader can check each byte.

use shoal_rmw::{CDR_LITTLE_ENDIAN, Encapsulation, Outgoing, Result};

/// The size of the shortest message, which holds only the sender's ID, the message number and the length.
pub const MIN_MESSAGE_BYTES: usize = 24;

/// A message. Its bytes are sent as they are.
pub struct Message(pub Vec<u8>);

/// Identifies a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    /// Identifies the sender. No two processes of a run have the same value.
    pub life: u64,
    /// Counts the sender's messages from 1.
    pub number: u64,
}

/// SplitMix64: every bit of the result depends on every bit of the input.
pub fn mix(x: u64) -> u64 {
    let x = x.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

impl Message {
    /// Creates the message `mark` with `len` bytes, rounded up to whole words and at least [`MIN_MESSAGE_BYTES`].
    pub fn new(mark: Mark, len: usize) -> Self {
        let words = len.max(MIN_MESSAGE_BYTES).div_ceil(8);
        let seed = mix(mark.life ^ mix(mark.number));
        let head = [mark.life, mark.number, 8 * words as u64];
        let body = (3..words as u64).map(|at| seed.wrapping_mul(at | 1));
        Self(head.into_iter().chain(body).flat_map(u64::to_le_bytes).collect())
    }
}

impl Mark {
    /// Reads the mark of a message and checks each byte of the message.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn of(bytes: &[u8]) -> std::result::Result<Self, String> {
        let word =
            |at: usize| bytes.get(8 * at..8 * at + 8).and_then(|word| Some(u64::from_le_bytes(word.try_into().ok()?)));
        let (Some(life), Some(number)) = (word(0), word(1)) else {
            return Err(format!("{} bytes are no message", bytes.len()));
        };
        let mark = Self { life, number };
        let whole = Message::new(mark, bytes.len());
        match whole.0.iter().zip(bytes).position(|(want, is)| want != is) {
            None if whole.0.len() == bytes.len() => Ok(mark),
            at => Err(format!("byte {at:?} of {} of a message that says {mark:?} is wrong", bytes.len())),
        }
    }
}

impl Outgoing for Message {
    fn size(&self) -> Result<usize> {
        Ok(self.0.len())
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out.copy_from_slice(&self.0);
        Ok(self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_byte_and_a_missing_one_are_noticed() {
        let mark = Mark { life: 7, number: 9 };
        let whole = Message::new(mark, 100).0;
        assert_eq!(Mark::of(&whole), Ok(mark));
        for at in 0..whole.len() {
            let mut torn = whole.clone();
            torn[at] ^= 1;
            assert!(Mark::of(&torn).is_err(), "byte {at}");
            assert!(Mark::of(&whole[..at]).is_err(), "{at} bytes");
        }
    }
}
