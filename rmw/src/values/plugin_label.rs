//! The label of the plugin. It shows for which ROS 2 distribution the plugin was built, and to which release it
//! belongs. Tools find it in the plugin's file, without loading the plugin.

use shoal_registry::Release;

/// The bytes by which the label is found.
const MAGIC: [u8; 16] = *b"\x7frmw_shoal label";

/// The label, which is a static in the plugin's library file.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Label {
    magic: [u8; 16],
    /// The name of the distribution, padded with zeros.
    distribution: [u8; 16],
    release: [u8; 8],
}

impl Label {
    /// The label of a plugin that is built for this distribution. A name of more than 16 bytes is truncated.
    pub const fn new(distribution: &str) -> Self {
        let (name, mut padded) = (distribution.as_bytes(), [0; 16]);
        let mut i = 0;
        while i < name.len() && i < padded.len() {
            padded[i] = name[i];
            i += 1;
        }
        Self { magic: MAGIC, distribution: padded, release: Release::OWN.0.to_le_bytes() }
    }

    /// Finds the label in the content of a file. `None` if the file is not this plugin.
    pub fn find(file: &[u8]) -> Option<Self> {
        let candidates =
            file.windows(size_of::<Self>()).filter(|bytes| bytes[0] == MAGIC[0] && bytes.starts_with(&MAGIC));
        candidates.map(Self::read).find(|label| label.distribution[0].is_ascii_lowercase())
    }

    fn read(bytes: &[u8]) -> Self {
        let mut label = Self { magic: MAGIC, distribution: [0; 16], release: [0; 8] };
        label.distribution.copy_from_slice(&bytes[16..32]);
        label.release.copy_from_slice(&bytes[32..40]);
        label
    }

    /// The label as it is in the file.
    pub fn to_bytes(&self) -> Vec<u8> {
        [&self.magic[..], &self.distribution, &self.release].concat()
    }

    /// The name of the distribution.
    pub fn distribution(&self) -> String {
        let name: Vec<u8> = self.distribution.iter().copied().take_while(|byte| *byte != 0).collect();
        String::from_utf8_lossy(&name).into_owned()
    }

    /// The release of the plugin.
    pub fn release(&self) -> Release {
        Release(u64::from_le_bytes(self.release))
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn a_label_is_found_in_a_file() {
        let label = Label::new("jazzy");
        let file = [&b"\x7fELF and more"[..], &MAGIC, &[0; 40], &label.to_bytes()].concat();
        let found = Label::find(&file).expect("a label");
        assert_eq!((found.distribution().as_str(), found.release()), ("jazzy", Release::OWN));
        assert_eq!(Label::find(&file[..80]), None);
        assert_eq!(Label::find(b""), None);
    }
}
