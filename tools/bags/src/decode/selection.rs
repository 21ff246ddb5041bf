//! Which parts of a message are decoded.

use shoal_message::FieldPath;

/// The parts of a message that a caller needs. Of an array of messages or strings, only the elements up to the last
/// needed one become values. The others are only checked.
#[derive(Clone, Copy)]
pub struct FieldSelection<'a> {
    /// The needed fields. Empty: all.
    pub fields: &'a [FieldPath],
    /// How many elements are needed of each array in those fields.
    pub max_elements: usize,
}

impl FieldSelection<'_> {
    pub(super) const ALL: FieldSelection<'static> = FieldSelection { fields: &[], max_elements: usize::MAX };

    /// How many elements are needed of the array that `names` lead to.
    pub(super) fn wanted_elements(self, names: &[&str]) -> usize {
        let wanted_for = |path: &FieldPath| {
            if path.segments().zip(names).any(|(segment, name)| segment.name != *name) {
                return 0;
            }
            let index = path.segments().nth(names.len() - 1).and_then(|segment| segment.index);
            index.map_or(self.max_elements, |index| index.saturating_add(1))
        };
        self.fields.iter().map(wanted_for).max().unwrap_or(self.max_elements)
    }
}
