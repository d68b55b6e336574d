//! A broker in a Rust program. Copy this folder; besides it takes the library (pkg-config chronik).
//!
//! **Deprecated:** use the crate in bindings/rust, which has this API and more. This one is frozen, and its programs keep working.
//! It depends on no other folder, so that a copy builds.
//!
//! A record has been synced to the disk when `produce` returns. Nodes, consumers and batches are closed when they are dropped, in the
//! order that the borrow checker asks for. `examples/jobs.rs` is a whole program. A node's warnings and errors go to standard error.
mod c;
mod log;
mod producer;
mod search;
mod sql;
mod worker;

pub use producer::{Append, Producer, DELETE_POSITION, NO_POSITION};
pub use search::Found;
pub use sql::{Parts, Rows, Value};
pub use worker::Ack;

use std::{collections::BTreeMap, ffi::CStr, ffi::CString, fmt, marker::PhantomData, mem::size_of, ptr, slice, thread, time::Duration};

/// Where a partition is asked for: the one of each record's key, or all of them.
pub const ANY_PARTITION: i32 = -1;
/// Where an offset is asked for; so is `since`.
pub const END: i64 = -1;
pub const START: i64 = -2;

/// The offset of the first record of that time (Unix, in ms) or later.
pub const fn since(time_ms: i64) -> i64 {
    i64::MIN + time_ms
}

/// What the library says. `name` is "ETOPICEXISTS", for example.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    pub name: String,
    pub text: String,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
impl std::error::Error for Error {}

pub type Result<T> = std::result::Result<T, Error>;

fn text(p: *const std::ffi::c_char) -> String {
    // SAFETY: the library's texts end with NUL, and live until the next call.
    if p.is_null() {
        String::new()
    } else {
        unsafe { CStr::from_ptr(p) }.to_string_lossy().into_owned()
    }
}

fn check(code: i32, failure: &c::Error) -> Result<i32> {
    if code >= 0 {
        return Ok(code);
    }
    // SAFETY: constants.
    let (name, plain) = unsafe { (text(c::chronik_error_name(code)), text(c::chronik_strerror(code))) };
    let said = text(failure.text.as_ptr());
    Err(Error { name, text: if said.is_empty() { plain } else { said } })
}

fn name(s: &str) -> Result<CString> {
    CString::new(s).map_err(|_| Error { name: "EINVAL".into(), text: format!("{s:?} has a NUL") })
}

/// Name, value, name, value, …, NULL.
struct Settings(#[allow(dead_code)] Vec<CString>, Vec<*const std::ffi::c_char>);

impl Settings {
    fn new(values: &[(&str, &str)]) -> Result<Self> {
        let texts = values.iter().flat_map(|(n, v)| [name(n), name(v)]).collect::<Result<Vec<_>>>()?;
        let pointers = texts.iter().map(|t| t.as_ptr()).chain([ptr::null()]).collect();
        Ok(Self(texts, pointers))
    }
}

/// To be produced, or as it was read, and then borrowed from its batch. `None` is null.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record<'a> {
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    pub headers: Vec<(&'a str, Option<&'a [u8]>)>,
    /// Unix time; `None`: now.
    pub time_ms: Option<i64>,
    /// Where it was read; no matter when it is produced.
    pub offset: i64,
}

impl<'a> From<&'a [u8]> for Record<'a> {
    fn from(value: &'a [u8]) -> Self {
        Record { value: Some(value), ..Record::default() }
    }
}

/// The records for the library, and the headers that they point to.
fn given(records: &[Record<'_>]) -> (Vec<c::Record>, Vec<Vec<c::Header>>) {
    let pointer = |b: Option<&[u8]>| b.map_or(ptr::null(), |b| b.as_ptr());
    let length = |b: Option<&[u8]>| b.map_or(0, |b| b.len());
    let headers: Vec<Vec<c::Header>> = records
        .iter()
        .map(|r| {
            let header = |&(n, v): &(&str, Option<&[u8]>)| c::Header { name: n.as_ptr(), name_len: n.len(), value: pointer(v), value_len: length(v) };
            r.headers.iter().map(header).collect()
        })
        .collect();
    let given: Vec<c::Record> = records
        .iter()
        .zip(&headers)
        .map(|(r, h)| c::Record {
            size: size_of::<c::Record>(),
            offset: -1,
            timestamp_ms: r.time_ms.unwrap_or(-1),
            key: pointer(r.key),
            key_len: length(r.key),
            value: pointer(r.value),
            value_len: length(r.value),
            headers: h.as_ptr(),
            header_count: h.len(),
        })
        .collect();
    (given, headers)
}

/// A partition, and how far a group is in it; -1: not known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partition {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    pub start: i64,
    pub end: i64,
}

/// What is told of a topic or a group: its partitions, and settings or states.
pub type Description = (Vec<Partition>, BTreeMap<String, String>);

/// A broker with a data directory of its own.
pub struct Node(*mut c::Node, Option<thread::JoinHandle<()>>);

// SAFETY: the library's functions may be called from any thread.
unsafe impl Send for Node {}
unsafe impl Sync for Node {}

impl Drop for Node {
    fn drop(&mut self) {
        // SAFETY: consumers and batches borrow the node, and are gone.
        unsafe { c::chronik_node_free(self.0) };
        let _ = self.1.take().map(thread::JoinHandle::join);
    }
}

impl Node {
    /// Makes the directory where it is missing. Options are those of chronik.toml(5): with `("kafka.enable", "true")` it serves Kafka's clients.
    pub fn open(dir: &str, options: &[(&str, &str)]) -> Result<Self> {
        let (dir, options, mut failure, mut node) = (name(dir)?, Settings::new(options)?, c::Error::default(), ptr::null_mut());
        let log = log::Log::new()?;
        // SAFETY: all pointers live until it returns; so they do below.
        let code = unsafe { c::chronik_node_open(dir.as_ptr(), options.1.as_ptr(), log.0, &mut failure, &mut node) };
        check(code, &failure).map(|_| Self(node, Some(thread::spawn(|| log.forward()))))
    }

    /// Where it listens: "kafka", "http".
    pub fn address(&self, listener: &str) -> Option<String> {
        let listener = name(listener).ok()?;
        let address = unsafe { c::chronik_node_address(self.0, listener.as_ptr()) };
        (!address.is_null()).then(|| text(address))
    }

    /// The first record's offset. With `ANY_PARTITION` each record goes to that of its key, and a missing topic is made.
    pub fn produce(&self, topic: &str, partition: i32, records: &[Record<'_>]) -> Result<i64> {
        let (given, _headers) = given(records);
        let (topic, mut failure, mut offset) = (name(topic)?, c::Error::default(), 0);
        let code = unsafe { c::chronik_produce_sync(self.0, topic.as_ptr(), partition, given.as_ptr(), given.len(), &mut failure, &mut offset) };
        check(code, &failure).map(|_| offset)
    }

    /// Which number `START`, `END` or `since(…)` is now.
    pub fn offset(&self, topic: &str, partition: i32, offset: i64) -> Result<i64> {
        let (topic, mut failure, mut found) = (name(topic)?, c::Error::default(), 0);
        let code = unsafe { c::chronik_offset_find_sync(self.0, topic.as_ptr(), partition, offset, &mut failure, &mut found) };
        check(code, &failure).map(|_| found)
    }

    /// With Kafka's settings; `ANY_PARTITION`: as many as the node's num.partitions says.
    pub fn create_topic(&self, topic: &str, partitions: i32, settings: &[(&str, &str)]) -> Result<()> {
        self.change(c::chronik_topic_create_sync, topic, partitions, settings)
    }

    /// Changes what is named; `ANY_PARTITION`: as many as before; "default" takes a setting back.
    pub fn alter_topic(&self, topic: &str, partitions: i32, settings: &[(&str, &str)]) -> Result<()> {
        self.change(c::chronik_topic_alter_sync, topic, partitions, settings)
    }

    fn change(&self, call: c::TopicCall, topic: &str, partitions: i32, settings: &[(&str, &str)]) -> Result<()> {
        let (topic, settings, mut failure) = (name(topic)?, Settings::new(settings)?, c::Error::default());
        let options =
            c::TopicOptions { size: size_of::<c::TopicOptions>(), partitions, replication: -1, timeout_ms: 30000, settings: settings.1.as_ptr() };
        check(unsafe { call(self.0, topic.as_ptr(), &options, &mut failure) }, &failure).map(|_| ())
    }

    pub fn delete_topic(&self, topic: &str) -> Result<()> {
        let (topic, mut failure) = (name(topic)?, c::Error::default());
        check(unsafe { c::chronik_topic_delete_sync(self.0, topic.as_ptr(), &mut failure) }, &failure).map(|_| ())
    }

    /// A topic's partitions and settings; `None`: the partitions of all topics.
    pub fn topic(&self, topic: Option<&str>) -> Result<Description> {
        self.describe(c::chronik_topic_describe_sync, topic)
    }

    /// How far a group is, and its state; `None`: the names and states of all groups.
    pub fn group(&self, group: Option<&str>) -> Result<Description> {
        self.describe(c::chronik_group_describe_sync, group)
    }

    /// The node's figures, those of /metrics.
    pub fn stats(&self) -> Result<BTreeMap<String, String>> {
        let (mut failure, mut event) = (c::Error::default(), ptr::null_mut());
        check(unsafe { c::chronik_stats_sync(self.0, &mut failure, &mut event) }, &failure)?;
        Ok(Event(event).take().1)
    }

    fn describe(&self, call: c::DescribeCall, what: Option<&str>) -> Result<Description> {
        let (what, mut failure, mut event) = (what.map(name).transpose()?, c::Error::default(), ptr::null_mut());
        let code = unsafe { call(self.0, what.as_ref().map_or(ptr::null(), |w| w.as_ptr()), &mut failure, &mut event) };
        check(code, &failure)?;
        Ok(Event(event).whole()?.take())
    }

    /// Reads partitions, alone or with the other members of a group, in this process or on the network.
    pub fn consumer(&self, group: Option<&str>, options: &[(&str, &str)]) -> Result<Consumer<'_>> {
        let (group, options, mut failure, mut consumer) =
            (group.map(name).transpose()?, Settings::new(options)?, c::Error::default(), ptr::null_mut());
        let group = group.as_ref().map_or(ptr::null(), |g| g.as_ptr());
        let code = unsafe { c::chronik_consumer_new(self.0, group, options.1.as_ptr(), &mut failure, &mut consumer) };
        check(code, &failure).map(|_| Consumer(consumer, PhantomData))
    }
}

struct Event(*mut c::Event);

impl Drop for Event {
    fn drop(&mut self) {
        unsafe { c::chronik_event_free(self.0) }
    }
}

impl Event {
    /// The error names the first partition that a description lacks.
    fn whole(self) -> Result<Self> {
        unsafe {
            while c::chronik_event_missing(self.0) > 0 && c::chronik_event_next_partition(self.0) == 1 {
                let code = c::chronik_event_error(self.0);
                if code != 0 {
                    let (topic, why) = (text(c::chronik_event_topic(self.0)), text(c::chronik_event_text(self.0)));
                    let said = format!("{topic}/{} is missing: {why}", c::chronik_event_partition(self.0));
                    return Err(Error { name: text(c::chronik_error_name(code)), text: said });
                }
            }
        }
        Ok(self)
    }

    fn take(&self) -> Description {
        let (mut rows, mut values, mut name, mut value) = (Vec::new(), BTreeMap::new(), ptr::null(), ptr::null());
        unsafe {
            while c::chronik_event_next_partition(self.0) == 1 {
                rows.push(Partition {
                    topic: text(c::chronik_event_topic(self.0)),
                    partition: c::chronik_event_partition(self.0),
                    offset: c::chronik_event_offset(self.0),
                    start: c::chronik_event_start_offset(self.0),
                    end: c::chronik_event_end_offset(self.0),
                });
            }
            while c::chronik_event_next_value(self.0, &mut name, &mut value) == 1 {
                values.insert(text(name), text(value));
            }
        }
        (rows, values)
    }
}

/// How long a poll waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    Forever,
    For(Duration),
    /// Not for new records: polls give what there was at the first of them, then `None`.
    UntilEnd,
}

pub struct Consumer<'node>(*mut c::Consumer, PhantomData<&'node Node>);

// SAFETY: as for nodes. A second poll at the same time gets EBUSY.
unsafe impl Send for Consumer<'_> {}
unsafe impl Sync for Consumer<'_> {}

impl Drop for Consumer<'_> {
    /// Leaves the group, without a commit.
    fn drop(&mut self) {
        unsafe { c::chronik_consumer_free(self.0) }
    }
}

impl Consumer<'_> {
    /// With `ANY_PARTITION` all of the topic, or in a group its share. `offset`: where reading begins, unless the group knows better.
    pub fn subscribe(&self, topic: &str, partition: i32, offset: i64) -> Result<()> {
        let (topic, mut failure) = (name(topic)?, c::Error::default());
        check(unsafe { c::chronik_consumer_subscribe(self.0, topic.as_ptr(), partition, offset, &mut failure) }, &failure).map(|_| ())
    }

    /// Goes on from another offset; `None` or `ANY_PARTITION`: in all that it has.
    pub fn seek(&self, topic: Option<&str>, partition: i32, offset: i64) -> Result<()> {
        let (topic, mut failure) = (topic.map(name).transpose()?, c::Error::default());
        let topic = topic.as_ref().map_or(ptr::null(), |t| t.as_ptr());
        check(unsafe { c::chronik_consumer_seek(self.0, topic, partition, offset, &mut failure) }, &failure).map(|_| ())
    }

    /// Records of one partition; `None`: none came in time. Those that are not taken from a batch come again once it is dropped,
    /// and no commit covers them. The partition's later batches then give no more, since their records come again too.
    pub fn poll(&self, wait: Wait) -> Result<Option<Batch<'_>>> {
        let timeout_ms = match wait {
            Wait::Forever => -1,
            Wait::For(time) => i32::try_from(time.as_millis()).unwrap_or(i32::MAX),
            Wait::UntilEnd => -2,
        };
        let (mut failure, mut event) = (c::Error::default(), ptr::null_mut());
        let found = check(unsafe { c::chronik_consumer_poll_sync(self.0, timeout_ms, &mut failure, &mut event) }, &failure)?;
        Ok((found == 1).then(|| Batch { event: Event(event), consumer: PhantomData }))
    }

    /// The group goes on behind the last record that was taken.
    pub fn commit(&self) -> Result<()> {
        let mut failure = c::Error::default();
        check(unsafe { c::chronik_consumer_commit_sync(self.0, &mut failure) }, &failure).map(|_| ())
    }
}

pub struct Batch<'consumer> {
    event: Event,
    consumer: PhantomData<&'consumer ()>,
}

impl Batch<'_> {
    pub fn topic(&self) -> String {
        text(unsafe { c::chronik_event_topic(self.event.0) })
    }

    pub fn partition(&self) -> i32 {
        unsafe { c::chronik_event_partition(self.event.0) }
    }

    /// The next record, lent until the next call. `None`: no more, or a batch that says that the group has changed.
    pub fn record(&mut self) -> Result<Option<Record<'_>>> {
        let mut found = c::Record::empty();
        // SAFETY: what it points to stays until the next call, for which the record must be gone.
        unsafe {
            if check(c::chronik_event_record(self.event.0, &mut found), &c::Error::default())? == 0 {
                return Ok(None);
            }
            let headers = if found.header_count == 0 { &[][..] } else { slice::from_raw_parts(found.headers, found.header_count) };
            Ok(Some(Record {
                key: bytes(found.key, found.key_len),
                value: bytes(found.value, found.value_len),
                headers: headers
                    .iter()
                    .map(|h| (std::str::from_utf8(bytes(h.name, h.name_len).unwrap_or(&[])).unwrap_or("?"), bytes(h.value, h.value_len)))
                    .collect(),
                time_ms: Some(found.timestamp_ms),
                offset: found.offset,
            }))
        }
    }
}

unsafe fn bytes<'a>(p: *const u8, len: usize) -> Option<&'a [u8]> {
    (!p.is_null()).then(|| unsafe { slice::from_raw_parts(p, len) })
}
