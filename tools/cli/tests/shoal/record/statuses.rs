//! Status 0 means that a bag is complete, and that its checksums were checked.

use super::black_box::{kill, saved};
use super::robot::{Commanded, Number, Robot, publish};
use super::work::{corrupt, write_chunks};
use mcap::WriteOptions;
use mcap::records::MessageHeader;
use shoal_rmw::Qos;
use shoal_test_support::{TempDir, mount, privileged};
use std::fs::File;
use std::os::unix::fs::FileExt;

/// The status of a recorder whose input ends.
fn status_of(mut recorder: Commanded) -> Option<i32> {
    recorder.0.close_input();
    recorder.0.wait().code()
}

#[test]
fn validate_fails_for_a_file_that_is_unclosed_or_was_marked_by_a_repair() {
    let robot = Robot::new();
    let statuses = |path| [&["validate", path][..], &["validate", "--strict", path]].map(|line| robot.run(line).0);
    let recorder = robot.record_on_command(&["/t"]);
    assert_eq!(statuses("bag"), [Some(1); 2]);
    kill(recorder);
    assert_eq!(statuses("bag"), [Some(1); 2]);
    robot.says(&["repair", "bag"]);
    assert_eq!(statuses("bag"), [Some(0); 2]);

    write_chunks(&robot.folder.join("x.mcap"), WriteOptions::new().compression(None), "", 3);
    corrupt(&robot.folder.join("x.mcap"), 1);
    robot.says(&["repair", "x.mcap"]);
    assert_eq!(statuses("x.mcap"), [Some(1); 2]);
}

#[test]
fn record_and_validate_fail_if_messages_were_lost() {
    for options in [&["/t"][..], &["--black-box=1000"]] {
        let robot = Robot::new();
        let publisher = robot.publisher("/t", Qos { lifespan: 1, ..Qos::default() });
        let recorder = robot.record_on_command(options);
        publish(&publisher, 0..3);
        assert_eq!(status_of(recorder), Some(1), "{options:?}");
        let bag = saved(&robot).pop().map_or(robot.bag(), |(_, bag)| bag);
        let (status, said) = robot.run(&["validate", bag.to_str().expect("a plain name")]);
        assert!(status == Some(1) && said.contains("the recorder has lost 3"), "{said}");
    }
}

#[test]
fn a_recorder_can_be_told_to_fill_the_disk() {
    Robot::new().says(&["record", "/t", "-o", "bag", "--commands", "--min-free", "0"]);
}

#[test]
fn a_black_box_fails_at_its_end_if_a_request_has_failed() {
    let robot = Robot::new();
    let recorder = robot.record_on_command(&["--black-box=1000"]);
    // No folder can be made under this name.
    std::fs::write(robot.bag().join(".saving"), "").expect("a file");
    assert!(recorder.answer_to("snapshot").contains("was not saved"));
    assert_eq!(status_of(recorder), Some(1));
}

#[test]
fn a_size_limit_that_shortens_the_requested_seconds_is_a_loss_unless_the_user_has_set_it() {
    privileged(|| {
        let memory = TempDir::on_disk();
        mount("tmpfs", &memory, 0, "size=8m").expect("a tmpfs");
        let in_small_memory = format!("--black-box-memory={}", memory.display());
        for (limit, expected) in [(in_small_memory.as_str(), 1), ("--black-box-size=2M", 0)] {
            let robot = Robot::new();
            let publisher = robot.publisher("/t", Qos::default());
            let mut recorder = robot.record_on_command(&["--black-box=1000", limit]);
            for number in 0..20 {
                publisher.publish(&Number(number, 200_000)).expect("publishing works");
                recorder.flush();
            }
            assert_eq!(status_of(recorder), Some(expected), "{limit}");
            let (status, said) = robot.run(&["validate", saved(&robot)[0].1.to_str().expect("a plain name")]);
            assert_eq!((status, said.contains("fewer seconds")), (Some(expected), expected == 1), "{said}");
        }
    });
}

#[test]
fn the_player_checks_a_chunk_that_is_too_long_to_buffer() {
    const FILLING: u64 = 257 << 20;
    let robot = Robot::new();
    let path = robot.folder.join("x.mcap");
    // A chunk with a message, and with a private record of zeros that take no room on the disk.
    write_chunks(&path, WriteOptions::new().compression(None).emit_message_indexes(false), "", 1);
    let bytes = std::fs::read(&path).expect("the file");
    let index = mcap::Summary::read(&bytes).expect("a whole file").expect("a summary").chunk_indexes.remove(0);
    let (start, end) = (index.chunk_start_offset as usize, (index.chunk_start_offset + index.chunk_length) as usize);
    let records = [&bytes[end - index.compressed_size as usize..end], &[0xf0], &FILLING.to_le_bytes()].concat();
    let size = records.len() as u64 + FILLING;
    let mut crc = crc32fast::Hasher::new();
    crc.update(&records);
    let megabyte = vec![0; 1 << 20];
    (0..FILLING >> 20).for_each(|_| crc.update(&megabyte));
    let crc = crc.finalize();
    for (stored, expected) in [(crc, vec![0]), (!crc, vec![])] {
        let times = &bytes[start + 9..start + 25];
        let header = [times, &size.to_le_bytes(), &stored.to_le_bytes(), &[0; 4], &size.to_le_bytes()].concat();
        let head = [&bytes[..=start], &(header.len() as u64 + size).to_le_bytes(), &header, &records].concat();
        let closing = [&[0x0f, 4][..], &[0; 11], &[0x02, 20], &[0; 27], mcap::MAGIC].concat();
        let file = File::create(&path).expect("a file");
        file.write_all_at(&head, 0)
            .and_then(|()| file.write_all_at(&closing, head.len() as u64 + FILLING))
            .expect("room");
        let listener = robot.listener("/t", Qos::default());
        let (status, said) = robot.run(&["play", "x.mcap"]);
        assert_eq!(std::iter::from_fn(|| listener.take()).collect::<Vec<_>>(), expected, "{said}");
        assert_eq!((status, said.contains("checksum is wrong")), (Some(expected.is_empty().into()), stored != crc));
    }
}

#[test]
fn the_player_checks_the_checksum_of_the_whole_file_if_messages_have_no_other() {
    let robot = Robot::new();
    let path = robot.folder.join("x.mcap");
    write_chunks(&path, WriteOptions::new().use_chunks(false), "", 3);
    assert_eq!(robot.played("/t", &["x.mcap", "--rate=1000"]), [0, 1, 2]);
    corrupt(&path, 1);
    let listener = robot.listener("/t", Qos::default());
    let (status, said) = robot.run(&["play", "x.mcap", "--rate=1000"]);
    assert!(status == Some(1) && said.contains("checksum") && listener.take().is_none(), "{said}");
}

#[test]
fn tail_fails_if_one_message_cannot_be_decoded() {
    let robot = Robot::new();
    let mut writer = mcap::Writer::new(File::create(robot.folder.join("x.mcap")).expect("a file")).expect("a writer");
    for (topic, definition) in [("/n", "uint8 n"), ("/m", "uint8 m"), ("/short", "uint64 n")] {
        let schema = writer.add_schema(&format!("test/msg{topic}"), "ros2msg", definition.as_bytes()).expect("a type");
        let channel_id = writer.add_channel(schema, topic, "cdr", &Default::default()).expect("a channel");
        let header = MessageHeader { channel_id, sequence: 0, log_time: 1, publish_time: 1 };
        writer.write_to_known_channel(&header, &[0, 1, 0, 0, 7]).expect("a message");
    }
    writer.finish().expect("an end");
    assert_eq!(robot.run(&["tail", "x.mcap", "--decode"]).0, Some(1));
    robot.says(&["tail", "x.mcap", "--field=n", "--topic=/n", "--topic=/m"]);
}

#[test]
fn a_recorder_counts_the_messages_of_a_file_that_a_full_disk_has_kept_from_closing() {
    privileged(|| {
        let (robot, disk) = (Robot::new(), TempDir::on_disk());
        mount("tmpfs", &disk, 0, "size=64k").expect("a disk");
        let (publisher, bag) = (robot.publisher("/t", Qos::default()), disk.join("bag"));
        let mut shoal = robot.shoal(&["record", "/t", "--min-free=0", "--commands", "--json", "-o"]);
        shoal.arg(&bag);
        let mut recorder = Commanded::start(shoal);
        let (mut written, mut answer) = (0, String::new());
        for number in 0..1000 {
            publisher.publish(&Number(number, 100)).expect("publishing works");
            answer = recorder.answer_to("flush 60");
            if !answer.contains("ready") {
                break;
            }
            written += 1;
        }
        assert_eq!(recorder.0.wait().code(), Some(2));
        let summary = std::iter::from_fn(|| recorder.0.line()).last().unwrap_or(answer);
        assert!(written > 10 && summary.contains(&format!(r#""messages":{written},"#)), "{written}: {summary}");
    });
}
