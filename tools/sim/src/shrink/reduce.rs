//! Searches for the smallest input that still fails. Each test is a whole run, so the searches use few tests.

use crate::error::Error;

/// The shortest delay that is tried, in nanoseconds.
pub const SHORTEST: u64 = 1_000_000;

/// Delta debugging: removes ever smaller parts of a list that fails. Earlier items are kept rather than later ones.
/// The result is the last list for which `fails` was true.
pub fn fewest<T: Clone>(mut items: Vec<T>, mut fails: impl FnMut(&[T]) -> Result<bool, Error>) -> Result<(), Error> {
    let mut size = items.len().div_ceil(2);
    while items.len() > 1 {
        let mut end = items.len();
        while end > 0 {
            let start = end.saturating_sub(size);
            let rest = [&items[..start], &items[end..]].concat();
            if !rest.is_empty() && fails(&rest)? {
                items = rest;
            }
            end = start;
        }
        if size == 1 {
            break;
        }
        size = size.min(items.len()).div_ceil(2);
    }
    Ok(())
}

/// Rounds a failing delay to the 1-2-5 series, up to `limit`. Returns one step above the shortest that fails, so that
/// it still fails after a small change of the code.
pub fn round_time(time: u64, limit: u64, mut fails: impl FnMut(u64) -> Result<bool, Error>) -> Result<u64, Error> {
    let decades = std::iter::successors(Some(SHORTEST), |decade| decade.checked_mul(10));
    let mut steps: Vec<u64> = decades
        .flat_map(|decade| [1, 2, 5].map(|factor| decade.saturating_mul(factor)))
        .take_while(|step| *step < limit)
        .collect();
    steps.push(limit);
    // The steps before `low` pass. The one at `high` fails, unless it has not been tried.
    let untried = steps.partition_point(|step| *step < time).min(steps.len() - 1);
    let mut low = 0;
    let mut high = untried;
    while low < high {
        let middle = low + (high - low) / 2;
        if fails(steps[middle])? {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    if high == untried && !fails(steps[high])? {
        return Ok(time);
    }
    match steps.get(high + 1) {
        Some(&longer) if fails(longer)? => Ok(longer),
        _ => Ok(steps[high]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(count: u32, mut fails: impl FnMut(&[u32]) -> bool) -> Vec<u32> {
        let mut last = Vec::new();
        let record = |items: &[u32]| {
            let has_failed = fails(items);
            if has_failed {
                last = items.to_vec();
            }
            Ok(has_failed)
        };
        fewest(Vec::from_iter(0..count), record).unwrap();
        last
    }

    #[test]
    fn only_the_items_that_matter_remain() {
        let mut tests = 0;
        let pair = kept(1000, |items| {
            tests += 1;
            items.contains(&17) && items.contains(&800)
        });
        assert_eq!(pair, [17, 800]);
        assert!(tests < 50, "{tests} tests");
        assert_eq!(kept(9, |items| items.iter().any(|item| *item > 3)), [4]);
    }

    #[test]
    fn a_time_gets_a_margin_within_its_limit_and_its_window() {
        let round = |time, window: std::ops::Range<u64>| {
            round_time(time * SHORTEST, 3000 * SHORTEST, |time| Ok(window.contains(&(time / SHORTEST)))).unwrap()
                / SHORTEST
        };
        assert_eq!(round(2345, 400..9999), 1000);
        assert_eq!(round(2345, 2100..9999), 3000);
        assert_eq!(round(33, 15..40), 20);
        assert_eq!(round(33, 30..40), 33);
    }
}
