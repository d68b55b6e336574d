//! A real broker for the tests of a Kafka application, in the test's own process.
//!
//! ```
//! let broker = chronik::testing::Broker::start()?;
//! // Give this address to any Kafka client.
//! assert!(broker.bootstrap_servers().starts_with("127.0.0.1:"));
//! // The broker is also a node, so the test can prepare and inspect its topics.
//! broker.create_topic("orders", 3, &[])?;
//! # Ok::<(), chronik::Error>(())
//! ```
mod controls;
mod json;

pub use controls::{Fault, FaultReport, StoredRecord, Until};

use crate::error::of_io;
use crate::handle::{Process, lock};
use crate::{ErrorKind, Event, Node, Result};
use std::hash::{BuildHasher, RandomState};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::{env, fmt, fs, ops::Deref, thread};

const DEFAULTS: [(&str, &str); 8] = [
    // This also makes 127.0.0.1 the default of bind.addr, even if the test turns the controls off.
    ("test.controls", "auto"),
    ("kafka.enable", "true"),
    ("kafka.port", "0"),
    ("http.port", "0"),
    ("group.initial.rebalance.delay.ms", "0"),
    // test.controls would lower these to 3. Tests that read the internal topics rely on the usual number.
    ("offsets.topic.num.partitions", "50"),
    ("transaction.state.log.num.partitions", "50"),
    ("share.coordinator.state.topic.num.partitions", "50"),
];

/// A node without data that listens on 127.0.0.1, at free ports. Groups form without the initial delay.
///
/// Dropping it stops it, and deletes its data. If the test has panicked, the broker's log and the seed of chaos go to the
/// test's output. With the option `listeners`, [`Node::address`] gives the address for each name.
#[derive(Debug)]
pub struct Broker {
    node: Node,
    options: Vec<(String, String)>,
    log: Arc<Mutex<String>>,
    admin_key: String,
    injected: Mutex<controls::Injected>,
    /// It is dropped after the node.
    dir: TempDir,
}

impl Broker {
    /// Starts a broker, and returns when it serves.
    pub fn start() -> Result<Self> {
        Self::with_options(&[])
    }

    /// Starts a broker with options of chronik.toml(5), such as `("num.partitions", "4")`. Kafka's options that Chronik lacks are only logged.
    pub fn with_options(options: &[(&str, &str)]) -> Result<Self> {
        let (dir, log, admin_key) = (TempDir::new()?, Arc::default(), random_text() + &random_text());
        let http = [("http.enable", "true"), ("admin.api.key", &admin_key)];
        let options = DEFAULTS.iter().chain(http.iter().filter(|_| cfg!(feature = "http"))).chain(options);
        let mut options: Vec<_> = options.map(|&(name, value)| (name.into(), value.into())).collect();

        options.insert(0, ("schema.registry.port".into(), "0".into()));
        let node = match open(&dir, &options, &log) {
            // The library may be built without a registry.
            Err(error) if error.kind() == ErrorKind::Unsupported => {
                options.remove(0);
                open(&dir, &options, &log)?
            }
            opened => opened?,
        };
        Ok(Self { node, options, log, admin_key, injected: Mutex::default(), dir })
    }

    /// Returns the address for Kafka clients.
    pub fn bootstrap_servers(&self) -> String {
        self.node.address("kafka").unwrap_or_default()
    }

    /// Returns the URL for search, SQL and administration. `None`: the feature `http` is off.
    pub fn http_url(&self) -> Option<String> {
        self.node.address("http").map(|address| format!("http://{address}"))
    }

    /// Returns the URL of the schema registry. It needs no credentials, unless the broker has users or ACLs. `None`: the library has none.
    pub fn schema_registry_url(&self) -> Option<String> {
        self.node.address("registry").map(|address| format!("http://{address}"))
    }

    /// Returns the key that HTTP requests show.
    pub fn admin_key(&self) -> &str {
        &self.admin_key
    }

    /// Returns the broker's log so far.
    pub fn log(&self) -> String {
        if self.dir.process.is_forked() {
            return String::new();
        }
        lock(&self.log).clone()
    }

    /// Stops the broker in order, and starts it again with the same data and addresses.
    pub fn restart(&mut self) -> Result<()> {
        for (listener, option) in [("kafka", "kafka.port"), ("http", "http.port"), ("registry", "schema.registry.port")] {
            self.options.extend(self.port(listener).map(|port| (option.into(), port)));
        }

        if let Some((_, list)) = self.options.iter().rfind(|(name, _)| name == "listeners") {
            let bound: Vec<_> = list.split(',').map(|entry| self.with_bound_port(entry.trim()).unwrap_or(entry.into())).collect();
            self.options.push(("listeners".into(), bound.join(",")));
        }

        self.node.close()?;
        self.node = open(&self.dir, &self.options, &self.log)?;
        Ok(())
    }

    fn port(&self, listener: &str) -> Option<String> {
        Some(self.node.address(listener)?.rsplit_once(':')?.1.into())
    }

    /// Takes an entry of the option `listeners`.
    fn with_bound_port(&self, entry: &str) -> Option<String> {
        let name = entry.split_once(':')?.0.to_uppercase();
        Some(format!("{}:{}", entry.strip_suffix(":0")?, self.port(&name)?))
    }
}

fn open(dir: &TempDir, options: &[(String, String)], log: &Arc<Mutex<String>>) -> Result<Node> {
    let log = log.clone();
    let keep = move |event| {
        if let Event::Log { level, text, .. } = event {
            lock(&log).push_str(&format!("{level:?}: {text}\n"));
        }
    };
    options.iter().fold(Node::builder(dir), |builder, (name, value)| builder.option(name, value)).on_event(keep).open()
}

impl Deref for Broker {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        if self.dir.process.is_forked() {
            return;
        }

        let unfired = if thread::panicking() { None } else { self.verify().err() };
        if thread::panicking() || unfired.is_some() {
            eprintln!("The broker's log:\n{}", self.log());
            if let Some(seed) = lock(&self.injected).seed {
                eprintln!("The seed of chaos: {seed}");
            }
        }

        if let Some(error) = unfired {
            panic!("{error}");
        }
    }
}

/// A new, empty directory for a node, a WAL or a store. Dropping it deletes it with its contents, except in a forked child.
pub struct TempDir {
    path: PathBuf,
    process: Process,
}

impl TempDir {
    /// Makes a directory below the system's temporary one.
    pub fn new() -> Result<Self> {
        let path = env::temp_dir().join(format!("chronik-{}", random_text()));
        fs::DirBuilder::new().mode(0o700).create(&path).map_err(|error| of_io(&format!("make {}", path.display()), error))?;
        Ok(Self { path, process: Process::current() })
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl AsRef<Path> for TempDir {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}

impl Drop for TempDir {
    fn drop(&mut self) {
        if !self.process.is_forked() {
            let _ = fs::remove_dir_all(&self.path);
        }
    }
}

impl fmt::Debug for TempDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}

/// A forked child has its parent's keys, so the process is a part of the hash.
fn random_text() -> String {
    format!("{:016x}", RandomState::new().hash_one(std::process::id()))
}
