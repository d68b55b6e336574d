use crate::common::{block_on, kind};
use crate::{offsets, one};
use chronik::{ANY_PARTITION, ErrorKind, START, Wait};
use std::time::Duration;

#[test]
fn a_flush_waits_for_the_target() {
    let hq = crate::broker(&[]).unwrap();
    let edge = |paused| {
        let options = [("link.hq.bootstrap.servers", &*hq.bootstrap_servers()), ("link.hq.forward", "readings"), ("link.hq.paused", paused)];
        let edge = crate::broker(&options).unwrap();
        edge.produce("readings", ANY_PARTITION, &one(b"21.5")).unwrap();
        edge
    };
    assert_eq!(kind(block_on(edge("true").flush_async("hq", Duration::from_millis(10)))), Some(ErrorKind::TimedOut));
    edge("false").flush("hq", Duration::from_secs(60)).unwrap();
    let consumer = hq.consumer(None, &[]).unwrap();
    consumer.subscribe("readings", ANY_PARTITION, START).unwrap();
    assert_eq!(offsets(consumer.poll(Wait::Forever).unwrap().unwrap()).len(), 1);
    assert_eq!(kind(hq.flush("hq", Duration::ZERO)), Some(ErrorKind::NotFound));
}
