//! A job queue with safe defaults.
use crate::ErrorKind::*;
use crate::error::of_io;
use crate::handle::catch;
use crate::{ANY_PARTITION, Ack, Description, Error, Node, Partition, Record, Result, Wait};
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fmt, thread};

const LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
const WORKER_OPTIONS: [(&str, &str); 9] = [
    ("lock.renew.ms", "-1"),
    ("max.poll.interval.ms", "2147483647"),
    ("max.poll.records", "1"),
    ("share.auto.offset.reset", "earliest"),
    ("share.delivery.count.limit", "10"),
    ("share.redelivery.delay.ms", "10000"),
    ("share.redelivery.delay.max.ms", "3600000"),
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
    /// Jobs in the dead-letter topic.
    pub dead: i64,
    /// Why the queue stalls.
    pub trouble: Option<String>,
}

impl Node {
    /// Opens a job queue, and creates its topics if they are missing. The options are those of its [workers](Self::worker).
    ///
    /// `InvalidArgument`: an existing topic could lose jobs. The text names the settings that it needs.
    pub fn queue(&self, name: &str, options: &[(&str, &str)]) -> Result<Queue<'_>> {
        let mut all = Values::from([(LETTER_TOPIC.into(), format!("dlq.{name}"))]);
        all.extend(WORKER_OPTIONS.iter().chain(options).map(|&(name, value)| (name.into(), value.into())));

        let jobs = set_up(self, name, &[("cleanup.policy", "delete"), ("retention.group", name)], &[])?;
        let letter_bytes = (2 * figure(&jobs, "max.message.bytes") + LETTER_HEADERS_BYTES).min(i32::MAX.into());
        set_up(self, &all[LETTER_TOPIC], &LETTER_SETTINGS, &[("max.message.bytes", &letter_bytes.to_string())])?;
        Ok(Queue { node: self, name: name.into(), options: all })
    }
}

impl Queue<'_> {
    /// Adds jobs, and returns the first one's offset when all are durable. [`Node::produce`] with the queue's name does the same.
    pub fn enqueue(&self, jobs: &[Record<'_>]) -> Result<i64> {
        self.node.produce(&self.name, ANY_PARTITION, jobs)
    }

    /// As [`enqueue`](Self::enqueue).
    pub async fn enqueue_async(&self, jobs: &[Record<'_>]) -> Result<i64> {
        self.node.produce_async(&self.name, ANY_PARTITION, jobs).await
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

        let failure = OnceLock::new();
        let ends = || stop.load(Ordering::SeqCst) || failure.get().is_some();
        let work_through_outages = || {
            while !ends() {
                match self.work_until(ends, &handler) {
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
        let (group, mut values) = match with_retries(|| self.node.group(Some(&self.name))) {
            Err(error) if error.kind() == GroupNotFound => Description::default(),
            other => other?,
        };

        Ok(QueueCounts {
            waiting: figure(&values, "waiting") + self.count_unread(&self.name, &group)?,
            running: figure(&values, "locked"),
            delayed: figure(&values, "delayed") + figure(&values, "archiving"),
            dead: self.count_unread(&self.options[LETTER_TOPIC], &[])?,
            trouble: values.remove("trouble"),
        })
    }

    fn work_until(&self, ends: impl Fn() -> bool, handler: impl Fn(&Record<'_>) -> Outcome) -> Result<()> {
        let options: Vec<_> = self.options.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let worker = self.node.worker(&self.name, &self.name, &options)?;

        while !ends() {
            let Some(mut batch) = worker.poll(POLL)? else { continue };
            while !ends() {
                let Some(job) = batch.record()? else { break };
                let (offset, outcome) = (job.offset, catch("the handler", || handler(&job)).unwrap_or_else(|panic| Err(panic.into())));
                if let Err(error) = &outcome {
                    self.warn(format_args!("attempt {} of the job at offset {offset} has failed: {error}", batch.deliveries()));
                }

                worker.ack(&batch, offset, if outcome.is_ok() { Ack::Accept } else { Ack::Release(None) })?;
                worker.commit()?;
            }
        }
        Ok(())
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
fn with_retries(describe: impl Fn() -> Result<Description>) -> Result<Description> {
    let transient = [CoordinatorLoading, CoordinatorUnavailable, LeaderUnavailable, NotCoordinator, Storage, TimedOut, TopicExists];
    let began = Instant::now();
    loop {
        match describe() {
            Err(error) if transient.contains(&error.kind()) && began.elapsed() < RETRY_TIME => thread::sleep(RETRY_PAUSE),
            other => return other,
        }
    }
}

/// No retry helps a worker after these.
fn is_fatal(error: &Error) -> bool {
    matches!(error.kind(), Fenced | Forked | Shutdown | Unsupported | UnsupportedVersion)
        || matches!(error.kind(), GroupNotFound | InvalidArgument | InvalidConfig | InvalidGroup | InvalidRequest)
}

/// Returns 0 for a missing value.
fn figure(values: &Values, name: &str) -> i64 {
    values.get(name).and_then(|value| value.parse().ok()).unwrap_or(0)
}
