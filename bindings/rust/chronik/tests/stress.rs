//! Threads and executors share handles, and close, drop, forget and cancel at random, while some fork.
//!
//! Nothing may crash or hang, and every acknowledged write must be there afterwards. `CNK_TEST_SEED` and `CNK_TEST_ROUNDS` steer it.
//! A seed fixes each thread's choices, but not how the threads interleave.
mod common;

use chronik::testing::TempDir;
use chronik::*;
use common::*;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, Weak, mpsc};
use std::{mem, path::PathBuf, pin::Pin, ptr, thread, time::Duration};
use tokio::runtime::Runtime;

const THREADS: u64 = 5;
const STEPS: usize = 150;
const ROUND_PATIENCE: Duration = Duration::from_secs(150);

type Task = Pin<Box<dyn Future<Output = Result<()>> + Send>>;

struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        (self.0 >> 33) % limit
    }
}

/// A handle that any thread may use, replace or take away.
struct Place<T> {
    current: Mutex<Option<Arc<T>>>,
    /// A forgotten task holds its handles for ever, and then only a close frees their directory.
    all: Mutex<Vec<Weak<T>>>,
}

impl<T> Default for Place<T> {
    fn default() -> Self {
        Self { current: Mutex::default(), all: Mutex::default() }
    }
}

impl<T> Place<T> {
    fn get(&self) -> Result<Arc<T>> {
        self.current.lock().unwrap().clone().ok_or_else(|| Error::new(ErrorKind::NotFound, "the place is empty"))
    }

    fn replace(&self, new: Option<T>) -> Option<Arc<T>> {
        let new = new.map(Arc::new);
        self.all.lock().unwrap().extend(new.iter().map(Arc::downgrade));
        mem::replace(&mut *self.current.lock().unwrap(), new)
    }

    fn close_all(&self, close: impl Fn(&T) -> Result<()>) {
        self.all.lock().unwrap().iter().filter_map(Weak::upgrade).for_each(|handle| close(&handle).unwrap());
        self.replace(None);
    }

    fn get_or(&self, make: impl FnOnce() -> Result<T>) -> Result<Arc<T>> {
        self.get().or_else(|_| {
            self.replace(Some(make()?));
            self.get()
        })
    }

    /// Closes, drops, or closes and forgets the handle.
    fn end(&self, random: &mut Random, close: impl Fn(&T) -> Result<()>) {
        let Some(old) = self.replace(None) else { return };
        match random.below(3) {
            0 => {}
            1 => close(&old).unwrap(),
            _ => close(&old).map(|()| forget(old)).unwrap(),
        }
    }
}

/// Like `mem::forget`, but the leak checker still finds a pointer, so that it reports only the crate's own leaks.
fn forget<T>(value: T) {
    static FORGOTTEN: Mutex<Vec<usize>> = Mutex::new(Vec::new());
    FORGOTTEN.lock().unwrap().push(Box::into_raw(Box::new(value)) as usize);
}

#[derive(Default)]
struct Handles {
    node: Place<Node>,
    host: Place<Node>,
    consumers: [Place<Consumer<'static>>; 3],
    producer: Place<Producer<'static>>,
    machine: Place<Machine<Joined>>,
    wal: Place<Wal>,
    log: Place<Log>,
}

#[derive(Default)]
struct World {
    handles: Handles,
    batches: Mutex<Vec<Batch<'static>>>,
    memory: Memory,
    produced: Mutex<Vec<(i64, u64)>>,
    logged: Mutex<Vec<(i64, u64)>>,
    proposed: Mutex<Vec<u64>>,
    dir: PathBuf,
}

static SUCCESSES: [AtomicUsize; KINDS as usize] = [const { AtomicUsize::new(0) }; KINDS as usize];
const KINDS: u64 = 11;

impl World {
    fn node(&self) -> Result<Arc<Node>> {
        let options = [("group.initial.rebalance.delay.ms", "0"), ("calls.records.bytes", "200")];
        self.handles.node.get_or(|| builder(self.dir.join("node")).options(&options).on_event(drop).open())
    }

    /// The first has no group, the second has one, and the third is a worker.
    fn consumer(&self, which: usize) -> Result<Arc<Consumer<'static>>> {
        self.handles.consumers[which].get_or(|| {
            let options = [("max.poll.records", "2"), ("group.protocol", "share")];
            let consumer = self.node()?.consumer([None, Some("g"), Some("w")][which], &options[..which.max(1)])?;
            consumer.subscribe("t", if which == 2 { ANY_PARTITION } else { 0 }, START).map(|()| consumer)
        })
    }

    /// A shared node refuses machines, so they get a plain one.
    fn machine(&self) -> Result<Arc<Machine<Joined>>> {
        let open_host = || Node::builder(self.dir.join("host")).on_event(drop).open();
        let host = || if is_shared() { self.handles.host.get_or(open_host) } else { self.node() };
        self.handles.machine.get_or(|| host()?.machine("m", Joined::default(), 0, &[]))
    }

    fn wal(&self) -> Result<Arc<Wal>> {
        let mut options = WalOptions::default();
        options.file_bytes = 1_000_000;
        self.handles.wal.get_or(|| Wal::open(self.dir.join("wal"), &options))
    }

    fn log(&self) -> Result<Arc<Log>> {
        self.handles.log.get_or(|| {
            let log = self.wal()?.log(1)?;
            log.set_store(&Store::new(self.memory.clone())?, None).map(|()| log)
        })
    }

    async fn work(self: Arc<Self>, kind: u64, number: u64) -> Result<()> {
        let bytes = number.to_le_bytes();
        let (records, short) = ([bytes[..].into()], Duration::from_millis(number % 5));
        match kind {
            0 | 1 => {
                let node = self.node()?;
                let offset =
                    if kind == 0 { node.produce("t", ANY_PARTITION, &records) } else { node.produce_async("t", ANY_PARTITION, &records).await }?;
                self.produced.lock().unwrap().push((offset, number));
            }
            2 => {
                let batch = self.consumer(number as usize % 3)?.poll_async(Wait::For(short)).await?;
                self.batches.lock().unwrap().extend(batch);
            }
            3 => self.use_a_batch(number).await?,
            4 => self.consumer(1 + number as usize % 2)?.commit_async().await?,
            5 => {
                let producer = self.handles.producer.get_or(|| self.node()?.producer("p", None, &[]))?;
                if producer.send_async("sent", ANY_PARTITION, &records).await.is_err() {
                    producer.start_async().await?;
                }
                if number.is_multiple_of(2) { producer.commit_async(0) } else { producer.abort_async() }.await?;
            }
            6 => {
                self.machine()?.propose_async(&bytes).await?;
                self.proposed.lock().unwrap().push(number);
            }
            7 if number.is_multiple_of(2) => self.machine()?.read_async(|state| assert_eq!(state.0.len() % 8, 0)).await?,
            7 => drop(self.machine()?.snapshot_async().await?),
            8 => {
                let (log, wal) = (self.log()?, self.wal()?);
                let offset = log.append_async(&records).await?;
                wal.sync_async().await?;
                log.wait_async(offset, Some(short)).await?;
                self.logged.lock().unwrap().push((offset, number));
            }
            9 if number.is_multiple_of(4) => self.log()?.archive(END)?,
            9 => {
                let batch = self.log()?.read(START, 100)?;
                self.batches.lock().unwrap().push(batch);
            }
            _ if number.is_multiple_of(2) => drop(self.node()?.sql_parts("SELECT count(*) FROM t", &[])?.next_async().await.unwrap()?),
            _ => {
                let hits = self.node()?.search_async("t", "{}").await?.hits;
                self.batches.lock().unwrap().push(hits);
            }
        }
        SUCCESSES[kind as usize].fetch_add(1, Relaxed);
        Ok(())
    }

    /// The batch may come from any handle, open or closed.
    async fn use_a_batch(&self, number: u64) -> Result<()> {
        let Some(mut batch) = self.batches.lock().unwrap().pop() else { return Ok(()) };
        let Some(record) = batch.record()? else { return Ok(()) };
        assert_eq!(record.value.unwrap().len(), 8);
        let (offset, worker) = (record.offset, self.consumer(2)?);
        match number % 4 {
            0 => forget(batch),
            1 => worker.pass_on_async(&batch, offset, "out", &[Record::default()]).await?,
            2 => worker.ack(&batch, offset, Ack::Accept)?,
            _ => self.batches.lock().unwrap().push(batch),
        }
        Ok(())
    }

    fn end_one(&self, random: &mut Random) {
        let handles = &self.handles;
        match random.below(12) {
            0 => {
                handles.node.end(random, Node::close);
                handles.consumers.iter().for_each(|consumer| consumer.end(random, Consumer::close));
                handles.producer.end(random, Producer::close);
                handles.machine.end(random, Machine::close);
            }
            1 => handles.wal.end(random, Wal::close),
            2..4 => handles.log.end(random, Log::close),
            4 => handles.producer.end(random, Producer::close),
            5..7 => handles.machine.end(random, Machine::close),
            which => handles.consumers[which as usize % 3].end(random, Consumer::close),
        }
    }

    /// The child drops each handle, though its copy of the `Arc` counts the parent's threads.
    fn fork(&self) {
        fn try_and_drop<T, R>(handle: Result<Arc<T>>, call: impl Fn(&T) -> Result<R>, close: impl Fn(&T) -> Result<()>) {
            if let Ok(handle) = handle {
                assert_eq!((kind(call(&handle)), kind(close(&handle))), (Some(ErrorKind::Forked), Some(ErrorKind::Forked)));
                drop(unsafe { ptr::read(Arc::into_raw(handle)) });
            }
        }
        let Handles { node, consumers, producer, machine, wal, log, .. } = &self.handles;
        let (node, consumer, producer, machine, wal, log) = (node.get(), consumers[2].get(), producer.get(), machine.get(), wal.get(), log.get());
        let batch = self.batches.lock().unwrap().pop();
        in_child(|| {
            try_and_drop(node, Node::stats, Node::close);
            try_and_drop(consumer, |consumer| consumer.poll(Wait::Forever), Consumer::close);
            try_and_drop(producer, Producer::start, Producer::close);
            try_and_drop(machine, |machine| machine.peek(|_| ()), Machine::close);
            try_and_drop(wal, Wal::sync, Wal::close);
            try_and_drop(log, |log| log.wait(0, None), Log::close);
            batch.into_iter().for_each(|mut batch| while batch.record().unwrap().is_some() {});
        });
    }

    /// A thread waits without a limit, and only the close can end that.
    fn close_under_a_waiter(&self, random: &mut Random) -> Result<()> {
        let consumer = self.node()?.consumer(None, &[])?;
        consumer.subscribe("quiet", ANY_PARTITION, END)?;
        thread::scope(|scope| {
            scope.spawn(|| consumer.poll(Wait::Forever).unwrap_err());
            thread::sleep(Duration::from_micros(random.below(2000)));
            consumer.close()
        })
    }

    fn step(self: &Arc<Self>, random: &mut Random, runtimes: &[Runtime]) -> Result<()> {
        let mut task: Task = Box::pin(self.clone().work(random.below(KINDS), random.below(1 << 30)));
        let (runtime, pause) = (&runtimes[random.below(2) as usize], Duration::from_micros(random.below(3000)));
        match random.below(100) {
            0..4 => self.end_one(random),
            4 => self.fork(),
            5 => self.close_under_a_waiter(random)?,
            6 if poll_once(task.as_mut()).is_pending() => forget(task),
            6 => {}
            7..20 => drop(poll_once(task.as_mut())),
            20..30 => drop(runtime.block_on(async { tokio::time::timeout(pause, task).await })),
            30..40 => {
                let spawned = runtime.spawn(task);
                thread::sleep(pause);
                spawned.abort();
                assert!(!block_on(spawned).is_err_and(|error| error.is_panic()));
            }
            40..60 => block_on(runtime.spawn(task)).unwrap()?,
            60..70 => run_in_wakers(task)?,
            _ => block_on(task)?,
        }
        Ok(())
    }

    fn verify(&self) -> Result<()> {
        let (node, log) = (self.node()?, self.log()?);
        for &(offset, number) in self.produced.lock().unwrap().iter() {
            assert_eq!(node.fetch("t", 0, offset, Duration::ZERO)?.record()?.unwrap().value, Some(&number.to_le_bytes()[..]));
        }
        for &(offset, number) in self.logged.lock().unwrap().iter() {
            assert_eq!(log.read(offset, 1)?.record()?.unwrap().value, Some(&number.to_le_bytes()[..]));
        }
        let state = self.machine()?.read(|state| state.0.clone())?;
        assert!(self.proposed.lock().unwrap().iter().all(|number| state.chunks(8).any(|command| command == number.to_le_bytes())));
        Ok(())
    }

    fn close_all(&self) {
        let Handles { node, host, consumers, producer, machine, wal, log } = &self.handles;
        node.close_all(Node::close);
        host.close_all(Node::close);
        wal.close_all(Wal::close);
        consumers.iter().for_each(|consumer| consumer.close_all(Consumer::close));
        producer.close_all(Producer::close);
        machine.close_all(Machine::close);
        log.close_all(Log::close);
    }
}

fn round(seed: u64, runtimes: &[Runtime]) {
    let dir = TempDir::new().unwrap();
    let world = &Arc::new(World { dir: dir.path().into(), ..World::default() });
    world.node().unwrap();
    thread::scope(|scope| {
        for mut random in (0..THREADS).map(|thread| Random(seed << 8 | thread)) {
            scope.spawn(move || (0..STEPS).for_each(|_| assert_ne!(kind(world.step(&mut random, runtimes)), Some(ErrorKind::Internal))));
        }
    });
    world.close_all();
    world.verify().unwrap();
    world.close_all();
}

#[test]
fn stress() {
    let setting = |name, default| std::env::var(name).map_or(default, |value| value.parse().unwrap());
    let (first, rounds): (u64, u64) = (setting("CNK_TEST_SEED", 1), setting("CNK_TEST_ROUNDS", 3));
    let (progress, watched) = mpsc::channel();
    let runner = thread::spawn(move || {
        let runtimes = [1, 2].map(|threads| tokio::runtime::Builder::new_multi_thread().worker_threads(threads).enable_time().build().unwrap());
        for seed in first..first + rounds {
            println!("CNK_TEST_SEED={seed}");
            round(seed, &runtimes);
            progress.send(()).unwrap();
        }
    });
    for _ in 0..rounds {
        watched.recv_timeout(ROUND_PATIENCE).expect("the round has failed, or it hangs");
    }
    runner.join().unwrap();
    println!("successes: {SUCCESSES:?}");
    assert!(rounds < 3 || SUCCESSES.iter().all(|count| count.load(Relaxed) > 0), "some kind of work has never succeeded");
}
