//! A dropped call that only reads gives its resources back.
use crate::common::{kind, poll_once};
use crate::{offsets, one, until};
use chronik::testing::TempDir;
use chronik::{ErrorKind::*, *};
use std::time::{Duration, Instant};
use std::{pin::pin, thread};

const COUNTING: &str = "/* endless */ WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c)";
const LONG: Duration = Duration::from_secs(600);

#[test]
fn a_dropped_select_ends() -> Result<()> {
    let node = crate::broker(&[])?;
    let endless: Vec<_> = (0..4).map(|_| node.sql_within(&format!("{COUNTING} SELECT count(*) FROM c"), &[], LONG)).collect();
    node.stats()?;
    drop(endless);
    assert_eq!(node.sql("SELECT 1", &[])?.rows, [[Value::Integer(1)]]);
    Ok(())
}

#[test]
fn a_select_that_may_be_dropped_has_the_same_answer_and_limits() -> Result<()> {
    let node = crate::broker(&[])?;
    node.produce("t", ANY_PARTITION, &one(br#"{"n": 7}"#))?;
    for statement in
        [&format!("{COUNTING} SELECT i FROM c LIMIT 50000"), "SELECT percentile(n, 0.5) FROM t", "SELECT n FROM t WHERE n = 0", "SHOW TABLES"]
    {
        assert_eq!(format!("{:?}", node.sql_async(statement, &[]).wait()?), format!("{:?}", node.sql(statement, &[])?));
    }
    let (endless, large) = (format!("{COUNTING} SELECT ? FROM c"), [Value::Blob(vec![0; 1 << 20])]);
    assert_eq!(kind(node.sql_async(&endless, &large).wait()), Some(chronik::ErrorKind::TooLarge));
    assert_eq!(kind(node.sql(&endless, &large)), Some(chronik::ErrorKind::TooLarge));
    assert_eq!(kind(node.sql_within(&format!("{COUNTING} SELECT count(*) FROM c"), &[], Duration::from_millis(20)).wait()), Some(TimedOut));
    Ok(())
}

#[test]
fn dropped_fetches_leave_room() -> Result<()> {
    let node = crate::broker(&[])?;
    node.create_topic("t", 2, &[])?;
    (0..66_000).for_each(|_| drop(node.fetch_async("t", 0, 0, LONG)));
    let began = Instant::now();
    node.create_topic("u", 1, &[])?;
    node.produce("t", 1, &one(b"x"))?;
    assert!(began.elapsed() < LONG / 4);
    Ok(())
}

#[test]
fn waits_at_the_end_miss_no_record_between_their_slices() -> Result<()> {
    let (node, dir) = (crate::broker(&[])?, TempDir::new()?);
    let wal = Wal::open(&dir, &WalOptions::default())?;
    let log = wal.log(1)?;
    node.produce("t", ANY_PARTITION, &one(b"x"))?;
    let (fetch, wait) = (node.fetch_async("t", 0, END, LONG), log.wait_async(END, None));
    let began = Instant::now();
    assert!(offsets(node.fetch("t", 0, END, Duration::from_millis(600))?).is_empty() && began.elapsed() >= Duration::from_millis(590));
    node.produce("t", 0, &one(b"x"))?;
    log.append(&one(b"x"))?;
    wal.sync()?;
    assert_eq!((offsets(fetch.wait()?), wait.wait()?), (vec![1], 1));
    Ok(())
}

#[test]
fn a_dropped_poll_holds_no_job() -> Result<()> {
    let node = crate::broker(&[])?;
    node.create_topic("jobs", 1, &[])?;
    let worker = || node.worker("w", "jobs", &[("share.record.lock.duration.ms", "60000")]);
    let (idle, other) = (worker()?, worker()?);
    assert!(idle.poll(Wait::UntilEnd)?.is_none() && other.poll(Wait::UntilEnd)?.is_none());
    until(|| poll_once(pin!(idle.poll_async(Wait::Forever))).is_pending());
    node.produce("jobs", 0, &one(b"x"))?;
    // The dropped poll should get the job first. Otherwise the test shows less, and still passes.
    thread::sleep(Duration::from_millis(300));
    let mut jobs = other.poll(Wait::For(Duration::from_secs(30)))?.unwrap();
    assert_eq!((jobs.record()?.unwrap().offset, jobs.deliveries()), (0, 1));
    Ok(())
}
