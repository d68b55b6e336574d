use crate::common::kind;
use crate::{one, until};
use chronik::testing::TempDir;
use chronik::{ErrorKind, Node, Queue, QueueCounts, Record, START, Wait};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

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
fn an_ordered_queue_stops_a_key_until_it_is_retried_or_skipped() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[("share.order", "key"), ("share.redelivery.delay.ms", "0"), ("share.delivery.count.limit", "2")]).unwrap();
    queue.enqueue(&vec![Record { key: Some(b""), ..Default::default() }; 3]).unwrap();

    let (stop, runs) = (AtomicBool::new(false), std::sync::Mutex::new(Vec::new()));
    let reaches = |wanted: QueueCounts| until(|| QueueCounts { trouble: None, ..queue.counts().unwrap() } == wanted);
    let operate = || {
        reaches(QueueCounts { waiting: 1, behind: 1, stopped: 1, ..Default::default() });
        assert_eq!((queue.retry(Some(b"other")).unwrap(), queue.retry(None).unwrap()), (0, 1));
        reaches(QueueCounts { waiting: 1, behind: 1, stopped: 1, ..Default::default() });
        assert_eq!(queue.skip(b"").unwrap(), 1);
        reaches(QueueCounts { dead: 1, ..Default::default() });
    };

    thread::scope(|scope| {
        let work = scope.spawn(|| {
            queue.work(4, &stop, |job| {
                runs.lock().unwrap().push(job.offset);
                if job.offset == 1 { Err("no luck".into()) } else { Ok(()) }
            })
        });
        let operated = scope.spawn(operate).join();
        stop.store(true, SeqCst);
        work.join().unwrap().unwrap();
        operated.unwrap();
    });
    assert_eq!(runs.into_inner().unwrap(), [0, 1, 1, 1, 1, 2]);
}

#[test]
fn a_dead_letter_says_why() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[("share.redelivery.delay.ms", "0"), ("share.delivery.count.limit", "2")]).unwrap();
    queue.enqueue(&one(b"fails")).unwrap();
    work_until(&queue, 1, QueueCounts { dead: 1, ..Default::default() }, |_, _| false);

    queue.enqueue(&one(b"rejected")).unwrap();
    let worker = node.worker("q", "q", &[]).unwrap();
    let mut batch = worker.poll(Wait::Forever).unwrap().unwrap();
    let job = worker.next_job(&mut batch).unwrap().unwrap();
    job.explain("no\0address").unwrap();
    job.reject().unwrap();
    worker.commit().unwrap();
    until(|| queue.counts().unwrap().dead == 2);

    for (offset, reason) in [(0, &b"no luck"[..]), (1, br"no\0address")] {
        let mut letters = node.fetch("dlq.q", 0, offset, Duration::ZERO).unwrap();
        assert_eq!(letters.record().unwrap().unwrap().headers.last(), Some(&("__dlq.errors.reason", Some(reason))));
    }
}

#[test]
fn a_unique_job_is_added_once() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[]).unwrap();
    assert_eq!(["a", "b", "a"].map(|name| queue.enqueue_unique(name, &Record::default()).unwrap()), [(0, true), (1, true), (0, false)]);
    assert_eq!(queue.counts().unwrap().waiting, 2);
}

#[test]
fn a_scheduled_job_is_replaced_or_cancelled_by_its_id() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[]).unwrap();
    for id in [None, Some("a"), Some("b")] {
        queue.schedule(SystemTime::now() + Duration::from_secs(3600), id, &b"waits"[..].into()).unwrap();
    }
    assert_eq!(queue.count_scheduled().unwrap(), 3);
    assert_eq!(kind(queue.schedule(SystemTime::UNIX_EPOCH, None, &b""[..].into())), Some(ErrorKind::InvalidArgument));

    let first = queue.list_scheduled(None, 2).unwrap();
    let last = queue.list_scheduled(first.next.as_deref(), 2).unwrap();
    assert_eq!((first.jobs.len(), last.jobs.len(), last.next), (2, 1, None));

    let found = queue.find_scheduled("b").unwrap().unwrap();
    assert!(found == last.jobs[0] && found.due > SystemTime::now());
    assert_eq!((found.value.as_deref(), found.state), (Some(&b"waits"[..]), chronik::ScheduledState::Waiting));
    assert_eq!([queue.unschedule("b").unwrap(), queue.unschedule("b").unwrap()], [true, false]);
    assert_eq!(queue.find_scheduled("b").unwrap(), None);

    let due = SystemTime::now() + Duration::from_millis(200);
    queue.cancel("b").unwrap();
    queue.schedule(due, Some("a"), &b"runs"[..].into()).unwrap();
    until(|| queue.count_scheduled().unwrap() == 1);
    assert!(SystemTime::now() >= due);
    assert_eq!(work_until(&queue, 1, QueueCounts::default(), |job, _| (job.key, job.value) == (Some(b"a"), Some(b"runs"))), 1);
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

#[test]
fn deleted_topics_come_back_protected() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let (queue, stop) = (node.queue("q", &[]).unwrap(), AtomicBool::new(false));
    node.delete_topic("q").unwrap();
    node.delete_topic("dlq.q").unwrap();
    queue.enqueue(&one(b"job")).unwrap();

    let worked = queue.work(1, &stop, |_| {
        stop.store(true, SeqCst);
        Ok(())
    });
    worked.unwrap();
    assert_eq!(node.topic(Some("q")).unwrap().1["retention.group"], "q");
    assert_eq!(node.topic(Some("dlq.q")).unwrap().1["retention.ms"], "-1");
}

#[test]
fn the_first_job_protects_the_topics() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[]).unwrap();
    for topic in ["q", "dlq.q"] {
        node.alter_topic(topic, -1, &[("retention.group", "default"), ("retention.ms", "default")]).unwrap();
    }

    queue.enqueue(&one(b"job")).unwrap();
    node.queue("q", &[]).unwrap(); // checks both topics
}

#[test]
fn last_attempts_run_one_by_one() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let queue = node.queue("q", &[("share.delivery.count.limit", "2"), ("share.redelivery.delay.ms", "0")]).unwrap();
    queue.enqueue(&vec![Record::default(); 3]).unwrap();

    let (tried, running, most) = (<[AtomicBool; 3]>::default(), AtomicUsize::new(0), AtomicUsize::new(0));
    work_until(&queue, 3, QueueCounts::default(), |job, _| {
        let is_last = tried[job.offset as usize].swap(true, SeqCst);
        if is_last {
            most.fetch_max(running.fetch_add(1, SeqCst) + 1, SeqCst);
            thread::sleep(Duration::from_millis(500));
            running.fetch_sub(1, SeqCst);
        }
        is_last
    });
    assert_eq!(most.into_inner(), 1);
}

#[test]
fn stored_options_stay_and_a_retried_job_is_not_dead() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    let given = [("share.delivery.count.limit", "2"), ("share.redelivery.delay.ms", "0"), ("errors.deadletterqueue.topic.name", "dlq.own")];

    for options in [&given[..], &[]] {
        let queue = node.queue("q", options).unwrap();
        queue.enqueue(&one(b"fails")).unwrap();
        assert_eq!(work_until(&queue, 1, QueueCounts { dead: 1, ..Default::default() }, |_, _| false), 2);

        let retry = node.consumer(Some("q.retry"), &[]).unwrap();
        retry.subscribe("dlq.own", -1, START).unwrap();
        while let Some(mut batch) = retry.poll(Wait::UntilEnd).unwrap() {
            while batch.record().unwrap().is_some() {}
        }
        retry.commit().unwrap();
        assert_eq!(queue.counts().unwrap(), QueueCounts::default());
    }
}

#[test]
fn an_unknown_option_fails_the_open() {
    let dir = TempDir::new().unwrap();
    let node = open(&dir);
    assert!(node.queue("q", &[("retries", "3")]).unwrap_err().text.contains("retries=3"));
    assert_eq!(kind(node.topic(Some("q"))), Some(ErrorKind::UnknownTopic));
}
