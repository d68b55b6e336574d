//! Records, offsets, and the form in which C takes records.
use crate::{Error, Result, c};
use std::ffi::c_void;
use std::{cell::Cell, marker::PhantomData, mem, ptr};

/// In place of a partition: the one of each record's key, or all partitions.
pub const ANY_PARTITION: i32 = -1;
/// In place of an offset: after the newest record. A consumer finds it at its first poll, and skips the records that come before that.
pub const END: i64 = c::CHRONIK_OFFSET_END;
/// In place of an offset: the oldest record.
pub const START: i64 = c::CHRONIK_OFFSET_START;

/// In place of an offset: the first record of this Unix time or later, or the end if there is none.
pub const fn since(time_ms: i64) -> i64 {
    // No record is older than 1970, and the largest times would come out as `START` and `END`.
    const LATEST_MS: i64 = (1 << 62) - 1;
    match time_ms {
        ..0 => i64::MIN,
        0..LATEST_MS => i64::MIN + time_ms,
        _ => i64::MIN + LATEST_MS,
    }
}

/// A record to write, or one that was read. A record that was read borrows from its [`Batch`](crate::Batch).
///
/// ```
/// let plain: chronik::Record = b"value"[..].into();
/// let keyed = chronik::Record { key: Some(b"key"), ..plain };
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record<'a> {
    /// The key; `None` is Kafka's null.
    pub key: Option<&'a [u8]>,
    /// The value; `None` is Kafka's null.
    pub value: Option<&'a [u8]>,
    /// Names and values. A name that is not UTF-8 reads as "?"; [`Batch::header_names`](crate::Batch::header_names) has its bytes.
    pub headers: Vec<(&'a str, Option<&'a [u8]>)>,
    /// The Unix time. When the record is written, `None` means now, and a time before 1970 is an error.
    /// A Kafka client may store a record without a time. That reads as `Some(-1)`, and is written like `None`.
    pub time_ms: Option<i64>,
    /// The offset at which the record was read. A write ignores it.
    pub offset: i64,
}

impl<'a> From<&'a [u8]> for Record<'a> {
    #[inline]
    fn from(value: &'a [u8]) -> Self {
        Self { value: Some(value), ..Self::default() }
    }
}

/// The largest array that a thread keeps for its next write.
const SPARE_RECORDS_MAX: usize = 4096;

thread_local! {
    /// Without it, malloc gives the array's pages back after each batch, and the page faults cost a fifth of a write.
    static SPARE: Cell<Vec<c::chronik_record>> = const { Cell::new(Vec::new()) };
}

/// Records for C. They point into the program's records, and into `_headers`.
pub(crate) struct Records<'a> {
    records: Vec<c::chronik_record>,
    _headers: Vec<c::chronik_header>,
    _given: PhantomData<&'a [u8]>,
}

impl<'a> Records<'a> {
    pub fn new(given: &[Record<'a>]) -> Result<Self> {
        if let Some(time_ms) = given.iter().find_map(|record| record.time_ms.filter(|&time_ms| time_ms < -1)) {
            return Err(Error::invalid(format!("a record's time, {time_ms} ms, is before 1970. Put such a time into the value or a header")));
        }
        let headers: Vec<_> = given.iter().flat_map(|record| &record.headers).map(header).collect();
        let mut rest = &headers[..];
        let convert = |record: &Record<'_>| {
            let ((key, key_len), (value, value_len)) = (parts(record.key), parts(record.value));
            let own;
            (own, rest) = rest.split_at(record.headers.len());
            let (timestamp_ms, headers, header_count) = (record.time_ms.unwrap_or(-1), own.as_ptr(), own.len());
            c::chronik_record { timestamp_ms, key, key_len, value, value_len, headers, header_count, ..c::CHRONIK_RECORD_INIT }
        };
        let mut records = SPARE.try_with(Cell::take).unwrap_or_default();
        records.extend(given.iter().map(convert));
        Ok(Self { records, _headers: headers, _given: PhantomData })
    }

    pub fn ptr(&self) -> *const c::chronik_record {
        self.records.as_ptr()
    }

    pub fn len(&self) -> usize {
        self.records.len()
    }
}

impl Drop for Records<'_> {
    fn drop(&mut self) {
        if self.records.capacity() <= SPARE_RECORDS_MAX {
            self.records.clear();
            let _ = SPARE.try_with(|spare| spare.set(mem::take(&mut self.records)));
        }
    }
}

fn header(&(name, value): &(&str, Option<&[u8]>)) -> c::chronik_header {
    let (value, value_len) = parts(value);
    c::chronik_header { name: name.as_ptr().cast(), name_len: name.len(), value, value_len }
}

fn parts(bytes: Option<&[u8]>) -> (*const c_void, usize) {
    bytes.map_or((ptr::null(), 0), |bytes| (bytes.as_ptr().cast(), bytes.len()))
}
