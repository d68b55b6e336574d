use crate::common::{in_child, kind};
use crate::{offsets, one, until};
use chronik::testing::{Broker, TempDir};
use chronik::{ErrorKind::*, *};
use std::io::{Read, Write};
use std::sync::{Arc, OnceLock, mpsc};
use std::{net::TcpStream, os::unix::net::UnixStream, thread, time::Duration};

#[test]
fn handles_and_futures_cross_threads() {
    fn shared<T: Send + Sync + 'static>() {}
    fn sent<T: Send>(_: T) {}
    let _ = [shared::<Node>, shared::<Consumer>, shared::<Producer>, shared::<Batch>, shared::<Wal>, shared::<Log>, shared::<Store>];
    let _ = [shared::<Call<Rows>>, shared::<Parts>, shared::<Broker>, shared::<Machine<crate::common::Joined>>];
    let _ = |node: &Node, consumer: &Consumer, producer: &Producer, log: &Log, batch: &Batch, parts: &mut Parts| {
        sent((node.produce_async("", 0, &[]), node.produce_at_async("", 0, 0, &[]), producer.send_async("", 0, &[]), log.append_async(&[])));
        sent((consumer.poll_async(Wait::Forever), consumer.pass_on_async(batch, 0, "", &[]), parts.next_async()));
    };
}

#[test]
fn a_close_wakes_those_who_wait_and_frees_the_directory() -> Result<()> {
    let dir = TempDir::new()?;
    let node = crate::common::builder(&dir).open()?;
    assert_eq!(kind(Node::builder(&dir).open()), Some(Busy));
    node.produce("t", ANY_PARTITION, &one(b"kept"))?;
    let mut held = node.fetch("t", 0, START, Duration::ZERO)?;
    for closes_node in [false, true] {
        let consumer = node.consumer(None, &[])?;
        consumer.subscribe("t", 0, END)?;
        thread::scope(|scope| {
            let reader = scope.spawn(|| std::iter::repeat_with(|| kind(consumer.poll(Wait::Forever))).find(|&kind| kind != Some(Busy)).unwrap());
            until(|| kind(consumer.poll(Wait::For(Duration::ZERO))) == Some(Busy));
            if closes_node { node.close() } else { consumer.close() }.unwrap();
            assert!(matches!(reader.join().unwrap(), Some(Canceled | Shutdown)));
        });
        assert_eq!(kind(consumer.poll(Wait::Forever)), Some(Shutdown));
    }
    assert_eq!((node.close(), kind(node.produce("t", 0, &one(b"x"))), node.address("kafka")), (Ok(()), Some(Shutdown), None));
    Node::fsck(&dir, |_| ())?;
    assert_eq!(crate::common::builder(&dir).open()?.offset("t", 0, END)?, 1);
    drop(node);
    assert_eq!(held.record()?.unwrap().value, Some(&b"kept"[..]));
    Ok(())
}

#[test]
fn the_handler_gets_the_log_and_may_panic_or_call_the_node() -> Result<()> {
    let (dir, (sender, events), shared) = (TempDir::new()?, mpsc::channel(), Arc::new(OnceLock::<Node>::new()));
    let inner = shared.clone();
    let handler = move |event: Event| {
        sender.send(event.clone()).unwrap();
        if let Event::Ready(_) = event {
            inner.wait().create_topic("from-handler", 1, &[]).unwrap();
            std::panic::resume_unwind(Box::new(()));
        }
    };
    let node = crate::common::builder(&dir).on_event(handler).open()?;
    let node = shared.get_or_init(|| node);
    until(|| node.topic(Some("from-handler")).is_ok());
    node.close()?;
    let events: Vec<_> = events.iter().collect();
    assert!(events.iter().any(|event| matches!(event, Event::Log { level: Level::Info, text, time_ms } if !text.is_empty() && *time_ms > 0)));
    assert_eq!(events.last(), Some(&Event::Stopped(None)));
    Ok(())
}

#[test]
fn a_deleted_directory_fences_the_node() -> Result<()> {
    let (dir, (sender, events)) = (TempDir::new()?, mpsc::channel());
    let node = Node::builder(&dir).on_event(move |event| drop(sender.send(event))).open()?;
    node.create_topic("t", 1, &[])?;
    until(|| std::fs::remove_dir_all(&dir).is_ok());
    until(|| node.produce("t", 0, &one(b"x")).is_err());
    until(|| events.try_iter().any(|event| matches!(event, Event::Fenced(error) if !error.text.is_empty())));
    Ok(())
}

#[test]
fn wrong_arguments_are_errors() -> Result<()> {
    let node = crate::broker(&[])?;
    assert_eq!(kind(node.produce("orders\0x", ANY_PARTITION, &one(b"x"))), Some(InvalidArgument));
    assert_eq!(kind(node.fetch("t", 0, 0, Duration::MAX)), Some(InvalidArgument));
    assert_eq!(kind(node.produce("t", 0, &[])), Some(InvalidArgument));
    assert!(!node.set_user("alice", Some("secret\0")).unwrap_err().text.contains("secret"));
    assert!(crate::broker(&[("no.such.option", "1")]).unwrap_err().text.contains("no.such.option"));
    assert_eq!(node.topic(None)?.0, []);
    node.produce("t", ANY_PARTITION, &one(b"x"))?;
    assert_eq!((node.offset("t", 0, since(-5))?, node.offset("t", 0, since(i64::MAX - 1))?), (0, 1));
    let consumer = node.consumer(None, &[])?;
    consumer.subscribe("t", 0, START)?;
    assert_eq!(offsets(consumer.poll(Wait::For(Duration::MAX))?.unwrap()), [0]);
    Ok(())
}

/// Sends an ApiVersions request.
fn speaks_kafka(mut socket: impl Read + Write) -> bool {
    let mut answer = [0; 10];
    socket.write_all(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x07\xff\xff").unwrap();
    socket.read_exact(&mut answer).unwrap();
    answer[4..] == [0, 0, 0, 7, 0, 0]
}

#[test]
fn the_broker_for_tests_serves_and_cleans_up() -> Result<()> {
    let mut broker = crate::broker(&[("num.partitions", "2")])?;
    let addresses = (broker.bootstrap_servers(), broker.http_url());
    broker.produce("t", ANY_PARTITION, &one(b"x"))?;
    broker.restart()?;
    assert_eq!((broker.bootstrap_servers(), broker.http_url()), addresses);
    assert_eq!(broker.topic(Some("t"))?.0.iter().map(|partition| (1, partition.end)).fold((0, 0), |a, b| (a.0 + b.0, a.1 + b.1)), (2, 1));
    assert!(speaks_kafka(TcpStream::connect(&addresses.0).unwrap()));
    let (ours, theirs) = UnixStream::pair().unwrap();
    if crate::common::is_shared() {
        assert!(broker.serve(theirs, &[]).unwrap_err().text.contains("chronik_node_serve is not offered"));
    } else {
        broker.serve(theirs, &[])?;
        assert!(speaks_kafka(ours));
    }
    let (mut http, mut answer) = (TcpStream::connect(broker.address("http").unwrap()).unwrap(), String::new());
    write!(http, "GET /t/_search HTTP/1.1\r\nHost: 127.0.0.1\r\nX-API-Key: {}\r\nConnection: close\r\n\r\n", broker.admin_key()).unwrap();
    http.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    assert!(broker.log().contains("Info: "));
    let dir = TempDir::new()?.path().to_owned();
    assert!(!dir.exists());
    Ok(())
}

#[test]
fn administration() -> Result<()> {
    let node = crate::broker(&[("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")])?;
    assert_eq!(kind(node.create_replicated_topic("t", 1, 3, &[])), Some(InvalidReplication));
    node.produce("t", ANY_PARTITION, &one(b"x"))?;
    node.set_user("alice", Some("secret"))?;
    let status = || node.request(Some("User:alice"), "POST", "/t/_search", Some("{}")).unwrap().status;
    let acl = [("user", "alice"), ("operation", "consume"), ("topic", "t")];
    assert_ne!(status(), 200);
    node.set_acl(&acl, true)?;
    assert_eq!(status(), 200);
    node.set_acl(&acl, false)?;
    assert_ne!(status(), 200);
    node.set_user("alice", None)?;
    assert_eq!(kind(node.set_user("alice", None)), Some(NotFound));
    assert!(node.request(None, "GET", "/openapi.json", None)?.body.starts_with(b"{"));
    let cluster = node.cluster()?;
    assert_eq!((cluster.nodes, cluster.controller, cluster.this_node), ([(1, "up".into())].into(), Some(1), 1));
    assert_eq!(kind(node.change_cluster(ClusterChange::Add, 2, Insistence::default())), Some(Unsupported));
    assert_eq!(kind(node.recover_cluster(&[2], Recovery::default())), Some(Unsupported));
    Ok(())
}

#[test]
fn undo() -> Result<()> {
    let node = crate::broker(&[("undo.ms", "3600000")])?;
    node.produce("t", ANY_PARTITION, &one(b"x"))?;
    assert!(node.preview_deletion("t")?.contains(r#""restorable_for_ms":3600000"#));
    assert!(node.preview_expiry("t", &[("retention.bytes", "0")])?.contains(r#""messages":1"#));
    node.delete_topic("t")?;
    assert!(node.restore_topic("t", Restore { dry_run: true, ..Restore::default() })?.contains(r#""messages":1"#));
    assert!(node.deleted_topics()?.contains(r#""topic":"t""#));
    node.produce("t", ANY_PARTITION, &one(b"y"))?;
    assert_eq!(kind(node.restore_topic("t", Restore::default())), Some(TopicExists));
    let consumer = node.consumer(Some("g"), &[])?;
    consumer.subscribe("t", ANY_PARTITION, START)?;
    while offsets(consumer.poll(Wait::Forever)?.unwrap()).is_empty() {}
    assert_eq!(kind(node.restore_topic("t", Restore { replace: true, ..Restore::default() })), Some(Subscribed));
    assert!(node.restore_topic("t", Restore { replace: true, accept_skips: true, ..Restore::default() })?.contains("replaced_id"));
    node.purge_topic("t", None)?;
    assert_eq!(kind(node.purge_topic("t", None)), Some(UnknownTopic));
    Ok(())
}

/// Other tests' threads may hold locks of Rust's runtime at a fork, so this one runs in a process of its own.
#[test]
fn a_forked_child_opens_its_own_node() -> Result<()> {
    if std::env::var_os("CNK_TEST_ALONE").is_none() {
        let mut alone = std::process::Command::new(std::env::current_exe().unwrap());
        let output = alone.args(["--exact", "nodes::a_forked_child_opens_its_own_node"]).env("CNK_TEST_ALONE", "1").output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
        return Ok(());
    }
    let (dir, (sender, events)) = (TempDir::new()?, mpsc::channel());
    let parent = crate::common::builder(&dir).on_event(move |event| drop(sender.send(event))).open()?;
    parent.produce("t", ANY_PARTITION, &one(b"x"))?;
    // After these two, the crate's threads have started.
    events.recv().unwrap();
    parent.topic(None)?;
    let started = parent.stats_async();
    in_child(|| {
        assert_eq!((kind(started.wait()), kind(parent.stats()), kind(parent.close())), (Some(Forked), Some(Forked), Some(Forked)));
        drop(unsafe { std::ptr::read(&parent) });
        assert_eq!(crate::broker(&[]).unwrap().produce("t", ANY_PARTITION, &one(b"x")), Ok(0));
    });
    assert_eq!(parent.produce("t", 0, &one(b"x"))?, 1);
    Ok(())
}
