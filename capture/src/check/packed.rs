//! Counts the messages of a file in gzip.

use super::contents::{Contents, Ending, TopicContents};
use super::faults::Faults;
use crate::error::Result;
use crate::follow::follower::{Follower, Next};
use shoal_rmw::Outcome;
use std::collections::BTreeMap;
use std::path::Path;

/// Reads the file from its beginning up to the first fault. Places in it are those in the packed file, so a fault has
/// none.
pub(super) fn validate(path: &Path, bytes: u64) -> Result<Contents> {
    let (mut topics, mut faults) = (BTreeMap::new(), Faults::default());
    let mut follower = Follower::open(path)?;
    let ending = loop {
        match follower.try_next() {
            Ok(Next::Message(message)) => {
                let type_name = message.channel.schema.as_ref().map_or("", |schema| &schema.name);
                *topics.entry((message.channel.topic.clone(), type_name.to_owned())).or_default() += 1;
            }
            Ok(Next::Nothing(Outcome::EndOfStream)) => break Ending::Closed,
            Ok(Next::Nothing(_)) => break Ending::Open { at: bytes },
            Err(error) if follower.messages() > 0 => {
                faults.add(0, format!("behind {} messages: {error}", follower.messages()));
                break Ending::Open { at: bytes };
            }
            Err(error) => return Err(error),
        }
    };
    let topics = topics.into_iter().map(|((name, type_name), messages)| TopicContents { name, type_name, messages });
    let (path, topics) = (path.to_owned(), topics.collect());
    Ok(Contents { path, bytes, topics, ending, faults: faults.first, fault_count: faults.count })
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
            let said = validate(&path).expect("it can be read");
            assert!(!said.is_whole() || said.topics == whole.topics, "{length} bytes: {said:?}");
            assert_eq!(said.is_whole(), length == packed.len(), "{length} bytes: {said:?}");
        }
    }
}
