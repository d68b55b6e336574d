//! Consumers.
//!
//! The library cannot take a poll back. So a poll whose future is dropped stays with the consumer, and the next poll takes it over.
//! A future waits in short slices, so that such a poll soon ends. A worker's jobs do not stay with it, since other workers can do them.
use crate::call::{SLICE, block_on, refusal};
use crate::error::{checked, output};
use crate::event::{Queue, RawEvent};
use crate::handle::{Handle, lock};
use crate::text::{Settings, Text, milliseconds};
use crate::{ANY_PARTITION, Batch, Call, Error, Node, Result, c};
use std::ffi::{c_char, c_int, c_void};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fmt, marker::PhantomData, ptr};

const BLOCKING_SLICE: Duration = Duration::from_secs(3600);

/// How long a poll waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    /// Until there are records, or the consumer or its node is closed.
    Forever,
    /// For this time at most.
    For(Duration),
    /// Not for new records. Polls give the records that there were at the first of them, and then `None`.
    ///
    /// The next poll looks for the end again after that `None`, after a seek, and after a batch is dropped with records left.
    /// So a loop that takes all records of its batches ends while others append. See also [`Consumer::forget_end`].
    UntilEnd,
}

/// Reads any number of partitions, alone or in a group. A group may also have Kafka clients as members.
///
/// Dropping it leaves the group, without a commit. It may outlive its node, so the lifetime is always `'static`.
///
/// ```
/// use chronik::{Wait, ANY_PARTITION, START};
/// # let node = chronik::testing::Broker::start()?;
/// # node.produce("orders", ANY_PARTITION, &[b"tea"[..].into()])?;
/// let consumer = node.consumer(Some("billing"), &[])?;
/// consumer.subscribe("orders", ANY_PARTITION, START)?;
/// while let Some(mut batch) = consumer.poll(Wait::UntilEnd)? {
///     while let Some(order) = batch.record()? {
///         assert_eq!(order.value, Some(&b"tea"[..]));
///     }
///     consumer.commit()?;
/// }
/// # Ok::<(), chronik::Error>(())
/// ```
pub struct Consumer<'node> {
    pub(crate) handle: Handle<c::chronik_consumer>,
    pub(crate) node: Arc<Handle<c::chronik_node>>,
    abandoned: Mutex<Option<Started>>,
    /// Counts seeks and pauses. The records of an abandoned poll from before one are not wanted.
    moves: AtomicU64,
    /// The library keeps the end of a series of `UntilEnd` polls until it is reached, or until a poll of another kind.
    has_end: AtomicBool,
    is_end_stale: Arc<AtomicBool>,
    /// Until a poll has ended for it.
    is_interrupted: AtomicBool,
    is_worker: bool,
    polled: fn(RawEvent) -> Result<Polled>,
    _lifetime: PhantomData<&'node ()>,
}

type Polled = Option<Batch<'static>>;

struct Started {
    call: Call<Polled>,
    moves: u64,
}

/// Leaves a poll to the consumer if it is dropped before the poll's end.
struct Polling<'a> {
    consumer: &'a Consumer<'a>,
    started: Option<Started>,
}

impl Node {
    /// Makes a consumer. Its options have the names of Kafka's, such as `max.poll.records`; chronik_node.h(3) lists them.
    pub fn consumer(&self, group: Option<&str>, options: &[(&str, &str)]) -> Result<Consumer<'static>> {
        let is_worker = options.contains(&("group.protocol", "share"));
        let (group, options) = (Text::optional(group)?, Settings::new(options)?);
        let new = |node| output(ptr::null_mut(), |error, new| unsafe { c::chronik_consumer_new(node, group.ptr(), options.ptr(), error, new) });
        let handle = unsafe { Handle::new("consumer", self.handle.with(new)?, c::chronik_consumer_free) };
        Ok(Consumer {
            handle,
            node: self.handle.clone(),
            abandoned: Mutex::new(None),
            moves: AtomicU64::new(0),
            has_end: AtomicBool::new(false),
            is_end_stale: Arc::default(),
            is_interrupted: AtomicBool::new(false),
            is_worker,
            polled: if self.is_shared { polled_from_server } else { polled },
            _lifetime: PhantomData,
        })
    }
}

impl Consumer<'_> {
    /// Adds a partition, or with [`ANY_PARTITION`](crate::ANY_PARTITION) a whole topic, of which a group gives the consumer its share.
    /// Reading begins at `offset`, unless the group has committed one.
    pub fn subscribe(&self, topic: &str, partition: i32, offset: i64) -> Result<()> {
        self.change(Some(topic), partition, |consumer, topic, error| unsafe {
            c::chronik_consumer_subscribe(consumer, topic, partition, offset, error)
        })
    }

    /// Makes the next poll go on from this offset. `None` and `ANY_PARTITION` mean all topics and partitions of the consumer.
    pub fn seek(&self, topic: Option<&str>, partition: i32, offset: i64) -> Result<()> {
        self.change(topic, partition, |consumer, topic, error| unsafe { c::chronik_consumer_seek(consumer, topic, partition, offset, error) })?;
        self.moves.fetch_add(1, Ordering::SeqCst);
        self.forget_end();
        Ok(())
    }

    /// Makes the next poll with [`Wait::UntilEnd`] look for the end again. Call it before such a loop if an earlier one was left early.
    pub fn forget_end(&self) {
        self.is_end_stale.store(true, Ordering::SeqCst);
    }

    /// Leaves partitions out of the polls until [`resume`](Self::resume). The arguments are those of [`seek`](Self::seek).
    pub fn pause(&self, topic: Option<&str>, partition: i32) -> Result<()> {
        self.change(topic, partition, |consumer, topic, error| unsafe { c::chronik_consumer_pause(consumer, topic, partition, error) })?;
        self.moves.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }

    /// Ends a [`pause`](Self::pause).
    pub fn resume(&self, topic: Option<&str>, partition: i32) -> Result<()> {
        self.change(topic, partition, |consumer, topic, error| unsafe { c::chronik_consumer_resume(consumer, topic, partition, error) })
    }

    /// Returns records of one partition, or a [`Batch::rebalance`]. `None`: nothing came in time.
    ///
    /// Records that are not taken from a batch come again once it is dropped, and no commit covers them. The partition's later
    /// batches then give no more, since their records come again too.
    ///
    /// `Busy`: another poll is under way. `Shutdown`, `Canceled`, `InvalidArgument`: there will be no more. After other errors, poll again.
    pub fn poll(&self, wait: Wait) -> Result<Option<Batch<'static>>> {
        block_on(self.poll_in_slices(wait, BLOCKING_SLICE, Queue::new().ok().as_ref()))
    }

    /// As [`poll`](Self::poll). The future may be dropped at any time, and no record is lost. The next poll then takes over, and may
    /// pass its own timeout by 250 ms. Jobs that come for a dropped future go back to the queue at once, and lose no attempt.
    pub async fn poll_async(&self, wait: Wait) -> Result<Option<Batch<'static>>> {
        self.poll_in_slices(wait, SLICE, None).await
    }

    /// Makes one poll return `None`: the one that waits now, or else the next that finds no record. Any thread may call it.
    /// The consumer stays open, so the program can still commit. It does not end a poll with [`Wait::UntilEnd`].
    pub fn interrupt(&self) -> Result<()> {
        self.is_interrupted.store(true, Ordering::SeqCst);
        self.handle.with(|consumer| {
            unsafe { c::chronik_consumer_interrupt(consumer) };
            Ok(())
        })
    }

    /// Stores the offsets behind the records that the program has taken. Nothing is committed by itself.
    /// A worker's commit makes its acknowledgements durable.
    pub fn commit(&self) -> Result<()> {
        self.commit_async().wait()
    }

    /// Starts [`commit`](Self::commit).
    pub fn commit_async(&self) -> Call<()> {
        // A worker's commit fails for one acknowledgement, and has stored the others.
        let of_worker = |event: RawEvent| event.done().map_err(Error::uncertain);
        Call::new(if self.is_worker { of_worker } else { |event: RawEvent| event.written().map(drop) }, |reply| {
            self.handle.start(reply, |consumer, queue, opaque| unsafe { c::chronik_consumer_commit(consumer, queue, opaque) })
        })
    }

    /// Leaves the group, without a commit. A poll under way ends with `Canceled`, and later calls fail with `Shutdown`.
    pub fn close(&self) -> Result<()> {
        self.handle.close()?;
        let abandoned = lock(&self.abandoned).take();
        drop(abandoned);
        Ok(())
    }

    fn change(
        &self,
        topic: Option<&str>,
        partition: i32,
        change: impl FnOnce(*mut c::chronik_consumer, *const c_char, *mut c::chronik_error) -> c_int,
    ) -> Result<()> {
        if partition < ANY_PARTITION {
            return Err(Error::invalid(format!("there is no partition {partition}. Give a number from 0, or ANY_PARTITION")));
        }
        let topic = Text::optional(topic)?;
        self.handle.with(|consumer| checked(|error| change(consumer, topic.ptr(), error))).map(drop)
    }

    /// With a queue of its own, it blocks there, which spares each batch the way through the dispatcher's thread.
    async fn poll_in_slices(&self, wait: Wait, slice: Duration, own_queue: Option<&Queue>) -> Result<Polled> {
        let began = Instant::now();
        let mut batch = self.take_over().await?;
        if batch.is_none() {
            batch = match wait {
                Wait::UntilEnd => self.poll_until_end(own_queue).await?,
                Wait::Forever => self.poll_for(Duration::MAX, slice, own_queue).await?,
                Wait::For(time) => self.poll_for(time.saturating_sub(began.elapsed()), slice, own_queue).await?,
            };
        }
        Ok(batch.map(|batch| if self.has_end.load(Ordering::SeqCst) { batch.watched(&self.is_end_stale) } else { batch }))
    }

    async fn poll_for(&self, time: Duration, slice: Duration, own_queue: Option<&Queue>) -> Result<Polled> {
        let began = Instant::now();
        loop {
            let left = time.saturating_sub(began.elapsed());
            let batch = self.poll_once(milliseconds(left.min(slice))?, own_queue).await?;
            if batch.is_some() || self.is_interrupted.swap(false, Ordering::SeqCst) || left <= slice {
                return Ok(batch);
            }
        }
    }

    async fn poll_until_end(&self, own_queue: Option<&Queue>) -> Result<Polled> {
        if self.is_end_stale.load(Ordering::SeqCst) && self.has_end.load(Ordering::SeqCst) {
            // This poll makes the library forget the end. Its records come again once the new end is found.
            if let Some(change) = self.poll_once(0, own_queue).await?.filter(|batch| batch.rebalance().is_some()) {
                return Ok(Some(change));
            }
        }
        self.is_end_stale.store(false, Ordering::SeqCst);
        let batch = self.poll_once(c::CHRONIK_UNTIL_END, own_queue).await?;
        if batch.is_none() {
            self.has_end.store(false, Ordering::SeqCst);
            // A poll that a stop has cut short must not pass for the end.
            self.node.with(|node| checked(|error| unsafe { c::chronik_node_wait_ready(node, 0, error) }))?;
        }
        Ok(batch)
    }

    async fn poll_once(&self, timeout_ms: c_int, own_queue: Option<&Queue>) -> Result<Polled> {
        match own_queue {
            Some(queue) => self.poll_in_place(timeout_ms, queue),
            None => self.start_poll(timeout_ms).finish().await,
        }
    }

    /// It waits outside of the handle, so that a close can end the poll.
    fn poll_in_place(&self, timeout_ms: c_int, queue: &Queue) -> Result<Polled> {
        match self.handle.with(|consumer| Ok(self.begin_poll(consumer, timeout_ms, queue.ptr(), ptr::null_mut())))? {
            0 => (self.polled)(queue.poll(-1).ok_or_else(|| refusal(c::CHRONIK_EFORKED))?),
            code => Err(refusal(code)),
        }
    }

    fn begin_poll(&self, consumer: *mut c::chronik_consumer, timeout_ms: c_int, queue: *mut c::chronik_queue, opaque: *mut c_void) -> c_int {
        let code = unsafe { c::chronik_consumer_poll(consumer, timeout_ms, queue, opaque) };
        if code == 0 {
            self.has_end.store(timeout_ms == c::CHRONIK_UNTIL_END && !self.is_worker, Ordering::SeqCst);
        }
        code
    }

    fn start_poll(&self, timeout_ms: c_int) -> Polling<'_> {
        let moves = self.moves.load(Ordering::SeqCst);
        let start = |consumer, queue, opaque| self.begin_poll(consumer, timeout_ms, queue, opaque);
        Polling { consumer: self, started: Some(Started { call: Call::new(self.polled, |reply| self.handle.start(reply, start)), moves }) }
    }

    /// Waits for the abandoned poll, if there is one. A batch that is dropped here gives its records back.
    async fn take_over(&self) -> Result<Polled> {
        self.handle.with(|_| Ok(()))?;
        self.node.with(|_| Ok(()))?;
        let started = lock(&self.abandoned).take();
        let moves = started.as_ref().map(|started| started.moves);
        let batch = Polling { consumer: self, started }.finish().await?;
        Ok(batch.filter(|batch| batch.rebalance().is_some() || moves == Some(self.moves.load(Ordering::SeqCst))))
    }
}

impl Polling<'_> {
    async fn finish(mut self) -> Result<Polled> {
        let Some(started) = &mut self.started else { return Ok(None) };
        let result = (&mut started.call).await;
        self.started = None;
        result
    }
}

impl Drop for Polling<'_> {
    fn drop(&mut self) {
        if self.started.is_some() && !self.consumer.handle.process.is_forked() {
            if let Some(started) = self.started.as_ref().filter(|_| self.consumer.is_worker) {
                started.call.forsake(|_| None);
            }
            std::mem::swap(&mut *lock(&self.consumer.abandoned), &mut self.started);
        }
    }
}

/// A shared directory's next server knows no members. That ends no loop, since the next poll joins again.
fn polled_from_server(event: RawEvent) -> Result<Polled> {
    if event.kind() == c::CHRONIK_EVENT_REVOKED && event.code() == c::CHRONIK_EUNKNOWNMEMBER {
        return Ok(Some(Batch::new(event)));
    }
    polled(event)
}

fn polled(event: RawEvent) -> Result<Polled> {
    let event = event.ok()?;
    let is_empty = event.kind() == c::CHRONIK_EVENT_FETCHED && unsafe { c::chronik_event_partition(event.ptr()) } < 0;
    Ok((!is_empty).then(|| Batch::new(event)))
}

impl fmt::Debug for Consumer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consumer").finish_non_exhaustive()
    }
}
