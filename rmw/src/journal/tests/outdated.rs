//! Journals that a topic had with another type.

use super::*;

fn of_type(disk: &Disk, version: u8, options: JournalOptions) -> Writer {
    let options = JournalOptions { folder: disk.0.clone(), ..options };
    Writer::open(
        &options,
        &home(),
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
    let (before, age) = (Moment::now(), Duration::from_millis(1));
    shoal_test_support::until("the messages are too old", || u128::from(before.age()) > age.as_nanos());
    let mut writer = of_type(&disk, 2, JournalOptions { age: Some(age), ..JournalOptions::default() });
    put_many(&mut writer, 1);
    assert!(disk.folder().places().expect("a folder").iter().all(|place| place.journal == writer.journal()));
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
        put_many(&mut Writer::open(&disk.options(), &home(), &other).expect("a journal"), 20);
        let folder = Folder::open(&disk.0, &home(), &other.topic).expect("it can be read").expect("it is there");
        let (before, options) =
            (folder.places().expect("a folder"), JournalOptions { folder: disk.0.clone(), ..bounded() });
        put_many(&mut Writer::open(&options, &home(), &source(&topic("right"))).expect("a journal"), 200);
        assert!(folder.path_of(&before[0]).exists(), "{other:?}");
    }
}
