//! The scheduled jobs that a queue's lookups and lists return.
use crate::batch::record_of;
use crate::error::checked;
use crate::text::string;
use crate::{Result, c};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// What a scheduled job waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ScheduledState {
    /// It waits for its due time.
    Waiting,
    /// It is on its way into the queue.
    Copying,
    /// The queue refuses it for its size or content. It is tried again every minute.
    Refused,
}

/// A job that has not reached its queue.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScheduledJob {
    /// The job's id, which is its key.
    pub id: Option<Vec<u8>>,
    /// The value; `None` is Kafka's null.
    pub value: Option<Vec<u8>>,
    /// Names and values.
    pub headers: Vec<(String, Option<Vec<u8>>)>,
    /// When it reaches the queue.
    pub due: SystemTime,
    /// What it waits for.
    pub state: ScheduledState,
}

/// A part of the list of scheduled jobs.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScheduledPage {
    /// The jobs, by due time.
    pub jobs: Vec<ScheduledJob>,
    /// The `after` of the next page; `None` on the last one.
    pub next: Option<String>,
}

/// # Safety
/// The event is the result of a lookup or a list. This function frees it.
pub(crate) unsafe fn take_page(event: *mut c::chronik_event) -> Result<ScheduledPage> {
    let next = unsafe { c::chronik_jobqueue_next_page(event) };
    let mut page = ScheduledPage { jobs: Vec::new(), next: (!next.is_null()).then(|| unsafe { string(next) }) };
    let mut found = c::CHRONIK_RECORD_INIT;

    let code = loop {
        let code = unsafe { c::chronik_event_record(event, &mut found) };
        if code != 1 {
            break code;
        }

        let record = unsafe { record_of(&found) };
        page.jobs.push(ScheduledJob {
            id: record.key.map(Vec::from),
            value: record.value.map(Vec::from),
            headers: record.headers.iter().map(|&(name, value)| (name.into(), value.map(Vec::from))).collect(),
            due: UNIX_EPOCH + Duration::from_millis(found.timestamp_ms.unsigned_abs()),
            state: match unsafe { c::chronik_jobqueue_scheduled_state(event) } {
                c::CHRONIK_SCHEDULED_COPYING => ScheduledState::Copying,
                c::CHRONIK_SCHEDULED_REFUSED => ScheduledState::Refused,
                _ => ScheduledState::Waiting,
            },
        });
    };

    unsafe { c::chronik_event_free(event) };
    checked(|_| code).map(|_| page)
}
