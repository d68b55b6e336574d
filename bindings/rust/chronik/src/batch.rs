//! Records that were read.
use crate::event::RawEvent;
use crate::text::borrowed;
use crate::{Error, Partition, Record, Result, c};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fmt, marker::PhantomData, ptr};

/// The records of one poll, fetch, read or search. They are read in place, without a copy.
///
/// A batch stays readable after its consumer and its node are closed, so the lifetime is always `'static`.
pub struct Batch<'a> {
    /// It looks into the event when it is dropped, so it comes first.
    unfinished: Option<Unfinished>,
    pub(crate) event: RawEvent,
    /// It points into the event until the next call of `record`.
    last: c::chronik_record,
    rebalance: Option<Rebalance>,
    _lifetime: PhantomData<&'a ()>,
}

// SAFETY: `last` points into the event, which any thread may have, and only `&mut self` changes either.
unsafe impl Send for Batch<'_> {}
unsafe impl Sync for Batch<'_> {}

/// A change of the partitions that a consumer has from its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rebalance {
    /// The consumer has got these partitions. A seek may now set where they begin.
    Assigned(Vec<Partition>),
    /// The consumer loses these partitions at its next poll, so finish and commit first.
    /// In a shared directory they may be lost already, and then that commit fails with `UnknownMember`.
    Revoked(Vec<Partition>),
}

impl Batch<'_> {
    pub(crate) fn new(mut event: RawEvent) -> Self {
        let rebalance = match event.kind() {
            c::CHRONIK_EVENT_ASSIGNED => Some(Rebalance::Assigned(event.partitions())),
            c::CHRONIK_EVENT_REVOKED => Some(Rebalance::Revoked(event.partitions())),
            _ => None,
        };
        Self { event, last: c::CHRONIK_RECORD_INIT, rebalance, unfinished: None, _lifetime: PhantomData }
    }

    /// Sets the flag if the batch is dropped with records left.
    pub(crate) fn watched(mut self, flag: &Arc<AtomicBool>) -> Self {
        if self.rebalance.is_none() {
            let taken = unsafe { c::chronik_event_offset(self.event.ptr()) };
            self.unfinished = Some(Unfinished { event: self.event.ptr(), flag: flag.clone(), taken, end: self.next_offset() });
        }
        self
    }

    /// Takes the next record, and lends it until the next call. `None`: there are no more.
    ///
    /// After `CorruptMessage`, `UnsupportedCodec` or `DecompressionBomb`, the next call goes on behind the records that cannot be read.
    #[inline]
    pub fn record(&mut self) -> Result<Option<Record<'_>>> {
        Ok(self.advance()?.then(|| self.current()))
    }

    /// Returns false if there are no more records.
    #[inline]
    pub(crate) fn advance(&mut self) -> Result<bool> {
        let code = unsafe { c::chronik_event_record(self.event.ptr(), &mut self.last) };
        if let Some(unfinished) = self.unfinished.as_mut().filter(|_| code >= 0) {
            unfinished.taken = if code == 0 { unfinished.end } else { self.last.offset + 1 };
        }
        if code != 1 {
            self.last = c::CHRONIK_RECORD_INIT;
            return if code == 0 { Ok(false) } else { Err(Error::of_code(code, String::new())) };
        }
        Ok(true)
    }

    #[inline]
    pub(crate) fn current(&self) -> Record<'_> {
        // SAFETY: the bytes stay until the next call, and the record's borrow of `self` ends before that.
        unsafe { record_of(&self.last) }
    }

    /// Returns the names of the last record's headers, byte for byte.
    pub fn header_names(&self) -> Vec<&[u8]> {
        unsafe { headers_of(&self.last) }.map(|(name, _)| name).collect()
    }

    /// Returns the topic. In the hits of a search, it is that of the last record.
    pub fn topic(&self) -> String {
        self.event.partition().topic
    }

    /// Returns the partition. In the hits of a search, it is that of the last record.
    pub fn partition(&self) -> i32 {
        unsafe { c::chronik_event_partition(self.event.ptr()) }
    }

    /// Returns the offset at which the next fetch or read goes on.
    pub fn next_offset(&self) -> i64 {
        unsafe { c::chronik_event_next_offset(self.event.ptr()) }
    }

    /// Returns the offset after the partition's newest record, or -1 if it is not known.
    pub fn end_offset(&self) -> i64 {
        unsafe { c::chronik_event_end_offset(self.event.ptr()) }
    }

    /// Returns the change of the consumer's partitions that this batch announces. Such a batch has no records.
    pub fn rebalance(&self) -> Option<&Rebalance> {
        self.rebalance.as_ref()
    }
}

/// # Safety
/// The record's bytes live as long as the borrow.
#[inline]
pub(crate) unsafe fn record_of(found: &c::chronik_record) -> Record<'_> {
    let (key, value) = unsafe { (borrowed(found.key.cast(), found.key_len), borrowed(found.value.cast(), found.value_len)) };
    let named = |(name, value)| (std::str::from_utf8(name).unwrap_or("?"), value);
    let headers = if found.header_count == 0 { Vec::new() } else { unsafe { headers_of(found) }.map(named).collect() };
    Record { key, value, headers, time_ms: Some(found.timestamp_ms), offset: found.offset }
}

/// # Safety
/// As for `record_of`.
unsafe fn headers_of(found: &c::chronik_record) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
    let headers = unsafe { borrowed(found.headers, found.header_count) }.unwrap_or_default();
    headers.iter().map(|h| unsafe { (borrowed(h.name.cast(), h.name_len).unwrap_or_default(), borrowed(h.value.cast(), h.value_len)) })
}

/// Sets a flag when its batch is dropped before the last record was taken.
struct Unfinished {
    event: *mut c::chronik_event,
    flag: Arc<AtomicBool>,
    taken: i64,
    end: i64,
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        // The offsets that are left may have no record, such as a transaction's marker. A copy without room fails if they have one.
        let mut copy = ptr::null_mut();
        if self.taken < self.end && unsafe { c::chronik_event_peek(self.event, self.taken, 0, &mut copy) } != 0 {
            self.flag.store(true, Ordering::SeqCst);
        }
        unsafe { c::chronik_peek_free(copy) }
    }
}

impl fmt::Debug for Batch<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Batch").field(&self.event.partition()).finish()
    }
}
