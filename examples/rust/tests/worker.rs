use chronik::{Ack, Node, Result, Wait, ANY_PARTITION};
use std::time::Duration;

fn work(node: &Node) -> Result<()> {
    node.produce("jobs", ANY_PARTITION, &[b"a"[..].into(), b"b"[..].into(), b"c"[..].into()])?;
    let worker = node.worker("g", "jobs", &[])?;
    let mut first = worker.poll(Wait::Forever)?.unwrap();
    for ack in [Ack::Accept, Ack::Reject, Ack::Release(Some(Duration::from_millis(1)))] {
        let offset = first.record()?.unwrap().offset;
        worker.ack(&first, offset, Ack::Renew)?;
        worker.ack(&first, offset, ack)?;
    }
    let mut returned = worker.poll(Wait::Forever)?.unwrap();
    let offset = returned.record()?.unwrap().offset;
    worker.ack(&returned, offset, Ack::Return)?;
    let mut again = worker.poll(Wait::Forever)?.unwrap();
    assert_eq!((again.record()?.unwrap().offset, again.deliveries()), (2, 2));
    assert_eq!(worker.ack(&first, 2, Ack::Accept).unwrap_err().name, "ERECORDSTATE");
    worker.pass_on(&again, 2, "done", &[b"C"[..].into()])?;
    drop(again);
    assert!(worker.poll(Wait::UntilEnd)?.is_none());
    Ok(())
}

#[test]
fn jobs() {
    let dir = std::env::temp_dir().join(format!("chronik-rust-{}-jobs", std::process::id()));
    work(&Node::open(dir.to_str().unwrap(), &[]).unwrap()).unwrap();
    std::fs::remove_dir_all(dir).unwrap();
}
