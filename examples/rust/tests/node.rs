use chronik::{since, Node, Partition, Record, Wait, ANY_PARTITION, START};
use std::time::Duration;

fn open(name: &str) -> (Node, std::path::PathBuf) {
    let dir = std::env::temp_dir().join(format!("chronik-rust-{}-{name}", std::process::id()));
    (Node::open(dir.to_str().unwrap(), &[]).unwrap(), dir)
}

#[test]
fn records() {
    let (node, dir) = open("records");
    node.create_topic("t", 3, &[("retention.ms", "1000000000")]).unwrap();
    let whole = Record {
        key: Some(b"k\0"),
        value: Some(b"a\0b"),
        headers: vec![("header", Some(b"1")), ("null", None)],
        time_ms: Some(1_700_000_000_000),
        offset: 0,
    };
    assert_eq!(node.produce("t", 2, &[whole.clone(), Record::default(), b""[..].into()]), Ok(0));
    let consumer = node.consumer(None, &[]).unwrap();
    consumer.subscribe("t", ANY_PARTITION, START).unwrap();
    let mut batch = consumer.poll(Wait::UntilEnd).unwrap().unwrap();
    assert_eq!((batch.topic().as_str(), batch.partition()), ("t", 2));
    assert_eq!(batch.record().unwrap(), Some(whole));
    assert_eq!(batch.record().unwrap().unwrap().value, None);
    assert_eq!(batch.record().unwrap().unwrap().value, Some(&[][..]));
    assert_eq!(batch.record().unwrap(), None);
    drop(batch);
    assert!(consumer.poll(Wait::For(Duration::from_millis(1))).unwrap().is_none());
    consumer.seek(Some("t"), 2, 2).unwrap();
    assert_eq!(consumer.poll(Wait::Forever).unwrap().unwrap().record().unwrap().unwrap().offset, 2);
    assert_eq!(node.offset("t", 2, since(1_700_000_000_001)), Ok(1));
    node.alter_topic("t", 4, &[("retention.ms", "default")]).unwrap();
    let (rows, settings) = node.topic(Some("t")).unwrap();
    assert_eq!((rows.len(), &rows[2]), (4, &Partition { topic: "t".into(), partition: 2, offset: -1, start: 0, end: 3 }));
    assert_ne!(settings["retention.ms"], "1000000000");
    assert_eq!(node.stats().unwrap()["chronik_partitions"], "4");
    node.delete_topic("t").unwrap();
    assert_eq!(node.delete_topic("t").unwrap_err().name, "EUNKNOWNTOPIC");
    drop(consumer);
    drop(node);
    std::fs::remove_dir_all(dir).unwrap();
}

/// The assignment drops a batch after the next poll.
#[test]
fn a_batch_that_is_dropped_late_skips_nothing() {
    let (node, dir) = open("late");
    node.produce("t", ANY_PARTITION, &vec![Record::default(); 10]).unwrap();
    let consumer = node.consumer(None, &[("max.poll.records", "2")]).unwrap();
    consumer.subscribe("t", ANY_PARTITION, START).unwrap();
    let (mut batch, mut got) = (consumer.poll(Wait::Forever).unwrap().unwrap(), vec![]);
    while got.len() < 4 {
        got.extend(batch.record().unwrap().map(|record| record.offset));
        batch = consumer.poll(Wait::Forever).unwrap().unwrap();
    }
    assert_eq!(got, [0, 1, 2, 3]);
    drop(batch);
    drop(consumer);
    drop(node);
    std::fs::remove_dir_all(dir).unwrap();
}

/// Any thread may use a node and its consumers.
#[test]
fn threads() {
    let (node, dir) = open("threads");
    let consumer = node.consumer(None, &[]).unwrap();
    consumer.subscribe("t", ANY_PARTITION, START).unwrap();
    std::thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let mut found = 0;
            while found < 100 {
                let mut batch = consumer.poll(Wait::Forever).unwrap().unwrap();
                while batch.record().unwrap().is_some() {
                    found += 1;
                }
            }
        });
        for _ in 0..4 {
            scope.spawn(|| (0..25).for_each(|_| assert!(node.produce("t", ANY_PARTITION, &[b"x"[..].into()]).is_ok())));
        }
        reader.join().unwrap();
    });
    drop(consumer);
    drop(node);
    std::fs::remove_dir_all(dir).unwrap();
}
