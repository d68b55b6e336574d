//! A node's warnings and errors go to standard error.
use crate::{c, check, text, Event, Result};
use std::{ffi::c_int, ptr};

const STOPPED: c_int = 5;
const LOG: c_int = 6;
const WARN: c_int = 1;

/// The queue of a node's own events.
pub(crate) struct Log(pub(crate) *mut c::Queue);

// SAFETY: any thread may poll and free a queue.
unsafe impl Send for Log {}

impl Drop for Log {
    fn drop(&mut self) {
        unsafe { c::chronik_queue_free(self.0) }
    }
}

impl Log {
    pub(crate) fn new() -> Result<Self> {
        let (mut failure, mut queue) = (c::Error::default(), ptr::null_mut());
        check(unsafe { c::chronik_queue_new(&mut failure, &mut queue) }, &failure).map(|_| Self(queue))
    }

    /// Returns when the node has stopped.
    pub(crate) fn forward(self) {
        let mut found = ptr::null_mut();
        // SAFETY: the queue lives as long as `self`, and each event until the end of its round.
        unsafe {
            while c::chronik_queue_poll(self.0, -1, &mut found) == 1 {
                let event = Event(found);
                match c::chronik_event_type(event.0) {
                    STOPPED => return,
                    LOG if c::chronik_event_level(event.0) <= WARN => eprintln!("chronik: {}", text(c::chronik_event_text(event.0))),
                    _ => {}
                }
            }
        }
    }
}
