use chronik::{Node, Record};

#[test]
fn search() {
    let dir = std::env::temp_dir().join(format!("chronik-rust-{}-search", std::process::id()));
    let node = Node::open(dir.to_str().unwrap(), &[]).unwrap();
    node.create_topic("t", 2, &[("retention.ms", "-1")]).unwrap();
    let headers = vec![("h", Some(&b"\xfe"[..])), ("h", None)];
    let hit = Record { key: Some(b"pin"), value: Some(b"\0\xff"), headers, time_ms: Some(1_700_000_000_000), offset: 1 };
    node.produce("t", 1, &[b"hay"[..].into(), hit.clone()]).unwrap();
    let mut found = node.search("*", "pin").unwrap();
    assert!(found.total == 1 && found.exact && found.json.contains(r#""_id":"1-1""#));
    assert_eq!(found.hits.record().unwrap(), Some(hit));
    assert_eq!((found.hits.topic().as_str(), found.hits.partition()), ("t", 1));
    assert_eq!(found.hits.record().unwrap(), None);
    assert_eq!(node.search("none", "pin").err().unwrap().name, "EUNKNOWNTOPIC");
    drop(found);
    drop(node);
    std::fs::remove_dir_all(dir).unwrap();
}
