#![doc = include_str!("../README.md")]

mod admin;
mod backup;
mod batch;
mod call;
mod consumer;
mod error;
mod error_kind;
mod event;
mod handle;
mod host_store;
mod link;
mod log;
mod machine;
mod node;
mod node_events;
mod produce;
mod producer;
mod queue;
mod record;
mod scheduled;
mod search;
mod sql;
mod store;
pub mod testing;
mod text;
mod topics;
mod transaction;
mod undo;
mod wal;
mod worker;

pub use admin::{Cluster, ClusterChange, Insistence, Recovery, Response};
pub use batch::{Batch, Rebalance};
pub use call::Call;
pub use consumer::{Consumer, Wait};
pub use error::{Error, Result};
pub use error_kind::ErrorKind;
pub use host_store::{Body, ObjectStore};
pub use log::Log;
pub use machine::{Machine, State};
pub use node::{Builder, Node};
pub use node_events::{Event, Level};
pub use produce::Append;
pub use producer::{DELETE_POSITION, NO_POSITION, Producer};
pub use queue::{Queue, QueueCounts};
pub use record::{ANY_PARTITION, END, Record, START, since};
pub use scheduled::{ScheduledJob, ScheduledPage, ScheduledState};
pub use search::Found;
pub use sql::{Parts, Rows, Value};
pub use store::{Object, Store};
pub use topics::{Description, Partition};
pub use undo::Restore;
pub use wal::{Wal, WalOptions};
pub use worker::{Ack, HeldJob};

use chronik_sys as c;

/// Returns the version of the linked C library, such as "0.1.3".
pub fn version() -> String {
    unsafe { text::string(c::chronik_version()) }
}
