/* Bugs that a test can put back, to see that the simulation finds them. */
#ifndef CNK_SHARD_BUGS_H
#define CNK_SHARD_BUGS_H

#ifdef CNK_TEST_HOOKS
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
    CNK_BROKER_BUG_NAMES_EARLIER,        /* readers are sent to a node of an earlier release */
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
    CNK_BROKER_BUG_COUNT
};
extern enum cnk_broker_bug cnk_broker_bug;
#define BROKER_BUG(b) (cnk_broker_bug == CNK_BROKER_BUG_##b)
#else
#define BROKER_BUG(b) 0
#endif

#endif
