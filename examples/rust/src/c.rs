//! The functions of libchronik that the crate uses.
use std::ffi::{c_char, c_int};

macro_rules! handles {
    ($($name:ident)*) => { $(#[repr(C)] pub struct $name { _private: [u8; 0] })* };
}
handles!(Node Queue Event Consumer SqlCursor);

#[repr(C)]
pub struct SqlParam {
    pub kind: c_int,
    pub integer: i64,
    pub real: f64,
    pub data: *const u8,
    pub len: usize,
}

#[repr(C)]
pub struct Error {
    code: c_int,
    sys_errno: c_int,
    pub text: [c_char; 248],
}

impl Default for Error {
    fn default() -> Self {
        Self { code: 0, sys_errno: 0, text: [0; 248] }
    }
}

#[repr(C)]
pub struct Header {
    pub name: *const u8,
    pub name_len: usize,
    pub value: *const u8,
    pub value_len: usize,
}

#[repr(C)]
pub struct Record {
    pub size: usize,
    pub offset: i64,
    pub timestamp_ms: i64,
    pub key: *const u8,
    pub key_len: usize,
    pub value: *const u8,
    pub value_len: usize,
    pub headers: *const Header,
    pub header_count: usize,
}

impl Record {
    pub fn empty() -> Self {
        let none = std::ptr::null();
        let size = std::mem::size_of::<Self>();
        Self { size, offset: -1, timestamp_ms: -1, key: none, key_len: 0, value: none, value_len: 0, headers: std::ptr::null(), header_count: 0 }
    }
}

#[repr(C)]
pub struct TopicOptions {
    pub size: usize,
    pub partitions: i32,
    pub replication: i16,
    pub timeout_ms: i32,
    pub settings: *const *const c_char,
}

pub type TopicCall = unsafe extern "C" fn(*mut Node, *const c_char, *const TopicOptions, *mut Error) -> c_int;
pub type DescribeCall = unsafe extern "C" fn(*mut Node, *const c_char, *mut Error, *mut *mut Event) -> c_int;

extern "C" {
    pub fn chronik_strerror(code: c_int) -> *const c_char;
    pub fn chronik_error_name(code: c_int) -> *const c_char;
    pub fn chronik_node_open(dir: *const c_char, settings: *const *const c_char, queue: *mut Queue, err: *mut Error, ret: *mut *mut Node) -> c_int;
    pub fn chronik_node_free(node: *mut Node);
    pub fn chronik_node_address(node: *const Node, listener: *const c_char) -> *const c_char;
    pub fn chronik_topic_create_sync(node: *mut Node, topic: *const c_char, options: *const TopicOptions, err: *mut Error) -> c_int;
    pub fn chronik_topic_alter_sync(node: *mut Node, topic: *const c_char, options: *const TopicOptions, err: *mut Error) -> c_int;
    pub fn chronik_topic_delete_sync(node: *mut Node, topic: *const c_char, err: *mut Error) -> c_int;
    pub fn chronik_topic_describe_sync(node: *mut Node, topic: *const c_char, err: *mut Error, ret: *mut *mut Event) -> c_int;
    pub fn chronik_group_describe_sync(node: *mut Node, group: *const c_char, err: *mut Error, ret: *mut *mut Event) -> c_int;
    pub fn chronik_stats_sync(node: *mut Node, err: *mut Error, ret: *mut *mut Event) -> c_int;
    pub fn chronik_offset_find_sync(node: *mut Node, topic: *const c_char, partition: i32, offset: i64, err: *mut Error, ret: *mut i64) -> c_int;
    pub fn chronik_produce_sync(
        node: *mut Node,
        topic: *const c_char,
        partition: i32,
        records: *const Record,
        count: usize,
        err: *mut Error,
        ret: *mut i64,
    ) -> c_int;
    pub fn chronik_search_sync(node: *mut Node, topics: *const c_char, query: *const c_char, err: *mut Error, ret: *mut *mut Event) -> c_int;
    pub fn chronik_sql_sync(
        node: *mut Node,
        statement: *const c_char,
        params: *const SqlParam,
        count: usize,
        timeout_ms: c_int,
        err: *mut Error,
        ret: *mut *mut Event,
    ) -> c_int;
    pub fn chronik_sql_cursor_new(
        node: *mut Node,
        statement: *const c_char,
        params: *const SqlParam,
        count: usize,
        timeout_ms: c_int,
        err: *mut Error,
        ret: *mut *mut SqlCursor,
    ) -> c_int;
    pub fn chronik_sql_cursor_next_sync(cursor: *mut SqlCursor, err: *mut Error, ret: *mut *mut Event) -> c_int;
    pub fn chronik_sql_cursor_free(cursor: *mut SqlCursor);
    pub fn chronik_event_column_count(event: *const Event) -> usize;
    pub fn chronik_event_column_name(event: *const Event, column: usize) -> *const c_char;
    pub fn chronik_event_warning(event: *const Event, n: usize) -> *const c_char;
    pub fn chronik_event_next_row(event: *mut Event) -> c_int;
    pub fn chronik_event_column_type(event: *const Event, column: usize) -> c_int;
    pub fn chronik_event_column_integer(event: *const Event, column: usize) -> i64;
    pub fn chronik_event_column_real(event: *const Event, column: usize) -> f64;
    pub fn chronik_event_column_text(event: *const Event, column: usize, len: *mut usize) -> *const c_char;
    pub fn chronik_queue_new(err: *mut Error, ret: *mut *mut Queue) -> c_int;
    pub fn chronik_queue_poll(queue: *mut Queue, timeout_ms: c_int, ret: *mut *mut Event) -> c_int;
    pub fn chronik_queue_free(queue: *mut Queue);
    pub fn chronik_event_type(event: *const Event) -> c_int;
    pub fn chronik_event_level(event: *const Event) -> c_int;
    pub fn chronik_event_a(event: *const Event) -> i64;
    pub fn chronik_event_b(event: *const Event) -> i64;
    pub fn chronik_event_free(event: *mut Event);
    pub fn chronik_event_record(event: *mut Event, ret: *mut Record) -> c_int;
    pub fn chronik_event_next_partition(event: *mut Event) -> c_int;
    pub fn chronik_event_missing(event: *const Event) -> usize;
    pub fn chronik_event_error(event: *const Event) -> c_int;
    pub fn chronik_event_text(event: *const Event) -> *const c_char;
    pub fn chronik_event_next_value(event: *mut Event, name: *mut *const c_char, value: *mut *const c_char) -> c_int;
    pub fn chronik_event_topic(event: *const Event) -> *const c_char;
    pub fn chronik_event_partition(event: *const Event) -> i32;
    pub fn chronik_event_offset(event: *const Event) -> i64;
    pub fn chronik_event_start_offset(event: *const Event) -> i64;
    pub fn chronik_event_end_offset(event: *const Event) -> i64;
    pub fn chronik_consumer_new(
        node: *mut Node,
        group: *const c_char,
        settings: *const *const c_char,
        err: *mut Error,
        ret: *mut *mut Consumer,
    ) -> c_int;
    pub fn chronik_consumer_free(consumer: *mut Consumer);
    pub fn chronik_consumer_subscribe(consumer: *mut Consumer, topic: *const c_char, partition: i32, offset: i64, err: *mut Error) -> c_int;
    pub fn chronik_consumer_seek(consumer: *mut Consumer, topic: *const c_char, partition: i32, offset: i64, err: *mut Error) -> c_int;
    pub fn chronik_consumer_poll_sync(consumer: *mut Consumer, timeout_ms: c_int, err: *mut Error, ret: *mut *mut Event) -> c_int;
    pub fn chronik_consumer_commit_sync(consumer: *mut Consumer, err: *mut Error) -> c_int;
}
