//! Counts the messages of an MCAP file that was compressed as a whole.

use super::contents::{Contents, Ending};
use super::faults::Faults;
use crate::error::Result;
use crate::file::index::Index;
use crate::follow::follower::{Follower, Next};
use shoal_rmw::Outcome;
use std::path::Path;

/// Reads the file up to the first fault. Offsets in the decompressed stream mean nothing in the compressed file, so the
/// fault is reported at offset 0.
pub(super) fn validate(path: &Path, bytes: u64) -> Result<Contents> {
    let (mut counted, mut faults) = (Index::default(), Faults::default());
    let mut follower = Follower::open(path)?;
    let ending = loop {
        match follower.try_next() {
            Ok(Next::Message(message)) => counted.count_one(message.channel.id, message.log_time),
            Ok(Next::Nothing(Outcome::EndOfStream)) => break Ending::Closed,
            Ok(Next::Nothing(_)) => break Ending::Open { at: bytes },
            Err(error) if follower.messages() > 0 => {
                faults.add(0, format!("after {} messages: {error}", follower.messages()));
                break Ending::Open { at: bytes };
            }
            Err(error) => return Err(error),
        }
    };
    let mut index = follower.into_topics();
    index.counts = counted.counts;
    index.times = counted.times;
    Ok(Contents { ending, ..Contents::of_index(path, bytes, &index) }.with(faults))
}

#[cfg(test)]
mod tests {
    use crate::check::validate;
    use std::io::Write;
    use std::path::Path;

    #[test]
    fn a_file_in_gzip_is_read_in_place_and_is_not_whole_if_it_is_cut() {
        let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples/format_1.mcap");
        let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        packer.write_all(&std::fs::read(&sample).expect("the sample")).expect("it is packed");
        let (whole, packed) = (validate(&sample).expect("it can be read"), packer.finish().expect("it is packed"));
        let folder = shoal_test_support::TempDir::on_disk();
        let path = folder.join("packed");
        for length in 2..=packed.len() {
            std::fs::write(&path, &packed[..length]).expect("a file");
            let said = match validate(&path) {
                Err(error) if length < packed.len() / 2 && error.to_string().contains("short copy") => continue,
                said => said.expect("it can be read"),
            };
            assert!(!said.is_whole() || said.topics == whole.topics, "{length} bytes: {said:?}");
            assert_eq!(said.is_whole(), length == packed.len(), "{length} bytes: {said:?}");
        }
    }
}
