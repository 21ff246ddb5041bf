//! Exact percentiles of sorted values. The program in bench/iceoryx2 compiles this file too, so it may use only `std`.

/// The value that has this share of the values before it, in thousandths: 500 is the median (the upper one of an even
/// number of values), and 1000 the maximum. `None` if there are no values.
pub fn percentile<T: Copy>(sorted: &[T], per_mille: usize) -> Option<T> {
    let last = sorted.len().checked_sub(1)?;
    Some(sorted[last.min(sorted.len() * per_mille / 1000)])
}

/// The value whose index is nearest to this share of the last index. It can be the neighbour of the [`percentile`].
/// `scale` keeps this definition, so that its figures stay comparable with the published ones.
pub fn nearest_quantile(sorted: &[u64], share: f64) -> Option<u64> {
    let last = sorted.len().checked_sub(1)?;
    Some(sorted[(last as f64 * share).round() as usize])
}
