//! rosbag2 does not end the zstd frame of a file whose length is a multiple of 128 KiB. The next file of the same
//! compressor then continues that frame.

use super::robot::Robot;
use super::written::{self, Mode};
use std::io::Write;
use std::path::Path;

/// Compresses the files of a bag. Each has the number of its compressor, and whether that ends its frame.
fn compress(folder: &Path, ending: &str, parts: &[(usize, bool)]) {
    let names: Vec<_> = (0..parts.len()).map(|number| format!("x_{number}.{ending}")).collect();
    let files = written::bag(folder, &names.iter().map(String::as_str).collect::<Vec<_>>(), Mode::File);
    let mut compressors = [None, None];
    for (file, &(number, is_ended)) in files.iter().zip(parts) {
        let plain = zstd::decode_all(&std::fs::read(file).expect("the file")[..]).expect("it is whole");
        let mut encoder = compressors[number].take().unwrap_or(zstd::Encoder::new(Vec::new(), 0).expect("an encoder"));
        encoder
            .write_all(&plain)
            .and_then(|()| if is_ended { encoder.do_finish() } else { encoder.flush() })
            .expect("room");
        std::fs::write(file, std::mem::take(encoder.get_mut())).expect("a file");
        compressors[number] = (!is_ended).then_some(encoder);
    }
}

#[test]
fn a_file_is_whole_although_its_frame_has_no_end_or_begins_in_an_earlier_file() {
    for ending in ["db3", "mcap"] {
        for parts in [&[(0, false)][..], &[(0, false), (1, true), (0, false), (0, true)]] {
            let robot = Robot::new();
            compress(&robot.bag(), ending, parts);
            for line in [&["validate", "bag"][..], &["repair", "bag"], &["diff", "bag", "bag"], &["tail", "bag"]] {
                robot.says(line);
            }
            assert_eq!(robot.played("/a", &["bag"]), (0..5 * parts.len() as u64).collect::<Vec<_>>());
        }
    }
}

#[test]
fn a_file_that_may_continue_either_of_two_frames_is_not_guessed_at() {
    let robot = Robot::new();
    compress(&robot.bag(), "db3", &[(0, false), (1, false), (1, true)]);
    let (status, said) = robot.run(&["validate", "bag"]);
    assert!(status == Some(2) && said.contains("x_2.db3.zstd") && said.contains("an earlier file"), "{said}");
}
