//! The crate's behaviour. All modules are one program, so that the library is linked once.
mod backups;
#[path = "../common/mod.rs"]
mod common;
mod controls;
mod dropped;
mod ends;
mod futures;
mod held_jobs;
mod links;
mod logs;
mod machines;
mod nodes;
mod queues;
mod records;
mod shared;
mod stores;
mod transactions;

use chronik::testing::Broker;
use chronik::{Batch, Record, Result};
use std::time::{Duration, Instant};

fn broker(options: &[(&str, &str)]) -> Result<Broker> {
    Broker::with_options(&[options, &[("shared", &common::is_shared().to_string())]].concat())
}

fn one(value: &[u8]) -> [Record<'_>; 1] {
    [value.into()]
}

fn offsets(mut batch: Batch<'_>) -> Vec<i64> {
    std::iter::from_fn(|| batch.record().unwrap().map(|record| record.offset)).collect()
}

fn until(mut condition: impl FnMut() -> bool) {
    let began = Instant::now();
    while !condition() {
        assert!(began.elapsed() < Duration::from_secs(40), "the condition has not come true");
        std::thread::sleep(Duration::from_millis(5));
    }
}
