//! Opens and closes nodes.
use crate::call::with_room;
use crate::error::{checked, output};
use crate::event::{Queue, RawEvent};
use crate::handle::Handle;
use crate::node_events::{EventThread, Handler, forward, warn_on_stderr};
use crate::produce::room;
use crate::text::{Config, Settings, Text, string, timeout_ms, with_lines};
use crate::transaction::Transactions;
use crate::{Call, Event, Result, Store, c};
use std::ffi::{c_int, c_void};
use std::os::fd::{IntoRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::{fmt, ptr, sync::Arc, time::Duration};

/// A broker with a data directory of its own. Threads and tasks share it by reference, or in an `Arc`.
///
/// Dropping it ends its calls at once; [`close`](Self::close) gives requests time to end. Either way no acknowledged record is lost,
/// and the open transactions of its producers are aborted.
/// Its consumers, producers and machines may outlive it. Their calls then fail with `Shutdown`.
pub struct Node {
    pub(crate) handle: Arc<Handle<c::chronik_node>>,
    pub(crate) transactions: Transactions,
    /// The broker runs in another process.
    pub(crate) is_shared: bool,
    events: EventThread,
}

/// The choices for a node, from [`Node::builder`].
///
/// ```
/// # let dir = chronik::testing::TempDir::new()?;
/// let node = chronik::Node::builder(&dir).option("num.partitions", 4).on_event(|event| println!("{event:?}")).open()?;
/// # Ok::<(), chronik::Error>(())
/// ```
#[must_use]
pub struct Builder {
    dir: PathBuf,
    options: Vec<(String, String)>,
    store: Option<Store>,
    handler: Handler,
}

impl Builder {
    /// Sets an option of chronik.toml(5). The node opens no port unless `kafka.enable` or `http.enable` is true, or it has peers.
    /// By default it listens on loopback. To admit other machines, see chronik-security(7).
    ///
    /// With `shared` set to true, any number of processes open the directory. That needs chronikd: see chronik-shared(7).
    pub fn option(mut self, name: &str, value: impl ToString) -> Self {
        self.options.push((name.into(), value.to_string()));
        self
    }

    /// Sets several options.
    pub fn options(self, options: &[(&str, &str)]) -> Self {
        options.iter().fold(self, |builder, (name, value)| builder.option(name, value))
    }

    /// Gives the node a store for old records, backups and the search index. The node knows it by the URL `host:`.
    pub fn store(mut self, store: &Store) -> Self {
        self.store = Some(store.clone());
        self
    }

    /// Takes the node's log and its other events. Without a handler, warnings and errors go to standard error.
    ///
    /// The handler has a thread of its own, and may block or call the node. If 4,096 lines wait, further ones are only counted.
    /// A panic loses that one event.
    pub fn on_event(mut self, handler: impl FnMut(Event) + Send + 'static) -> Self {
        self.handler = Box::new(handler);
        self
    }

    /// Opens the directory, and returns when the node is ready. A node of a cluster waits for a majority.
    ///
    /// `Busy`: another node has the directory. `InvalidArgument`: an option is wrong. `Corrupt`: see [`Node::fsck`].
    pub fn open(self) -> Result<Node> {
        let node = self.start()?;
        node.wait_ready(None).map(|()| node)
    }

    /// As [`open`](Self::open), but returns before the node is ready. Calls fail with `Busy` until [`Node::wait_ready`] succeeds.
    pub fn start(mut self) -> Result<Node> {
        let mut config = Config::new(&[])?;
        config.set("data.dir", Text::path(&self.dir)?)?;
        self.options.iter().try_for_each(|(name, value)| config.set(name, Text::new(value)?))?;

        let is_shared = is_shared(&config);
        if !is_shared {
            turn_listeners_off(&mut config)?;
        }

        let queue = Queue::new()?;
        let started = start(&config, &queue, self.store.as_ref());
        while started.is_err() && forward(&queue, 0, &mut self.handler) {}
        Ok(Node { handle: Arc::new(started?), transactions: Transactions::default(), is_shared, events: EventThread::start(queue, self.handler)? })
    }
}

fn is_shared(config: &Config) -> bool {
    let shared = unsafe { string(c::chronik_config_get(config.ptr(), c"shared".as_ptr())) };
    matches!(shared.trim().to_ascii_lowercase().as_str(), "true" | "attach")
}

/// Spares those that the program has named. A shared directory's server has this default itself, and keeps a listener that another
/// program has named.
fn turn_listeners_off(config: &mut Config) -> Result<()> {
    for name in ["kafka.enable", "http.enable"] {
        let option = Text::new(name)?;
        if unsafe { string(c::chronik_config_origin(config.ptr(), option.ptr())) } == "default" {
            config.set(name, Text::new("false")?)?;
        }
    }
    Ok(())
}

fn start(config: &Config, queue: &Queue, store: Option<&Store>) -> Result<Handle<c::chronik_node>> {
    let node = output(ptr::null_mut(), |error, node| unsafe { c::chronik_node_new(config.ptr(), queue.ptr(), error, node) })?;
    let handle = unsafe { Handle::new("node", node, c::chronik_node_free) };
    if let Some(store) = store {
        checked(|error| unsafe { c::chronik_node_store_set(node, store.ptr(), error) })?;
    }
    checked(|error| unsafe { c::chronik_node_start(node, error) })?;
    Ok(handle)
}

impl Node {
    /// Opens a directory, which is made if it is missing. This is [`builder`](Self::builder), with these options, and [`Builder::open`].
    pub fn open(dir: &str, options: &[(&str, &str)]) -> Result<Self> {
        Self::open_path(dir, options)
    }

    /// As [`open`](Self::open), for a `Path` or a `PathBuf`.
    pub fn open_path(dir: impl AsRef<Path>, options: &[(&str, &str)]) -> Result<Self> {
        Self::builder(dir).options(options).open()
    }

    /// Begins the choices for a node in this directory.
    pub fn builder(dir: impl AsRef<Path>) -> Builder {
        Builder { dir: dir.as_ref().into(), options: Vec::new(), store: None, handler: Box::new(warn_on_stderr) }
    }

    /// Waits until the node is ready, or says why it never will be. `None` waits without a limit.
    pub fn wait_ready(&self, timeout: Option<Duration>) -> Result<()> {
        let timeout_ms = timeout_ms(timeout)?;
        self.handle.with(|node| checked(|error| unsafe { c::chronik_node_wait_ready(node, timeout_ms, error) })).map(drop)
    }

    /// Returns the address of the listener "kafka", "http" or "metrics", such as "127.0.0.1:9092". `None`: the node does not listen there.
    pub fn address(&self, listener: &str) -> Option<String> {
        let listener = Text::new(listener).ok()?;
        let address = self.handle.with(|node| Ok(unsafe { string(c::chronik_node_address(node, listener.ptr())) }));
        address.ok().filter(|address| !address.is_empty())
    }

    /// Serves the Kafka client at a connected stream socket, such as a `UnixStream`. chronik_kafka.h(3) lists the settings.
    pub fn serve(&self, socket: impl Into<OwnedFd>, settings: &[(&str, &str)]) -> Result<()> {
        let (socket, settings) = (socket.into(), Settings::new(settings)?);
        self.handle.with(|node| checked(|error| unsafe { c::chronik_node_serve(node, socket.into_raw_fd(), settings.ptr(), error) })).map(drop)
    }

    /// Stops the node, and gives up its directory and ports. Any thread may call it, also twice.
    ///
    /// Polls that wait end at once, and other requests have `shutdown.timeout.ms`. With an object store it makes a last backup.
    /// `Storage`: the store lacks that backup. Any other error says why data may not have been synced.
    pub fn close(&self) -> Result<()> {
        self.handle.check()?;
        self.transactions.close();
        let stop = |node| unsafe {
            c::chronik_node_stop(node, -1);
            Ok(c::chronik_node_wait_stopped(node, -1))
        };
        let _ = self.handle.with(stop);
        let closed = self.handle.close_with(|node| checked(|error| unsafe { c::chronik_node_close(node, error) }).map(drop));
        self.events.wait();
        closed
    }

    /// Checks every checksum of a directory that no node uses, and reports each finding. It changes nothing; `chronikd fsck` repairs.
    pub fn fsck(dir: impl AsRef<Path>, finding: impl FnMut(&str)) -> Result<()> {
        let dir = Text::path(dir.as_ref())?;
        with_lines(finding, |line, arg, error| unsafe { c::chronik_fsck(dir.ptr(), 0, line, arg, error) })
    }
}

impl Node {
    /// Makes a call that waits for room among the node's calls. `start` gets the arguments, which are kept meanwhile.
    pub(crate) fn call<A: Send + Sync + 'static, T: Send + 'static>(
        &self,
        finish: fn(RawEvent) -> Result<T>,
        arguments: Result<A>,
        start: impl Fn(&A, *mut c::chronik_node, *mut c::chronik_queue, *mut c_void) -> c_int + Send + Sync + 'static,
    ) -> Call<T> {
        let node = self.handle.clone();
        Call::of_steps(async move {
            let arguments = arguments?;
            call_with_room(&node, finish, |node, queue, opaque| start(&arguments, node, queue, opaque)).await
        })
    }
}

pub(crate) async fn call_with_room<T: Send + 'static>(
    node: &Handle<c::chronik_node>,
    finish: fn(RawEvent) -> Result<T>,
    start: impl Fn(*mut c::chronik_node, *mut c::chronik_queue, *mut c_void) -> c_int,
) -> Result<T> {
    with_room(|| Call::new(finish, |reply| node.start(reply, &start)).started(), || room(node, c::CHRONIK_ROOM_CALLS)).await?.await
}

impl Drop for Node {
    fn drop(&mut self) {
        if self.handle.check().is_ok() {
            self.transactions.close();
        }
        if self.handle.close().is_ok() {
            self.events.wait();
        }
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node").field("kafka", &self.address("kafka")).finish_non_exhaustive()
    }
}
