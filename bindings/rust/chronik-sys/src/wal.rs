//! `chronik/wal.h`. Its reference is chronik_wal.h(3).
use crate::*;

pub const CHRONIK_WAL_NO_WAIT: u64 = 1;
pub const CHRONIK_WAL_SAY_FULL: u64 = 2;
pub const CHRONIK_WAL_WAIT_FOR_TRIM: u64 = 4;
pub const CHRONIK_WAL_FSCK_CUT: c_uint = 1;
pub const CHRONIK_WAL_WAITS_MAX: usize = 65536;

opaque!(chronik_wal);

#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct chronik_wal_options {
    pub size: usize,
    pub file_bytes: u64,
    pub budget_bytes: u64,
    pub linger_us: u32,
    pub flags: u64,
}

pub const CHRONIK_WAL_OPTIONS_INIT: chronik_wal_options =
    chronik_wal_options { size: size_of::<chronik_wal_options>(), file_bytes: 250000000, budget_bytes: 1073741824, linger_us: 500, flags: 0 };

unsafe extern "C" {
    pub fn chronik_wal_open(
        dir: *const c_char,
        options: *const chronik_wal_options,
        err: *mut chronik_error,
        ret_wal: *mut *mut chronik_wal,
    ) -> c_int;
    pub fn chronik_wal_close_sync(wal: *mut chronik_wal, err: *mut chronik_error) -> c_int;
    pub fn chronik_wal_close(wal: *mut chronik_wal);
    pub fn chronik_wal_stream_create(wal: *mut chronik_wal, stream: u64, err: *mut chronik_error) -> c_int;
    pub fn chronik_wal_stream_delete(wal: *mut chronik_wal, stream: u64, err: *mut chronik_error) -> c_int;
    pub fn chronik_wal_stream_range(wal: *mut chronik_wal, stream: u64, err: *mut chronik_error, ret_first: *mut u64, ret_last: *mut u64) -> c_int;
    pub fn chronik_wal_stream_next(wal: *mut chronik_wal, after: u64, err: *mut chronik_error, ret_stream: *mut u64) -> c_int;
    pub fn chronik_wal_append(
        wal: *mut chronik_wal,
        stream: u64,
        data: *const c_void,
        len: usize,
        err: *mut chronik_error,
        ret_index: *mut u64,
    ) -> c_int;
    pub fn chronik_wal_room(wal: *mut chronik_wal, len: usize, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_wal_sync(wal: *mut chronik_wal, err: *mut chronik_error) -> c_int;
    pub fn chronik_wal_flush(wal: *mut chronik_wal, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_wal_read(
        wal: *mut chronik_wal,
        stream: u64,
        index: u64,
        buf: *mut c_void,
        size: usize,
        err: *mut chronik_error,
        ret_len: *mut usize,
    ) -> c_int;
    pub fn chronik_wal_trim(wal: *mut chronik_wal, stream: u64, first_index: u64, err: *mut chronik_error) -> c_int;
    pub fn chronik_wal_truncate(wal: *mut chronik_wal, stream: u64, last_index: u64, err: *mut chronik_error) -> c_int;
    pub fn chronik_wal_fsck(
        dir: *const c_char,
        flags: c_uint,
        line: Option<unsafe extern "C" fn(arg: *mut c_void, text: *const c_char)>,
        arg: *mut c_void,
        err: *mut chronik_error,
    ) -> c_int;
}
