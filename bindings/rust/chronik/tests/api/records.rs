use crate::common::{Joined, block_on, kind};
use crate::{offsets, one, until};
use chronik::testing::{Broker, TempDir};
use chronik::{ErrorKind::*, *};
use std::time::Duration;

#[test]
fn records_come_back_as_they_were_written() -> Result<()> {
    let node = crate::broker(&[])?;
    node.create_topic("t", 1, &[("retention.ms", "-1")])?;
    let record = |offset, key, value, headers| Record { key, value, headers, time_ms: Some(1_700_000_000_000), offset };
    let written = [
        record(0, Some(&b"k\0"[..]), Some(&b""[..]), vec![("a", Some(&b"1"[..])), ("", None)]),
        record(1, None, None, vec![]),
        record(2, Some(b""), Some(b"\xff"), vec![("b\0c", Some(b""))]),
    ];
    node.produce("t", 0, &written)?;
    let mut batch = node.fetch("t", 0, START, Duration::ZERO)?;
    for record in written {
        assert_eq!(batch.record()?, Some(record));
    }
    assert_eq!(batch.header_names(), [b"b\0c"]);
    assert_eq!((batch.record()?.is_none(), batch.header_names().len(), batch.next_offset(), batch.end_offset()), (true, 0, 3, 3));
    assert_eq!(kind(node.fetch("t", 0, 9, Duration::ZERO)), Some(OffsetOutOfRange));
    Ok(())
}

#[test]
fn each_partition_has_its_own_outcome() -> Result<()> {
    let node = crate::broker(&[])?;
    node.create_topic("t", 2, &[("max.message.bytes", "1000")])?;
    let records = [Record { key: Some(b"a"), ..b"small"[..].into() }, Record { key: Some(b"d"), ..[0; 2000][..].into() }];
    let outcomes = node.produce_by_key("t", &records)?;
    let outcomes: Vec<_> = outcomes.iter().map(|(place, error)| (place.partition, error.as_ref().map(Error::kind))).collect();
    assert_eq!(outcomes, [(0, None), (1, Some(MessageTooLarge))]);
    assert!(!node.produce("t", 1, &records).unwrap_err().may_have_happened());
    assert!(!node.produce("t", ANY_PARTITION, &[records[1].clone(), records[1].clone()]).unwrap_err().may_have_happened());
    node.produce("jobs", ANY_PARTITION, &one(b"x"))?;
    let worker = node.worker("w", "jobs", &[])?;
    let mut jobs = worker.poll(Wait::Forever)?.unwrap();
    jobs.record()?;
    let errors = [
        node.produce("t", ANY_PARTITION, &records).unwrap_err(),
        block_on(node.produce_async("t", ANY_PARTITION, &records)).unwrap_err(),
        node.try_produce("t", ANY_PARTITION, &records)?.wait().unwrap_err(),
        worker.pass_on(&jobs, 0, "t", &records).unwrap_err(),
    ];
    assert_eq!((errors.map(|error| (error.kind(), error.may_have_happened())), node.offset("t", 0, END)?), ([(MessageTooLarge, true); 4], 5));
    assert_eq!(kind(node.produce_by_key("no/topic", &records)), Some(InvalidTopic));
    Ok(())
}

#[test]
fn negative_numbers_are_errors() -> Result<()> {
    let (node, dir) = (crate::broker(&[])?, TempDir::new()?);
    let (log, producer, consumer) = (Wal::open(&dir, &WalOptions::default())?.log(1)?, node.producer("p", None, &[])?, node.consumer(None, &[])?);
    let (early, plain) = ([Record { time_ms: Some(-5000), ..Record::default() }], one(b"x"));
    node.create_topic("t", 1, &[])?;
    consumer.subscribe("t", 0, START)?;
    producer.start()?;
    let kinds = [
        kind(node.produce("t", 0, &early)),
        kind(node.try_produce("t", ANY_PARTITION, &early)),
        kind(node.produce_at("t", 0, 0, &early)),
        kind(producer.send("t", 0, &early)),
        kind(log.append(&early)),
        kind(node.produce_at("t", 0, -1, &plain)),
        kind(node.offset("t", 0, -5)),
        kind(node.fetch("t", 0, -5, Duration::ZERO)),
        kind(consumer.subscribe("u", 0, -5)),
        kind(consumer.subscribe("u", -5, 0)),
        kind(consumer.seek(None, 0, -5)),
        kind(producer.send("t", -5, &plain)),
        kind(producer.commit(-5)),
        kind(log.append_from(-1, 0, &plain)),
        kind(log.append_from(0, -1, &plain)),
        kind(log.read(-5, 1)),
        kind(log.wait(-5, Some(Duration::ZERO))),
        kind(log.trim(-5)),
        kind(Broker::start()?.machine("m", Joined::default(), -1, &[])),
    ];
    assert_eq!(kinds, [Some(InvalidArgument); 19]);
    let refused = [
        node.produce("t", -5, &plain).is_err(),
        node.create_topic("v", -5, &[]).is_err(),
        node.alter_topic("t", -5, &[]).is_err(),
        node.create_replicated_topic("w", 1, -5, &[]).is_err(),
        consumer.seek(None, -5, 0).is_err(),
        consumer.pause(None, -5).is_err(),
        consumer.resume(None, -5).is_err(),
    ];
    assert_eq!((refused, node.offset("t", 0, END)?), ([true; 7], 0));
    Ok(())
}

#[test]
fn extra_parameters_are_errors() -> Result<()> {
    let (node, two) = (crate::broker(&[])?, [Value::Integer(1), Value::Integer(2)]);
    let kinds = [kind(node.sql("SELECT ?", &two)), kind(node.sql_async("SELECT $1", &two).wait()), kind(node.sql_parts("SELECT 1", &two))];
    assert_eq!(kinds, [Some(InvalidArgument); 3]);
    assert_eq!(node.sql("SELECT $2", &two)?.rows, [[Value::Integer(2)]]);
    Ok(())
}

#[test]
fn a_group_announces_its_partitions_and_commits_only_taken_records() -> Result<()> {
    let node = crate::broker(&[])?;
    node.produce("t", ANY_PARTITION, &vec![Record::default(); 5])?;
    let consumer = node.consumer(Some("g"), &[])?;
    consumer.subscribe("t", ANY_PARTITION, START)?;
    let assigned = consumer.poll(Wait::Forever)?.unwrap();
    assert!(matches!(assigned.rebalance(), Some(Rebalance::Assigned(places)) if places.len() == 1 && places[0].topic == "t"));
    let mut batch = consumer.poll(Wait::Forever)?.unwrap();
    assert!(batch.rebalance().is_none() && batch.record()?.is_some());
    consumer.commit()?;
    assert_eq!(node.group(Some("g"))?.0[0].offset, 1);
    drop(batch);
    consumer.pause(None, ANY_PARTITION)?;
    assert!(consumer.poll(Wait::For(Duration::from_millis(20)))?.is_none());
    consumer.resume(Some("t"), 0)?;
    assert_eq!(offsets(consumer.poll(Wait::Forever)?.unwrap()), [1, 2, 3, 4]);
    Ok(())
}

#[test]
fn writes_wait_for_room() -> Result<()> {
    let node = crate::broker(&[("calls.records.bytes", "1")])?;
    node.create_topic("t", 1, &[])?;
    let mut started = Vec::new();
    let refusal = std::iter::repeat_with(|| node.try_produce("t", 0, &one(b"x")).map(|call| started.push(call))).take(10_000).find_map(kind);
    assert_eq!(refusal, Some(Again));
    let producer = node.producer("p", None, &[])?;
    producer.start()?;
    std::thread::scope(|scope| {
        scope.spawn(|| (0..20).for_each(|_| assert!(node.produce("t", 0, &one(b"x")).is_ok())));
        scope.spawn(|| (0..20).for_each(|_| assert!(node.produce("t", 0, &one(b"x")).is_ok())));
        (0..20).for_each(|_| assert!(producer.send("u", ANY_PARTITION, &one(b"x")).is_ok()));
    });
    producer.commit(0)?;
    assert_eq!(node.offset("t", 0, END)?, started.len() as i64 + 40);
    Ok(())
}

#[test]
fn results_that_nobody_has_taken_leave_room() -> Result<()> {
    let node = crate::broker(&[])?;
    node.create_topic("t", 1, &[])?;
    let mut started = Vec::new();
    while started.len() < 66_000 {
        for _ in 0..1000 {
            started.push(node.try_produce("t", 0, &one(b"x"))?);
        }
        until(|| node.offset("t", 0, END) == Ok(started.len() as i64));
    }
    started.into_iter().zip(0..).for_each(|(call, offset)| assert_eq!(call.wait(), Ok(offset)));
    Ok(())
}
