//! `chronik/chronik.h`. Its reference is chronik_chronik.h(3).
use crate::*;

pub const CHRONIK_ANY_PARTITION: i32 = -1;

opaque!(chronik_range);
opaque!(chronik_reader);
opaque!(chronik_pipe);

#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct chronik_message {
    pub record: *const chronik_record,
    pub topic: *const c_char,
    pub partition: i32,
}

unsafe extern "C" {
    pub fn chronik_range_open(
        node: *mut chronik_node,
        topic: *const c_char,
        partition: i32,
        from: i64,
        to: i64,
        err: *mut chronik_error,
        ret_range: *mut *mut chronik_range,
    ) -> c_int;
    pub fn chronik_range_next_sync(range: *mut chronik_range, err: *mut chronik_error, ret_message: *mut *const chronik_message) -> c_int;
    pub fn chronik_range_free(range: *mut chronik_range);
    pub fn chronik_reader_open(
        node: *mut chronik_node,
        topic: *const c_char,
        group: *const c_char,
        settings: *const *const c_char,
        err: *mut chronik_error,
        ret_reader: *mut *mut chronik_reader,
    ) -> c_int;
    pub fn chronik_reader_next_sync(
        reader: *mut chronik_reader,
        timeout_ms: c_int,
        err: *mut chronik_error,
        ret_message: *mut *const chronik_message,
    ) -> c_int;
    pub fn chronik_reader_commit_sync(reader: *mut chronik_reader, err: *mut chronik_error) -> c_int;
    pub fn chronik_reader_interrupt(reader: *mut chronik_reader);
    pub fn chronik_reader_free(reader: *mut chronik_reader);
    pub fn chronik_pipe_open(
        node: *mut chronik_node,
        topic: *const c_char,
        group: *const c_char,
        id: *const c_char,
        settings: *const *const c_char,
        err: *mut chronik_error,
        ret_pipe: *mut *mut chronik_pipe,
    ) -> c_int;
    pub fn chronik_pipe_next_sync(
        pipe: *mut chronik_pipe,
        timeout_ms: c_int,
        err: *mut chronik_error,
        ret_message: *mut *const chronik_message,
    ) -> c_int;
    pub fn chronik_pipe_send(
        pipe: *mut chronik_pipe,
        topic: *const c_char,
        records: *const chronik_record,
        record_count: usize,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_pipe_commit_sync(pipe: *mut chronik_pipe, err: *mut chronik_error) -> c_int;
    pub fn chronik_pipe_interrupt(pipe: *mut chronik_pipe);
    pub fn chronik_pipe_free(pipe: *mut chronik_pipe);
}
