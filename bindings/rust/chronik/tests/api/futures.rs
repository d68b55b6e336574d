use crate::common::{Joined, block_on, kind, poll_once, run_in_wakers};
use crate::{offsets, one, until};
use chronik::testing::{Broker, TempDir};
use chronik::{ErrorKind::*, *};
use std::{pin::pin, sync::Arc, task::Poll, time::Duration};

/// Uses every part that has futures.
async fn tour(node: Arc<Broker>) -> Result<()> {
    node.create_topic_async("in", 1, &[]).await?;
    assert_eq!(node.produce_async("in", 0, &one(br#"{"word": "pin"}"#)).await?, 0);
    assert_eq!(node.produce_at_async("in", 0, 0, &one(b"late")).await?, Append::Conflict { end: 1 });
    assert_eq!(node.search_async("in", "pin").await?.total, 1);
    assert_eq!(node.sql_async("SELECT word FROM \"in\"", &[]).await?.rows, [[Value::Text("pin".into())]]);

    let worker = node.worker("w", "in", &[])?;
    let mut jobs = worker.poll_async(Wait::Forever).await?.unwrap();
    let offset = jobs.record()?.unwrap().offset;
    worker.pass_on_async(&jobs, offset, "done", &one(b"x")).await?;
    worker.commit_async().await?;

    let producer = node.producer("p", None, &[])?;
    assert_eq!(producer.start_async().await?, NO_POSITION);
    producer.send_async("done", 0, &one(b"aborted")).await?;
    producer.abort_async().await?;
    drop(producer.try_send("done", 0, &one(b"y"))?);
    producer.commit_async(7).await?;
    assert_eq!(offsets(node.fetch_async("done", 0, START, Duration::ZERO).await?), [0, 3]);

    let dir = TempDir::new()?;
    let wal = Wal::open(&dir, &WalOptions::default())?;
    let log = wal.log(1)?;
    let waiting = log.wait_async(0, None);
    log.append_async(&one(b"x")).await?;
    wal.sync_async().await?;
    assert_eq!(waiting.await?, 1);

    if crate::common::is_shared() {
        return Ok(()); // chronik_machine_new is refused
    }
    let machine = node.machine("m", Joined::default(), 0, &[])?;
    assert_eq!(machine.propose_async(b"a").await?, 0);
    assert_eq!(machine.read_async(|state| state.0.clone()).await?, b"a");
    Ok(())
}

#[test]
fn with_a_hand_made_executor() -> Result<()> {
    block_on(tour(Arc::new(crate::broker(&[])?)))
}

#[test]
fn with_tokio() -> Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).build().unwrap();
    runtime.block_on(runtime.spawn(tour(Arc::new(crate::broker(&[])?)))).unwrap()
}

#[test]
fn with_an_executor_that_runs_tasks_in_their_wakers() -> Result<()> {
    let node = Arc::new(crate::broker(&[])?);
    run_in_wakers(tour(node.clone()))?;
    run_in_wakers(async move {
        node.stats_async().await?;
        node.create_topic("blocking", 1, &[])
    })
}

#[test]
fn cancelled_polls_lose_no_record() -> Result<()> {
    let node = crate::broker(&[])?;
    node.create_topic("t", 1, &[])?;
    let consumer = node.consumer(None, &[("max.poll.records", "3")])?;
    consumer.subscribe("t", 0, START)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let timed = || runtime.block_on(async { tokio::time::timeout(Duration::from_millis(1), consumer.poll_async(Wait::Forever)).await });
    assert!(timed().is_err());
    assert!(consumer.poll(Wait::UntilEnd)?.is_none());
    node.produce("t", 0, &vec![Record::default(); 30])?;
    let mut got = Vec::new();
    until(|| {
        if let Poll::Ready(batch) = poll_once(pin!(consumer.poll_async(Wait::Forever))) {
            got.extend(offsets(batch.unwrap().unwrap()));
        }
        got.len() >= 30
    });
    assert_eq!(got, Vec::from_iter(0..30));
    Ok(())
}

#[test]
fn a_seek_discards_the_records_of_a_cancelled_poll() -> Result<()> {
    let node = crate::broker(&[])?;
    node.create_topic("t", 1, &[])?;
    let consumer = node.consumer(None, &[])?;
    consumer.subscribe("t", 0, START)?;
    until(|| poll_once(pin!(consumer.poll_async(Wait::Forever))).is_pending());
    node.produce("t", 0, &vec![Record::default(); 3])?;
    node.offset("t", 0, END)?;
    consumer.seek(None, ANY_PARTITION, 2)?;
    assert_eq!(offsets(consumer.poll(Wait::Forever)?.unwrap()), [2]);
    Ok(())
}

#[test]
fn cancelled_parts_lose_no_row() -> Result<()> {
    let node = crate::broker(&[])?;
    let mut parts = node.sql_parts("WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c) SELECT i FROM c LIMIT 50000", &[])?;
    let mut rows = Vec::new();
    until(|| match poll_once(pin!(parts.next_async())) {
        Poll::Ready(part) => part.map(|part| rows.extend(part.unwrap().rows)).is_none(),
        Poll::Pending => false,
    });
    assert!(rows.len() == 50000 && rows.iter().zip(0..).all(|(row, i)| row[..] == [Value::Integer(i)]));
    let mut late = node.sql_parts("SELECT 1", &[])?;
    drop(node);
    assert_eq!((kind(late.next().unwrap()), late.next().is_none()), (Some(Shutdown), true));
    Ok(())
}

#[test]
fn a_call_outlives_its_arguments_and_gives_its_result_once() -> Result<()> {
    let node = crate::broker(&[])?;
    node.create_topic("t", 1, &[])?;
    std::mem::forget(node.try_produce("t", 0, &one(&Vec::from(b"forgotten")))?);
    let mut call = node.try_produce("t", 0, &one(b"x"))?;
    assert_eq!((block_on(&mut call), kind(call.wait())), (Ok(1), Some(InvalidArgument)));
    assert_eq!(node.fetch("t", 0, 0, Duration::ZERO)?.record()?.unwrap().value, Some(&b"forgotten"[..]));
    Ok(())
}
