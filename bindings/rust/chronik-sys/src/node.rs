//! `chronik/node.h`. Its reference is chronik_node.h(3).
use crate::*;

pub const CHRONIK_EVENT_READY: c_int = 1;
pub const CHRONIK_EVENT_PROGRESS: c_int = 2;
pub const CHRONIK_EVENT_FAILED: c_int = 3;
pub const CHRONIK_EVENT_FENCED: c_int = 4;
pub const CHRONIK_EVENT_STOPPED: c_int = 5;
pub const CHRONIK_EVENT_LOG: c_int = 6;
pub const CHRONIK_EVENT_ROOM: c_int = 7;
pub const CHRONIK_EVENT_TOPIC: c_int = 16;
pub const CHRONIK_EVENT_PRODUCED: c_int = 17;
pub const CHRONIK_EVENT_FETCHED: c_int = 18;
pub const CHRONIK_EVENT_OFFSET: c_int = 19;
pub const CHRONIK_EVENT_GROUP: c_int = 20;
pub const CHRONIK_EVENT_STATS: c_int = 21;
pub const CHRONIK_EVENT_ASSIGNED: c_int = 22;
pub const CHRONIK_EVENT_REVOKED: c_int = 23;
pub const CHRONIK_EVENT_COMMITTED: c_int = 24;
pub const CHRONIK_EVENT_DONE: c_int = 25;
pub const CHRONIK_LOG_ERROR: c_int = 0;
pub const CHRONIK_LOG_WARN: c_int = 1;
pub const CHRONIK_LOG_INFO: c_int = 2;
pub const CHRONIK_LOG_DEBUG: c_int = 3;
pub const CHRONIK_LOG_TRACE: c_int = 4;
pub const CHRONIK_FSCK_CUT: c_uint = 1;
pub const CHRONIK_FSCK_QUARANTINE: c_uint = 2;
pub const CHRONIK_FSCK_ANYWAY: c_uint = 4;
pub const CHRONIK_ROOM_CALLS: c_int = 0;
pub const CHRONIK_ROOM_RECORDS: c_int = 1;
pub const CHRONIK_ROOM_ANSWERS: c_int = 2;
pub const CHRONIK_OFFSET_END: i64 = -1;
pub const CHRONIK_OFFSET_START: i64 = -2;
pub const CHRONIK_PEEK_OFFSETS: c_int = 0;
pub const CHRONIK_PEEK_TIMESTAMPS: c_int = 1;
pub const CHRONIK_PEEK_KEY_LENS: c_int = 2;
pub const CHRONIK_PEEK_VALUE_LENS: c_int = 3;
pub const CHRONIK_PEEK_HEADER_COUNTS: c_int = 4;
pub const CHRONIK_PEEK_HEADER_LENS: c_int = 5;
pub const CHRONIK_PEEK_KEYS: c_int = 6;
pub const CHRONIK_PEEK_VALUES: c_int = 7;
pub const CHRONIK_PEEK_HEADERS: c_int = 8;
pub const CHRONIK_UNTIL_END: c_int = -2;
pub const CHRONIK_QUEUE_LOGS_MAX: usize = 4096;
pub const CHRONIK_NODE_CALLS_MAX: usize = 65536;

opaque!(chronik_config);

opaque!(chronik_option);

opaque!(chronik_queue);

opaque!(chronik_event);

opaque!(chronik_node);

opaque!(chronik_peek);

opaque!(chronik_consumer);

#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct chronik_topic_options {
    pub size: usize,
    pub partitions: i32,
    pub replication: i16,
    pub timeout_ms: i32,
    pub settings: *const *const c_char,
}

#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct chronik_header {
    pub name: *const c_char,
    pub name_len: usize,
    pub value: *const c_void,
    pub value_len: usize,
}

#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct chronik_record {
    pub size: usize,
    pub offset: i64,
    pub timestamp_ms: i64,
    pub key: *const c_void,
    pub key_len: usize,
    pub value: *const c_void,
    pub value_len: usize,
    pub headers: *const chronik_header,
    pub header_count: usize,
}

#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct chronik_fetch_options {
    pub size: usize,
    pub max_wait_ms: i32,
    pub min_bytes: u32,
    pub max_bytes: u32,
}

pub const CHRONIK_TOPIC_OPTIONS_INIT: chronik_topic_options =
    chronik_topic_options { size: size_of::<chronik_topic_options>(), partitions: -1, replication: -1, timeout_ms: 30000, settings: null() };

pub const CHRONIK_RECORD_INIT: chronik_record = chronik_record {
    size: size_of::<chronik_record>(),
    offset: -1,
    timestamp_ms: -1,
    key: null(),
    key_len: 0,
    value: null(),
    value_len: 0,
    headers: null(),
    header_count: 0,
};

pub const CHRONIK_FETCH_OPTIONS_INIT: chronik_fetch_options =
    chronik_fetch_options { size: size_of::<chronik_fetch_options>(), max_wait_ms: 500, min_bytes: 1, max_bytes: 1048576 };

unsafe extern "C" {
    pub fn chronik_version() -> *const c_char;
    pub fn chronik_version_number() -> c_int;
    pub fn chronik_logger_set(
        logger: Option<unsafe extern "C" fn(arg: *mut c_void, level: c_int, directory: *const c_char, text: *const c_char)>,
        arg: *mut c_void,
    );
    pub fn chronik_assert_handler_set(handler: Option<unsafe extern "C" fn(expression: *const c_char, file: *const c_char, line: c_int)>);
    pub fn chronik_config_new(ret_config: *mut *mut chronik_config) -> c_int;
    pub fn chronik_config_free(config: *mut chronik_config);
    pub fn chronik_config_set(config: *mut chronik_config, name: *const c_char, value: *const c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_config_get(config: *const chronik_config, name: *const c_char) -> *const c_char;
    pub fn chronik_config_load_file(config: *mut chronik_config, path: *const c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_config_load_env(config: *mut chronik_config, environment: *const *mut c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_config_load_kafka_env(config: *mut chronik_config, environment: *const *mut c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_config_load_args(
        config: *mut chronik_config,
        argc: c_int,
        argv: *mut *mut c_char,
        err: *mut chronik_error,
        ret_argc: *mut c_int,
    ) -> c_int;
    pub fn chronik_config_check(config: *const chronik_config, err: *mut chronik_error) -> c_int;
    pub fn chronik_config_format(config: *const chronik_config, name: *const c_char, buf: *mut c_char, size: usize) -> c_int;
    pub fn chronik_config_origin(config: *const chronik_config, name: *const c_char) -> *const c_char;
    pub fn chronik_config_next_note(config: *const chronik_config, it: *mut usize, ret_level: *mut c_int) -> *const c_char;
    pub fn chronik_config_next_idle(config: *const chronik_config, it: *mut usize) -> *const c_char;
    pub fn chronik_option_next(it: *mut usize) -> *const chronik_option;
    pub fn chronik_option_name(option: *const chronik_option) -> *const c_char;
    pub fn chronik_option_section(option: *const chronik_option) -> *const c_char;
    pub fn chronik_option_type(option: *const chronik_option) -> *const c_char;
    pub fn chronik_option_unit(option: *const chronik_option) -> *const c_char;
    pub fn chronik_option_default(option: *const chronik_option) -> *const c_char;
    pub fn chronik_option_others(option: *const chronik_option) -> *const c_char;
    pub fn chronik_option_doc(option: *const chronik_option) -> *const c_char;
    pub fn chronik_option_limits(option: *const chronik_option) -> *const c_char;
    pub fn chronik_queue_new(err: *mut chronik_error, ret_queue: *mut *mut chronik_queue) -> c_int;
    pub fn chronik_queue_free(queue: *mut chronik_queue);
    pub fn chronik_queue_no_wait(queue: *mut chronik_queue);
    pub fn chronik_queue_fd(queue: *const chronik_queue) -> c_int;
    pub fn chronik_queue_interrupt(queue: *mut chronik_queue);
    pub fn chronik_queue_poll(queue: *mut chronik_queue, timeout_ms: c_int, ret_event: *mut *mut chronik_event) -> c_int;
    pub fn chronik_event_free(event: *mut chronik_event);
    pub fn chronik_event_type(event: *const chronik_event) -> c_int;
    pub fn chronik_event_name(event: *const chronik_event) -> *const c_char;
    pub fn chronik_event_error(event: *const chronik_event) -> c_int;
    pub fn chronik_event_text(event: *const chronik_event) -> *const c_char;
    pub fn chronik_event_level(event: *const chronik_event) -> c_int;
    pub fn chronik_event_time_ms(event: *const chronik_event) -> i64;
    pub fn chronik_event_opaque(event: *const chronik_event) -> *mut c_void;
    pub fn chronik_event_a(event: *const chronik_event) -> i64;
    pub fn chronik_event_b(event: *const chronik_event) -> i64;
    pub fn chronik_event_next_partition(event: *mut chronik_event) -> c_int;
    pub fn chronik_event_missing(event: *const chronik_event) -> usize;
    pub fn chronik_event_topic(event: *const chronik_event) -> *const c_char;
    pub fn chronik_event_topic_id(event: *const chronik_event) -> *const c_char;
    pub fn chronik_event_partition(event: *const chronik_event) -> i32;
    pub fn chronik_event_offset(event: *const chronik_event) -> i64;
    pub fn chronik_event_start_offset(event: *const chronik_event) -> i64;
    pub fn chronik_event_end_offset(event: *const chronik_event) -> i64;
    pub fn chronik_event_next_value(event: *mut chronik_event, ret_name: *mut *const c_char, ret_value: *mut *const c_char) -> c_int;
    pub fn chronik_node_open(
        data_dir: *const c_char,
        settings: *const *const c_char,
        queue: *mut chronik_queue,
        err: *mut chronik_error,
        ret_node: *mut *mut chronik_node,
    ) -> c_int;
    pub fn chronik_node_new(
        config: *const chronik_config,
        queue: *mut chronik_queue,
        err: *mut chronik_error,
        ret_node: *mut *mut chronik_node,
    ) -> c_int;
    pub fn chronik_node_start(node: *mut chronik_node, err: *mut chronik_error) -> c_int;
    pub fn chronik_node_wait_ready(node: *mut chronik_node, timeout_ms: c_int, err: *mut chronik_error) -> c_int;
    pub fn chronik_node_stop(node: *mut chronik_node, deadline_ms: c_int);
    pub fn chronik_node_wait_stopped(node: *mut chronik_node, timeout_ms: c_int) -> c_int;
    pub fn chronik_node_close(node: *mut chronik_node, err: *mut chronik_error) -> c_int;
    pub fn chronik_node_free(node: *mut chronik_node);
    pub fn chronik_node_address(node: *const chronik_node, listener: *const c_char) -> *const c_char;
    pub fn chronik_fsck(
        data_dir: *const c_char,
        flags: c_uint,
        line: Option<unsafe extern "C" fn(arg: *mut c_void, text: *const c_char)>,
        arg: *mut c_void,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_node_room(node: *mut chronik_node, room: c_int, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_topic_create(
        node: *mut chronik_node,
        topic: *const c_char,
        options: *const chronik_topic_options,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_topic_create_sync(
        node: *mut chronik_node,
        topic: *const c_char,
        options: *const chronik_topic_options,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_topic_alter(
        node: *mut chronik_node,
        topic: *const c_char,
        options: *const chronik_topic_options,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_topic_alter_sync(
        node: *mut chronik_node,
        topic: *const c_char,
        options: *const chronik_topic_options,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_topic_delete(node: *mut chronik_node, topic: *const c_char, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_topic_delete_sync(node: *mut chronik_node, topic: *const c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_topic_describe(node: *mut chronik_node, topic: *const c_char, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_topic_describe_sync(
        node: *mut chronik_node,
        topic: *const c_char,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_group_describe(node: *mut chronik_node, group: *const c_char, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_group_describe_sync(
        node: *mut chronik_node,
        group: *const c_char,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_stats(node: *mut chronik_node, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_stats_sync(node: *mut chronik_node, err: *mut chronik_error, ret_event: *mut *mut chronik_event) -> c_int;
    pub fn chronik_offset_find(
        node: *mut chronik_node,
        topic: *const c_char,
        partition: i32,
        offset: i64,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_offset_find_sync(
        node: *mut chronik_node,
        topic: *const c_char,
        partition: i32,
        offset: i64,
        err: *mut chronik_error,
        ret_offset: *mut i64,
    ) -> c_int;
    pub fn chronik_produce(
        node: *mut chronik_node,
        topic: *const c_char,
        partition: i32,
        records: *const chronik_record,
        record_count: usize,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_produce_sync(
        node: *mut chronik_node,
        topic: *const c_char,
        partition: i32,
        records: *const chronik_record,
        record_count: usize,
        err: *mut chronik_error,
        ret_offset: *mut i64,
    ) -> c_int;
    pub fn chronik_may_be_stored(code: c_int, records: *const chronik_record, record_count: usize) -> c_int;
    pub fn chronik_produce_batch(
        node: *mut chronik_node,
        topic: *const c_char,
        partition: i32,
        batch: *const c_void,
        batch_len: usize,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_fetch(
        node: *mut chronik_node,
        topic: *const c_char,
        partition: i32,
        offset: i64,
        options: *const chronik_fetch_options,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_fetch_sync(
        node: *mut chronik_node,
        topic: *const c_char,
        partition: i32,
        offset: i64,
        options: *const chronik_fetch_options,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_event_data(event: *const chronik_event, n: usize, ret_len: *mut usize) -> *const c_void;
    pub fn chronik_event_record(event: *mut chronik_event, ret_record: *mut chronik_record) -> c_int;
    pub fn chronik_event_next_offset(event: *const chronik_event) -> i64;
    pub fn chronik_event_peek(event: *const chronik_event, offset: i64, bytes_max: usize, ret_peek: *mut *mut chronik_peek) -> c_int;
    pub fn chronik_peek_column(peek: *const chronik_peek, column: c_int, ret_len: *mut usize) -> *const c_void;
    pub fn chronik_peek_free(peek: *mut chronik_peek);
    pub fn chronik_consumer_new(
        node: *mut chronik_node,
        group: *const c_char,
        settings: *const *const c_char,
        err: *mut chronik_error,
        ret_consumer: *mut *mut chronik_consumer,
    ) -> c_int;
    pub fn chronik_consumer_free(consumer: *mut chronik_consumer);
    pub fn chronik_consumer_subscribe(
        consumer: *mut chronik_consumer,
        topic: *const c_char,
        partition: i32,
        offset: i64,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_consumer_poll(consumer: *mut chronik_consumer, timeout_ms: c_int, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_consumer_poll_sync(
        consumer: *mut chronik_consumer,
        timeout_ms: c_int,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_consumer_commit(consumer: *mut chronik_consumer, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_consumer_commit_sync(consumer: *mut chronik_consumer, err: *mut chronik_error) -> c_int;
    pub fn chronik_consumer_seek(
        consumer: *mut chronik_consumer,
        topic: *const c_char,
        partition: i32,
        offset: i64,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_consumer_pause(consumer: *mut chronik_consumer, topic: *const c_char, partition: i32, err: *mut chronik_error) -> c_int;
    pub fn chronik_consumer_interrupt(consumer: *mut chronik_consumer);
    pub fn chronik_consumer_resume(consumer: *mut chronik_consumer, topic: *const c_char, partition: i32, err: *mut chronik_error) -> c_int;
}
