use crate::common::{block_on, kind};
use crate::{offsets, one};
use chronik::testing::TempDir;
use chronik::{ANY_PARTITION, ErrorKind, Node, START, Wait};

#[test]
fn a_backup_opens() {
    let (node, dir) = (crate::broker(&[]).unwrap(), TempDir::new().unwrap());
    let path = dir.path().join("copy");
    node.produce("t", ANY_PARTITION, &one(b"before")).unwrap();
    node.backup(&path).unwrap();
    node.produce("t", ANY_PARTITION, &one(b"after")).unwrap();
    assert_eq!(kind(block_on(node.backup_async(&path))), Some(ErrorKind::Exists));

    let restored = Node::open_path(path, &[]).unwrap();
    let consumer = restored.consumer(None, &[]).unwrap();
    consumer.subscribe("t", ANY_PARTITION, START).unwrap();
    assert_eq!(offsets(consumer.poll(Wait::UntilEnd).unwrap().unwrap()), [0]);
}
