//! Search, by chronik/admin.h.
use crate::{c, check, name, text, Batch, Event, Node, Result};
use std::{marker::PhantomData, ptr};

/// The answer to a search.
pub struct Found<'node> {
    /// In their order. After each `record`, its `topic` and `partition` give that record's place.
    pub hits: Batch<'node>,
    pub total: i64,
    /// `false`: more than `total` records may match.
    pub exact: bool,
    /// The answer of _search, with scores and aggregations.
    pub json: String,
}

impl Node {
    /// Finds records by words, or by the body of _search. `topics` are names and patterns with commas; "*" means all.
    /// A partition that cannot be searched is an error.
    pub fn search(&self, topics: &str, query: &str) -> Result<Found<'_>> {
        let (topics, query, mut failure, mut found) = (name(topics)?, name(query)?, c::Error::default(), ptr::null_mut());
        // SAFETY: the texts outlive the call, and `hits` owns the event.
        unsafe {
            check(c::chronik_search_sync(self.0, topics.as_ptr(), query.as_ptr(), &mut failure, &mut found), &failure)?;
            let hits = Batch { event: Event(found).whole()?, consumer: PhantomData };
            Ok(Found { hits, total: c::chronik_event_a(found), exact: c::chronik_event_b(found) == 1, json: text(c::chronik_event_text(found)) })
        }
    }
}
