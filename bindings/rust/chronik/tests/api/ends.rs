//! Loops with `Wait::UntilEnd`.
use crate::common::{block_on, kind};
use crate::{offsets, one};
use chronik::{ErrorKind::*, *};

fn rest(consumer: &Consumer<'_>) -> Vec<i64> {
    std::iter::from_fn(|| consumer.poll(Wait::UntilEnd).unwrap()).flat_map(offsets).collect()
}

#[test]
fn a_loop_after_a_left_one_has_a_new_end() -> Result<()> {
    let node = crate::broker(&[])?;
    let append = || node.produce("t", ANY_PARTITION, &vec![Record::default(); 2]);
    let consumer = node.consumer(None, &[])?;
    consumer.subscribe("t", 0, START)?;
    append()?;
    consumer.poll(Wait::UntilEnd)?.unwrap().record()?;
    append()?;
    assert_eq!(rest(&consumer), [1, 2, 3]);

    append()?;
    assert_eq!(offsets(block_on(consumer.poll_async(Wait::UntilEnd))?.unwrap()), [4, 5]);
    append()?;
    consumer.seek(None, ANY_PARTITION, 5)?;
    assert_eq!(rest(&consumer), [5, 6, 7]);

    append()?;
    assert_eq!(offsets(consumer.poll(Wait::UntilEnd)?.unwrap()), [8, 9]);
    append()?;
    consumer.forget_end();
    assert_eq!(rest(&consumer), [10, 11]);
    Ok(())
}

/// The loop takes each record, but never asks a batch for one more. Markers lie between the records.
#[test]
fn a_loop_ends_while_records_keep_coming() -> Result<()> {
    let node = crate::broker(&[])?;
    let producer = node.producer("p", None, &[])?;
    let append = || producer.send("t", ANY_PARTITION, &one(b"x")).and_then(|_| producer.commit(0));
    producer.start()?;
    (0..3).try_for_each(|_| append())?;
    let consumer = node.consumer(None, &[("max.poll.records", "1")])?;
    consumer.subscribe("t", 0, START)?;
    let mut count = 0;
    while let Some(mut batch) = consumer.poll(Wait::UntilEnd)? {
        count += usize::from(batch.record()?.is_some());
        assert!(count <= 3);
        append()?;
    }
    assert_eq!(count, 3);
    Ok(())
}

#[test]
fn a_closed_node_has_no_end() -> Result<()> {
    let node = crate::broker(&[])?;
    node.create_topic("t", 1, &[])?;
    let consumers = [node.consumer(None, &[])?, node.worker("w", "t", &[])?];
    consumers[0].subscribe("t", 0, START)?;
    assert!(consumers.iter().all(|consumer| rest(consumer).is_empty()));
    node.close()?;
    assert_eq!(consumers.map(|consumer| kind(consumer.poll(Wait::UntilEnd))), [Some(Shutdown); 2]);
    Ok(())
}
