//! Does the work of tests/bench/steps/steps.h, and prints the same lines.
//!
//!     cargo run --release --example steps -- FEATURE EMPTY-DIRECTORY INPUT
use chronik::{Batch, NO_POSITION, Node, Record, Result, START, State, Value, Wait, Wal, WalOptions};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const ROUNDS: usize = 4;
const FEW: usize = 100;
const PICKS: usize = 2000;
const BATCH: usize = 1000;
const FIRST_N: usize = 1_000_000;
const PAGE: usize = 100;

#[derive(Clone, Copy)]
struct Input(&'static [Record<'static>]);

fn main() -> std::result::Result<(), Box<dyn std::error::Error>> {
    let [_, feature, dir, path] = &std::env::args().collect::<Vec<_>>()[..] else { return Err("usage: steps FEATURE EMPTY-DIRECTORY INPUT".into()) };
    let pairs = std::fs::read_to_string(path)?.leak().lines().filter_map(|line| line.split_once(' '));
    let input = Input(pairs.map(|(key, value)| Record { key: Some(key.as_bytes()), ..value.as_bytes().into() }).collect::<Vec<_>>().leak());
    std::env::set_current_dir(dir)?;
    let node = if ["wal", "log"].contains(&feature.as_str()) { None } else { Some(Node::open("node", &[])?) };

    for name in (0..ROUNDS).map(|round| format!("t{round}")) {
        match (feature.as_str(), &node) {
            ("wal", _) => input.wal(&name)?,
            ("log", _) => input.log(&name)?,
            ("topic", Some(node)) => input.topic(node, &name)?,
            ("queue", Some(node)) => input.queue(node, &name, &[])?,
            ("ordered", Some(node)) => input.queue(node, &name, &[("share.order", "key")])?,
            ("schedule", Some(node)) => input.schedule(node, &name)?,
            ("machine", Some(node)) => input.machine(node, &name)?,
            _ => return Err("there is no such feature".into()),
        }
    }
    Ok(())
}

fn timed(step: &str, operations: usize, work: impl FnOnce() -> Result<()>) -> Result<()> {
    unsafe extern "C" {
        safe fn clock() -> std::ffi::c_long;
    }
    let cpu_us = clock();
    work()?;
    println!("{step} {operations} {:.6}", (clock() - cpu_us) as f64 / 1e6);
    Ok(())
}

fn repeat(step: &str, times: usize, work: impl FnMut(usize) -> Result<()>) -> Result<()> {
    timed(step, times, || (0..times).try_for_each(work))
}

impl Input {
    fn pick(self, i: usize) -> usize {
        (i + 1) * 7919 % self.0.len()
    }

    fn value(self, i: usize) -> &'static [u8] {
        self.0[i].value.unwrap()
    }

    fn check(self, i: usize, value: &[u8]) -> Result<()> {
        assert!(value == self.value(i), "a record differs");
        Ok(())
    }

    fn check_any(self, value: &[u8]) -> Result<()> {
        self.check(String::from_utf8_lossy(&value[5..12]).parse::<usize>().unwrap() - FIRST_N, value)
    }

    /// `read` gives the batch that begins with this record.
    fn check_all(self, mut read: impl FnMut(usize) -> Result<Batch<'static>>) -> Result<()> {
        let mut next = 0;
        while next < self.0.len() {
            let mut batch = read(next)?;
            while let Some(record) = batch.record()? {
                self.check(next, record.value.unwrap())?;
                next += 1;
            }
        }
        Ok(())
    }

    fn wal(self, name: &str) -> Result<()> {
        let (wal, count) = (Wal::open(name, &WalOptions::default())?, self.0.len());
        let read = |i| self.check(i, &wal.read(1, i as u64 + 1)?);
        wal.create_stream(1)?;

        timed("append", count, || (0..count).try_for_each(|i| wal.append(1, self.value(i)).map(drop)).and_then(|()| wal.sync()))?;
        repeat("read", count, read)?;
        repeat("pick", PICKS, |i| read(self.pick(i)))?;
        repeat("truncate", FEW, |i| wal.truncate(1, (count - i - 1) as u64))?;
        wal.close()
    }

    fn log(self, name: &str) -> Result<()> {
        let (wal, count) = (Wal::open(name, &WalOptions::default())?, self.0.len());
        let log = wal.log(1)?;

        timed("append", count, || self.0.chunks(1).try_for_each(|one| log.append(one).map(drop)).and_then(|()| wal.sync()))?;
        timed("read", count, || self.check_all(|next| log.read(next as i64, 1 << 20)))?;
        wal.close()
    }

    fn topic(self, node: &Node, name: &str) -> Result<()> {
        let (producer, count) = (node.producer(name, None, &[])?, self.0.len());
        node.create_topic(name, 1, &[])?;
        producer.start()?;

        timed("produce", count, || self.0.chunks(BATCH).try_for_each(|batch| node.produce(name, 0, batch).map(drop)))?;
        timed("consume", count, || {
            let consumer = node.consumer(None, &[])?;
            consumer.subscribe(name, 0, START)?;
            self.check_all(|_| Ok(consumer.poll(Wait::For(Duration::from_secs(30)))?.expect("records are missing")))
        })?;

        repeat("constant", FEW, |_| node.sql("SELECT 1", &[]).map(|found| assert_eq!(found.rows, [[Value::Integer(1)]])))?;
        repeat("record", FEW, |i| {
            let found = node.sql(&format!("SELECT _value FROM {name} WHERE _offset = $1"), &[Value::Integer(self.pick(i) as i64)])?;
            let Value::Text(value) = &found.rows[0][0] else { panic!("the value is no text") };
            self.check(self.pick(i), value.as_bytes())
        })?;
        timed("search", count, || {
            let mut found = node.search(name, &(FIRST_N + self.pick(0)).to_string())?;
            self.check(self.pick(0), found.hits.record()?.expect("the search has no hit").value.unwrap())
        })?;

        repeat("commit", FEW, |i| node.produce(name, 0, &self.0[i..=i]).map(|offset| assert_eq!(offset as usize, count + i)))?;
        repeat("transaction", FEW, |i| producer.send(name, 0, &self.0[i..=i]).and_then(|_| producer.commit(NO_POSITION)))
    }

    fn queue(self, node: &Node, name: &str, options: &[(&str, &str)]) -> Result<()> {
        let (queue, stop, finished) = (node.queue(name, options)?, AtomicBool::new(false), AtomicUsize::new(0));

        timed("enqueue", self.0.len(), || self.0.chunks(BATCH).try_for_each(|batch| queue.enqueue(batch).map(drop)))?;
        repeat("add", FEW, |i| queue.enqueue(&self.0[i..=i]).map(drop))?;
        timed("work", FEW, || {
            queue.work(1, &stop, |job| {
                self.check_any(job.value.unwrap())?;
                stop.store(finished.fetch_add(1, Relaxed) + 1 >= FEW, Relaxed);
                Ok(())
            })
        })
    }

    fn schedule(self, node: &Node, name: &str) -> Result<()> {
        let (queue, due) = (node.queue(name, &[])?, SystemTime::now() + Duration::from_secs(86400));
        let id = |i| std::str::from_utf8(self.0[self.pick(i)].key.unwrap()).unwrap();
        let schedule = |i| queue.schedule(due, Some(id(i)), &self.value(self.pick(i)).into());
        let time_ms = Some(due.duration_since(UNIX_EPOCH).unwrap().as_millis() as i64);
        schedule(0)?;
        for batch in self.0.chunks(BATCH) {
            node.produce(&format!("{name}.scheduled"), 0, &batch.iter().map(|r| Record { time_ms, ..r.clone() }).collect::<Vec<_>>())?;
        }
        assert_eq!(queue.count_scheduled()?, self.0.len() as i64);

        repeat("schedule", FEW, schedule)?;
        repeat("find", FEW, |i| self.check(self.pick(i), &queue.find_scheduled(id(i))?.and_then(|job| job.value).expect("a job is not found")))?;
        timed("list", self.0.len(), || {
            let (mut after, mut listed) = (None, 0);
            while listed < self.0.len() {
                assert!(listed == 0 || after.is_some(), "jobs are missing");
                let page = queue.list_scheduled(after.as_deref(), PAGE)?;
                page.jobs.iter().try_for_each(|job| self.check_any(job.value.as_ref().unwrap()))?;
                (after, listed) = (page.next, listed + page.jobs.len());
            }
            Ok(())
        })?;
        repeat("cancel", FEW, |i| queue.unschedule(id(i)).map(|has_waited| assert!(has_waited)))
    }

    fn machine(self, node: &Node, name: &str) -> Result<()> {
        let (machine, mut under_way) = (node.machine(name, Applied(self, 0), 0, &[])?, VecDeque::new());
        machine.read(|_| ())?;

        timed("propose", self.0.len(), || {
            for i in 0..self.0.len() {
                under_way.push_back(machine.try_propose(self.value(i))?);
                if under_way.len() == BATCH {
                    under_way.pop_front().unwrap().wait()?;
                }
            }
            under_way.into_iter().try_for_each(|call| call.wait().map(drop))
        })?;
        machine.read(|applied| assert_eq!(applied.1, self.0.len()))
    }
}

struct Applied(Input, usize);

impl State for Applied {
    fn apply(&mut self, _: i64, command: &[u8]) {
        assert!(command == self.0.value(self.1), "a command differs");
        self.1 += 1;
    }

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(&mut self, _: i64, _: &[u8]) -> Result<()> {
        Ok(())
    }
}
