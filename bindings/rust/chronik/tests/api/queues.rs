use crate::common::kind;
use crate::{one, until};
use chronik::testing::TempDir;
use chronik::{ErrorKind, Node, Queue, QueueCounts, Record};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread;
use std::time::{Duration, Instant};

fn open(dir: &TempDir) -> Node {
    let small = [("offsets.topic.num.partitions", "1"), ("share.coordinator.state.topic.num.partitions", "1")];
    let short_locks = [("group.share.min.record.lock.duration.ms", "100"), ("group.share.record.lock.duration.ms", "2000")];
    crate::common::builder(dir).options(&small).options(&short_locks).open().unwrap()
}

/// Stops the work when the queue has these counts. Returns the number of the handler's calls.
fn work_until(queue: &Queue<'_>, threads: usize, wanted: QueueCounts, succeeds: impl Fn(&Record<'_>, &AtomicBool) -> bool + Sync) -> usize {
    let (stop, runs) = (AtomicBool::new(false), AtomicUsize::new(0));
    thread::scope(|scope| {
        let work = scope.spawn(|| {
            queue.work(threads, &stop, |job| {
                runs.fetch_add(1, SeqCst);
                if succeeds(job, &stop) { Ok(()) } else { Err("no luck".into()) }
            })
        });
        let reached = scope.spawn(|| until(|| runs.load(SeqCst) as i64 >= wanted.running && queue.counts().unwrap() == wanted)).join();
        stop.store(true, SeqCst);
        work.join().unwrap().unwrap();
        reached.unwrap();
    });
    runs.into_inner()
}

#[test]
fn a_long_job_runs_once_and_a_failed_one_is_delayed() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[]).unwrap();
    queue.enqueue(&vec![Record::default(); 2]).unwrap();
    assert_eq!(queue.counts().unwrap(), QueueCounts { waiting: 2, ..Default::default() });

    let runs = work_until(&queue, 3, QueueCounts { delayed: 1, ..Default::default() }, |job, _| {
        thread::sleep(Duration::from_secs(4));
        job.offset == 0
    });
    assert_eq!(runs, 2);
}

#[test]
fn a_dead_job_keeps_its_payload() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[("share.redelivery.delay.ms", "2")]).unwrap();
    queue.enqueue(&one(b"payload")).unwrap();

    let began = Instant::now();
    assert_eq!(work_until(&queue, 1, QueueCounts { dead: 1, ..Default::default() }, |_, _| panic!("no luck")), 10);
    assert!(began.elapsed() > Duration::from_secs(1));
    assert_eq!(node.fetch("dlq.q", 0, 0, Duration::ZERO).unwrap().record().unwrap().unwrap().value, Some(&b"payload"[..]));
    assert_eq!(node.topic(Some("dlq.q")).unwrap().1["retention.ms"], "-1");
    assert_eq!(node.topic(Some("q")).unwrap().1["retention.group"], "q");
}

#[test]
fn jobs_spread_and_a_stop_finishes_them() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[]).unwrap();
    queue.enqueue(&vec![Record::default(); 16]).unwrap();

    work_until(&queue, 4, QueueCounts { waiting: 12, running: 4, ..Default::default() }, |_, stop| {
        until(|| stop.load(SeqCst));
        true
    });
    let counts = queue.counts().unwrap();
    assert_eq!((counts.waiting, counts.running, counts.delayed), (12, 0, 0));
}

#[test]
fn work_goes_on_after_a_lost_lock() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[("lock.renew.ms", "0"), ("share.redelivery.delay.ms", "0")]).unwrap();
    queue.enqueue(&one(b"slow")).unwrap();

    let is_first = AtomicBool::new(true);
    let runs = work_until(&queue, 1, QueueCounts::default(), |_, _| {
        if is_first.swap(false, SeqCst) {
            until(|| queue.counts().unwrap().running == 0);
        }
        true
    });
    assert_eq!(runs, 2);
}

#[test]
fn set_up() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    thread::scope(|scope| (0..8).for_each(|_| drop(scope.spawn(|| node.queue("q", &[]).unwrap()))));

    node.create_topic("plain", 1, &[]).unwrap();
    assert!(node.queue("plain", &[]).unwrap_err().text.ends_with("retention.group=plain"));

    let queue = node.queue("q", &[("share.delivery.count.limit", "many")]).unwrap();
    let work = || kind(queue.work(2, &AtomicBool::new(false), |_| Ok(())));
    assert_eq!(work(), Some(ErrorKind::InvalidConfig));
    node.close().unwrap();
    assert_eq!(work(), Some(ErrorKind::Shutdown));
}
