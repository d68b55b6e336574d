//! `chronik/log.h`. Its reference is chronik_log.h(3).
use crate::*;

opaque!(chronik_log);

#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct chronik_log_source {
    pub id: i64,
    pub sequence: i64,
}

unsafe extern "C" {
    pub fn chronik_log_open(wal: *mut chronik_wal, stream: u64, err: *mut chronik_error, ret_log: *mut *mut chronik_log) -> c_int;
    pub fn chronik_log_close(log: *mut chronik_log);
    pub fn chronik_log_close_sync(log: *mut chronik_log, err: *mut chronik_error) -> c_int;
    pub fn chronik_log_append(
        log: *mut chronik_log,
        records: *const chronik_record,
        record_count: usize,
        source: *const chronik_log_source,
        err: *mut chronik_error,
        ret_offset: *mut i64,
    ) -> c_int;
    pub fn chronik_log_read(log: *mut chronik_log, offset: i64, bytes_max: u32, err: *mut chronik_error, ret_event: *mut *mut chronik_event)
    -> c_int;
    pub fn chronik_log_find(log: *mut chronik_log, offset: i64, err: *mut chronik_error, ret_offset: *mut i64) -> c_int;
    pub fn chronik_log_trim(log: *mut chronik_log, offset: i64, err: *mut chronik_error) -> c_int;
    pub fn chronik_log_wait(log: *mut chronik_log, offset: i64, timeout_ms: c_int, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_log_store_set(log: *mut chronik_log, store: *mut chronik_store, prefix: *const c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_log_archive(log: *mut chronik_log, offset: i64, err: *mut chronik_error) -> c_int;
}
