//! A job queue with safe defaults.
use crate::ErrorKind::{Again, InvalidArgument, Storage};
use crate::batch::record_of;
use crate::call::spawn;
use crate::error::{checked, of_io, output};
use crate::handle::{Handle, catch, lock};
use crate::record::Records;
use crate::scheduled::{ScheduledJob, ScheduledPage, take_page};
use crate::text::{Settings, Text, string};
use crate::{ANY_PARTITION, Error, Node, Record, Result, c};
use std::ffi::c_int;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Poll, Waker};
use std::time::{SystemTime, UNIX_EPOCH};
use std::{fmt, future, iter, ptr, slice, thread};

const POLL_MS: c_int = 250;
const CAUSES_MAX: usize = 32;

type Outcome = std::result::Result<(), Box<dyn std::error::Error>>;

/// A job queue with safe defaults, which chronik-queues(7) lists.
///
/// A job may take any time. It gets ten attempts with growing delays, and then stays in the topic `dlq.NAME` for ever.
/// Retention deletes only finished jobs. A job that is running at a crash runs again.
/// During a job's last two attempts, `work` takes no other job. So a job that crashes the process spares its neighbours.
///
/// ```
/// use std::sync::atomic::{AtomicBool, Ordering};
/// # let node = chronik::testing::Broker::start()?;
/// let (mails, stop) = (node.queue("mails", &[])?, AtomicBool::new(false));
/// mails.enqueue(&[b"to anna"[..].into()])?;
/// mails.work(4, &stop, |job| {
///     println!("{}", std::str::from_utf8(job.value.unwrap_or_default())?);
///     stop.store(true, Ordering::SeqCst);
///     Ok(())
/// })?;
/// # Ok::<(), chronik::Error>(())
/// ```
#[derive(Clone)]
pub struct Queue<'node> {
    node: &'node Node,
    /// Of the topic and of the share group.
    name: String,
    handle: Arc<Handle<c::chronik_jobqueue>>,
}

impl fmt::Debug for Queue<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Queue").field(&self.name).finish()
    }
}

/// The jobs of a [`Queue`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QueueCounts {
    /// Jobs that wait for a worker.
    pub waiting: i64,
    /// Jobs that a worker has.
    pub running: i64,
    /// Jobs that wait for their next attempt, or for their dead letter.
    pub delayed: i64,
    /// The dead letters since the last `chronik-ctl group retry`.
    pub dead: i64,
    /// Why the queue stalls.
    pub trouble: Option<String>,
    /// In an ordered queue: those of the waiting jobs that wait for an earlier job of their key.
    pub behind: i64,
    /// Jobs that have failed for good, and stop their keys until [`Queue::retry`] or [`Queue::skip`].
    pub stopped: i64,
}

impl Node {
    /// Opens a job queue, and creates its topics if they are missing. The options are those of its [workers](Self::worker).
    /// A new queue stores its attempts, delays and dead-letter topic for all workers. An existing queue takes new
    /// options only when `work` starts. But `share.order=key`, which runs each key's jobs in order, holds at once.
    ///
    /// `InvalidArgument`: an option is unknown, or an existing topic could lose jobs. The text names the settings that it needs.
    pub fn queue(&self, name: &str, options: &[(&str, &str)]) -> Result<Queue<'_>> {
        let (text, settings) = (Text::new(name)?, Settings::new(options)?);
        let open = |node, error, queue| unsafe { c::chronik_jobqueue_open(node, text.ptr(), settings.ptr(), error, queue) };
        let queue = self.handle.with(|node| output(ptr::null_mut(), |error, queue| open(node, error, queue)))?;
        Ok(Queue { node: self, name: name.into(), handle: Arc::new(unsafe { Handle::new("queue", queue, c::chronik_jobqueue_free) }) })
    }
}

impl Queue<'_> {
    /// Adds jobs, and returns the first one's offset when all are durable.
    pub fn enqueue(&self, jobs: &[Record<'_>]) -> Result<i64> {
        let offset = self.node.produce(&self.name, ANY_PARTITION, jobs)?;
        if offset == 0 {
            repair(&self.handle).map_err(unprotected)?;
        }
        Ok(offset)
    }

    /// As [`enqueue`](Self::enqueue).
    pub async fn enqueue_async(&self, jobs: &[Record<'_>]) -> Result<i64> {
        let offset = self.node.produce_async(&self.name, ANY_PARTITION, jobs).await?;
        if offset == 0 {
            self.repair_async().await.map_err(unprotected)?;
        }
        Ok(offset)
    }

    /// Adds a job unless the queue remembers the name. Returns the offset of the first job with that name, and whether this call has added it.
    ///
    /// The queue remembers a name for 24 hours, or until 100,000 newer ones have come. So you can repeat the call after any error.
    /// After a change of the leader, a first call may return `false` too.
    pub fn enqueue_unique(&self, name: &str, job: &Record<'_>) -> Result<(i64, bool)> {
        let (name, job, mut is_new) = (Text::new(name)?, Records::new(slice::from_ref(job))?, 0);
        let mut add = |queue, error, offset| unsafe { c::chronik_jobqueue_add_unique_sync(queue, job.ptr(), name.ptr(), error, offset, &mut is_new) };
        let offset = self.handle.with(|queue| output(0, |error, offset| add(queue, error, offset)))?;
        Ok((offset, is_new != 0))
    }

    /// Adds a job at a time up to ten years ahead, and returns when that is durable. A time in the past is due at once.
    ///
    /// An `id` becomes the job's key, and the job replaces a waiting one with that id. The job needs a value.
    /// Only in an ordered queue may it have a key of its own, which it keeps.
    pub fn schedule(&self, at: SystemTime, id: Option<&str>, job: &Record<'_>) -> Result<()> {
        // Rounded up, so that the job is never early. The library refuses both extremes.
        let due_ms = at.duration_since(UNIX_EPOCH).map_or(0, |time| i64::try_from(time.as_nanos().div_ceil(1_000_000)).unwrap_or(i64::MAX));
        let (id, job) = (Text::optional(id)?, Records::new(slice::from_ref(job))?);
        self.handle.with(|queue| checked(|error| unsafe { c::chronik_jobqueue_schedule_sync(queue, job.ptr(), due_ms, id.ptr(), error) })).map(drop)
    }

    /// Cancels the scheduled job with this id. If that is not due yet, it never runs; otherwise it may still run.
    ///
    /// An unknown id is no error. The call fails while the topic `NAME.scheduled` is deleted and can be restored.
    pub fn cancel(&self, id: &str) -> Result<()> {
        let id = Text::new(id)?;
        self.handle.with(|queue| checked(|error| unsafe { c::chronik_jobqueue_cancel_sync(queue, id.ptr(), error) })).map(drop)
    }

    /// Cancels the scheduled job with this id. Returns true if the job has waited, and then the job never runs.
    ///
    /// It fails if the broker cannot tell: the job is on its way into the queue, a transaction is open in the topic `NAME.scheduled`,
    /// or a node runs 0.1.6. [`cancel`](Self::cancel) works then.
    pub fn unschedule(&self, id: &str) -> Result<bool> {
        let id = Text::new(id)?;
        let cancel = |queue| output(0, |error, cancelled| unsafe { c::chronik_jobqueue_unschedule_sync(queue, id.ptr(), error, cancelled) });
        Ok(self.handle.with(cancel)? != 0)
    }

    /// Returns the scheduled job with this id, if one waits.
    pub fn find_scheduled(&self, id: &str) -> Result<Option<ScheduledJob>> {
        let id = Text::new(id)?;
        let find = |queue| output(ptr::null_mut(), |error, event| unsafe { c::chronik_jobqueue_find_scheduled_sync(queue, id.ptr(), error, event) });
        Ok(unsafe { take_page(self.handle.with(find)?) }?.jobs.pop())
    }

    /// Returns up to `limit` scheduled jobs by due time. The limit is from 1 to 100.
    /// `after` is `None` for the first page, and otherwise the `next` of the page before.
    pub fn list_scheduled(&self, after: Option<&str>, limit: usize) -> Result<ScheduledPage> {
        let after = Text::optional(after)?;
        let list = |queue| {
            output(ptr::null_mut(), |error, event| unsafe { c::chronik_jobqueue_list_scheduled_sync(queue, after.ptr(), limit, error, event) })
        };
        unsafe { take_page(self.handle.with(list)?) }
    }

    /// Calls the handler with each job, on so many threads. `Ok` accepts the job, and an error or a panic releases it.
    /// Failed jobs and outages go to standard error. A dead letter has its job's last error, with the error's sources.
    ///
    /// Once `stop` is true, it waits for the running jobs, and returns. Set that flag at SIGTERM, as `signal_hook::flag::register` does.
    /// A wrong option or a closed node ends it with an error.
    pub fn work(&self, threads: usize, stop: &AtomicBool, handler: impl Fn(&Record<'_>) -> Outcome + Sync) -> Result<()> {
        if threads == 0 {
            return Err(Error::new(InvalidArgument, "work needs at least one thread"));
        }

        let worker = self.handle.with(|queue| output(ptr::null_mut(), |error, worker| unsafe { c::chronik_worker_new(queue, error, worker) }))?;
        let worker = unsafe { Handle::new("worker", worker, c::chronik_worker_free) };

        let failure = OnceLock::new();
        let ends = || stop.load(Ordering::SeqCst) || failure.get().is_some();
        let work = || {
            if let Err(error) = worker.with(|worker| self.work_until(worker, ends, &handler)) {
                let _ = failure.set(error);
            }
        };

        thread::scope(|scope| {
            let start = |_| thread::Builder::new().name("chronik-work".into()).spawn_scoped(scope, work).map(drop);
            if let Err(error) = (0..threads).try_for_each(start) {
                let _ = failure.set(of_io("start a thread", error));
            }
        });
        failure.into_inner().map_or(Ok(()), Err)
    }

    /// Counts the unfinished and the dead jobs.
    pub fn counts(&self) -> Result<QueueCounts> {
        let count = |queue| output(c::CHRONIK_JOBQUEUE_COUNTS_INIT, |error, counts| unsafe { c::chronik_jobqueue_count_sync(queue, error, counts) });
        let c::chronik_jobqueue_counts { waiting, running, delayed, dead, trouble, behind, stopped, .. } = self.handle.with(count)?;
        Ok(QueueCounts { waiting, running, delayed, dead, trouble: (trouble[0] != 0).then(|| unsafe { string(trouble.as_ptr()) }), behind, stopped })
    }

    /// Runs the stopped job of a key again, with all attempts. `None` stands for all stopped keys.
    ///
    /// Returns the number of these jobs, when the change is durable. `InvalidArgument`: the queue lacks `share.order=key`.
    pub fn retry(&self, key: Option<&[u8]>) -> Result<i64> {
        let (data, len) = key.map_or((ptr::null(), 0), |key| (key.as_ptr().cast(), key.len()));
        self.handle.with(|queue| output(0, |error, count| unsafe { c::chronik_jobqueue_retry_sync(queue, data, len, error, count) }))
    }

    /// Makes a dead letter of the stopped job of a key, so that the key's later jobs run. Returns as [`retry`](Self::retry) does.
    pub fn skip(&self, key: &[u8]) -> Result<i64> {
        self.handle
            .with(|queue| output(0, |error, count| unsafe { c::chronik_jobqueue_skip_sync(queue, key.as_ptr().cast(), key.len(), error, count) }))
    }

    /// Counts the scheduled jobs that have not reached the queue. [`counts`](Self::counts) leaves them out.
    pub fn count_scheduled(&self) -> Result<i64> {
        self.handle.with(|queue| output(0, |error, count| unsafe { c::chronik_jobqueue_count_scheduled_sync(queue, error, count) }))
    }

    fn work_until(&self, worker: *mut c::chronik_worker, ends: impl Fn() -> bool, handler: impl Fn(&Record<'_>) -> Outcome) -> Result<()> {
        let (mut attempt, mut how) = (ptr::null(), c::CHRONIK_ACK_NONE);

        while !ends() {
            self.report(checked(|error| unsafe { c::chronik_worker_next_sync(worker, &mut attempt, how, POLL_MS, error) }))?;

            // SAFETY: the attempt and its record live until the next call.
            let Some(taken) = (unsafe { attempt.as_ref() }) else { continue };
            let job = unsafe { record_of(&*taken.record) };
            how = if ends() { c::CHRONIK_ACK_RETURN } else { self.run(worker, taken, &job, &handler) };
        }
        self.report(checked(|error| unsafe { c::chronik_worker_finish_sync(worker, &mut attempt, how, error) }))
    }

    /// Returns the job's acknowledgement.
    fn run(&self, worker: *mut c::chronik_worker, attempt: &c::chronik_attempt, job: &Record<'_>, handler: impl Fn(&Record<'_>) -> Outcome) -> c_int {
        let Err(error) = catch("the handler", || handler(job)).unwrap_or_else(|panic| Err(panic.into())) else { return c::CHRONIK_ACK_ACCEPT };
        self.warn(format_args!("attempt {} of the job at offset {} has failed: {error}", attempt.deliveries, job.offset));

        let causes: Vec<_> = iter::successors(Some(&*error), |cause| cause.source()).take(CAUSES_MAX).map(ToString::to_string).collect();
        let reason = Text::reason(&causes.join("\ncaused by: "));
        unsafe { c::chronik_worker_explain(worker, attempt, reason.ptr()) };
        c::CHRONIK_ACK_RELEASE
    }

    /// Passes on only the errors that end the work.
    fn report(&self, result: Result<c_int>) -> Result<()> {
        match result {
            Err(error) if error.kind() == Again => self.warn(format_args!("{error}")),
            other => return other.map(drop),
        }
        Ok(())
    }

    /// The call blocks, so it gets a thread.
    async fn repair_async(&self) -> Result<()> {
        let state = Arc::new(Mutex::new((None, None::<Waker>)));
        let (handle, theirs) = (self.handle.clone(), state.clone());
        spawn("chronik-repair", move || {
            let result = repair(&handle);
            let (_, waker) = std::mem::replace(&mut *lock(&theirs), (Some(result), None));
            waker.into_iter().for_each(Waker::wake);
        })?;

        future::poll_fn(|context| {
            self.handle.check()?;
            let mut state = lock(&state);
            state.1 = Some(context.waker().clone());
            state.0.take().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    fn warn(&self, line: fmt::Arguments<'_>) {
        let _ = writeln!(io::stderr(), "chronik: queue {}: {line}", self.name);
    }
}

fn repair(queue: &Handle<c::chronik_jobqueue>) -> Result<()> {
    queue.with(|queue| checked(|error| unsafe { c::chronik_jobqueue_repair_sync(queue, error) })).map(drop)
}

/// The kind says that the write may have happened.
fn unprotected(cause: Error) -> Error {
    Error::new(Storage, format!("the jobs are stored, but the queue's topics cannot be checked: {cause}"))
}
