//! Iterates over the bits of a mask.

/// The bits that are set in a mask, one at a time and from the lowest.
#[inline]
pub fn bits(mut mask: u64) -> impl Iterator<Item = u64> {
    std::iter::from_fn(move || {
        if mask == 0 {
            return None;
        }
        let bit = mask.isolate_lowest_one();
        mask &= mask - 1;
        Some(bit)
    })
}
