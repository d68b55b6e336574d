//! `chronik/jobqueue.h`. Its reference is chronik_jobqueue.h(3).
use crate::*;

opaque!(chronik_jobqueue);
opaque!(chronik_worker);

pub const CHRONIK_SCHEDULED_WAITING: c_int = 1;
pub const CHRONIK_SCHEDULED_COPYING: c_int = 2;
pub const CHRONIK_SCHEDULED_REFUSED: c_int = 3;
pub const CHRONIK_ACK_NONE: c_int = 0;

#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct chronik_jobqueue_counts {
    pub size: usize,
    pub waiting: i64,
    pub running: i64,
    pub delayed: i64,
    pub dead: i64,
    pub trouble: [c_char; 1024],
    pub behind: i64,
    pub stopped: i64,
}

pub const CHRONIK_JOBQUEUE_COUNTS_INIT: chronik_jobqueue_counts = chronik_jobqueue_counts {
    size: size_of::<chronik_jobqueue_counts>(),
    waiting: 0,
    running: 0,
    delayed: 0,
    dead: 0,
    trouble: [0; 1024],
    behind: 0,
    stopped: 0,
};

#[repr(C)]
#[derive(Debug)]
pub struct chronik_attempt {
    pub record: *const chronik_record,
    pub partition: i32,
    pub deliveries: i32,
    pub consumer: *mut chronik_consumer,
    pub event: *mut chronik_event,
}

unsafe extern "C" {
    pub fn chronik_jobqueue_open(
        node: *mut chronik_node,
        name: *const c_char,
        settings: *const *const c_char,
        err: *mut chronik_error,
        ret_jobqueue: *mut *mut chronik_jobqueue,
    ) -> c_int;
    pub fn chronik_jobqueue_free(jobqueue: *mut chronik_jobqueue);
    pub fn chronik_jobqueue_dead_letters(jobqueue: *const chronik_jobqueue) -> *const c_char;
    pub fn chronik_jobqueue_add_sync(
        jobqueue: *mut chronik_jobqueue,
        jobs: *const chronik_record,
        job_count: usize,
        err: *mut chronik_error,
        ret_offset: *mut i64,
    ) -> c_int;
    pub fn chronik_jobqueue_add_unique_sync(
        jobqueue: *mut chronik_jobqueue,
        job: *const chronik_record,
        unique: *const c_char,
        err: *mut chronik_error,
        ret_offset: *mut i64,
        ret_is_new: *mut c_int,
    ) -> c_int;
    pub fn chronik_jobqueue_repair_sync(jobqueue: *mut chronik_jobqueue, err: *mut chronik_error) -> c_int;
    pub fn chronik_jobqueue_count_sync(jobqueue: *mut chronik_jobqueue, err: *mut chronik_error, ret_counts: *mut chronik_jobqueue_counts) -> c_int;
    pub fn chronik_jobqueue_retry_sync(
        jobqueue: *mut chronik_jobqueue,
        key: *const c_void,
        key_len: usize,
        err: *mut chronik_error,
        ret_count: *mut i64,
    ) -> c_int;
    pub fn chronik_jobqueue_skip_sync(
        jobqueue: *mut chronik_jobqueue,
        key: *const c_void,
        key_len: usize,
        err: *mut chronik_error,
        ret_count: *mut i64,
    ) -> c_int;
    pub fn chronik_jobqueue_schedule_sync(
        jobqueue: *mut chronik_jobqueue,
        job: *const chronik_record,
        due_ms: i64,
        id: *const c_char,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_jobqueue_cancel_sync(jobqueue: *mut chronik_jobqueue, id: *const c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_jobqueue_unschedule_sync(
        jobqueue: *mut chronik_jobqueue,
        id: *const c_char,
        err: *mut chronik_error,
        ret_cancelled: *mut c_int,
    ) -> c_int;
    pub fn chronik_jobqueue_find_scheduled_sync(
        jobqueue: *mut chronik_jobqueue,
        id: *const c_char,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_jobqueue_list_scheduled_sync(
        jobqueue: *mut chronik_jobqueue,
        after: *const c_char,
        limit: usize,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_jobqueue_next_page(page: *const chronik_event) -> *const c_char;
    pub fn chronik_jobqueue_scheduled_state(page: *const chronik_event) -> c_int;
    pub fn chronik_jobqueue_count_scheduled_sync(jobqueue: *mut chronik_jobqueue, err: *mut chronik_error, ret_count: *mut i64) -> c_int;
    pub fn chronik_worker_new(jobqueue: *mut chronik_jobqueue, err: *mut chronik_error, ret_worker: *mut *mut chronik_worker) -> c_int;
    pub fn chronik_worker_stop(worker: *mut chronik_worker);
    pub fn chronik_worker_free(worker: *mut chronik_worker);
    pub fn chronik_worker_explain(worker: *mut chronik_worker, attempt: *const chronik_attempt, reason: *const c_char);
    pub fn chronik_worker_next_sync(
        worker: *mut chronik_worker,
        attempt: *mut *const chronik_attempt,
        how: c_int,
        timeout_ms: c_int,
        err: *mut chronik_error,
    ) -> c_int;
    pub fn chronik_worker_finish_sync(
        worker: *mut chronik_worker,
        attempt: *mut *const chronik_attempt,
        how: c_int,
        err: *mut chronik_error,
    ) -> c_int;
}
