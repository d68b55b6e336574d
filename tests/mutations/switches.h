/* The switches of the planted bugs. All are off until a test sets one. README.md says how the bugs get into a build. */
#ifndef MUTATIONS_SWITCHES_H
#define MUTATIONS_SWITCHES_H

#include <stdbool.h>

enum cnk_auth_bug {
    CNK_AUTH_BUG_NONE,
    CNK_AUTH_BUG_ALG_TRUSTED,     /* a token that says it needs no signature is believed */
    CNK_AUTH_BUG_ZERO_IS_FOREVER, /* a token with no time left opens a session without an end */
    CNK_AUTH_BUG_JWT_NOT_A_USER,  /* the HTTP port stays open although keys are configured */
    CNK_AUTH_BUG_TOKEN_BREEDS,    /* a login with a delegation token may create another */
    CNK_AUTH_BUG_YOUNG_TOKEN      /* old metadata decides that a delegation token is unknown */
};
extern enum cnk_auth_bug cnk_auth_bug;
#define AUTH_BUG(b) (cnk_auth_bug == CNK_AUTH_BUG_##b)

enum cnk_backup_bug {
    CNK_BACKUP_BUG_NONE,
    CNK_BACKUP_BUG_LOG_FIRST,       /* the log is taken before the packs, which may go meanwhile */
    CNK_BACKUP_BUG_OLD_CHECKPOINT,  /* nobody looks whether there is a newer one */
    CNK_BACKUP_BUG_NO_LEAP,         /* leader epochs and producer ids go on where the copy ends */
    CNK_BACKUP_BUG_OFFSETS_AGAIN,   /* offsets go on where the copy ends */
    CNK_BACKUP_BUG_KEY_AGAIN,       /* a part has the key that it had in a copy that failed */
    CNK_BACKUP_BUG_SWEEP_FIRST,     /* leftovers are deleted before there is a newer list than any that may name them */
    CNK_BACKUP_BUG_BY_TIME,         /* the newest list is the one that has arrived last */
    CNK_BACKUP_BUG_CLAIM_IGNORED,   /* a node goes on storing although it has been recovered elsewhere */
    CNK_BACKUP_BUG_MIRROR_GAP,      /* a pack is left out although no segment has all of it */
    CNK_BACKUP_BUG_CLAIM_NOT_OURS,  /* the owner's own object is taken for another's, where the first answer was lost */
    CNK_BACKUP_BUG_SWEEPS_KEPT,     /* a start does not look for kept copies */
    CNK_BACKUP_BUG_UNREAD_AS_EMPTY, /* a kept list that cannot be read names no part */
    CNK_BACKUP_BUG_KEPT_UNHEEDED,   /* segments go although a kept copy needs them */
    CNK_BACKUP_BUG_READ_ONLY_WRITES, /* a read-only node uses the store like any other */
    CNK_BACKUP_BUG_REBUILD_REVIVES,  /* a rebuild drops the marks of deleted topics */
    /* of segments, for unit tests */
    CNK_BACKUP_BUG_DELETES_EARLY, /* an object is deleted before the log has dropped it for good */
    CNK_BACKUP_BUG_NOT_STABLE,    /* records of open transactions are uploaded */
    CNK_BACKUP_BUG_PAGE_AS_EMPTY, /* the sweep takes a page that it cannot read for an empty one */
    CNK_BACKUP_BUG_OLD_TERM       /* the upload of an earlier term is recorded */
};
extern enum cnk_backup_bug cnk_backup_bug;
#define BACKUP_BUG(b) (cnk_backup_bug == CNK_BACKUP_BUG_##b)

enum cnk_broker_bug {
    CNK_BROKER_BUG_NONE,
    CNK_BROKER_BUG_LOSE_WAKE,      /* a fetch forgets that data has come while other shards had not answered */
    CNK_BROKER_BUG_WATCH_BLIND,    /* a watch does not look at what has happened before it was armed */
    CNK_BROKER_BUG_RESUME,         /* a topic that is made anew has the offsets of the one before */
    CNK_BROKER_BUG_TOMBSTONE,      /* tombstones that a coordinator may still need are compacted away */
    CNK_BROKER_BUG_SURE,           /* a leader refuses offsets and sequences without asking whether it still leads */
    CNK_BROKER_BUG_HANGS_ON,       /* a node whose disk hangs keeps what it leads */
    CNK_BROKER_BUG_MARKER_DROPPED, /* a partition without a leader is taken for a deleted one */
    CNK_BROKER_BUG_CLAIM_STALE,    /* the coordinator's word counts although a marker has come since */
    CNK_BROKER_BUG_REPEAT_EARLY,   /* a repeated marker is done before the first one is committed */
    CNK_BROKER_BUG_BY_WATERMARK,   /* a reader of committed records is woken only if it is at the high watermark */
    CNK_BROKER_BUG_COLD_STALE,     /* what was read before a compaction is served after it */
    CNK_BROKER_BUG_WANTS_GAP,      /* a replica wants entries that the uploader has passed over */
    CNK_BROKER_BUG_BY_TARGET,      /* a node deletes its replica because the metadata wants it elsewhere */
    CNK_BROKER_BUG_VOTES_AT_ONCE,  /* a new member votes before it has learned anything */
    CNK_BROKER_BUG_REFOUNDS,       /* a node without its replica makes an empty one, and votes */
    CNK_BROKER_BUG_DROPS_EARLY,    /* a start drops streams that its old metadata does not know */
    CNK_BROKER_BUG_UNSEEN,         /* a segment is recorded though its upload has failed */
    CNK_BROKER_BUG_BY_NAME,        /* a deleted topic's objects are found by its name, which may be in use again */
    CNK_BROKER_BUG_TAKES_DATA,     /* a leader takes data for which a majority has no room */
    CNK_BROKER_BUG_KEEPS_DELETED,  /* a full node keeps records until it gets the entry that deletes them */
    CNK_BROKER_BUG_SPARES_NOTHING, /* tombstones go while a member is copying the records before them */
    CNK_BROKER_BUG_SENDS_TERM_0,   /* a new node has to be sent a single node's first entry, which has term 0 */
    CNK_BROKER_BUG_TWO_VOTERS,     /* each new member votes as soon as it has caught up, so one voter becomes two */
    CNK_BROKER_BUG_ENDS_UNASKED,   /* a leader names a partition's end without asking whether it still leads */
    CNK_BROKER_BUG_GOES_ALONE,     /* one of two voters goes on alone whenever it hears no leader */
    CNK_BROKER_BUG_REPLACES_ANY,   /* a node is replaced unasked, though a partition needs its old disk */
    CNK_BROKER_BUG_REPLACES_GONE,  /* it is replaced by a directory that has stopped asking */
    CNK_BROKER_BUG_ALL_MUST_VOTE,  /* a move ends only when all nodes vote on the metadata */
    CNK_BROKER_BUG_OBSERVER_SURE,  /* an observer takes its metadata for current without asking the leader */
    CNK_BROKER_BUG_FEEDS_EARLY,    /* observers get entries that are not committed yet */
    CNK_BROKER_BUG_VOTER_STAYS,    /* a voter keeps its place, however long it is away */
    CNK_BROKER_BUG_REFUSES_NEW,    /* a node that was cut off refuses a leader that has joined meanwhile */
    CNK_BROKER_BUG_LOST_RETURN,    /* directories that a recovery has given up are let in again */
    CNK_BROKER_BUG_ANY_WINS,       /* a recovery takes the first surviving replica, not the newest */
    CNK_BROKER_BUG_NO_GAP,         /* a recovery gives out the lost offsets again */
    CNK_BROKER_BUG_LEAVES_OPEN,    /* a recovery leaves transactions open that no coordinator knows */
    CNK_BROKER_BUG_ANY_EPOCH,      /* a leader serves a forwarded call of an earlier epoch */
    CNK_BROKER_BUG_ANY_IMAGE,      /* a leader serves a forwarded call although its metadata is older */
    CNK_BROKER_BUG_TRUSTS_CALLER,  /* a leader leaves the rights to the node that forwards */
    CNK_BROKER_BUG_STOP_IS_FINAL,  /* a forwarded call ends with its leader's ESHUTDOWN */
    CNK_BROKER_BUG_UNKNOWN_EARLY,  /* old metadata decides that a forwarded call's topic is unknown */
    /* Copies that go on with another leader. */
    CNK_BROKER_BUG_RESUMES_COMPACTED, /* although one of the two leaders has compacted the partition */
    CNK_BROKER_BUG_RESUMES_OLD_STATE, /* with the state of the earlier leader */
    /* Produce on any node. */
    CNK_BROKER_BUG_FORWARD_OVERTAKES, /* a batch is forwarded while an older local one is undecided */
    CNK_BROKER_BUG_TWO_QUEUES,        /* a caller's batches take two queues to one partition, as on two shards */
    CNK_BROKER_BUG_LOCAL_OVERTAKES,   /* a new leader appends a batch before those that it had forwarded */
    CNK_BROKER_BUG_ANY_FIRST,         /* a log takes any forwarded sequence as a producer's first */
    CNK_BROKER_BUG_WIDE_WINDOW,       /* more batches are under way than a log remembers */
    CNK_BROKER_BUG_REFUSES_OPEN,      /* a refusal counts although an earlier try has no answer */
    CNK_BROKER_BUG_CERTAIN_TIMES_OUT, /* a `certain` caller hears ETIMEDOUT for an open outcome */
    CNK_BROKER_BUG_CONFLICTS_ITSELF,  /* compare and append does not look for a duplicate first */
    CNK_BROKER_BUG_CONFLICTS_EARLY,   /* it reports an end that is not committed */
    /* Fetch on any node. */
    CNK_BROKER_BUG_WATCH_RESERVES, /* a forwarded long poll keeps its memory while it watches */
    CNK_BROKER_BUG_WATCH_LOST,     /* a watch does not fire when its link ends */
    CNK_BROKER_BUG_ABORTED_UNTOLD, /* a forwarded fetch lacks the aborted transactions */
    /* Early acknowledgements, and reading from followers. */
    CNK_BROKER_BUG_READS_EARLY,   /* a read does not wait for batches that were acknowledged early */
    CNK_BROKER_BUG_ACKS_FOR_EVER, /* a leader acknowledges early however long its disk hangs */
    /* Links. */
    CNK_BROKER_BUG_LINK_LEADS_ON,        /* a deposed leader keeps its link's worker */
    CNK_BROKER_BUG_LINK_EMPTY_OPENS,     /* an empty batch of the source's cleaner opens a transaction */
    CNK_BROKER_BUG_LINK_LEAPS,           /* a following log leaps at a restore or a recovery */
    CNK_BROKER_BUG_LINK_TAKES_PRODUCE,   /* a following partition without LINK takes records from clients */
    CNK_BROKER_BUG_LINK_KEEPS_PRODUCERS, /* a promotion keeps the source's producers, and new ids do not leap */
    CNK_BROKER_BUG_LINK_NO_LEAP,         /* a forced promotion gives out the source's offsets again */
    CNK_BROKER_BUG_LINK_NO_HOLD,         /* retention and compaction take records that the target has not confirmed */
    CNK_BROKER_BUG_LINK_COPIES_EPOCH,    /* a copied commit has the source's leader epoch */
    CNK_BROKER_BUG_LINK_COMMITS_AHEAD,   /* a commit is copied before the records that precede it */
    CNK_BROKER_BUG_LINK_OVERWRITES,      /* copied commits replace local ones, and expire */
    CNK_BROKER_BUG_LINK_MOVES_EARLY,     /* a group may move, or a topic is promoted, before the last commit has come */
    CNK_BROKER_BUG_LINK_IGNORES_START,   /* a promotion goes on although a group is behind the copy's start */
    CNK_BROKER_BUG_LINK_COPIES_FENCE,    /* ACLs are still copied after `promote` */
    CNK_BROKER_BUG_LINK_UNWATCHED,       /* nobody looks at the source after a promotion */
    CNK_BROKER_BUG_COUNTS_UNSYNCED,      /* the leader's unsynced copy counts for min.insync.replicas */
    CNK_BROKER_BUG_FOLLOWER_RESETS,      /* a follower says that an offset is out of range */
    CNK_BROKER_BUG_STALE_SERVES,         /* a follower that is cut off keeps its readers */
    /* Shards in a cluster. */
    CNK_BROKER_BUG_CONFIRMS_OLD, /* a shard counts as confirmed before it has the confirmed image */
    CNK_BROKER_BUG_FIRST_PORT,   /* only shard 0's writes show that the disk hangs */
    /* Query replicas, and moves for size. */
    CNK_BROKER_BUG_QUERY_VOTES,     /* a query replica votes, so acknowledgements and stops depend on it */
    CNK_BROKER_BUG_QUERY_SPARED,    /* compaction waits for a query replica */
    CNK_BROKER_BUG_QUERY_OVERTAKEN, /* its copy goes on although the leader has compacted meanwhile */
    CNK_BROKER_BUG_MOVES_PINNED,    /* a partition moves by itself although a client has chosen its nodes */
    CNK_BROKER_BUG_IGNORES_ROOM,    /* a removal moves replicas to any disk */
    CNK_BROKER_BUG_ALONE_EARLY, /* one of two voters goes on alone while the removal of the other can be cancelled */
    CNK_BROKER_BUG_NEVER_HALTS, /* an only replica goes on although its node has lost synced data */
    CNK_BROKER_BUG_SIZE_OVER_RACKS, /* a move for size puts two replicas into one rack */
    /* State machines. */
    CNK_BROKER_BUG_STALE_READ,      /* a read asks this node's replica for the log's end */
    CNK_BROKER_BUG_MIXED_SNAPSHOTS, /* a snapshot's pieces are appended without a comparison */
    CNK_BROKER_BUG_TRIMS_EARLY,     /* commands are trimmed before their snapshot is committed */
    /* Slow machines. */
    CNK_BROKER_BUG_SLOW_IS_HUNG,    /* a leader steps back after a fixed time, however slow the other disks are */
    CNK_BROKER_BUG_RETURNS_TO_SLOW, /* a preferred leader gets the lead back while its disk is the slowest */
    CNK_BROKER_BUG_FIXED_LAPSE,     /* readers wait a fixed time for a batch that was acknowledged early */
    CNK_BROKER_BUG_COUNTS_PAUSES,   /* a node's own pause counts against the others */
    /* Deleted topics that can be restored. */
    CNK_BROKER_BUG_PURGES_RESTORED, /* a purge does not ask whether its topic is still deleted */
    CNK_BROKER_BUG_PURGES_BY_NAME,  /* a purge hits the topic that has the name now */
    CNK_BROKER_BUG_DROPS_DELETED,   /* a start takes the streams of a deleted topic for orphans */
    CNK_BROKER_BUG_REMAINS_EARLY,   /* the store's objects count as remains from the deletion on */
    CNK_BROKER_BUG_RESTORES_EPOCH,  /* a restored topic goes on with epochs that clients take for old */
    CNK_BROKER_BUG_ANYONE_RESTORES, /* the new owner of a name restores the data of the old one */
    CNK_BROKER_BUG_REVIVES_DELETED, /* a snapshot of the metadata lacks the mark of a deleted topic */
    CNK_BROKER_BUG_PURGES_ON_JUMP,  /* deleted topics expire by a clock that has jumped */
    CNK_BROKER_BUG_EXPIRES_DELETED, /* retention goes on in a deleted topic */
    CNK_BROKER_BUG_MARKS_BY_NAME,   /* markers miss the deleted topics of their name */
    CNK_BROKER_BUG_KEEPS_PRODUCERS, /* a restored topic takes a producer's new batch for a duplicate */
    CNK_BROKER_BUG_INHERITS,        /* a new topic has the groups' offsets of a deleted one */

    CNK_BROKER_BUG_SCHEDULE_NO_READ_BACK, /* a scheduler skips the records between its state and its claim */
    CNK_BROKER_BUG_SCHEDULE_NO_SEARCH,    /* it copies an inherited claim without a look at the target */
    CNK_BROKER_BUG_SCHEDULE_NO_KEY,       /* its copies have no idempotency key */
    CNK_BROKER_BUG_SCHEDULE_TRIMS_BEYOND, /* it trims one record beyond the pass's offset */
    CNK_BROKER_BUG_COUNT
};
extern enum cnk_broker_bug cnk_broker_bug;
#define BROKER_BUG(b) (cnk_broker_bug == CNK_BROKER_BUG_##b)

enum cnk_coord_bug {
    CNK_COORD_BUG_NONE,
    CNK_COORD_BUG_ANSWER_BEFORE_COMMIT, /* nobody waits for a commit */
    CNK_COORD_BUG_OLD_GENERATION,       /* who was in an older generation may commit offsets */
    CNK_COORD_BUG_ASSIGN_UNWRITTEN,     /* assignments are answered, and not written down */
    CNK_COORD_BUG_LOAD_STOPS_EARLY,     /* the last batch is not loaded */
    CNK_COORD_BUG_SYNC_OLD_GENERATION,  /* who was in an older generation is told what it has in this one */
    CNK_COORD_BUG_SNAPSHOT_SKIPS,       /* a snapshot says that it holds one record more than it does */
    CNK_COORD_BUG_LATE_INIT,            /* an old INIT replaces a share-partition's newer state */
    CNK_COORD_BUG_LATE_DELETE,          /* an old DELETE removes it */
    CNK_COORD_BUG_LATE_WRITE,           /* a delayed WRITE replaces a later one */
    CNK_COORD_BUG_OPEN_UNFENCED,        /* an earlier opener may write */
    CNK_COORD_BUG_END_OLD_EPOCH,        /* who has lost a transactional id may end its transaction */
    CNK_COORD_BUG_MARKER_EARLY,         /* markers leave before the decision is committed */
    CNK_COORD_BUG_ANSWERS_DEPOSED,      /* a coordinator does not ask whether it still leads */
    CNK_COORD_BUG_UNFENCES,   /* a fenced producer is told the epoch in which an older client has ended a transaction */
    CNK_COORD_BUG_BUMP_TWICE, /* an abort for InitProducerId takes two epochs */
    CNK_COORD_BUG_LAST_EPOCH, /* a producer whose transaction was aborted in its last epoch goes on with INT16_MAX */
    CNK_COORD_BUG_TOMBSTONE_OFFSETS,     /* a group that changes its type loses its offsets */
    CNK_COORD_BUG_FREES_EARLY,           /* a partition is free as soon as its owner is told to give it up */
    CNK_COORD_BUG_NULL_IS_EMPTY,         /* a heartbeat without a list of partitions owns none */
    CNK_COORD_BUG_UPGRADE_FORGETS_OWNED, /* a converted classic member owns only its last assignment */
    CNK_COORD_BUG_COMMIT_OLD_OWNER,      /* an older epoch may commit any partition */
    CNK_COORD_BUG_DEPOSED_FENCES,        /* a coordinator refuses a heartbeat without asking whether it still leads */
    CNK_COORD_BUG_OLD_IMAGE,             /* a topic that this node has not heard of counts as deleted */
    CNK_COORD_BUG_JOB_STARVES,           /* a target for an older epoch is dropped */
    CNK_COORD_BUG_DOWNGRADE_STAYS,       /* no rebalance follows when a group becomes classic */
    CNK_COORD_BUG_TASK_TWICE,            /* a process gets a task that it still has in another role */
    CNK_COORD_BUG_PURGES_NAMESAKE,       /* a purge takes the offsets of another topic of that name */
    CNK_COORD_BUG_WITHOUT_TOPIC_ID,      /* an offset with an expiry is stored without its topic's id */
    CNK_COORD_BUG_EXPIRES_HIDDEN,        /* offsets expire while their topic is deleted */
    CNK_COORD_BUG_NOT_PARKED,            /* a commit on a newer topic of the name destroys a deleted topic's offset */
    CNK_COORD_BUG_EXPIRE_PENDING,        /* an old offset expires, and takes that of an open transaction with it */
    CNK_COORD_BUG_PENDING_LOST           /* a snapshot leaves out the offsets of open transactions */
};
extern enum cnk_coord_bug cnk_coord_bug;
#define CNK_COORD_BUG(b) (cnk_coord_bug == CNK_COORD_BUG_##b)

enum cnk_delivery_bug {
    CNK_DELIVERY_BUG_NONE,
    CNK_DELIVERY_BUG_REPEAT_ACK_EARLY,      /* an acknowledgement that changes nothing waits for no commit */
    CNK_DELIVERY_BUG_DEPOSED_DELIVERS,      /* a leader delivers without asking whether it still leads */
    CNK_DELIVERY_BUG_UPDATE_AFTER_UNKNOWN,  /* an update follows a snapshot that may be lost */
    CNK_DELIVERY_BUG_RESET_UNSEEN,          /* a new session trusts the state in memory */
    CNK_DELIVERY_BUG_LATEST_UNWRITTEN,      /* records are delivered before the start is committed */
    CNK_DELIVERY_BUG_PUT_OFF_IS_GAP,        /* every empty read proves a gap */
    CNK_DELIVERY_BUG_LETTER_DROPPED,        /* a record is archived although its letter has failed */
    CNK_DELIVERY_BUG_CLOSE_FREES_SUCCESSOR, /* a lock does not name the connection */
    CNK_DELIVERY_BUG_WAKE_LOST,             /* a waiter that leaves keeps the wake */
    CNK_DELIVERY_BUG_ANSWER_BEFORE_LOCK,    /* an ordered queue answers before its locks are committed */
    CNK_DELIVERY_BUG_RUNNING_UNMARKED,      /* a stored lock lacks the mark RUNNING */
    CNK_DELIVERY_BUG_DISCONNECT_FREES,      /* a lost connection frees its keys at once */
    CNK_DELIVERY_BUG_DELAYED_HEAD_PASSED,   /* a delayed head counts as finished */
    CNK_DELIVERY_BUG_LETTER_FOR_STOPPED,    /* a failed job gets its dead letter unasked */
    CNK_DELIVERY_BUG_DOUBT_UNCOUNTED,       /* a lock ends without an answer, and nobody is told */
    CNK_DELIVERY_BUG_COUNT_UNWRITTEN        /* count_first does not store the counts */
};
extern enum cnk_delivery_bug cnk_delivery_bug;
extern bool cnk_delivery_index_is_small; /* no bug: an ordered queue has the room of one that lacks memory */
#define DELIVERY_BUG(b) (cnk_delivery_bug == CNK_DELIVERY_BUG_##b)

enum cnk_index_bug {
    CNK_INDEX_BUG_NONE,
    CNK_INDEX_BUG_WRONG_FIRST,         /* a merge numbers documents from the wrong one on */
    CNK_INDEX_BUG_OVER_GAP,            /* splits are merged over records that none covers */
    CNK_INDEX_BUG_GAP_SKIPPED,         /* a search does not scan between two splits */
    CNK_INDEX_BUG_TRUSTS_BLOCK,        /* a page's CRC is not checked */
    CNK_INDEX_BUG_LOW_IMPACT,          /* a block has the impact of its last record */
    CNK_INDEX_BUG_TRUSTS_HASH,         /* long words that share a term count for each other */
    CNK_INDEX_BUG_TRUSTS_FIELD,        /* fields that share an id count for each other */
    CNK_INDEX_BUG_PHRASE_SPANS_VALUES, /* a phrase goes on in the field's next value */
    CNK_INDEX_BUG_COUNTS_WHOLE_SPLIT,  /* the dictionary counts for a split that is asked only in part */
    CNK_INDEX_BUG_STORE_SILENT,        /* a split that the store does not deliver names nothing */
    CNK_INDEX_BUG_COUNTS_TWICE,        /* the scan counts what the index has counted between two ranges */
    CNK_INDEX_BUG_COUNTS_GONE,         /* the index counts records that compaction has removed */
    CNK_INDEX_BUG_JOINS_EARLY,         /* at the deadline a task counts although a newer one does not */
    CNK_INDEX_BUG_KEEPS_FAILED,        /* a task keeps its matches when it begins again */
    CNK_INDEX_BUG_ENDS_COUNTING,       /* a search ends at its deadline, and leaves what the index has counted */
    CNK_INDEX_BUG_KEEPS_DISK,          /* the budget does not give way to the log */
    CNK_INDEX_BUG_OBJECTS_STAY         /* objects stay when their records have gone */
};
extern enum cnk_index_bug cnk_index_bug;
#define INDEX_BUG(b) (cnk_index_bug == CNK_INDEX_BUG_##b)

enum cnk_io_bug {
    CNK_IO_BUG_NONE,
    CNK_IO_BUG_JOB_DROPPED,      /* a job that the stand-in has cut short never reaches its lane */
    CNK_IO_BUG_REPORT_UNHEARD,   /* the loop sleeps after a job, although the job's report has sent no wake-up */
    CNK_IO_BUG_STANDIN_KEEPS_JOB /* the stand-in keeps a job for the loop, and so ends its own run */
};
extern enum cnk_io_bug cnk_io_bug;
#define IO_BUG(b) (cnk_io_bug == CNK_IO_BUG_##b)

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

enum cnk_log_bug {
    CNK_LOG_BUG_NONE,
    CNK_LOG_BUG_UNCLAIMED,         /* any batch begins a transaction */
    CNK_LOG_BUG_FORGETS_OPEN,      /* an idle producer is forgotten with its open transaction */
    CNK_LOG_BUG_ABORTED_CUT,       /* a reader is told only of aborted transactions whose markers it reads */
    CNK_LOG_BUG_ABORTED_UNWRITTEN, /* the state is written without aborted transactions */
    CNK_LOG_BUG_KEYS_UNCUT,        /* the key of a truncated batch stays */
    CNK_LOG_BUG_KEYS_UNWRITTEN,    /* the state is written without idempotency keys */
    CNK_LOG_BUG_EPOCH_OVER         /* an epoch without data is over, though its data comes after a truncation */
};
extern enum cnk_log_bug cnk_log_bug;
#define LOG_BUG(b) (cnk_log_bug == CNK_LOG_BUG_##b)

#define CNK_RAFT_BUGS(X)                                                                                               \
    X(OLD_TERM_COMMIT, "old-term-commit")                                                                              \
    X(COMMIT_AT_LAST_ONLY, "commit-at-last-only")                                                                      \
    X(STALE_ACK, "stale-ack")                                                                                          \
    X(ELECT_UNSYNCED, "elect-unsynced")                                                                                \
    X(FAILED_DISK_LEADS, "failed-disk-leads")                                                                          \
    X(UNLIMITED_PROBE, "unlimited-probe")                                                                              \
    X(LOST_VOTES, "lost-votes")                                                                                        \
    X(LOST_COUNTS, "lost-counts")                                                                                      \
    X(REPAIRED_EARLY, "repaired-early")                                                                                \
    X(ACK_BEFORE_SYNC, "ack-before-sync")                                                                              \
    X(LEADER_COUNTS_UNSYNCED, "leader-counts-unsynced")                                                                \
    X(VOTE_NOT_PERSISTED, "vote-not-persisted")                                                                        \
    X(DOUBLE_VOTE, "double-vote")                                                                                      \
    X(STALE_TERM, "stale-term")                                                                                        \
    X(VOTE_WITHOUT_LOG, "vote-without-log-check")                                                                      \
    X(VOTE_ON_DURABLE, "vote-compares-synced-part")                                                                    \
    X(APPEND_WITHOUT_CHECK, "append-without-check")                                                                    \
    X(TRUNCATE_ALWAYS, "truncate-always")                                                                              \
    X(DURABLE_NOT_CUT, "durable-not-cut")                                                                              \
    X(HEARTBEAT_OVERTAKES, "heartbeat-overtakes")                                                                      \
    X(CONFIG_LATE, "config-late")                                                                                      \
    X(CONFIG_WITHOUT_JOINT, "config-without-joint")                                                                    \
    X(CONFIG_NOT_TAKEN_BACK, "config-not-taken-back")                                                                  \
    X(CONFIG_BEFORE_COMMIT, "config-before-own-commit")                                                                \
    X(JOINT_NEW_ONLY, "joint-new-majority-only")                                                                       \
    X(LEARNER_COUNTS, "learner-counts")                                                                                \
    X(SNAPSHOT_FORGETS_CONFIG, "snapshot-forgets-config")                                                              \
    X(SNAPSHOT_OVER_COMMITTED, "snapshot-over-committed")                                                              \
    X(READ_WITHOUT_BARRIER, "read-without-barrier")                                                                    \
    X(READ_BEFORE_OWN_COMMIT, "read-before-own-commit")                                                                \
    X(READ_OLD_ROUND, "read-counts-old-round")                                                                         \
    X(SLEEP_UNASKED, "sleep-unasked")                                                                                  \
    X(REMOVED_NEVER_STANDS, "removed-never-stands")                                                                    \
    X(JOINT_NEVER_LEFT, "joint-never-left")                                                                            \
    X(SLEEP_WHILE_PROPOSING, "sleep-while-proposing")                                                                  \
    X(RESTARTED_UNVERIFIED, "restarted-unverified")                                                                    \
    X(WIPED_VOTES, "wiped-directory-votes")

enum cnk_raft_bug {
    CNK_RAFT_BUG_NONE,
#define CNK_X(name, text) CNK_RAFT_BUG_##name,
    CNK_RAFT_BUGS(CNK_X)
#undef CNK_X
        CNK_RAFT_BUG_COUNT
};
extern enum cnk_raft_bug cnk_raft_bug;
#define CNK_RAFT_BUG(b) (cnk_raft_bug == CNK_RAFT_BUG_##b)

enum cnk_registry_bug {
    CNK_REGISTRY_BUG_NONE,
    CNK_REGISTRY_BUG_NO_COMPARE,    /* a change is appended wherever the log ends */
    CNK_REGISTRY_BUG_ID_FORGOTTEN,  /* compaction takes the highest id away */
    CNK_REGISTRY_BUG_GAPS_IGNORED,  /* an old image is continued across a compaction */
    CNK_REGISTRY_BUG_KEYS_FORGOTTEN /* a tombstone has only the usual spelling of its key */
};
extern enum cnk_registry_bug cnk_registry_bug;
#define REGISTRY_BUG(b) (cnk_registry_bug == CNK_REGISTRY_BUG_##b)

enum cnk_replica_bug {
    CNK_REPLICA_BUG_NONE,
    CNK_REPLICA_BUG_SAYS_UNSYNCED,     /* messages do not wait until what they say is durable */
    CNK_REPLICA_BUG_COMMITS_UNSYNCED,  /* what others have decided counts before it is durable here */
    CNK_REPLICA_BUG_FILLS_LATE,        /* an APPEND is filled although another term has come */
    CNK_REPLICA_BUG_LEADS_ON,          /* whoever is elected leads as soon as anything is committed */
    CNK_REPLICA_BUG_SAVES_NEWEST,      /* a checkpoint has the newest configuration, committed or not */
    CNK_REPLICA_BUG_PACKS_UNCOMMITTED, /* a start takes the checkpoint's commit index, though packs have more */
    CNK_REPLICA_BUG_TELLS_LATE,        /* the core hears of other events before entries that were written */
    CNK_REPLICA_BUG_REFUSES_LATE,      /* a leader that steps down takes proposals while it tells of its last commit */
    CNK_REPLICA_BUG_TRIMS_EARLY,       /* the log's start moves when the entry is appended */
    CNK_REPLICA_BUG_UNREADY,           /* the log takes no memory for entries that come from a leader */
    CNK_REPLICA_BUG_ALL_WAIT,          /* entries without data wait for room, too */
    CNK_REPLICA_BUG_WAITS_ON,          /* a message waits for room for ever, and all that is behind it */
    CNK_REPLICA_BUG_SURE_BY_SHARD,     /* the first shard whose replicas are sure deletes the mark of a torn end */
    CNK_REPLICA_BUG_PAIR_UNTOLD,       /* only shard 0 hears that its node runs on an older copy of its data */
    CNK_REPLICA_BUG_PAIR_TRUSTED,      /* a shard counts as alive while its node beats */
    CNK_REPLICA_BUG_KEEPS_COUNT,       /* a restarted node is taken to have as many shards as before */
    CNK_REPLICA_BUG_SAME_NAME,         /* a replica that comes back to a node has the name that it had */
    CNK_REPLICA_BUG_COPY_EARLY,        /* a copy takes part before a checkpoint has its state */
    CNK_REPLICA_BUG_SUCCEEDS_EARLY,    /* a replica is dropped before a checkpoint has the copy that replaces it */
    CNK_REPLICA_BUG_FORGETS_VOTE,      /* that copy begins without the replica's vote */
    CNK_REPLICA_BUG_SENDS_DATA,        /* a full node is sent data, behind which all else waits */
    CNK_REPLICA_BUG_TORN_VOTES,        /* a node votes as usual, though its log had a torn end */
    CNK_REPLICA_BUG_GIVES_UNDECIDED,   /* a copy gets the leader's whole log, as if it were committed */
    CNK_REPLICA_BUG_FULL_NO_TICKS,     /* a follower on a full disk gets no ticks */
    CNK_REPLICA_BUG_FULL_NEVER_STANDS, /* it never stands for election */
    CNK_REPLICA_BUG_UNTAGGED,          /* the tags of terms are not compared */
    CNK_REPLICA_BUG_ANY_VOTE,          /* a candidate counts a voter whose committed entries it lacks */
    CNK_REPLICA_BUG_CUTS_UNTOLD,       /* a truncation is not told if the append after it fails */
    CNK_REPLICA_BUG_REPEATS,           /* entries are sent again while they are on their way */
    CNK_REPLICA_BUG_COUNTS_ENTRIES,    /* a follower keeps up only if it lacks few entries */
    CNK_REPLICA_BUG_TRIMS_NEEDED,      /* a trim takes the entries that a follower or a copy needs next */
    CNK_REPLICA_BUG_FIXED_TIMEOUT,     /* the election timeout stays, however late the answers are */
    CNK_REPLICA_BUG_IGNORES_FSYNCS,    /* timeouts do not follow the measured fsyncs */
    CNK_REPLICA_BUG_IGNORES_PAUSES,    /* nor the measured pauses */
    CNK_REPLICA_BUG_STARVES_ACKS,      /* each APPEND puts the waiting acknowledgement off to a later fsync */
    CNK_REPLICA_BUG_RESIGNS_IN_VAIN,   /* a leader steps down though no majority can store a vote */
    CNK_REPLICA_BUG_DOUBTS_ANEW,       /* each pause begins the whole wait for a silent node anew */
    CNK_REPLICA_BUG_TICKS_ON,          /* groups time out while their messages wait in a backlog */
    CNK_REPLICA_BUG_SLEEPS_ON,         /* a silent node wakes nobody */
    CNK_REPLICA_BUG_MISSES_SYNC        /* the core hears of entries after the report of their sync */
};
extern enum cnk_replica_bug cnk_replica_bug;
#define CNK_REPLICA_BUG(b) (cnk_replica_bug == CNK_REPLICA_BUG_##b)

enum cnk_tier_bug {
    CNK_TIER_BUG_NONE,
    CNK_TIER_BUG_PACK_NOT_SYNCED,   /* the pack is named, and the WAL released, without a sync of its data */
    CNK_TIER_BUG_RENAME_NOT_SYNCED, /* the WAL is released before the directory has been synced */
    CNK_TIER_BUG_DELETED_TOO_EARLY, /* a dropped stream's pack is deleted before the drop is durable */
    CNK_TIER_BUG_FOUND_NOT_SYNCED,  /* packs found at the start are trusted, although their names may be in memory only
                                     */
    CNK_TIER_BUG_NAME_USED_TWICE, /* a thinned out pack takes the name of the old one, and names in the catalog file are
                                     not stepped over */
    CNK_TIER_BUG_SOURCE_NOT_SYNCED, /* a pack gets its name before the WAL file that stays with it has its own for good */
    CNK_TIER_BUG_SOURCE_FIRST,      /* a pack is deleted, and its WAL file at once, whose deletion may come first */
    CNK_TIER_BUG_CUT_EARLY,         /* a deleted pack is cut although a crash may bring its name back */
    CNK_TIER_BUG_GAP_HIDDEN,        /* packs are merged although entries between theirs are elsewhere, or missing */
    CNK_TIER_BUG_COUNT,
    /* sim_compact's */
    CNK_TIER_BUG_TOMBSTONE_AT_ONCE, /* tombstones go in the round that comes to them */
    CNK_TIER_BUG_NOTED_FIRST,       /* a stream counts as compacted before it is */
    CNK_TIER_BUG_OLD_SECTION_STAYS, /* a compacted section has only the indexes that are left */
    CNK_TIER_BUG_END_GOES,          /* the last batch goes with its last record, and readers wait before it */
    CNK_TIER_BUG_PACK_SHARED,       /* packs are merged while another job compacts them */
    /* sim_pace's */
    CNK_TIER_BUG_THINS_LATE,     /* thinning out keeps to the pace although the disk is nearly full */
    CNK_TIER_BUG_PACE_STARVES,   /* conversion keeps to the pace although sealed files pile up */
    CNK_TIER_BUG_UPLOADS_STARVE, /* uploads keep to the pace although their space is wanted */
    /* sim_broker's */
    CNK_TIER_BUG_EVICTS_EARLY, /* records leave the disk before their segment is committed */
    CNK_TIER_BUG_UNSEEN,       /* what is recorded as a segment leaves the disk, whether the store has it or not */
    /* sim_txn's */
    CNK_TIER_BUG_OVER_HOLE, /* compaction passes over a pack that a start could not read */
    /* sim_backup's */
    CNK_TIER_BUG_EXISTS_FAILS, /* an upload whose first answer was lost counts as failed */
    /* unit tests' */
    CNK_TIER_BUG_MARKER_BY_KEY, /* a marker goes for a later one, which has the same key */
    /* sim_sweep's */
    CNK_TIER_BUG_WRONG_WINDOW,   /* a reader takes another window for the one that it needs */
    CNK_TIER_BUG_WINDOW_NOT_HELD /* a window is filled anew while a response points into it */
};
extern enum cnk_tier_bug cnk_tier_bug;
#define TIER_BUG(b) (cnk_tier_bug == CNK_TIER_BUG_##b)

enum cnk_view_bug {
    CNK_VIEW_BUG_NONE,
    CNK_VIEW_BUG_GROUP_ONLY,       /* the checkpoint of the last batch is ignored */
    CNK_VIEW_BUG_LATE_REOPENS,     /* a late record opens its window again */
    CNK_VIEW_BUG_NO_CLOCK,         /* windows close by the records' times alone */
    CNK_VIEW_BUG_FIRST_IS_CUT,     /* a checkpoint forgets the records of open windows */
    CNK_VIEW_BUG_NO_COMPARE,       /* rows are appended wherever the log ends */
    CNK_VIEW_BUG_LATE_UNLISTED,    /* a checkpoint lacks the late offsets */
    CNK_VIEW_BUG_AHEAD_COUNTS,     /* a single record that is ahead of the clock moves its partition's time */
    CNK_VIEW_BUG_IDLE_AT_ONCE,     /* idle partitions close a window whose records are still arriving */
    CNK_VIEW_BUG_CLOSED_FORGOTTEN, /* a definition with other windows begins before the last closed one */
    CNK_VIEW_BUG_SPOOL_UNSORTED    /* a hopping window gets its spooled records by their times */
};
extern enum cnk_view_bug cnk_view_bug;
#define VIEW_BUG(b) (cnk_view_bug == CNK_VIEW_BUG_##b)

enum cnk_wal_bug {
    CNK_WAL_BUG_NONE,
    CNK_WAL_BUG_ACK_BEFORE_SYNC,
    CNK_WAL_BUG_RECYCLED_BLOCKS_LIVE,
    CNK_WAL_BUG_PAYLOAD_BLOCKS_LIVE,
    CNK_WAL_BUG_CHECKPOINT_FORGETS,
    CNK_WAL_BUG_FREE_WITHOUT_CHECKPOINT,
    CNK_WAL_BUG_TAIL_NOT_SYNCED,
    CNK_WAL_BUG_RENAME_NOT_SYNCED,
    CNK_WAL_BUG_CUT_IN_SYNCED,
    CNK_WAL_BUG_END_UNNOTED, /* a log whose synced end was zeroed is taken for whole; sim_cluster's */
    CNK_WAL_BUG_COPY_STALE, /* a checkpoint copies a stream from the one before although it voted, or was truncated or trimmed, since */
    CNK_WAL_BUG_COPY_DROPPED,     /* a checkpoint copies streams that were dropped since the one before */
    CNK_WAL_BUG_RELEASE_EARLY,    /* data leaves the WAL before its pack is synced; used by tier */
    CNK_WAL_BUG_TRIM_AHEAD,       /* recovery cuts what was trimmed although the owner's state does not cover it */
    CNK_WAL_BUG_LEAVE_COMMITTED,  /* what was committed since a file was walked is not moved out of it; sim_tier's */
    CNK_WAL_BUG_TELL_EARLY,       /* a sealed file is told of before all ports know what is in it; sim_tier's */
    CNK_WAL_BUG_KEPT_USED_AGAIN,  /* a file that a pack has kept is written to again; sim_tier's */
    CNK_WAL_BUG_FOUND_USED_AGAIN, /* so is one that had been kept before the log was opened; sim_tier's */
    CNK_WAL_BUG_UNWRITTEN_SYNCED, /* a commit for which there was no space is taken as written */
    CNK_WAL_BUG_LOAN_IGNORED,     /* the writer puts blocks where the open file's end was cut off; sim_tier's */
    CNK_WAL_BUG_DRAINED_EARLY,    /* a port counts as drained while its loop has a message for it */
    CNK_WAL_BUG_SHARED_REUSED,    /* an expired pack's file is reused despite another name or a reader; the world's */
    CNK_WAL_BUG_ERASED_REUSED,    /* or despite an erasure; the world's */
    CNK_WAL_BUG_COUNT
};
extern enum cnk_wal_bug cnk_wal_bug;
#define CNK_WAL_BUG(b) (cnk_wal_bug == CNK_WAL_BUG_##b)

extern bool
    cnk_client_bug_pass_on_across_ports; /* a job is accepted at its output's append, also with several shards */
extern bool cnk_found_by_majority;       /* a majority's consent begins a cluster */
extern bool cnk_meta_bug_revives;        /* a snapshot lacks the mark of a deleted topic */
extern bool cnk_tier_bug_spares_trimmed; /* a pack's dead entries do not make it suspect */

#endif
