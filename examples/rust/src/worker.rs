//! A durable job queue: chronik/jobs.h.
use crate::{c, check, given, name, Batch, Consumer, Node, Record, Result, ANY_PARTITION, START};
use std::{ffi::c_char, ffi::c_int, time::Duration};

extern "C" {
    fn chronik_event_deliveries(event: *const c::Event) -> c_int;
    fn chronik_consumer_ack(consumer: *mut c::Consumer, event: *mut c::Event, offset: i64, how: c_int, delay_ms: i64, err: *mut c::Error) -> c_int;
    fn chronik_consumer_pass_on_sync(
        consumer: *mut c::Consumer,
        event: *mut c::Event,
        offset: i64,
        topic: *const c_char,
        records: *const c::Record,
        count: usize,
        err: *mut c::Error,
    ) -> c_int;
}

/// A worker's answer to a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ack {
    Accept,
    /// The job comes again after this delay; `None`: after the group's.
    Release(Option<Duration>),
    /// The job goes to the dead letters, if the group has such a topic.
    Reject,
    /// The lock's time begins anew.
    Renew,
    /// The job has not failed, but the program ends. It comes again, and loses no attempt.
    Return,
}

impl Node {
    /// A consumer in a share group. A new group starts at the oldest record. chronik_jobs.h(3) has the options and the errors.
    /// Set share.redelivery.delay.ms and errors.deadletterqueue.topic.name: by default a job is retried at once, and dropped after five attempts.
    pub fn worker(&self, group: &str, topic: &str, options: &[(&str, &str)]) -> Result<Consumer<'_>> {
        let worker = self.consumer(Some(group), &[options, &[("group.protocol", "share")]].concat())?;
        worker.subscribe(topic, ANY_PARTITION, START).map(|_| worker)
    }
}

impl Batch<'_> {
    /// The delivery count of the last job; 1 at its first attempt.
    pub fn deliveries(&self) -> i32 {
        // SAFETY: all pointers live until it returns; so they do below.
        unsafe { chronik_event_deliveries(self.event.0) }
    }
}

impl Consumer<'_> {
    /// The next poll or commit makes it durable. The next poll also releases the taken jobs of dropped batches that have no answer.
    /// If the worker is dropped first, their attempt is excused, 15 times for a job. That includes `?` and panics.
    pub fn ack(&self, batch: &Batch<'_>, offset: i64, ack: Ack) -> Result<()> {
        let (how, delay) = match ack {
            Ack::Accept => (1, None),
            Ack::Release(delay) => (2, delay),
            Ack::Reject => (3, None),
            Ack::Renew => (4, None),
            Ack::Return => (5, None),
        };
        let (delay_ms, mut failure) = (delay.map_or(-1, |d| i64::try_from(d.as_millis()).unwrap_or(i64::MAX)), c::Error::default());
        check(unsafe { chronik_consumer_ack(self.0, batch.event.0, offset, how, delay_ms, &mut failure) }, &failure).map(|_| ())
    }

    /// Produces the job's output, and then accepts the job.
    pub fn pass_on(&self, batch: &Batch<'_>, offset: i64, topic: &str, records: &[Record<'_>]) -> Result<()> {
        let ((records, _headers), topic, mut failure) = (given(records), name(topic)?, c::Error::default());
        let code =
            unsafe { chronik_consumer_pass_on_sync(self.0, batch.event.0, offset, topic.as_ptr(), records.as_ptr(), records.len(), &mut failure) };
        check(code, &failure).map(|_| ())
    }
}
