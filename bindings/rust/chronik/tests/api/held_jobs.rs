use chronik::{ANY_PARTITION, Wait};

#[test]
fn a_job_takes_its_answer() {
    let node = crate::broker(&[]).unwrap();
    node.produce("jobs", ANY_PARTITION, &[b"a", b"b", b"c"].map(|value| value[..].into())).unwrap();

    let (worker, mut seen) = (node.worker("workers", "jobs", &[]).unwrap(), Vec::new());
    while let Some(mut batch) = worker.poll(Wait::UntilEnd).unwrap() {
        while let Some(job) = worker.next_job(&mut batch).unwrap() {
            let record = job.record().clone();
            seen.push((record.offset, job.deliveries()));
            match (record.offset, job.deliveries()) {
                (0, _) => job.accept(),
                (1, 1) => job.release(None),
                (1, _) => job.pass_on("results", &[record]),
                _ => job.reject(),
            }
            .unwrap();
        }
    }
    seen.sort();
    assert_eq!(seen, [(0, 1), (1, 1), (1, 2), (2, 1)]);
}
