//! Journals in real files: torn, damaged, foreign and shared ones.

mod outdated;

use std::collections::BTreeSet;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Barrier};
use std::time::Duration;

use shoal_registry::TypeHash;
use shoal_shm::segment::Access;
use shoal_test_support::TempDir;

use super::cursor::Cursor;
use super::folder::{Folder, JournalScope};
use super::format::{RecordHead, TopicInfo};
use super::timestamp::Timestamp;
use super::writer::Writer;
use crate::values::options::JournalOptions;

/// A folder for journals, which does not exist at first.
struct Disk(PathBuf, #[allow(dead_code, reason = "removes the folder on drop")] TempDir);

impl Disk {
    fn new() -> Disk {
        let parent = TempDir::on_disk();
        Disk(parent.join("journals"), parent)
    }

    fn options(&self) -> JournalOptions {
        JournalOptions { folder: self.0.clone(), ..JournalOptions::default() }
    }

    fn writer(&self) -> Writer {
        Writer::open(&self.options(), &journal_scope(), &source("/t")).expect("the folder can be written")
    }

    fn folder(&self) -> Arc<Folder> {
        let folder = Folder::open(&self.0, &journal_scope(), "/t").expect("it can be read");
        Arc::new(folder.expect("it is there"))
    }

    /// The files of the topic, the oldest first.
    fn files(&self) -> Vec<PathBuf> {
        let folder = self.folder();
        folder.file_ids().expect("it can be read").iter().map(|file_id| folder.path_of(file_id)).collect()
    }

    /// Every message that the journal still has, by its number.
    fn read(&self, journal: u64) -> Vec<(u64, Vec<u8>)> {
        let mut cursor = Cursor::new(self.folder(), journal);
        let (mut found, mut next) = (Vec::new(), 1);
        while let Some(head) = cursor.seek(next).expect("it can be read") {
            let body = cursor.body().expect("it can be read").map(<[u8]>::to_vec);
            found.extend(body.map(|body| (head.number, body)));
            next = head.number + 1;
        }
        found
    }
}

fn journal_scope() -> JournalScope {
    JournalScope { access: Access::Owner, domain: "7".into() }
}

fn source(topic: &str) -> TopicInfo {
    TopicInfo {
        topic: topic.into(),
        type_name: "t/msg/T".into(),
        type_hash: TypeHash { version: 1, value: [3; 32] },
        reliable: true,
    }
}

fn put(writer: &mut Writer, body: &[u8]) -> u64 {
    let number = append(writer, body);
    writer.keep_bounds();
    number
}

fn append(writer: &mut Writer, body: &[u8]) -> u64 {
    let (number, now) = (writer.last() + 1, Timestamp::now());
    let size = body.len() as u32;
    let head = RecordHead {
        size,
        encapsulation: [0, 1, 0, 0],
        number,
        source_timestamp: now.wall,
        sent_at: now.mono,
        body_checksum: 0,
    };
    writer.append(head, body).expect("there is room");
    number
}

/// What message `number` of these tests says.
fn body(number: u64) -> Vec<u8> {
    format!("message {number}").repeat(number as usize % 5).into_bytes()
}

fn put_many(writer: &mut Writer, count: u64) {
    for _ in 0..count {
        put(writer, &body(writer.last() + 1));
    }
}

fn expected(numbers: impl IntoIterator<Item = u64>) -> Vec<(u64, Vec<u8>)> {
    numbers.into_iter().map(|number| (number, body(number))).collect()
}

#[test]
fn a_successor_goes_on_with_the_numbers_and_two_publishers_have_two_journals() {
    let disk = Disk::new();
    let mut first = disk.writer();
    put_many(&mut first, 7);
    let mut second = disk.writer();
    put_many(&mut second, 2);
    assert_ne!(first.journal(), second.journal());
    let journals = [first.journal(), second.journal()];
    drop((first, second));
    let mut successors = [disk.writer(), disk.writer()];
    for successor in &mut successors {
        let last = if successor.journal() == journals[0] { 7 } else { 2 };
        assert!(journals.contains(&successor.journal()));
        assert_eq!(successor.last(), last);
        put_many(successor, 3);
    }
    assert_eq!(disk.read(journals[0]), expected(1..=10));
    assert_eq!(disk.read(journals[1]), expected(1..=5));
}

#[test]
fn publishers_that_begin_at_the_same_time_lose_nothing() {
    for round in 0..100 {
        let disk = Disk::new();
        let start = Barrier::new(4);
        let begin = || {
            start.wait();
            let mut writer = disk.writer();
            put_many(&mut writer, 1);
            writer.journal()
        };
        let journals: BTreeSet<u64> = std::thread::scope(|scope| {
            let threads: Vec<_> = (0..4).map(|_| scope.spawn(begin)).collect();
            threads.into_iter().map(|thread| thread.join().expect("it has begun")).collect()
        });
        let found: usize = journals.iter().map(|journal| disk.read(*journal).len()).sum();
        assert_eq!(found, 4, "round {round}");
    }
}

#[test]
fn a_publisher_that_begins_does_not_disturb_one_that_begins_a_file() {
    let disk = Disk::new();
    // Each message gets a file of its own.
    let options = JournalOptions { bytes: Some(4), ..disk.options() };
    let mut writer = Writer::open(&options, &journal_scope(), &source("/t")).expect("it can be written");
    std::thread::scope(|scope| {
        let others = scope.spawn(|| {
            for _ in 0..1000 {
                drop(disk.writer());
            }
        });
        while !others.is_finished() {
            put_many(&mut writer, 1);
        }
    });
    let last = writer.last();
    assert_eq!(disk.read(writer.journal()), expected([last]));
}

#[test]
fn a_file_that_ends_anywhere_costs_at_most_the_message_that_was_written_last() {
    let disk = Disk::new();
    let mut writer = disk.writer();
    put_many(&mut writer, 3);
    let (journal, file) = (writer.journal(), disk.files().pop().expect("one"));
    let before = std::fs::metadata(&file).expect("it is there").len();
    put_many(&mut writer, 1);
    drop(writer);
    let whole = std::fs::read(&file).expect("it can be read");
    for end in before..=whole.len() as u64 {
        std::fs::write(&file, &whole[..end as usize]).expect("it can be written");
        let last = if end == whole.len() as u64 { 4 } else { 3 };
        let mut successor = disk.writer();
        assert_eq!((successor.journal(), successor.last()), (journal, last), "cut at {end}");
        put_many(&mut successor, 2);
        drop(successor);
        assert_eq!(disk.read(journal), expected(1..=last + 2), "cut at {end}");
        std::fs::remove_file(disk.files().pop().expect("that of the successor")).expect("it is there");
    }
}

#[test]
fn a_file_cut_inside_its_header_is_removed_by_the_next_publisher() {
    let disk = Disk::new();
    let mut writer = disk.writer();
    put_many(&mut writer, 3);
    let journal = writer.journal();
    drop(writer);
    drop(disk.writer());
    let file = disk.files().pop().expect("the second one");
    let header = std::fs::read(&file).expect("it can be read");
    for end in 0..header.len() {
        std::fs::write(&file, &header[..end]).expect("it can be written");
        assert_eq!(disk.read(journal), expected(1..=3));
        let successor = disk.writer();
        assert_eq!((successor.journal(), successor.last(), disk.files().len()), (journal, 3, 2), "cut at {end}");
    }
}

#[test]
fn a_flipped_byte_costs_at_most_one_message() {
    let disk = Disk::new();
    let mut writer = disk.writer();
    let begin = std::fs::metadata(&disk.files()[0]).expect("it is there").len() as usize;
    put_many(&mut writer, 5);
    let journal = writer.journal();
    drop(writer);
    let file = disk.files().pop().expect("one");
    let whole = std::fs::read(&file).expect("it can be read");
    for at in begin..whole.len() {
        let mut damaged = whole.clone();
        damaged[at] ^= 0x10;
        std::fs::write(&file, &damaged).expect("it can be written");
        let found = disk.read(journal);
        assert!(found.len() >= 4 && found.iter().all(|one| *one == (one.0, body(one.0))), "byte {at}: {found:?}");
    }
    for at in 0..begin {
        let mut damaged = whole.clone();
        damaged[at] ^= 0x10;
        std::fs::write(&file, &damaged).expect("it can be written");
        let other = disk.writer();
        assert_ne!(other.journal(), journal, "byte {at}: nobody knows whose journal it is");
        assert_eq!(std::fs::read(&file).expect("it is there"), damaged, "it is left alone");
        drop(other);
        let own = disk.files().into_iter().find(|other| *other != file);
        std::fs::remove_file(own.expect("the new one")).expect("it is there");
    }
}

#[test]
fn the_oldest_files_go_when_there_is_more_than_the_bound() {
    let disk = Disk::new();
    let options = JournalOptions { bytes: Some(4000), ..disk.options() };
    let mut writer = Writer::open(&options, &journal_scope(), &source("/t")).expect("it can be written");
    for _ in 0..200 {
        put_many(&mut writer, 1);
        let bytes: u64 = disk.files().iter().map(|file| std::fs::metadata(file).expect("it is there").len()).sum();
        assert!(bytes <= 4000, "{bytes} bytes");
    }
    let found = disk.read(writer.journal());
    let first = found[0].0;
    assert!((100..190).contains(&first), "{first}");
    assert_eq!(found, expected(first..=200));
    let long = vec![7; 9000];
    let number = put(&mut writer, &long);
    assert_eq!(disk.read(writer.journal()), [(number, long)], "the newest message stays, however long it is");
    let journal = writer.journal();
    drop(writer);
    let mut successor = Writer::open(&options, &journal_scope(), &source("/t")).expect("it can be written");
    assert_eq!((successor.journal(), successor.last()), (journal, 201));
    put_many(&mut successor, 1);
    assert_eq!(disk.read(journal), expected([202]), "it keeps the bound of what others wrote, too");
}

#[test]
fn messages_that_are_too_old_go() {
    let disk = Disk::new();
    let age = Duration::from_millis(40);
    let options = JournalOptions { age: Some(age), ..disk.options() };
    let mut writer = Writer::open(&options, &journal_scope(), &source("/t")).expect("it can be written");
    put_many(&mut writer, 3);
    let sent = Timestamp::now();
    while sent.age() <= age.as_nanos() as u64 {
        std::thread::yield_now();
    }
    let first = Cursor::new(disk.folder(), writer.journal()).first(1).expect("it can be read");
    assert_eq!(first, None, "they are no history any more, although nobody has removed them");
    while disk.read(writer.journal())[0].0 <= 3 {
        put_many(&mut writer, 1);
    }
}

#[test]
fn what_was_not_sent_is_taken_back() {
    let disk = Disk::new();
    let mut writer = disk.writer();
    put_many(&mut writer, 2);
    let head = RecordHead {
        size: 3,
        encapsulation: [0, 1, 0, 0],
        number: 3,
        source_timestamp: 0,
        sent_at: 0,
        body_checksum: 0,
    };
    let undo = writer.append(head, b"not").expect("there is room");
    writer.undo(undo);
    assert_eq!((writer.last(), disk.read(writer.journal())), (2, expected(1..=2)));
    put_many(&mut writer, 1);
    assert_eq!(disk.read(writer.journal()), expected(1..=3));
}

#[test]
fn a_journal_inside_a_message_is_only_a_message() {
    let disk = Disk::new();
    let mut writer = disk.writer();
    put_many(&mut writer, 3);
    let file = disk.files().pop().expect("one");
    let inside = std::fs::read(&file).expect("it can be read");
    let begin = std::fs::metadata(&file).expect("it is there").len();
    put(&mut writer, &inside);
    let (journal, last) = (writer.journal(), writer.last());
    drop(writer);
    // Damage the record's head, so that the reader searches the whole body for the next head.
    let open = std::fs::OpenOptions::new().write(true).open(&file).expect("it can be written");
    open.write_all_at(&[0xff], begin.next_multiple_of(8)).expect("it can be written");
    assert_eq!((last, disk.read(journal)), (4, expected(1..=3)));
}

#[test]
fn any_topic_has_files_of_its_own_that_people_can_read() {
    let disk = Disk::new();
    let long = format!("/{}", "ü".repeat(127));
    let topics =
        ["/a", "/a/b", "/a.b", "/A", "a", "/größe/x y", "/", "/..", "/a/0123456789abcdef", &long, "/line\nbreak"];
    let mut writers = Vec::new();
    for topic in topics {
        let mut writer = Writer::open(&disk.options(), &journal_scope(), &source(topic)).expect(topic);
        assert_eq!(writer.last(), 0, "{topic}: the journal of another topic");
        put(&mut writer, topic.as_bytes());
        writers.push(writer);
    }
    let journals: Vec<_> = writers.iter().map(Writer::journal).collect();
    drop(writers);
    for (topic, journal) in topics.into_iter().zip(journals) {
        let writer = Writer::open(&disk.options(), &journal_scope(), &source(topic)).expect(topic);
        assert_eq!((writer.journal(), writer.last()), (journal, 1), "{topic}");
    }
    let names: Vec<_> = disk.folder().dir.names().expect("it can be read");
    assert!(names.iter().any(|name| name.starts_with("größe.x y.")), "{names:?}");
}

#[test]
fn files_of_others_are_neither_read_nor_changed() {
    let disk = Disk::new();
    let writer = disk.writer();
    let (journal, file) = (writer.journal(), disk.files().pop().expect("one"));
    drop(writer);
    let folder = file.parent().expect("a folder");
    let newer = {
        let mut bytes = std::fs::read(&file).expect("it can be read");
        bytes[8] = 2;
        bytes
    };
    for (name, bytes) in [
        ("t.0000000000000001.00000000000000000001.journal", &b"a letter to the editor, longer than a header"[..]),
        ("t.0000000000000002.00000000000000000001.journal", &newer),
        ("t.notes.journal", b"x"),
        ("t.0000000000000003.00000000000000000000.journal", b"x"),
    ] {
        std::fs::write(folder.join(name), bytes).expect("it can be written");
        let writer = disk.writer();
        assert_eq!(writer.last(), 0);
        drop(writer);
        assert_eq!(std::fs::read(folder.join(name)).expect("it is there"), bytes, "{name}");
        std::fs::remove_file(folder.join(name)).expect("it is there");
    }
    let other = TopicInfo { type_name: "t/msg/Other".into(), ..source("/t") };
    let other = Writer::open(&disk.options(), &journal_scope(), &other).expect("it can be written");
    assert_ne!(other.journal(), journal, "messages of another type");
}

#[test]
fn a_folder_that_cannot_be_written_is_named_with_the_reason() {
    let disk = Disk::new();
    std::fs::write(&disk.0, "no folder").expect("it can be written");
    let refused = |folder: &Path| {
        let options = JournalOptions { folder: folder.into(), ..JournalOptions::default() };
        Writer::open(&options, &journal_scope(), &source("/t")).err().expect("it is refused").to_string()
    };
    for folder in [&disk.0, &disk.0.join("below"), Path::new("/proc/journal")] {
        let error = refused(folder);
        assert!(error.contains(folder.to_str().expect("text")) && error.contains("/t"), "{error}");
    }
}
