//! `chronik/jobs.h`. Its reference is chronik_jobs.h(3).
use crate::*;

pub const CHRONIK_ACK_ACCEPT: c_int = 1;
pub const CHRONIK_ACK_RELEASE: c_int = 2;
pub const CHRONIK_ACK_REJECT: c_int = 3;
pub const CHRONIK_ACK_RENEW: c_int = 4;
pub const CHRONIK_ACK_RETURN: c_int = 5;

unsafe extern "C" {
    pub fn chronik_event_deliveries(event: *const chronik_event) -> c_int;
    pub fn chronik_consumer_ack(
        consumer: *mut chronik_consumer,
        event: *mut chronik_event,
        offset: i64,
        how: c_int,
        delay_ms: i64,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_consumer_explain(
        consumer: *mut chronik_consumer,
        event: *mut chronik_event,
        offset: i64,
        reason: *const c_char,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_consumer_pass_on(
        consumer: *mut chronik_consumer,
        event: *mut chronik_event,
        offset: i64,
        topic: *const c_char,
        records: *const chronik_record,
        record_count: usize,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_consumer_pass_on_sync(
        consumer: *mut chronik_consumer,
        event: *mut chronik_event,
        offset: i64,
        topic: *const c_char,
        records: *const chronik_record,
        record_count: usize,
        err: *mut chronik_error,
    ) -> c_int;
}
