//! Makes, changes and describes topics; describes groups; reads without a consumer.
use crate::call::SLICE;
use crate::event::RawEvent;
use crate::node::call_with_room;
use crate::text::{Settings, Text, milliseconds};
use crate::{Batch, Call, Node, Result, c};
use std::collections::BTreeMap;
use std::ffi::{c_char, c_int, c_void};
use std::time::{Duration, Instant};

/// A partition, and a reader's place in it. An offset of -1 is not known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partition {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The offset that a group has committed, a consumer has reached, or a call's first record has got.
    pub offset: i64,
    /// The offset of the oldest record.
    pub start: i64,
    /// The offset after the newest record.
    pub end: i64,
}

/// The partitions of a topic with its settings, or those of a group with its name and state.
pub type Description = (Vec<Partition>, BTreeMap<String, String>);

type Change = unsafe extern "C" fn(*mut c::chronik_node, *const c_char, *const c::chronik_topic_options, *mut c::chronik_queue, *mut c_void) -> c_int;
type Named = unsafe extern "C" fn(*mut c::chronik_node, *const c_char, *mut c::chronik_queue, *mut c_void) -> c_int;

impl Node {
    /// Makes a topic with Kafka's topic settings. With [`ANY_PARTITION`](crate::ANY_PARTITION), it has the node's `num.partitions`.
    ///
    /// Records stay until you delete them. For a limit, give a setting such as `("retention.ms", "604800000")`.
    pub fn create_topic(&self, topic: &str, partitions: i32, settings: &[(&str, &str)]) -> Result<()> {
        self.create_topic_async(topic, partitions, settings).wait()
    }

    /// Starts [`create_topic`](Self::create_topic).
    pub fn create_topic_async(&self, topic: &str, partitions: i32, settings: &[(&str, &str)]) -> Call<()> {
        self.create_replicated_topic_async(topic, partitions, -1, settings)
    }

    /// As [`create_topic`](Self::create_topic), with a number of replicas in place of the node's `default.replication.factor`.
    pub fn create_replicated_topic(&self, topic: &str, partitions: i32, replication: i16, settings: &[(&str, &str)]) -> Result<()> {
        self.create_replicated_topic_async(topic, partitions, replication, settings).wait()
    }

    /// Starts [`create_replicated_topic`](Self::create_replicated_topic).
    pub fn create_replicated_topic_async(&self, topic: &str, partitions: i32, replication: i16, settings: &[(&str, &str)]) -> Call<()> {
        self.change_topic(c::chronik_topic_create, topic, partitions, replication, settings)
    }

    /// Adds partitions, and changes the named settings. `ANY_PARTITION` keeps the partitions, and the value "default" resets a setting.
    pub fn alter_topic(&self, topic: &str, partitions: i32, settings: &[(&str, &str)]) -> Result<()> {
        self.alter_topic_async(topic, partitions, settings).wait()
    }

    /// Starts [`alter_topic`](Self::alter_topic).
    pub fn alter_topic_async(&self, topic: &str, partitions: i32, settings: &[(&str, &str)]) -> Call<()> {
        self.change_topic(c::chronik_topic_alter, topic, partitions, -1, settings)
    }

    /// Deletes a topic with all its records.
    pub fn delete_topic(&self, topic: &str) -> Result<()> {
        self.delete_topic_async(topic).wait()
    }

    /// Starts [`delete_topic`](Self::delete_topic).
    pub fn delete_topic_async(&self, topic: &str) -> Call<()> {
        self.call_by_name(c::chronik_topic_delete, Some(topic), RawEvent::done)
    }

    /// Returns a topic's partitions and settings. `None` gives the partitions of all topics. A partition without a leader is an error.
    pub fn topic(&self, topic: Option<&str>) -> Result<Description> {
        self.topic_async(topic).wait()
    }

    /// Starts [`topic`](Self::topic).
    pub fn topic_async(&self, topic: Option<&str>) -> Call<Description> {
        self.call_by_name(c::chronik_topic_describe, topic, description)
    }

    /// Returns a group's committed offsets, and its name and state. `None` gives the names and states of all groups.
    pub fn group(&self, group: Option<&str>) -> Result<Description> {
        self.group_async(group).wait()
    }

    /// Starts [`group`](Self::group).
    pub fn group_async(&self, group: Option<&str>) -> Call<Description> {
        self.call_by_name(c::chronik_group_describe, group, description)
    }

    /// Returns the number that [`START`](crate::START), [`END`](crate::END) or [`since`](crate::since) stands for now.
    pub fn offset(&self, topic: &str, partition: i32, offset: i64) -> Result<i64> {
        self.offset_async(topic, partition, offset).wait()
    }

    /// Starts [`offset`](Self::offset).
    pub fn offset_async(&self, topic: &str, partition: i32, offset: i64) -> Call<i64> {
        self.call(RawEvent::number, Text::new(topic), move |topic, node, queue, opaque| unsafe {
            c::chronik_offset_find(node, topic.ptr(), partition, offset, queue, opaque)
        })
    }

    /// Reads about 1 MiB of one partition, from the offset on. At the partition's end, it waits up to `max_wait` for a record.
    pub fn fetch(&self, topic: &str, partition: i32, offset: i64, max_wait: Duration) -> Result<Batch<'static>> {
        self.fetch_async(topic, partition, offset, max_wait).wait()
    }

    /// Starts [`fetch`](Self::fetch). A dropped call stops waiting within 250 ms.
    pub fn fetch_async(&self, topic: &str, partition: i32, mut offset: i64, max_wait: Duration) -> Call<Batch<'static>> {
        let (node, topic, began) = (self.handle.clone(), Text::new(topic), Instant::now());
        Call::of_steps(async move {
            let (topic, _) = (topic?, milliseconds(max_wait)?);
            loop {
                let left = max_wait.saturating_sub(began.elapsed());
                let options = c::chronik_fetch_options { max_wait_ms: milliseconds(left.min(SLICE))?, ..c::CHRONIK_FETCH_OPTIONS_INIT };
                let start = |node, queue, opaque| unsafe { c::chronik_fetch(node, topic.ptr(), partition, offset, &options, queue, opaque) };
                let batch = call_with_room(&node, |event| event.ok().map(Batch::new), start).await?;
                // From here on it is a number, since `END` would pass over the records between two slices.
                offset = batch.event.partition().offset;
                if left <= SLICE || batch.next_offset() > offset {
                    return Ok(batch);
                }
            }
        })
    }

    fn change_topic(&self, change: Change, topic: &str, partitions: i32, replication: i16, settings: &[(&str, &str)]) -> Call<()> {
        let arguments = Text::new(topic).and_then(|topic| Ok((topic, Settings::new(settings)?)));
        self.call(RawEvent::done, arguments, move |(topic, settings), node, queue, opaque| {
            let options = c::chronik_topic_options { partitions, replication, settings: settings.ptr(), ..c::CHRONIK_TOPIC_OPTIONS_INIT };
            unsafe { change(node, topic.ptr(), &options, queue, opaque) }
        })
    }

    fn call_by_name<T: Send + 'static>(&self, call: Named, name: Option<&str>, finish: fn(RawEvent) -> Result<T>) -> Call<T> {
        self.call(finish, Text::optional(name), move |name, node, queue, opaque| unsafe { call(node, name.ptr(), queue, opaque) })
    }
}

fn description(event: RawEvent) -> Result<Description> {
    let mut event = event.whole()?;
    Ok((event.partitions(), event.values()))
}
