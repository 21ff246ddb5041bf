//! Makes inputs by random mutations. The same seed gives the same inputs.

use shoal_test_support::Rng;

/// The length of the longest input in bytes.
pub(crate) const MAX_INPUT_BYTES: usize = 512;

const NUMBERS: [u64; 8] = [0, 1, 0x7f, 0xff, 0x7fff_ffff, 0xffff_ffff, i64::MAX as u64, u64::MAX];

/// The `n`-th input for a seed: one of the `seeds`, or random bytes, with a few changes.
pub(crate) fn input(seeds: &[Vec<u8>], seed: u64, n: u64) -> Vec<u8> {
    let random = &mut Rng::with_seed(seed ^ n.wrapping_mul(0xd134_2543_de82_ef95));
    let mut input = match random.usize(..seeds.len() + 1) {
        0 => noise(random, MAX_INPUT_BYTES),
        chosen => seeds[chosen - 1].clone(),
    };
    for _ in 0..=random.usize(..8) {
        change(&mut input, seeds, random);
    }
    input.truncate(MAX_INPUT_BYTES);
    input
}

fn noise(random: &mut Rng, most: usize) -> Vec<u8> {
    let len = 1 + random.usize(..most);
    (0..len).map(|_| random.u8(..)).collect()
}

fn change(input: &mut Vec<u8>, seeds: &[Vec<u8>], random: &mut Rng) {
    let at = random.usize(..input.len().max(1));
    let put = |input: &mut Vec<u8>, bytes: &[u8]| {
        for (to, from) in input.iter_mut().skip(at).zip(bytes) {
            *to = *from;
        }
    };
    match random.usize(..8) {
        0 => put(input, &[random.u8(..)]),
        1 => put(input, &(1_u8 << random.usize(..8)).to_le_bytes()),
        2 => put(input, &NUMBERS[random.usize(..NUMBERS.len())].to_le_bytes()[..1 << random.usize(..4)]),
        3 => put(input, &noise(random, 8)),
        4 => input.truncate(at),
        5 => {
            input.splice(at..at, noise(random, 16));
        }
        6 => {
            let end = (at + random.usize(..16)).min(input.len());
            input.drain(at.min(end)..end);
        }
        _ => {
            let other = seeds.get(random.usize(..seeds.len().max(1))).map_or(&[][..], Vec::as_slice);
            let from = random.usize(..other.len().max(1)).min(other.len());
            input.splice(at.min(input.len()).., other[from..].iter().copied());
        }
    }
}
