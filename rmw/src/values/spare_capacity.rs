//! Spare capacity in the lists of an endpoint's peers, so that a publish, take or wait does not allocate when a peer
//! appears.

/// How many peers may appear after a list was allocated, before the list has to grow again.
const MORE_PEERS: usize = 8;

/// Reserves spare capacity in two lists that are used alternately. Call this after filling `list`. If `list` has grown
/// or is new, both lists get room for [`MORE_PEERS`] more entries. `other` is emptied.
pub(crate) fn leave_room<T>(list: &mut Vec<T>, other: &mut Vec<T>) {
    other.clear();
    if list.capacity() != other.capacity() || list.capacity() == 0 {
        list.reserve_exact(MORE_PEERS);
        other.reserve_exact(list.capacity());
    }
}
