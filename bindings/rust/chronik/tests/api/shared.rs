use crate::common::Joined;
use crate::one;
use chronik::testing::TempDir;
use chronik::{ErrorKind::*, *};
use std::os::unix::process::ExitStatusExt;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::{env, path::Path, process};

const SIGKILL: i32 = 9;

unsafe extern "C" {
    safe fn kill(pid: u32, signal: i32) -> i32;
}

fn shared(dir: impl AsRef<Path>) -> Builder {
    Node::builder(dir).option("shared", true).option("group.initial.rebalance.delay.ms", 0).on_event(drop)
}

/// Returns when the next one serves. The error of a plain open has the pid.
fn kill_server(node: &Node, dir: &TempDir) {
    let busy = Node::builder(dir).open().unwrap_err().text;
    let pid = busy.split_once("(pid ").unwrap().1.split_once(')').unwrap().0;
    assert_eq!(kill(pid.parse().unwrap(), SIGKILL), 0);
    node.stats().unwrap();
}

#[test]
fn only_the_program_names_listeners() -> Result<()> {
    let dir = TempDir::new()?;
    let first = shared(&dir).options(&[("kafka.enable", "true"), ("kafka.port", "0"), ("bind.addr", "127.0.0.1")]).open()?;
    let second = shared(&dir).open()?;
    assert_eq!((second.address("kafka").unwrap(), second.address("http")), (first.address("kafka").unwrap(), None));
    Ok(())
}

#[test]
fn a_machine_is_refused_by_name() -> Result<()> {
    let dir = TempDir::new()?;
    let error = shared(&dir).open()?.machine("m", Joined::default(), 0, &[]).err().unwrap();
    assert!(error.kind() == Unsupported && error.text.contains("chronik_machine_new"));
    Ok(())
}

#[test]
fn loops_outlive_a_killed_server() -> Result<()> {
    let dir = TempDir::new()?;
    let node = shared(&dir).open()?;
    node.produce("t", ANY_PARTITION, &vec![Record::default(); 4])?;

    for group in [None, Some("g")] {
        let (consumer, mut got) = (node.consumer(group, &[])?, Vec::new());
        consumer.subscribe("t", ANY_PARTITION, START)?;
        while let Some(mut batch) = consumer.poll(Wait::UntilEnd)? {
            while let Some(record) = batch.record()? {
                got.push(record.offset);
                if got == [0, 1] {
                    kill_server(&node, &dir);
                }

                if group.is_some() {
                    consumer.commit()?;
                }
            }
        }
        assert_eq!(got, [0, 1, 2, 3]);
    }

    let (worker, mut got) = (node.worker("w", "t", &[])?, Vec::new());
    while let Some(mut batch) = worker.poll(Wait::UntilEnd)? {
        while let Some(job) = worker.next_job(&mut batch)? {
            got.push(job.record().offset);
            if got == [0] {
                kill_server(&node, &dir);
            }
            job.accept()?;
        }
    }
    assert_eq!(got, [0, 1, 2, 3]);
    Ok(())
}

#[test]
fn work_outlives_a_killed_worker_and_a_killed_server() -> Result<()> {
    let (options, stop, runs) = ([("share.redelivery.delay.ms", "0")], AtomicBool::new(false), AtomicUsize::new(0));
    if let Some(dir) = env::var_os("CNK_TEST_VICTIM") {
        return shared(dir).open()?.queue("q", &options)?.work(1, &stop, |_| process::exit(kill(process::id(), SIGKILL)));
    }

    let dir = TempDir::new()?;
    let node = shared(&dir).open()?;
    let queue = node.queue("q", &options)?;
    queue.enqueue(&one(b"job"))?;
    let mut victim = process::Command::new(env::current_exe().unwrap());
    victim.arg("work_outlives_a_killed_worker").env("CNK_TEST_VICTIM", dir.path());
    assert_eq!(victim.output().unwrap().status.signal(), Some(SIGKILL));

    queue.work(1, &stop, |_| {
        runs.fetch_add(1, SeqCst);
        kill_server(&node, &dir);
        stop.store(true, SeqCst);
        Ok(())
    })?;
    assert_eq!((runs.into_inner(), queue.counts()?), (1, QueueCounts::default()));
    Ok(())
}
