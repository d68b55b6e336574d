//! The controls of a test's broker, and its records. The broker decides everything: chronik-controls(7).
use super::{Broker, json, open};
use crate::handle::lock;
use crate::{Error, ErrorKind, Node, Result};
use std::str::FromStr;
use std::time::{Duration, Instant};

/// The facts that the end of a test needs.
#[derive(Debug, Default)]
pub(super) struct Injected {
    pub has_faults: bool,
    pub seed: Option<u64>,
}

/// A state of a consumer group, for [`Broker::wait`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Until {
    /// It has members, and no rebalance is under way.
    Stable,
    /// Its members fetch all partitions, so they will get a new record.
    Ready,
    /// It has committed the offsets of all records.
    Drained,
}

/// A rule that [`Broker::fault`] has installed.
#[derive(Debug)]
pub struct Fault<'a> {
    broker: &'a Broker,
    id: u64,
}

/// The faults that have fired, and their effects. Each entry is a JSON object of chronik-controls(7).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct FaultReport {
    /// The rules that have fired.
    pub faults: Vec<String>,
    /// The offsets that were delivered again.
    pub redelivered: Vec<String>,
    /// The records that are stored more than once.
    pub duplicates: Vec<String>,
    /// Always empty: a group without a redelivery fails the report.
    pub spared: Vec<String>,
}

/// A committed record. A key or value with a schema is decoded to JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredRecord {
    /// Its partition.
    pub partition: i32,
    /// Its offset.
    pub offset: i64,
    /// Its key, if it has one.
    pub key: Option<Vec<u8>>,
    /// `None` is a tombstone.
    pub value: Option<Vec<u8>>,
    /// The names and values of its headers.
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

/// The controls need the feature `http`. A wait fails with `TimedOut`, and other refusals with `InvalidRequest`.
impl Broker {
    /// Posts a JSON object to `/_test/VERB`, and returns the response. It reaches the members that the other methods lack.
    pub fn control(&self, verb: &str, members: &str) -> Result<String> {
        let response = exchange(&self.node, "POST", &format!("/_test/{verb}"), Some(members))?;

        let mut injected = lock(&self.injected);
        injected.has_faults |= verb == "fault" || verb == "chaos";
        if verb == "chaos" {
            injected.seed = Some(number(&response, "seed")?);
        }
        Ok(response)
    }

    /// Installs a rule, such as `{"api": "Produce", "drop": true, "when": "after"}`. Dropping the broker panics if it has never fired.
    pub fn fault(&self, rule: &str) -> Result<Fault<'_>> {
        Ok(Fault { broker: self, id: number(&self.control("fault", rule)?, "id")? })
    }

    /// Injects faults that any Kafka may show, and returns their seed. A failed test prints it.
    pub fn chaos(&self, seed: Option<u64>) -> Result<u64> {
        let members = seed.map_or("{}".into(), |seed| format!(r#"{{"seed":{seed}}}"#));
        number(&self.control("chaos", &members)?, "seed")
    }

    /// Looks for records of a topic with equal keys and values, or with an equal `header`. It fails if no fault has fired.
    pub fn report(&self, topic: &str, header: Option<&str>) -> Result<FaultReport> {
        let header = header.map(|name| format!(r#","header":{}"#, json::quote(name))).unwrap_or_default();
        let response = self.control("report", &format!(r#"{{"topic":{}{header}}}"#, json::quote(topic)))?;

        let list = |name| json::parts(json::member(&response, name)).into_iter().map(String::from).collect();
        let spared = json::parts(json::member(&response, "spared")).into_iter().filter_map(json::text).collect();
        Ok(FaultReport { faults: list("faults"), redelivered: list("redelivered"), duplicates: list("duplicates"), spared })
    }

    /// Removes all faults, and ends chaos. It then fails if one of them never fired.
    pub fn clear(&self) -> Result<()> {
        self.control("clear", "{}").map(drop)
    }

    /// Fails if a rule of [`fault`](Self::fault) has never fired, or if chaos has injected nothing. It starts a closed node again for that.
    pub fn verify(&self) -> Result<()> {
        if !lock(&self.injected).has_faults {
            return Ok(());
        }

        let verify = |node: &Node| exchange(node, "POST", "/_test/verify", Some("{}")).map(drop);
        match verify(&self.node) {
            Err(error) if error.kind() == ErrorKind::Shutdown => {
                self.node.close()?; // It may only have been stopped, and then still has its directory.
                verify(&open(&self.dir, &self.options, &self.log)?)
            }
            verdict => verdict,
        }
    }

    /// Waits up to ten seconds for a consumer group.
    pub fn wait(&self, group: &str, until: Until) -> Result<()> {
        let until = format!("{until:?}").to_lowercase();
        self.control("wait", &format!(r#"{{"group":{},"until":"{until}"}}"#, json::quote(group))).map(drop)
    }

    /// Empties all topics under running clients, and removes all faults. It returns the groups that were lagging.
    pub fn reset(&self) -> Result<Vec<String>> {
        let response = self.control("reset", "{}")?;
        Ok(json::parts(json::member(&response, "lagging")).into_iter().filter_map(json::text).collect())
    }

    /// Makes the members of a classic group join again.
    pub fn rebalance(&self, group: &str) -> Result<()> {
        self.control("rebalance", &format!(r#"{{"group":{}}}"#, json::quote(group))).map(drop)
    }

    /// Removes a member from its group, and returns its id.
    pub fn evict(&self, group: &str) -> Result<String> {
        let response = self.control("evict", &format!(r#"{{"group":{}}}"#, json::quote(group)))?;
        Ok(json::text(json::member(&response, "member")).unwrap_or_default())
    }

    /// Stores a record, and returns its offset. If the topic has a schema, the value is JSON, and the schema encodes it.
    pub fn send(&self, topic: &str, key: Option<&str>, value: &str) -> Result<i64> {
        let envelope = format!(r#"{{"key":{},"value":{}}}"#, key.map_or("null".into(), json::quote), json::quote(value));
        let response = exchange(&self.node, "POST", &format!("/_topics/{}/records?envelope=true", encoded(topic)), Some(&envelope))?;
        number(json::parts(json::member(&response, "partitions")).first().unwrap_or(&"{}"), "offset")
    }

    /// Returns all committed records, each partition's in order. It waits ten seconds for `min` of them, and then gives those that it has.
    /// It also waits that long while an open transaction hides records, and then fails.
    pub fn records(&self, topic: &str, min: usize) -> Result<Vec<StoredRecord>> {
        let (mut found, mut from) = (Vec::new(), String::from("start"));
        let (deadline, mut pause) = (Instant::now() + Duration::from_secs(10), "");
        loop {
            let waits = if found.len() < min { format!("&min={}&wait=10s", min - found.len()) } else { pause.to_owned() };
            let page = exchange(&self.node, "GET", &format!("/_topics/{}/records?from={}{waits}", encoded(topic), encoded(&from)), None)?;

            // An assertion on a part of the records could pass wrongly.
            let stalled = json::member(&page, "stalled");
            if stalled != "null" {
                return Err(Error::new(ErrorKind::InvalidRequest, format!("{topic} cannot be read completely: {stalled}")));
            }

            for each in json::parts(json::member(&page, "records")) {
                found.push(record(each)?);
            }
            if json::member(&page, "more") != "true" {
                let Some(warning) = json::text(json::member(&page, "warning")) else { return Ok(found) };
                if Instant::now() >= deadline {
                    return Err(Error::new(ErrorKind::TimedOut, format!("{topic} cannot be read completely: {warning}")));
                }
                pause = "&wait=50ms";
            }
            from = json::text(json::member(&page, "next")).unwrap_or_default();
        }
    }
}

fn exchange(node: &Node, method: &str, path: &str, body: Option<&str>) -> Result<String> {
    let response = node.request(None, method, path, body)?;
    let body = String::from_utf8_lossy(&response.body).into_owned();
    let kind = match response.status {
        200 => return Ok(body),
        408 => ErrorKind::TimedOut,
        _ => ErrorKind::InvalidRequest,
    };
    Err(Error::new(kind, json::text(json::member(&body, "error")).unwrap_or(body)))
}

impl Fault<'_> {
    /// Waits up to ten seconds until the rule has fired `count` times.
    pub fn wait(&self) -> Result<()> {
        self.broker.control("faults", &format!(r#"{{"id":{},"timeout_ms":10000}}"#, self.id)).map(drop)
    }

    /// Returns how often the rule has fired so far.
    pub fn fired(&self) -> Result<u64> {
        let response = self.broker.control("faults", &format!(r#"{{"id":{}}}"#, self.id))?;
        number(json::parts(json::member(&response, "faults")).first().unwrap_or(&"{}"), "fired")
    }

    /// Removes the rule. It then fails if that was a fault which never fired.
    pub fn clear(self) -> Result<()> {
        self.broker.control("clear", &format!(r#"{{"id":{}}}"#, self.id)).map(drop)
    }
}

fn number<T: FromStr>(object: &str, name: &str) -> Result<T> {
    json::member(object, name).parse().map_err(|_| Error::new(ErrorKind::InvalidRequest, format!("the response has no number {name}: {object}")))
}

fn encoded(text: &str) -> String {
    text.bytes().map(|byte| if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") }).collect()
}

fn record(object: &str) -> Result<StoredRecord> {
    let data = |text, base64| json::text(text).map(String::into_bytes).or_else(|| json::base64(base64));
    let header = |pair| match json::parts(pair)[..] {
        [name, value] => Some((json::text(name)?, data(value, json::member(value, "base64")))),
        _ => None,
    };

    Ok(StoredRecord {
        partition: number(object, "partition")?,
        offset: number(object, "offset")?,
        key: data(json::member(object, "key"), json::member(object, "key_base64")),
        value: data(json::member(object, "value"), json::member(object, "value_base64")),
        headers: json::parts(json::member(object, "headers")).into_iter().filter_map(header).collect(),
    })
}
