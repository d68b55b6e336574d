//! The C API of libchronik, a Kafka-compatible broker as a library. The crate `chronik` is the safe way to use it.
//!
//! Each item has the name that it has in C, and the headers are its reference: `man chronik_produce`. The headers for a host's own
//! loops and disks, and the consensus core, are not declared.
//!
//! The crate links the library that pkg-config finds, if that is at least of the crate's version. Otherwise it builds its own copy.
//! The feature `bundled` always builds it. The variable `LIBCHRONIK_SYS`, set to `bundled` or `pkg-config`, overrides both.
//!
//! ```
//! // SAFETY: the function has no preconditions.
//! assert!(unsafe { chronik_sys::chronik_version_number() } >= 103);
//! ```
#![no_std]
#![allow(non_camel_case_types)]
#![allow(missing_docs, reason = "a copy of the headers' comments would go stale")]

use core::ffi::{c_char, c_int, c_uint, c_void};
use core::ptr::null;

/// Declares a type whose contents only the library knows.
macro_rules! opaque {
    ($name:ident) => {
        #[repr(C)]
        pub struct $name {
            _contents: [u8; 0],
            _marker: core::marker::PhantomData<(*mut u8, core::marker::PhantomPinned)>,
        }
    };
}

mod admin;
mod chronik;
mod error;
mod jobqueue;
mod jobs;
mod kafka;
mod link;
mod log;
mod machine;
mod node;
mod producer;
mod sql;
mod store;
mod wal;

pub use {
    admin::*, chronik::*, error::*, jobqueue::*, jobs::*, kafka::*, link::*, log::*, machine::*, node::*, producer::*, sql::*, store::*, wal::*,
};

#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct iovec {
    pub iov_base: *mut c_void,
    pub iov_len: usize,
}
