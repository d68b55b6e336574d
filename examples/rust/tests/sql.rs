use chronik::{Node, Value};

#[test]
fn sql() {
    let dir = std::env::temp_dir().join(format!("chronik-rust-{}-sql", std::process::id()));
    let node = Node::open(dir.to_str().unwrap(), &[]).unwrap();
    node.produce("t", -1, &[br#"{"n":7}"#[..].into()]).unwrap();
    let values = [Value::Real(0.5), Value::Text("ä\0".into()), Value::Blob(vec![255]), Value::Null, Value::Integer(7)];
    let answer = node.sql("SELECT ?, ?, ?, coalesce(?, absent), n FROM t WHERE n = ?", &values).unwrap();
    assert_eq!(answer.rows, [values]);
    assert_eq!((answer.columns[4].as_str(), answer.truncated, answer.warnings.len()), ("n", false, 1));
    assert_eq!(node.sql("SELECT * FROM missing", &[]).unwrap_err().name, "EUNKNOWNTOPIC");
    let parts = node.sql_parts("WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c) SELECT i FROM c LIMIT 50000", &[]).unwrap();
    assert_eq!(parts.map(|part| part.unwrap().rows.len()).sum::<usize>(), 50000);
    drop(node);
    std::fs::remove_dir_all(dir).unwrap();
}
