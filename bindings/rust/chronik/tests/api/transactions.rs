use crate::common::{kind, run_in_wakers};
use crate::{offsets, one};
use chronik::testing::TempDir;
use chronik::{ErrorKind::*, *};
use std::time::Duration;

#[test]
fn a_send_that_has_not_reached_the_library_fails_the_commit() -> Result<()> {
    let (node, records) = (crate::broker(&[])?, one(b"x"));
    let producer = node.producer("p", None, &[])?;
    let failures: [&dyn Fn(); 5] = [
        &|| assert!(producer.send("t\0", 0, &records).is_err()),
        &|| assert!(producer.try_send("t\0", 0, &records).is_err()),
        &|| assert!(producer.send("t", 0, &[Record { time_ms: Some(-2), ..Record::default() }]).is_err()),
        &|| drop(producer.send_async("t", 0, &records)),
        &|| std::mem::forget(producer.send_async("t", 0, &records)),
    ];
    producer.start()?;
    for fail in failures {
        producer.send("t", ANY_PARTITION, &records)?;
        fail();
        assert_eq!([kind(producer.commit(1)), kind(producer.commit(1))], [Some(TransactionAbortable); 2]);
        producer.abort()?;
    }
    let late = producer.send_async("t", 0, &records);
    assert_eq!(kind(producer.commit(1)), Some(TransactionAbortable));
    producer.abort()?;
    assert_eq!(kind(crate::common::block_on(late)), Some(TransactionAbortable));
    let stored = producer.send("t", 0, &records)?;
    producer.commit(2)?;
    assert_eq!(offsets(node.fetch("t", 0, START, Duration::ZERO)?), [stored]);
    Ok(())
}

#[test]
fn calls_wait_for_a_dropped_commit() -> Result<()> {
    let node = crate::broker(&[])?;
    let producer = node.producer("p", None, &[])?;
    run_in_wakers(async move {
        producer.start_async().await?;
        for position in 0..6 {
            producer.send_async("t", ANY_PARTITION, &one(b"x")).await?;
            drop(producer.commit_async(position));
            match position % 3 {
                0 => producer.abort_async().await?,
                1 => assert_eq!(producer.start()?, position),
                _ => {}
            }
        }
        producer.start_async().await.map(|position| assert_eq!(position, 5))
    })
}

#[test]
fn closing_in_any_order_aborts() -> Result<()> {
    let dir = TempDir::new()?;
    let closings: [fn(Node, Producer); 4] = [
        |node, _producer| node.close().unwrap(),
        |node, producer| drop((node, producer)),
        |node, producer| drop((producer, node)),
        |node, producer| producer.close().and_then(|()| node.close()).unwrap(),
    ];
    let mut node = crate::common::builder(&dir).open()?;
    for (number, close) in closings.into_iter().enumerate() {
        let producer = node.producer(&number.to_string(), None, &[])?;
        producer.start()?;
        let open = producer.send("t", ANY_PARTITION, &one(b"open"))?;
        close(node, producer);
        node = crate::common::builder(&dir).open()?;
        let plain = node.produce("t", 0, &one(b"plain"))?;
        let consumer = node.consumer(None, &[])?;
        consumer.subscribe("t", 0, open)?;
        let read: Vec<_> = std::iter::from_fn(|| consumer.poll(Wait::UntilEnd).unwrap()).flat_map(offsets).collect();
        assert_eq!(read, [plain], "closing {number}");
    }
    Ok(())
}
