use crate::common::kind;
use crate::until;
use chronik::testing::{Broker, Until};
use chronik::{ErrorKind::*, *};
use std::io::{Read, Write};
use std::net::TcpStream;

#[test]
fn a_containers_options_last_through_a_restart() -> Result<()> {
    let listeners = [("listeners", "A://127.0.0.1:0, B://127.0.0.1:0"), ("listener.security.protocol.map", "A:PLAINTEXT,B:PLAINTEXT")];
    let mut broker = Broker::with_options(&[listeners, [("broker.id", "0"), ("ssl.protocol", "TLS")]].concat())?;
    let addresses = |broker: &Broker| [broker.address("A"), broker.address("B"), broker.schema_registry_url()].map(Option::unwrap);
    let before = addresses(&broker);

    broker.restart()?;
    assert_eq!((&before, &before[0], broker.cluster()?.this_node), (&addresses(&broker), &broker.bootstrap_servers(), 0));
    assert!(broker.reset()?.is_empty());
    until(|| broker.log().contains("left out: ssl.protocol"));

    assert_eq!(kind(Broker::with_options(&[("num.partitons", "3")])), Some(InvalidArgument));
    assert!(Broker::with_options(&[("shards", "2")])?.reset().unwrap_err().text.contains("shards"));
    Ok(())
}

#[test]
fn records_waits_for_an_open_transaction() -> Result<()> {
    let broker = Broker::start()?;
    broker.send("t", None, "first")?;
    let producer = broker.producer("open", None, &[])?;
    producer.start()?;
    producer.send("t", 0, &[Record::from(&b"aborted"[..])])?;
    broker.send("t", None, "hidden")?;

    std::thread::scope(|scope| {
        let reader = scope.spawn(|| broker.records("t", 0));
        std::thread::sleep(std::time::Duration::from_millis(200));
        assert!(!reader.is_finished());

        producer.abort()?;
        assert_eq!(reader.join().unwrap()?[1].value.as_deref(), Some(&b"hidden"[..]));
        Ok(())
    })
}

#[test]
fn records_come_back_as_they_were_sent() -> Result<()> {
    let (broker, text) = (Broker::start()?, "\"\\\n\u{1} é😀,:]}\\");
    broker.send("t", Some("k"), text)?;
    let values: [&[u8]; 3] = [b"\xff", b"\xff\0", b"\xff\0\xfe\x01"];
    broker.produce("t", 0, &values.repeat(400).into_iter().map(Record::from).collect::<Vec<_>>())?;
    broker.request(None, "POST", "/_topics/t/records?header=a:b&header=c:%FF", Some("last"))?;

    let found = broker.records("t", 1202)?;
    assert_eq!((found[0].key.as_deref(), found[0].value.as_deref()), (Some(&b"k"[..]), Some(text.as_bytes())));
    assert!(found[1..].iter().zip(values).all(|(record, value)| record.key.is_none() && record.value.as_deref() == Some(value)));
    assert_eq!(found[1201].headers, [("a".into(), Some(b"b".into())), ("c".into(), Some(b"\xff".into()))]);

    broker.reset()?;
    assert_eq!((broker.records("t", 0)?.len(), broker.send("t", None, "x")?), (0, 1202));
    Ok(())
}

#[test]
fn a_fault_drops_a_request() -> Result<()> {
    let broker = Broker::start()?;
    let fault = broker.fault(r#"{"api": "Metadata", "drop": true}"#)?;
    let mut socket = TcpStream::connect(broker.bootstrap_servers()).unwrap();
    socket.write_all(&[0, 0, 0, 14, 0, 3, 0, 1, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0]).unwrap();
    assert_eq!(socket.read(&mut [0]).unwrap(), 0);
    fault.wait()?;

    broker.send("t", None, "x")?;
    broker.send("t", None, "x")?;
    let report = broker.report("t", None)?;
    assert_eq!((fault.fired()?, report.faults.len(), report.duplicates.len(), broker.chaos(Some(7))?), (1, 1, 1, 7));
    assert!(broker.verify().unwrap_err().to_string().contains("chaos has injected no fault"));
    assert!(broker.fault(r#"{"api": "Fetch", "delay_ms": 1}"#)?.clear().unwrap_err().to_string().contains("never fired"));
    assert!(broker.clear().unwrap_err().to_string().contains("chaos has injected no fault"));
    broker.verify()
}

#[test]
fn a_group_is_awaited() -> Result<()> {
    let broker = Broker::start()?;
    assert_eq!(kind(broker.control("wait", r#"{"group": "g", "until": "ready", "timeout_ms": 10}"#)), Some(TimedOut));

    broker.send("t", None, "x")?;
    let consumer = broker.consumer(Some("g"), &[])?;
    consumer.subscribe("t", ANY_PARTITION, START)?;
    consumer.poll(Wait::Forever)?;
    broker.wait("g", Until::Stable)?;
    broker.rebalance("g")?;
    assert_ne!(broker.evict("g")?, "");
    Ok(())
}

#[test]
fn topics_are_created_or_the_start_fails() -> Result<()> {
    let broker = Broker::with_options(&[("create.topics", "orders:4:1"), ("auto.create.topics.enable", "false")])?;
    broker.produce("orders", 3, &[Record::from(&b"tea"[..])])?;

    for entry in ["orders:4:3", "orders;4", "orders:x"] {
        let error = Broker::with_options(&[("create.topics", entry)]).unwrap_err();
        assert!(error.text.contains(&format!("create.topics: '{entry}'")), "{error}");
    }
    Ok(())
}

#[test]
#[should_panic(expected = "misspelt")]
fn a_closed_broker_is_verified() {
    let broker = Broker::start().unwrap();
    broker.fault(r#"{"api": "Produce", "topic": "misspelt", "drop": true}"#).unwrap();
    broker.close().unwrap();
}

#[test]
#[should_panic(expected = "misspelt")]
fn a_fault_must_fire() {
    Broker::start().unwrap().fault(r#"{"api": "Produce", "topic": "misspelt", "drop": true}"#).unwrap();
}
