/* Mistakes that sim_link puts back, to show that it finds them. Those below this module are in shard/bugs.h. */
#ifndef CNK_LINK_BUGS_H
#define CNK_LINK_BUGS_H

#ifdef CNK_TEST_HOOKS
enum cnk_link_bug {
    CNK_LINK_BUG_NONE,
    /* Follow. */
    CNK_LINK_BUG_STRADDLE_DROPPED, /* a batch that straddles the log's end is dropped like a repeated one */
    CNK_LINK_BUG_FILLS_EMPTY,      /* an empty response fills the log up to the source's end */
    CNK_LINK_BUG_OVERTAKEN_UNTOLD, /* the copy goes on at the source's start, and reports nothing */
    CNK_LINK_BUG_SKIP_LEAVES_OPEN, /* a skip leaves transactions open whose markers were in the gap */
    CNK_LINK_BUG_EPOCH_UNCHECKED,  /* the answer to OffsetForLeaderEpoch is ignored */
    CNK_LINK_BUG_TAIL_UNCHECKED,   /* the copy's last batch is not compared with the source's */
    CNK_LINK_BUG_BY_NAME,          /* the ids of the topic and of the cluster are not compared */
    CNK_LINK_BUG_MISSES_TOMBSTONE, /* a compacted partition goes on however long it was behind */
    CNK_LINK_BUG_SKIPS_DAMAGED,    /* a damaged batch is passed over */
    CNK_LINK_BUG_START_FOR_ALL,    /* `start` also holds for later topics and partitions, and for compacted ones */
    CNK_LINK_BUG_IDLE_BEHIND,      /* any response counts as catching up, which views and decoding rely on */
    CNK_LINK_BUG_STAYS_AHEAD,      /* a forced promotion rewinds no group */
    /* Forward. */
    CNK_LINK_BUG_DOUBT_RESENT,     /* a range in doubt is sent again without a look at its receipt */
    CNK_LINK_BUG_ENDS_EARLY,       /* EndTxn leaves before LINK is committed */
    CNK_LINK_BUG_EPOCH_AFTER_END,  /* EndTxn is repeated when its response is missing, and the epoch goes on */
    CNK_LINK_BUG_EPOCH_AFTER_LOSS, /* the producer and its epoch go on after an abort or a lost connection */
    CNK_LINK_BUG_EMPTY_DECIDES,    /* an empty response means that the receipt and its records are missing */
    CNK_LINK_BUG_ANY_ABORT,        /* the aborted list is matched by producer alone */
    CNK_LINK_BUG_MISSING_IS_SENT,  /* a range counts as sent although its receipt is gone, or is another's batch */
    CNK_LINK_BUG_POSITION_BY_NAME, /* a topic that is made again starts at the position of the earlier one */
    CNK_LINK_BUG_KEEPS_ID,         /* a fenced node keeps its transactional id */
    CNK_LINK_BUG_CHANGE_FORGETS,   /* changed settings drop the range in doubt */
    CNK_LINK_BUG_NEVER_SPLITS,     /* a batch that is too large is sent again as it is */
    CNK_LINK_BUG_SKIPS_BATCH,      /* errors=skip leaves out the whole range of a refused record */
    CNK_LINK_BUG_NEVER_SHRINKS     /* a transaction keeps its size and its timeout after it has timed out */
};
extern enum cnk_link_bug cnk_link_bug;
#define LINK_BUG(b) (cnk_link_bug == CNK_LINK_BUG_##b)
#else
#define LINK_BUG(b) 0
#endif

#endif
