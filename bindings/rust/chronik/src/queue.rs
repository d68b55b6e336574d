//! A job queue with safe defaults.
use crate::ErrorKind::*;
use crate::call::block_on;
use crate::error::of_io;
use crate::handle::{catch, lock};
use crate::{ANY_PARTITION, Ack, Description, Error, Node, Partition, Record, Result, Wait};
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};
use std::{fmt, thread};

const LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
const ATTEMPTS: &str = "share.delivery.count.limit";
const RETRY_DEFAULTS: [(&str, &str); 3] = [(ATTEMPTS, "10"), ("share.redelivery.delay.ms", "10000"), ("share.redelivery.delay.max.ms", "3600000")];
const WORKER_OPTIONS: [(&str, &str); 6] = [
    ("lock.renew.ms", "-1"),
    ("max.poll.interval.ms", "2147483647"),
    ("max.poll.records", "1"),
    ("share.auto.offset.reset", "earliest"),
    ("share.renew.acknowledge.enable", "true"),
    ("errors.deadletterqueue.copy.record.enable", "true"),
];
const LETTER_SETTINGS: [(&str, &str); 4] =
    [("cleanup.policy", "delete"), ("errors.deadletterqueue.group.enable", "true"), ("retention.bytes", "-1"), ("retention.ms", "-1")];
const LETTER_HEADERS_BYTES: i64 = 128 << 10;

const RETRY_TIME: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(50);
const OUTAGE_PAUSE: Duration = Duration::from_secs(1);
const POLL: Wait = Wait::For(Duration::from_millis(250));

type Values = BTreeMap<String, String>;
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
#[derive(Debug, Clone)]
pub struct Queue<'node> {
    node: &'node Node,
    /// Of the topic and of the share group.
    name: String,
    options: Values,
    /// The topic's settings.
    at_open: Values,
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
}

impl Node {
    /// Opens a job queue, and creates its topics if they are missing. The options are those of its [workers](Self::worker).
    /// `work` stores the given attempts, delays and dead-letter topic for all processes.
    ///
    /// `InvalidArgument`: an option is unknown, or an existing topic could lose jobs. The text names the settings that it needs.
    pub fn queue(&self, name: &str, options: &[(&str, &str)]) -> Result<Queue<'_>> {
        let mut all: Values = WORKER_OPTIONS.iter().chain(options).map(|&(name, value)| (name.into(), value.into())).collect();
        if !options.is_empty() {
            drop(with_retries(|| self.worker(name, name, options))?); // checks the names, and stores nothing
        }

        let jobs = set_up(self, name, &job_settings(name), &[])?;
        all.entry(LETTER_TOPIC.into()).or_insert_with(|| stored(&jobs, LETTER_TOPIC).map_or_else(|| format!("dlq.{name}"), String::from));

        set_up(self, &all[LETTER_TOPIC], &LETTER_SETTINGS, &[("max.message.bytes", &letter_bytes(&jobs))])?;
        Ok(Queue { node: self, name: name.into(), options: all, at_open: jobs })
    }
}

impl Queue<'_> {
    /// Adds jobs, and returns the first one's offset when all are durable.
    pub fn enqueue(&self, jobs: &[Record<'_>]) -> Result<i64> {
        let offset = self.node.produce(&self.name, ANY_PARTITION, jobs)?;
        if offset == 0 {
            block_on(self.protect()).map_err(unprotected)?;
        }
        Ok(offset)
    }

    /// As [`enqueue`](Self::enqueue).
    pub async fn enqueue_async(&self, jobs: &[Record<'_>]) -> Result<i64> {
        let offset = self.node.produce_async(&self.name, ANY_PARTITION, jobs).await?;
        if offset == 0 {
            self.protect().await.map_err(unprotected)?;
        }
        Ok(offset)
    }

    /// Calls the handler with each job, on so many threads. `Ok` accepts the job, and an error or a panic releases it.
    /// Failed jobs and outages go to standard error.
    ///
    /// Once `stop` is true, it waits for the running jobs, and returns. Set that flag at SIGTERM, as `signal_hook::flag::register` does.
    /// A wrong option or a closed node ends it with an error.
    pub fn work(&self, threads: usize, stop: &AtomicBool, handler: impl Fn(&Record<'_>) -> Outcome + Sync) -> Result<()> {
        if threads == 0 {
            return Err(Error::new(InvalidArgument, "work needs at least one thread"));
        }

        let (failure, turn) = (OnceLock::new(), Mutex::new(()));
        let ends = || stop.load(Ordering::SeqCst) || failure.get().is_some();
        let work_through_outages = || {
            while !ends() {
                match self.work_until(ends, &turn, &handler) {
                    Ok(()) => {}
                    Err(error) if is_fatal(&error) => drop(failure.set(error)),
                    Err(error) => {
                        self.warn(format_args!("a worker tries again: {error}"));
                        thread::sleep(OUTAGE_PAUSE);
                    }
                }
            }
        };

        thread::scope(|scope| {
            let start = |_| thread::Builder::new().name("chronik-work".into()).spawn_scoped(scope, work_through_outages).map(drop);
            if let Err(error) = (0..threads).try_for_each(start) {
                let _ = failure.set(of_io("start a thread", error));
            }
        });
        failure.into_inner().map_or(Ok(()), Err)
    }

    /// Counts the unfinished and the dead jobs.
    pub fn counts(&self) -> Result<QueueCounts> {
        let (group, mut values) = self.describe_group(&self.name)?;

        Ok(QueueCounts {
            waiting: figure(&values, "waiting") + self.count_unread(&self.name, &group)?,
            running: figure(&values, "locked"),
            delayed: figure(&values, "delayed") + figure(&values, "archiving"),
            dead: self.count_dead()?,
            trouble: values.remove("trouble"),
        })
    }

    /// An attempt counts from its poll on. So the threads poll in turn, and one whose job is near its last attempt keeps the turn.
    fn work_until(&self, ends: impl Fn() -> bool, turn: &Mutex<()>, handler: impl Fn(&Record<'_>) -> Outcome) -> Result<()> {
        let (options, attempts) = self.worker_options();
        let takes_turns = self.options["max.poll.records"] == "1"; // the rest of a larger poll must not wait
        let worker = self.node.worker(&self.name, &self.name, &options)?;

        loop {
            let mut own_turn = takes_turns.then(|| lock(turn));
            if ends() {
                return Ok(());
            }

            let Some(mut batch) = worker.poll(POLL)? else { continue };
            while !ends() && batch.advance()? {
                if batch.deliveries() < attempts.max(3) - 1 {
                    drop(own_turn.take());
                }

                let job = batch.current();
                let (offset, outcome) = (job.offset, catch("the handler", || handler(&job)).unwrap_or_else(|panic| Err(panic.into())));
                if let Err(error) = &outcome {
                    self.warn(format_args!("attempt {} of the job at offset {offset} has failed: {error}", batch.deliveries()));
                }

                worker.ack(&batch, offset, if outcome.is_ok() { Ack::Accept } else { Ack::Release(None) })?;
                worker.commit()?;
            }
        }
    }

    /// The broker protects the successor of a deleted topic. But a shared directory that was replaced knows no queue.
    async fn protect(&self) -> Result<()> {
        let (_, jobs) = self.node.topic_async(Some(&self.name)).await?;
        if jobs.get("retention.group") == Some(&self.name) {
            return Ok(());
        }
        self.node.alter_topic_async(&self.name, ANY_PARTITION, &job_settings(&self.name)).await?;

        let (letters, bytes) = (&self.options[LETTER_TOPIC], letter_bytes(&jobs));
        let settings = [&LETTER_SETTINGS[..], &[("max.message.bytes", &bytes)]].concat();
        match self.node.create_topic_async(letters, ANY_PARTITION, &settings).await {
            Err(error) if error.kind() == TopicExists => self.node.alter_topic_async(letters, ANY_PARTITION, &settings).await,
            other => other,
        }
    }

    /// Returns the options of a new worker, and the number of attempts. No default replaces a stored option.
    fn worker_options(&self) -> (Vec<(&str, &str)>, i32) {
        let described = self.node.topic(Some(&self.name)); // the worker reports an outage, and creates a deleted topic
        let found = described.as_ref().map_or(&self.at_open, |(_, values)| values);

        let mut options: BTreeMap<_, _> = RETRY_DEFAULTS.into_iter().filter(|(name, _)| stored(found, name).is_none()).collect();
        options.extend(self.options.iter().map(|(name, value)| (name.as_str(), value.as_str())));

        let attempts = options.get(ATTEMPTS).copied().or(stored(found, ATTEMPTS)).and_then(|value| value.parse().ok());
        (options.into_iter().collect(), attempts.unwrap_or(0))
    }

    /// Returns an empty description for a missing group.
    fn describe_group(&self, name: &str) -> Result<Description> {
        match with_retries(|| self.node.group(Some(name))) {
            Err(error) if error.kind() == GroupNotFound => Ok(Description::default()),
            other => other,
        }
    }

    fn count_dead(&self) -> Result<i64> {
        let (retries, _) = self.describe_group(&format!("{}.retry", self.name))?;
        let (letters, _) = self.node.topic(Some(&self.options[LETTER_TOPIC]))?;

        let retried = |p: &Partition| retries.iter().find(|r| r.topic == p.topic && r.partition == p.partition && r.offset <= p.end);
        Ok(letters.iter().map(|p| p.end - retried(p).map_or(p.start, |r| r.offset.max(p.start))).sum())
    }

    /// Counts the records of the partitions in which a group has not begun.
    fn count_unread(&self, topic: &str, group: &[Partition]) -> Result<i64> {
        let has_begun = |p: &Partition| group.iter().any(|g| g.topic == topic && g.partition == p.partition && g.offset >= 0);
        Ok(self.node.topic(Some(topic))?.0.iter().filter(|p| !has_begun(p)).map(|p| p.end - p.start).sum())
    }

    fn warn(&self, line: fmt::Arguments<'_>) {
        let _ = writeln!(io::stderr(), "chronik: queue {}: {line}", self.name);
    }
}

fn job_settings(name: &str) -> [(&str, &str); 2] {
    [("cleanup.policy", "delete"), ("retention.group", name)]
}

fn letter_bytes(jobs: &Values) -> String {
    (2 * figure(jobs, "max.message.bytes") + LETTER_HEADERS_BYTES).min(i32::MAX.into()).to_string()
}

/// Returns the topic's settings.
fn set_up(node: &Node, topic: &str, needed: &[(&str, &str)], initial: &[(&str, &str)]) -> Result<Values> {
    let (_, found) = with_retries(|| match node.topic(Some(topic)) {
        Err(error) if error.kind() == UnknownTopic => {
            node.create_topic(topic, ANY_PARTITION, &[needed, initial].concat())?;
            node.topic(Some(topic))
        }
        other => other,
    })?;

    let lacking = needed.iter().filter(|(name, value)| found.get(*name).is_none_or(|own| own != value));
    let lacking: Vec<_> = lacking.map(|(name, value)| format!("{name}={value}")).collect();
    if lacking.is_empty() {
        return Ok(found);
    }
    Err(Error::invalid(format!("the existing topic {topic} could lose jobs. Alter it to have {}", lacking.join(", "))))
}

/// Waits while another caller creates a topic, or the node has just started.
fn with_retries<T>(call: impl Fn() -> Result<T>) -> Result<T> {
    let transient = [CoordinatorLoading, CoordinatorUnavailable, LeaderUnavailable, NotCoordinator, Storage, TimedOut, TopicExists];
    let began = Instant::now();
    loop {
        match call() {
            Err(error) if transient.contains(&error.kind()) && began.elapsed() < RETRY_TIME => thread::sleep(RETRY_PAUSE),
            other => return other,
        }
    }
}

/// The kind says that the write may have happened.
fn unprotected(cause: Error) -> Error {
    Error::new(Storage, format!("the jobs are stored, but the queue's topics cannot be checked: {cause}"))
}

/// No retry helps a worker after these.
fn is_fatal(error: &Error) -> bool {
    matches!(error.kind(), Fenced | Forked | Shutdown | Unsupported | UnsupportedVersion)
        || matches!(error.kind(), GroupNotFound | InvalidArgument | InvalidConfig | InvalidGroup | InvalidRequest)
}

/// Finds an option of the group among the topic's settings.
fn stored<'a>(topic: &'a Values, name: &str) -> Option<&'a str> {
    topic.get(&format!("retention.group.{name}")).map(String::as_str).filter(|value| !value.is_empty())
}

/// Returns 0 for a missing value.
fn figure(values: &Values, name: &str) -> i64 {
    values.get(name).and_then(|value| value.parse().ok()).unwrap_or(0)
}
