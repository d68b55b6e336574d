use chronik::{Append, Node, Result, Wait, ANY_PARTITION, NO_POSITION, START};

/// The first copy is aborted, so its input comes again.
fn copy(node: &Node) -> Result<()> {
    let inputs = [b"a"[..].into(), b"b"[..].into()];
    node.create_topic("in", 1, &[])?;
    assert_eq!(node.produce_at("in", 0, 0, &inputs)?, Append::Stored { end: 2 });
    assert_eq!(node.produce_at("in", 0, 0, &inputs)?, Append::Conflict { end: 2 });
    let input = node.consumer(Some("g"), &[])?;
    input.subscribe("in", 0, START)?;
    let producer = node.producer("copier", Some(&input), &[])?;
    assert_eq!(producer.commit(0).unwrap_err().name, "ETXNSTATE");
    assert_eq!(producer.start()?, NO_POSITION);
    for turn in 0..3 {
        let mut batch = input.poll(Wait::Forever)?.unwrap();
        producer.send("out", ANY_PARTITION, &[batch.record()?.unwrap()])?;
        match turn {
            0 => producer.abort()?,
            _ => producer.commit(7)?,
        }
    }
    assert_eq!((producer.start()?, node.group(Some("g"))?.0[0].offset), (7, 2));
    let (output, mut copied) = (node.consumer(None, &[])?, Vec::new());
    output.subscribe("out", 0, START)?;
    while let Some(mut batch) = output.poll(Wait::UntilEnd)? {
        while let Some(record) = batch.record()? {
            copied.extend_from_slice(record.value.unwrap());
        }
    }
    assert_eq!(copied, b"ab");
    Ok(())
}

#[test]
fn transactions() {
    let dir = std::env::temp_dir().join(format!("chronik-rust-{}-transactions", std::process::id()));
    copy(&Node::open(dir.to_str().unwrap(), &[]).unwrap()).unwrap();
    std::fs::remove_dir_all(dir).unwrap();
}
