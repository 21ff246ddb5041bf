//! Journals that no publisher writes: those that a topic had with another type, and those of ended publishers.

use super::*;

fn of_type(disk: &Disk, version: u8, options: JournalOptions) -> Writer {
    let options = JournalOptions { folder: disk.0.clone(), ..options };
    Writer::open(
        &options,
        &journal_scope(),
        &TopicInfo { type_hash: TypeHash { version: 1, value: [version; 32] }, ..source("/t") },
    )
    .expect("a journal")
}

fn bounded() -> JournalOptions {
    JournalOptions { bytes: Some(8000), ..JournalOptions::default() }
}

#[test]
fn the_bound_of_bytes_holds_for_all_types_that_a_topic_had() {
    let disk = Disk::new();
    for version in 1..=4 {
        put_many(&mut of_type(&disk, version, bounded()), 200);
        let bytes: u64 = disk.files().iter().map(|file| file.metadata().expect("it is there").len()).sum();
        assert!((4000..=8000).contains(&bytes), "{bytes} bytes with type {version}");
    }
}

#[test]
fn the_bound_of_age_holds_for_an_earlier_type() {
    let disk = Disk::new();
    put_many(&mut of_type(&disk, 1, JournalOptions::default()), 3);
    let (before, age) = (Timestamp::now(), Duration::from_millis(1));
    shoal_test_support::until("the messages are too old", || u128::from(before.age()) > age.as_nanos());
    let mut writer = of_type(&disk, 2, JournalOptions { age: Some(age), ..JournalOptions::default() });
    put_many(&mut writer, 1);
    assert!(disk.folder().file_ids().expect("a folder").iter().all(|file_id| file_id.journal == writer.journal()));
}

#[test]
fn a_journal_of_another_type_stays_if_a_publisher_has_taken_it_over() {
    let disk = Disk::new();
    put_many(&mut of_type(&disk, 1, JournalOptions::default()), 20);
    let mut new = of_type(&disk, 2, bounded());
    let old = of_type(&disk, 1, JournalOptions::default());
    put_many(&mut new, 200);
    assert_eq!(disk.read(old.journal()), expected(1..=20));
}

/// File names contain only the beginning of a long topic name, so the files of these two topics have the same prefix.
#[test]
fn the_bounds_spare_the_journals_of_another_topic_and_of_another_reliability() {
    let topic = |end: &str| format!("/{}/{end}", "t".repeat(200));
    for other in [source(&topic("left")), TopicInfo { reliable: false, ..source(&topic("right")) }] {
        let disk = Disk::new();
        put_many(&mut Writer::open(&disk.options(), &journal_scope(), &other).expect("a journal"), 20);
        let folder =
            Folder::open(&disk.0, &journal_scope(), &other.topic).expect("it can be read").expect("it is there");
        let (before, options) =
            (folder.file_ids().expect("a folder"), JournalOptions { folder: disk.0.clone(), ..bounded() });
        put_many(&mut Writer::open(&options, &journal_scope(), &source(&topic("right"))).expect("a journal"), 200);
        assert!(folder.path_of(&before[0]).exists(), "{other:?}");
    }
}

/// The number of files of a journal.
fn files_of(disk: &Disk, journal: u64) -> usize {
    disk.folder().file_ids_of(journal).expect("a folder").len()
}

/// Lets each of the writers fill three files with one message each, and waits until all of them are too old.
fn fill_and_age(writers: &mut [Writer], age: Duration) {
    for writer in writers {
        for _ in 0..3 {
            append(writer, &vec![0; 1 << 20]);
        }
    }
    let sent = Timestamp::now();
    shoal_test_support::until("the messages are too old", || u128::from(sent.age()) > age.as_nanos());
}

#[test]
fn the_journals_of_ended_publishers_keep_only_their_last_message_beyond_their_age() {
    let disk = Disk::new();
    let age = Duration::from_millis(1);
    let options = |age| JournalOptions { age, bytes: Some(4 << 20), ..JournalOptions::default() };
    let mut running = of_type(&disk, 1, options(Some(age)));
    let mut ended = [Some(age), None].map(|age| of_type(&disk, 1, options(age)));
    fill_and_age(&mut ended, age);
    let [bounded, unbounded] = ended.map(|writer| writer.journal());
    fill_and_age(std::slice::from_mut(&mut running), age);
    assert_eq!([bounded, unbounded].map(|journal| files_of(&disk, journal)), [1, 3]);
    assert_eq!(disk.read(bounded).last().map(|(number, _)| *number), Some(3));
}

#[test]
fn a_publisher_that_sends_nothing_removes_what_is_too_old_and_goes_on_with_the_numbers() {
    let disk = Disk::new();
    let age = Duration::from_millis(1);
    let open =
        || of_type(&disk, 1, JournalOptions { age: Some(age), bytes: Some(4 << 20), ..JournalOptions::default() });
    fill_and_age(&mut [open()], age);
    for _ in 0..2 {
        let silent = open();
        assert_eq!((silent.last(), files_of(&disk, silent.journal())), (3, 2), "the last message, and an empty file");
        let created = Timestamp::now();
        shoal_test_support::until("the empty file is too old", || u128::from(created.age()) > age.as_nanos());
    }
}
