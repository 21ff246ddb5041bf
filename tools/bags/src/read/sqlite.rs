//! Reads SQLite bags, the default format of rosbag2 up to Humble. Topics and messages are converted to MCAP records, so
//! that callers handle both formats alike. A truncated database is read up to its last whole row.

use super::listing::Listing;
use super::message::{Described, Message, Messages, ReadProblem, Survey};
use super::topics::{Channels, FileChannels, Topics};
use super::truncation::Truncation;
use super::unpack::Unpacked;
use crate::error::{Error, Result, at};
use crate::file::fs::beside;
use crate::file::index::Index;
use crate::file::packed::FileCompression;
use mcap::records::{MessageHeader, Record};
use parking_lot::{Mutex, MutexGuard};
use rusqlite::{Connection, OpenFlags, Row};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

/// The query thread collects messages until they have this many bytes, and then sends them as one batch.
const BATCH_BYTES: usize = 1 << 20;

#[derive(Clone)]
pub(crate) struct Database {
    path: PathBuf,
    connection: Arc<Mutex<Connection>>,
    /// The channel ID of each topic, by the topic's ID in the database.
    channels: BTreeMap<i64, u16>,
    /// The topics in the order of their channel IDs, each with its schema ID.
    topics: Vec<(Described, u16)>,
    /// The end of the file is missing.
    pub(crate) is_truncated: bool,
    /// The ID of the row within which a truncated file ends. Queries exclude that row.
    truncated_row: Option<u64>,
}

impl Database {
    pub(crate) fn open(path: &Path) -> Result<Database> {
        let file = File::open(path).map_err(at("open", path))?;
        let packing = FileCompression::of(path, &file).map_err(at("read", path))?;
        let mut unpacked = packing.map(|packing| Unpacked::of(path, &file, packing)).transpose()?;
        let connection = match &mut unpacked {
            Some(unpacked) => unpacked.with_name(connect).map_err(at("open the unpacked copy of", path))?,
            None => connect(&path.canonicalize().map_err(at("open", path))?),
        };
        let connection = connection.map_err(failed(path))?;
        let has = |table| has_table(&connection, table).map_err(failed(path));
        if !has("topics")? || !has("messages")? {
            let what = "an SQLite database without the tables of a bag";
            return Err(Error::Foreign { path: path.to_owned(), what });
        }
        let (mut channels, mut schemas, mut described) = (BTreeMap::new(), HashMap::new(), Vec::new());
        // MCAP has 65,535 channel IDs. Messages of further topics are reported as messages without a topic.
        for (channel, (id, topic)) in (1..=u16::MAX).zip(topics(&connection).map_err(failed(path))?) {
            channels.insert(id, channel);
            let schema = *schemas.entry(topic.type_name.clone()).or_insert(channel);
            described.push((topic, schema));
        }
        let connection = Arc::new(Mutex::new(connection));
        let plain = unpacked.as_ref().map_or(&file, |copy| &copy.file);
        let truncation = if has_log(path) { None } else { Truncation::of(plain).map_err(at("read", path))? };
        let is_truncated = truncation.is_some() || unpacked.is_some_and(|copy| copy.is_truncated);
        let truncated_row = truncation.and_then(|truncation| truncation.row);
        Ok(Database { path: path.to_owned(), connection, channels, topics: described, is_truncated, truncated_row })
    }

    /// A query for these columns of all complete messages. The caller may append `AND` conditions.
    fn select(&self, columns: &str) -> String {
        let truncated_row = self.truncated_row.map_or("NULL".into(), |row| row.to_string());
        format!("SELECT {columns} FROM messages WHERE id IS NOT {truncated_row}")
    }

    fn connection(&self) -> MutexGuard<'_, Connection> {
        self.connection.lock()
    }

    /// The MCAP schema and channel records that describe the database's topics.
    fn descriptions(&self) -> impl Iterator<Item = Record<'static>> + '_ {
        // Topics of one type share the schema of the first one. The others skip their schema record.
        (1..=u16::MAX).zip(&self.topics).flat_map(|(channel, (topic, schema))| {
            topic.clone().records(channel, *schema).into_iter().skip(usize::from(*schema != channel))
        })
    }

    fn describe(&self, topics: &mut Topics, listing: &Arc<Listing>) -> FileChannels {
        let mut known = FileChannels::new(listing);
        let mut channels = Channels { known: &mut known, topics };
        for record in self.descriptions() {
            channels.describe(Some(record));
        }
        known
    }

    /// Adds the database's topics to `topics`, and reads the time range and the count from the timestamp index.
    pub(super) fn survey(&self, topics: &mut Topics, listing: &Arc<Listing>) -> Survey {
        self.describe(topics, listing);
        // The query fails if there is no message or the index is damaged. Scanning the rows may still work.
        Survey { times: self.times().or_else(|| self.count().0.times), is_described: true, messages: self.total() }
    }

    fn times(&self) -> Option<(u64, u64)> {
        let query = "SELECT (SELECT min(timestamp) FROM messages), (SELECT max(timestamp) FROM messages)";
        self.connection().query_row(query, [], |row| Ok((time(row, 0)?, time(row, 1)?))).ok()
    }

    /// The number of all messages. Reads only the timestamp index. `None`: the file is damaged.
    fn total(&self) -> Option<u64> {
        if self.is_truncated {
            return None;
        }
        let total = self.connection().query_row("SELECT count(*) FROM messages", [], |row| row.get(0));
        total.ok().map(i64::unsigned_abs)
    }

    /// The topics without their counts, and the number of all messages.
    pub(crate) fn outline(&self) -> Option<(Index, u64)> {
        let mut index = Index::default();
        self.descriptions().try_for_each(|record| index.describe(record)).ok()?;
        index.times = self.times();
        Some((index, self.total()?))
    }

    /// Counts the messages of each topic. Also returns the reason if some messages could not be counted.
    pub(crate) fn count(&self) -> (Index, Option<String>) {
        let (mut index, mut unknown) = (Index::default(), 0u64);
        let described = self.descriptions().try_for_each(|record| index.describe(record));
        let counted = self.each_row(&self.select("topic_id, timestamp"), |row| {
            match self.channels.get(&row.get(0)?) {
                Some(channel) => index.count_one(*channel, time(row, 1)?),
                None => unknown += 1,
            }
            Ok(true)
        });
        let unknown = (unknown > 0).then(|| format!("no topic is known for {unknown} messages"));
        let failure = counted.err().map(|error| error.to_string());
        (index, failure.or(described.err().map(|error| error.to_string())).or(unknown))
    }

    /// The newest bag metadata that rosbag2 stored in the database.
    pub(super) fn embedded_metadata(&self) -> Option<String> {
        let connection = self.connection();
        has_table(&connection, "metadata").ok().filter(|exists| *exists)?;
        connection.query_row("SELECT metadata FROM metadata ORDER BY id DESC", [], |row| row.get(0)).ok()
    }

    /// The faults that SQLite's integrity check finds in the file.
    pub(crate) fn check(&self) -> Vec<String> {
        let mut faults = Vec::new();
        let checked = self.each_row("PRAGMA quick_check", |row| {
            let lines: String = row.get(0)?;
            faults.extend(lines.lines().filter(|line| *line != "ok" && !line.starts_with("***")).map(String::from));
            Ok(true)
        });
        faults.extend(checked.err().map(|error| error.to_string()));
        faults
    }

    /// Calls `each` for the rows of a query, until `each` returns false.
    fn each_row(&self, query: &str, mut each: impl FnMut(&Row<'_>) -> rusqlite::Result<bool>) -> rusqlite::Result<()> {
        let connection = self.connection();
        let mut statement = connection.prepare(query)?;
        let mut rows = statement.query([])?;
        while rows.next()?.map(&mut each).transpose()? == Some(true) {}
        Ok(())
    }

    /// Starts reading the selected messages. An open query borrows its statement, so a separate thread runs the query.
    pub(super) fn messages(&self, topics: &mut Topics, listing: &Arc<Listing>) -> Result<Rows> {
        let mut known = self.describe(topics, listing);
        let query = self.query(&Channels { known: &mut known, topics });
        let (out, batches) = sync_channel(1);
        let database = self.clone();
        let thread = std::thread::Builder::new().name("sqlite".into()).spawn(move || database.send(&query, &out));
        thread.map_err(at("start the thread that reads", &self.path))?;
        Ok(Rows {
            path: self.path.clone(),
            is_truncated: self.is_truncated,
            known,
            batches,
            batch: Vec::new().into_iter(),
            unknown: 0,
        })
    }

    /// Finds the topics that the user has not selected, and the latched ones that need messages from before the start.
    fn query(&self, channels: &Channels<'_>) -> Query {
        let start = channels.topics.start;
        let mut query = Query { start, earliest: start, unwanted: Vec::new(), latched: BTreeMap::new() };
        for (id, channel) in &self.channels {
            let Some(Some(topic)) = channels.topic(*channel, u64::MAX) else {
                query.unwanted.push(id.to_string());
                continue;
            };
            let earliest = channels.topics.earliest(topic);
            if earliest < start {
                query.earliest = query.earliest.min(earliest);
                query.latched.insert(*id, (earliest, channels.topics.list[topic].needed_before_start()));
            }
        }
        query
    }

    /// The IDs of the latched messages that are needed from before the start, newest first. Reads no message data.
    fn latched_rows(&self, query: &Query, rows: &mut Vec<i64>) -> rusqlite::Result<()> {
        let Query { start, earliest, .. } = query;
        let mut missing = query.latched.clone();
        let text = self.select("id, topic_id, timestamp")
            + &format!(" AND timestamp >= {earliest} AND timestamp < {start} ORDER BY timestamp DESC, id DESC");
        self.each_row(&text, |row| {
            if let Entry::Occupied(mut topic) = missing.entry(row.get(1)?) {
                let (earliest, count) = topic.get_mut();
                if time(row, 2)? >= *earliest {
                    rows.push(row.get(0)?);
                    *count -= 1;
                }
                if *count == 0 {
                    topic.remove();
                }
            }
            Ok(!missing.is_empty())
        })
    }

    /// Sends the latched messages from before the start, then the other selected messages, and last an error if there
    /// was one. Stops if the receiver of `out` is dropped.
    fn send(&self, query: &Query, out: &SyncSender<RowBatch>) {
        let messages = self.select("topic_id, timestamp, data");
        let (mut batch, mut size) = (Vec::new(), 0);
        let mut add = |row: &Row<'_>| {
            let (channel_id, log_time) = (self.channels.get(&row.get(0)?).copied().unwrap_or(0), time(row, 1)?);
            let data = row.get_ref(2)?.as_bytes()?.to_vec();
            size += size_of::<Message>() + data.len();
            batch.push((MessageHeader { channel_id, sequence: 0, log_time, publish_time: log_time }, data));
            if size < BATCH_BYTES {
                return Ok(true);
            }
            size = 0;
            Ok(out.send(Ok(std::mem::take(&mut batch))).is_ok())
        };
        let mut latched = Vec::new();
        let searched = self.latched_rows(query, &mut latched);
        let read =
            latched.iter().rev().try_for_each(|id| self.each_row(&format!("{messages} AND id = {id}"), &mut add));
        // The `+` keeps SQLite from using an index on that column, so it uses the timestamp index and does not sort.
        let mut text = format!("{messages} AND +topic_id NOT IN ({})", query.unwanted.join(","));
        if query.start > 0 {
            text += &format!(" AND timestamp >= {}", query.start);
        }
        let ended = searched.and(read).and(self.each_row(&(text + " ORDER BY timestamp, id"), &mut add));
        let _ = out.send(Ok(batch)).and_then(|()| ended.map_or_else(|error| out.send(Err(error)), Ok));
    }
}

/// Which messages of a database are read. Topics are identified by their IDs in the database.
struct Query {
    start: u64,
    /// No earlier message is needed.
    earliest: u64,
    unwanted: Vec<String>,
    /// The earliest log time and the number of the messages that each latched topic needs from before `start`.
    latched: BTreeMap<i64, (u64, u64)>,
}

type RowBatch = rusqlite::Result<Vec<(MessageHeader, Vec<u8>)>>;

pub(super) struct Rows {
    path: PathBuf,
    is_truncated: bool,
    known: FileChannels,
    batches: Receiver<RowBatch>,
    batch: std::vec::IntoIter<(MessageHeader, Vec<u8>)>,
    /// How many messages belonged to no known topic.
    unknown: u64,
}

impl Messages for Rows {
    fn next(&mut self, topics: &mut Topics, problems: &mut Vec<ReadProblem>) -> Option<Message> {
        let (channels, path) = (Channels { known: &mut self.known, topics }, self.path.display());
        loop {
            for (header, data) in &mut self.batch {
                match channels.topic(header.channel_id, header.log_time) {
                    Some(Some(topic)) => return Some(Message::new(&header, topic, data)),
                    // The topic is known, but the message is not selected.
                    Some(None) => {}
                    None => self.unknown += 1,
                }
            }
            match self.batches.recv() {
                Ok(Ok(batch)) => self.batch = batch.into_iter(),
                Ok(Err(error)) => problems.push(ReadProblem::Damage(format!("{path} cannot be read further: {error}"))),
                Err(_) => break,
            }
        }
        if self.unknown > 0 {
            problems.push(ReadProblem::Damage(format!("{path}: no topic is known for {} messages", self.unknown)));
        }
        if self.is_truncated {
            problems.push(ReadProblem::Unclosed(format!("{path} has lost its end, as in a short copy")));
        }
        None
    }
}

fn failed(path: &Path) -> impl Fn(rusqlite::Error) -> Error + '_ {
    move |error| at("read", path)(std::io::Error::other(error))
}

/// Reads a column as nanoseconds since 1970. A negative time becomes 0.
fn time(row: &Row<'_>, column: usize) -> rusqlite::Result<u64> {
    row.get::<_, i64>(column).map(|time| u64::try_from(time).unwrap_or(0))
}

/// Whether a database has a write-ahead log, which may have pages that the file lacks.
pub(crate) fn has_log(path: &Path) -> bool {
    beside(path, "-wal").metadata().is_ok_and(|found| found.len() > 0)
}

/// Opens a database without changing anything in its folder. The exception is a write-ahead log that a killed recorder
/// left: to read the log, SQLite creates its own files next to the database.
fn connect(path: &Path) -> rusqlite::Result<Connection> {
    let escaped = path.as_os_str().as_bytes().iter().fold(String::new(), |text, byte| text + &format!("%{byte:02x}"));
    let uri = format!("file:{escaped}?{}", if has_log(path) { "mode=ro" } else { "immutable=1" });
    let connection = Connection::open_with_flags(uri, OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI)?;
    // With a writable schema SQLite also reads a file that is shorter than its header says. The file stays read-only.
    connection
        .execute_batch("PRAGMA trusted_schema = OFF; PRAGMA writable_schema = ON; PRAGMA cell_size_check = ON")?;
    Ok(connection)
}

/// Views do not count as tables, because a view could generate rows for ever.
fn has_table(connection: &Connection, name: &str) -> rusqlite::Result<bool> {
    connection.prepare("SELECT 1 FROM sqlite_master WHERE type = 'table' AND name = ?1")?.exists([name])
}

/// The topics with their IDs. Older versions of rosbag2 have fewer columns, and no type definitions.
fn topics(connection: &Connection) -> rusqlite::Result<Vec<(i64, Described)>> {
    let text = |row: &Row<'_>, column: &str| row.get::<_, String>(column).unwrap_or_default();
    let mut definitions = HashMap::new();
    if has_table(connection, "message_definitions")? {
        let mut statement = connection.prepare("SELECT * FROM message_definitions")?;
        let read = |row: &Row<'_>| {
            Ok((text(row, "topic_type"), (text(row, "encoding"), text(row, "encoded_message_definition"))))
        };
        definitions = statement.query_map([], read)?.collect::<rusqlite::Result<_>>()?;
    }
    let mut statement = connection.prepare("SELECT * FROM topics ORDER BY id")?;
    let topics = statement.query_map([], |row| {
        let topic = Described {
            name: text(row, "name"),
            type_name: text(row, "type"),
            encoding: text(row, "serialization_format"),
            profiles: text(row, "offered_qos_profiles"),
            type_hash: text(row, "type_description_hash"),
            // The first topic of a type carries its schema.
            definition: definitions.remove(&text(row, "type")).unwrap_or_default(),
        };
        Ok((row.get("id")?, topic))
    })?;
    topics.collect()
}
