//! Writes bytes that are spread over several slices.

use std::fs::File;
use std::io::{IoSlice, Write};

pub(super) fn total_length(pieces: &[&[u8]]) -> u64 {
    pieces.iter().map(|piece| piece.len() as u64).sum()
}

/// Writes all pieces with as few system calls as possible.
pub(super) fn write_all(mut file: &File, pieces: &[&[u8]]) -> std::io::Result<()> {
    /// Linux's `IOV_MAX`: the most slices in one `writev` call.
    const MAX_SLICES: usize = 1024;
    for group in pieces.chunks(MAX_SLICES) {
        let mut slices: Vec<IoSlice<'_>> = group.iter().map(|piece| IoSlice::new(piece)).collect();
        let mut left = &mut slices[..];
        IoSlice::advance_slices(&mut left, 0);
        while !left.is_empty() {
            match file.write_vectored(left) {
                Ok(0) => return Err(std::io::ErrorKind::WriteZero.into()),
                Ok(written) => IoSlice::advance_slices(&mut left, written),
                Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}
