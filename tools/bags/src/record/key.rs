//! The identity of a recorded topic.

use shoal_rmw::{TypeHash, TypeInfo};

/// Identifies a topic. Publishers that differ in type or hash are recorded as separate topics.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Key {
    pub(super) name: String,
    pub(super) type_name: String,
    pub(super) hash: TypeHash,
}

impl Key {
    pub(super) fn type_info(&self) -> TypeInfo {
        TypeInfo { name: self.type_name.clone(), hash: self.hash, fixed_size: None, loanable_size: None }
    }
}
