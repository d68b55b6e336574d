//! Job queues.
use crate::call::{block_on, with_room};
use crate::error::checked;
use crate::event::RawEvent;
use crate::produce::room;
use crate::record::Records;
use crate::text::{Text, milliseconds};
use crate::{ANY_PARTITION, Batch, Call, Consumer, Node, Record, Result, START, c};
use std::time::Duration;

/// A worker's answer to a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ack {
    /// The job is done.
    Accept,
    /// This attempt has failed. The job comes again after this delay, of up to a day. `None` is the group's delay.
    Release(Option<Duration>),
    /// The job is given up. It goes to the dead letters, if the group has such a topic.
    Reject,
    /// The work goes on, and the lock's time begins anew.
    Renew,
    /// The job has not failed, but the program ends. It comes again, and loses no attempt.
    Return,
}

/// A job that is locked for a worker, from [`Consumer::next_job`]. Its answers work as [`Consumer::ack`] does.
#[derive(Debug)]
#[must_use = "a job without an answer comes again"]
pub struct HeldJob<'a> {
    record: Record<'a>,
    worker: &'a Consumer<'a>,
    batch: &'a Batch<'a>,
}

impl<'a> HeldJob<'a> {
    /// Returns the job's record.
    pub fn record(&self) -> &Record<'a> {
        &self.record
    }

    /// Returns the delivery count. It is 1 at the first attempt.
    pub fn deliveries(&self) -> i32 {
        self.batch.deliveries()
    }

    /// Says that the job is done.
    pub fn accept(self) -> Result<()> {
        self.ack(Ack::Accept)
    }

    /// Says that this attempt has failed. The job comes again after the delay; `None` is the group's.
    pub fn release(self, delay: Option<Duration>) -> Result<()> {
        self.ack(Ack::Release(delay))
    }

    /// Discards the job. It goes to the dead letters, if the group has such a topic.
    pub fn reject(self) -> Result<()> {
        self.ack(Ack::Reject)
    }

    /// Says why the job has failed, as [`Consumer::explain`] does.
    pub fn explain(&self, reason: &str) -> Result<()> {
        self.worker.explain(self.batch, self.record.offset, reason)
    }

    /// Gives any answer, such as [`Ack::Renew`].
    pub fn ack(&self, ack: Ack) -> Result<()> {
        self.worker.ack(self.batch, self.record.offset, ack)
    }

    /// Produces the job's output, and then accepts the job, as [`Consumer::pass_on`] does.
    pub fn pass_on(self, topic: &str, records: &[Record<'_>]) -> Result<()> {
        block_on(self.pass_on_async(topic, records))
    }

    /// As [`pass_on`](Self::pass_on).
    pub async fn pass_on_async(self, topic: &str, records: &[Record<'_>]) -> Result<()> {
        self.worker.pass_on_async(self.batch, self.record.offset, topic, records).await
    }
}

impl Node {
    /// Makes a consumer that takes single jobs from a topic, each at least once. chronik_jobs.h(3) has the options and the errors.
    ///
    /// Set `share.redelivery.delay.ms`. By default a job is retried at once, and goes to the topic `dlq.GROUP` after
    /// five attempts. A retention that you set also deletes unfinished jobs.
    ///
    /// ```
    /// use chronik::Wait;
    /// # let node = chronik::testing::Broker::start()?;
    /// # node.produce("jobs", -1, &[b"resize"[..].into()])?;
    /// let worker = node.worker("workers", "jobs", &[("share.redelivery.delay.ms", "10000")])?;
    /// while let Some(mut jobs) = worker.poll(Wait::UntilEnd)? {
    ///     while let Some(job) = worker.next_job(&mut jobs)? {
    ///         if job.record().value.is_some() { job.accept()? } else { job.release(None)? }
    ///     }
    /// }
    /// # Ok::<(), chronik::Error>(())
    /// ```
    pub fn worker(&self, group: &str, topic: &str, options: &[(&str, &str)]) -> Result<Consumer<'static>> {
        let worker = self.consumer(Some(group), &[options, &[("group.protocol", "share")]].concat())?;
        worker.subscribe(topic, ANY_PARTITION, START).map(|()| worker)
    }
}

impl Batch<'_> {
    /// Returns the delivery count of the last job. It is 1 at the job's first attempt.
    pub fn deliveries(&self) -> i32 {
        unsafe { c::chronik_event_deliveries(self.event.ptr()) }
    }
}

impl Consumer<'_> {
    /// Takes the next job from a batch of this worker. `None`: there are no more.
    pub fn next_job<'a>(&'a self, batch: &'a mut Batch<'_>) -> Result<Option<HeldJob<'a>>> {
        if !batch.advance()? {
            return Ok(None);
        }
        Ok(Some(HeldJob { record: batch.current(), worker: self, batch }))
    }

    /// Answers a job, and returns at once. The next poll or commit makes the answer durable. `RecordState`: the job's lock has expired.
    ///
    /// The next poll releases the taken jobs of dropped batches that have no answer. If the worker is dropped first, as by `?` or a
    /// panic, their attempt is excused, up to 15 times for a job.
    pub fn ack(&self, batch: &Batch<'_>, offset: i64, ack: Ack) -> Result<()> {
        let (how, delay) = match ack {
            Ack::Accept => (c::CHRONIK_ACK_ACCEPT, None),
            Ack::Release(delay) => (c::CHRONIK_ACK_RELEASE, delay),
            Ack::Reject => (c::CHRONIK_ACK_REJECT, None),
            Ack::Renew => (c::CHRONIK_ACK_RENEW, None),
            Ack::Return => (c::CHRONIK_ACK_RETURN, None),
        };
        let (event, delay_ms) = (batch.event.ptr(), delay.map_or(Ok(-1), milliseconds)?.into());
        self.handle.with(|worker| checked(|error| unsafe { c::chronik_consumer_ack(worker, event, offset, how, delay_ms, error) })).map(drop)
    }

    /// Says why a job has failed. Call it before the release or the rejection. If that gives the job up, its dead letter has the reason.
    /// After an error, answer the job as usual.
    pub fn explain(&self, batch: &Batch<'_>, offset: i64, reason: &str) -> Result<()> {
        let (event, reason) = (batch.event.ptr(), Text::reason(reason));
        self.handle.with(|worker| checked(|error| unsafe { c::chronik_consumer_explain(worker, event, offset, reason.ptr(), error) })).map(drop)
    }

    /// Produces a job's output by key, and then accepts the job. A crash may double the output, and never loses it.
    pub fn pass_on(&self, batch: &Batch<'_>, offset: i64, topic: &str, records: &[Record<'_>]) -> Result<()> {
        block_on(self.pass_on_async(batch, offset, topic, records))
    }

    /// As [`pass_on`](Self::pass_on). If the future is dropped after its first poll, both may still happen.
    pub async fn pass_on_async(&self, batch: &Batch<'_>, offset: i64, topic: &str, records: &[Record<'_>]) -> Result<()> {
        let start = |reply| {
            let (topic, records) = (Text::new(topic)?, Records::new(records)?);
            self.handle.start(reply, |worker, queue, opaque| unsafe {
                c::chronik_consumer_pass_on(worker, batch.event.ptr(), offset, topic.ptr(), records.ptr(), records.len(), queue, opaque)
            })
        };
        with_room(|| Call::new(RawEvent::written, start).started(), || room(&self.node, c::CHRONIK_ROOM_RECORDS)).await?.await.map(drop)
    }
}
