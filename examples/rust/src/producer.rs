//! Each record exactly once: chronik/producer.h.
use crate::{c, check, given, name, Consumer, Node, Record, Result, Settings};
use std::{ffi::c_char, ffi::c_int, marker::PhantomData, ptr};

/// `start` has found no position; `commit` keeps the stored one.
pub const NO_POSITION: i64 = -1;
/// Makes `commit` delete the stored position.
pub const DELETE_POSITION: i64 = -2;
const ECONFLICT: c_int = -111;

#[repr(C)]
struct Handle {
    _private: [u8; 0],
}

extern "C" {
    fn chronik_produce_at_sync(
        node: *mut c::Node,
        topic: *const c_char,
        partition: i32,
        expected: i64,
        records: *const c::Record,
        count: usize,
        err: *mut c::Error,
        ret: *mut i64,
    ) -> c_int;
    fn chronik_producer_new(
        node: *mut c::Node,
        id: *const c_char,
        consumer: *mut c::Consumer,
        settings: *const *const c_char,
        err: *mut c::Error,
        ret: *mut *mut Handle,
    ) -> c_int;
    fn chronik_producer_free(producer: *mut Handle);
    fn chronik_producer_start_sync(producer: *mut Handle, err: *mut c::Error, ret: *mut i64) -> c_int;
    fn chronik_producer_send_sync(
        producer: *mut Handle,
        topic: *const c_char,
        partition: i32,
        records: *const c::Record,
        count: usize,
        err: *mut c::Error,
        ret: *mut i64,
    ) -> c_int;
    fn chronik_producer_commit_sync(producer: *mut Handle, position: i64, err: *mut c::Error) -> c_int;
    fn chronik_producer_abort_sync(producer: *mut Handle, err: *mut c::Error) -> c_int;
}

/// The outcome of `produce_at`, with the partition's end.
#[must_use]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Append {
    Stored { end: i64 },
    Conflict { end: i64 },
}

impl Node {
    /// Appends only if the first record gets the offset `expected`, so it may be repeated.
    pub fn produce_at(&self, topic: &str, partition: i32, expected: i64, records: &[Record<'_>]) -> Result<Append> {
        let ((records, _headers), topic, mut failure, mut end) = (given(records), name(topic)?, c::Error::default(), 0);
        // SAFETY: all pointers live until it returns; so they do below.
        match unsafe { chronik_produce_at_sync(self.0, topic.as_ptr(), partition, expected, records.as_ptr(), records.len(), &mut failure, &mut end) }
        {
            ECONFLICT => Ok(Append::Conflict { end }),
            code => check(code, &failure).map(|_| Append::Stored { end }),
        }
    }

    /// Call `start` next. With a consumer, each commit includes its offsets, and an abort moves it back.
    pub fn producer(&self, transactional_id: &str, consumer: Option<&Consumer<'_>>, options: &[(&str, &str)]) -> Result<Producer<'_>> {
        let (id, options, mut failure, mut producer) = (name(transactional_id)?, Settings::new(options)?, c::Error::default(), ptr::null_mut());
        let consumer = consumer.map_or(ptr::null_mut(), |c| c.0);
        let code = unsafe { chronik_producer_new(self.0, id.as_ptr(), consumer, options.1.as_ptr(), &mut failure, &mut producer) };
        check(code, &failure).map(|_| Producer(producer, PhantomData))
    }
}

/// Writes in transactions. chronik_producer.h(3) has the errors.
pub struct Producer<'node>(*mut Handle, PhantomData<&'node Node>);

// SAFETY: as for nodes. A call during a start, commit or abort gets EBUSY.
unsafe impl Send for Producer<'_> {}
unsafe impl Sync for Producer<'_> {}

impl Drop for Producer<'_> {
    /// Aborts an open transaction.
    fn drop(&mut self) {
        unsafe { chronik_producer_free(self.0) }
    }
}

impl Producer<'_> {
    /// Fences earlier producers with this id. Returns the last committed position, or `NO_POSITION`.
    pub fn start(&self) -> Result<i64> {
        let (mut failure, mut position) = (c::Error::default(), 0);
        check(unsafe { chronik_producer_start_sync(self.0, &mut failure, &mut position) }, &failure).map(|_| position)
    }

    /// As `Node::produce`, within the transaction. The first send begins it.
    pub fn send(&self, topic: &str, partition: i32, records: &[Record<'_>]) -> Result<i64> {
        let ((records, _headers), topic, mut failure, mut offset) = (given(records), name(topic)?, c::Error::default(), 0);
        let code =
            unsafe { chronik_producer_send_sync(self.0, topic.as_ptr(), partition, records.as_ptr(), records.len(), &mut failure, &mut offset) };
        check(code, &failure).map(|_| offset)
    }

    /// Stores the records with the position. After ETXNABORTABLE, abort. After ETIMEDOUT, commit again or start.
    pub fn commit(&self, position: i64) -> Result<()> {
        let mut failure = c::Error::default();
        check(unsafe { chronik_producer_commit_sync(self.0, position, &mut failure) }, &failure).map(|_| ())
    }

    /// Discards the transaction.
    pub fn abort(&self) -> Result<()> {
        let mut failure = c::Error::default();
        check(unsafe { chronik_producer_abort_sync(self.0, &mut failure) }, &failure).map(|_| ())
    }
}
