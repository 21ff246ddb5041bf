//! The identities of endpoints and of types.

use std::fmt::{self, Debug, Display, Formatter};

/// The identity of a node or endpoint, unique among all computers.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(transparent))]
#[repr(transparent)]
pub struct Gid(pub [u8; 16]);

/// Writes 32 hexadecimal digits.
impl Display for Gid {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write_hexadecimal(f, &self.0)
    }
}

impl Debug for Gid {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "Gid({self})")
    }
}

/// The hash of a message or service type, as in REP 2011.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TypeHash {
    /// The version of the algorithm. 0 means that there is no hash.
    pub version: u8,
    /// The digest.
    pub value: [u8; 32],
}

impl TypeHash {
    /// The value for an endpoint whose type support or middleware provides no hash.
    pub const NONE: Self = Self { version: 0, value: [0; 32] };

    /// Whether there is a hash.
    pub fn is_known(&self) -> bool {
        self.version != 0
    }

    /// Reads the notation of REP 2011, such as `RIHS01_…`.
    pub fn parse(text: &str) -> Option<Self> {
        let (version, digits) = text.strip_prefix("RIHS")?.split_once('_')?;
        let mut value = [0; 32];
        if digits.len() != 2 * value.len() || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return None;
        }
        for (index, byte) in value.iter_mut().enumerate() {
            *byte = u8::from_str_radix(&digits[2 * index..2 * index + 2], 16).ok()?;
        }
        Some(Self { version: version.parse().ok()?, value })
    }
}

/// Writes the notation of REP 2011.
impl Display for TypeHash {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "RIHS{:02}_", self.version)?;
        write_hexadecimal(f, &self.value)
    }
}

impl Debug for TypeHash {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}

fn write_hexadecimal(f: &mut Formatter<'_>, bytes: &[u8]) -> fmt::Result {
    bytes.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_read_as_ros_writes_them() {
        let hash = TypeHash { version: 1, value: [0xab; 32] };
        assert_eq!(hash.to_string(), format!("RIHS01_{}", "ab".repeat(32)));
        assert_eq!(TypeHash::parse(&hash.to_string()), Some(hash));
        let long = format!("RIHS01_{}", "é".repeat(32));
        for wrong in ["", "RIHS01_", "RIHS01_ab", "INVALID", &long] {
            assert_eq!(TypeHash::parse(wrong), None, "{wrong}");
        }
    }
}
