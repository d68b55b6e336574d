//! `chronik/admin.h`. Its reference is chronik_admin.h(3).
use crate::*;

pub const CHRONIK_EVENT_FOUND: c_int = 26;
pub const CHRONIK_RESTORE_REPLACE: c_uint = 1;
pub const CHRONIK_RESTORE_DRY_RUN: c_uint = 2;
pub const CHRONIK_RESTORE_ACCEPT_SKIPS: c_uint = 4;
pub const CHRONIK_CLUSTER_ADD: c_int = 1;
pub const CHRONIK_CLUSTER_REMOVE: c_int = 2;
pub const CHRONIK_CLUSTER_REPLACE: c_int = 3;
pub const CHRONIK_CLUSTER_CANCEL: c_int = 4;
pub const CHRONIK_CLUSTER_FORCE: c_int = 256;
pub const CHRONIK_CLUSTER_ACCEPT_LOSS: c_int = 512;
pub const CHRONIK_RECOVER_CARRY_OUT: c_uint = 1;
pub const CHRONIK_RECOVER_EMPTY: c_uint = 2;
pub const CHRONIK_RECOVER_ACCEPT_LOSS: c_uint = 4;
pub const CHRONIK_REQUESTS_MAX: usize = 1024;

unsafe extern "C" {
    pub fn chronik_search(
        node: *mut chronik_node,
        topics: *const c_char,
        query: *const c_char,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_search_sync(
        node: *mut chronik_node,
        topics: *const c_char,
        query: *const c_char,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_topic_preview(
        node: *mut chronik_node,
        topic: *const c_char,
        settings: *const *const c_char,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_topic_preview_sync(
        node: *mut chronik_node,
        topic: *const c_char,
        settings: *const *const c_char,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_topic_list_deleted(node: *mut chronik_node, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_topic_list_deleted_sync(node: *mut chronik_node, err: *mut chronik_error, ret_event: *mut *mut chronik_event) -> c_int;
    pub fn chronik_topic_restore(
        node: *mut chronik_node,
        topic: *const c_char,
        id: *const c_char,
        settings: *const *const c_char,
        flags: c_uint,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_topic_restore_sync(
        node: *mut chronik_node,
        topic: *const c_char,
        id: *const c_char,
        settings: *const *const c_char,
        flags: c_uint,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_topic_purge(
        node: *mut chronik_node,
        topic: *const c_char,
        id: *const c_char,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_topic_purge_sync(node: *mut chronik_node, topic: *const c_char, id: *const c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_node_backup(node: *mut chronik_node, path: *const c_char, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_node_backup_sync(node: *mut chronik_node, path: *const c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_cluster_describe(node: *mut chronik_node, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_cluster_describe_sync(node: *mut chronik_node, err: *mut chronik_error, ret_event: *mut *mut chronik_event) -> c_int;
    pub fn chronik_cluster_change(node: *mut chronik_node, change: c_int, node_id: i32, queue: *mut chronik_queue, opaque: *mut c_void) -> c_int;
    pub fn chronik_cluster_change_sync(node: *mut chronik_node, change: c_int, node_id: i32, err: *mut chronik_error) -> c_int;
    pub fn chronik_cluster_recover(
        node: *mut chronik_node,
        lost: *const i32,
        lost_count: usize,
        flags: c_uint,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_cluster_recover_sync(
        node: *mut chronik_node,
        lost: *const i32,
        lost_count: usize,
        flags: c_uint,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_user_set(
        node: *mut chronik_node,
        user: *const c_char,
        password: *const c_char,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_user_set_sync(node: *mut chronik_node, user: *const c_char, password: *const c_char, err: *mut chronik_error) -> c_int;
    pub fn chronik_acl_set(
        node: *mut chronik_node,
        acl: *const *const c_char,
        present: c_int,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_acl_set_sync(node: *mut chronik_node, acl: *const *const c_char, present: c_int, err: *mut chronik_error) -> c_int;
    pub fn chronik_request(
        node: *mut chronik_node,
        principal: *const c_char,
        method: *const c_char,
        path: *const c_char,
        body: *const c_char,
        queue: *mut chronik_queue,
        opaque: *mut c_void,
    ) -> c_int;
    pub fn chronik_request_sync(
        node: *mut chronik_node,
        principal: *const c_char,
        method: *const c_char,
        path: *const c_char,
        body: *const c_char,
        err: *mut chronik_error,
        ret_event: *mut *mut chronik_event,
    ) -> c_int;
    pub fn chronik_schemas_check_move(
        next: Option<unsafe extern "C" fn(arg: *mut c_void) -> *const chronik_record>,
        finding: Option<unsafe extern "C" fn(arg: *mut c_void, subject: *const c_char, version: i32, text: *const c_char)>,
        arg: *mut c_void,
        err: *mut chronik_error,
    ) -> c_int;
}
