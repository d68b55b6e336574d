/* The module's state in a shard and in a partition, and what its files share. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_STATE_H
#define CNK_HOUSEKEEPING_STATE_H

#include "broker/shard/shard.h"

typedef struct cnk_retention cnk_retention;
typedef struct cnk_compactor cnk_compactor;
typedef struct cnk_archive cnk_archive;

typedef struct cnk_housekeeping_partition {
    cnk_partition *partition;
    struct {
        int64_t first; /* where the transaction began that readers wait for; -1: they wait for none */
    } held;
    struct cnk_partition_expiry {
        cnk_list node;   /* in the shard's expiry.partitions */
        uint32_t round;  /* the last that has looked at it */
        int64_t bound;   /* the log's end at that look */
        uint64_t index;  /* of the entry proposed last in this term: an earlier one may have been cut off */
        int64_t led_end; /* the log's end when this node became the leader */
        int64_t mark;    /* the log's end at `mark_ns`, for the limits on producers */
        uint64_t mark_ns;
    } expiry;
    struct {
        int64_t due_ms;  /* not looked at for its age before */
        uint64_t index;  /* likewise, of the entry that moves the log's start */
        bool changed;    /* its options have, or it could not be cut yet: looked at before the next round */
        bool only_warns; /* that look deletes nothing */
        uint8_t warned;  /* a bit for each cnk_limit that waits, and whose records the log has counted */
        char *blocker;   /* owned; see cnk_housekeeping_retention_blocker */
    } retention;
    struct {
        int64_t empty_ms; /* it was empty when the holds up to this time began */
    } grace;
    struct {
        int64_t from_ms;   /* not before */
        uint32_t done_for; /* the last call for all partitions that this one has had its turn for */
        int64_t asked_end; /* the log's end at the newest such call */
        int64_t round_ms;  /* when its last round began */
        uint32_t file_seq; /* the WAL's file with its oldest record there, at the last look */
        int64_t since_ms;  /* when that record came */
        uint8_t warned;    /* as for retention */
        bool has_failed;   /* in its last round */
        bool is_erasing;   /* an erasure has asked for the round that removes its last tombstone */
    } compaction;
    struct {
        bool busy;         /* a task of it is under way */
        uint32_t failures; /* since one worked */
        uint64_t from_ns;  /* not before */
        uint64_t page_ns;  /* no page is made or unfolded before */
        int64_t week;      /* of the last sweep for orphans; 0: not known yet */
        bool uploads_next; /* uploads take turns with the other tasks */
        struct {
            uint64_t first_index, bytes;
            int64_t end;
        } in_vain; /* the last upload that found no record to take */
        cnk_list again_node;
    } archive;
} cnk_housekeeping_partition;

typedef struct cnk_housekeeping_shard {
    cnk_shard *shard;
    struct cnk_clock *clock;
    struct cnk_expiry_log *expiry_log;
    cnk_retention *retention;
    cnk_compactor *compactor;
    cnk_archive *archive;
    struct cnk_expiry_rounds {
        cnk_list partitions; /* all; those at the front have not been looked at in this round */
        uint32_t round;
        bool going;
        cnk_deadline deadline;
    } expiry;
    struct {
        bool room_is_short; /* as measured for the time until room_until_ns */
        uint64_t room_until_ns;
    } limits;
    struct {
        int64_t ended_ms; /* the log has said that low disk space ends the holds up to this time */
    } grace;
    struct {
        cnk_counter producers, producers_evicted, expired_bytes, expired[CNK_LIMITS], dirty_permille;
    } stats;
} cnk_housekeeping_shard;

/* Each `new` makes its member of the shard's state, and returns 0 or ENOMEM. Each `free` frees it, if there is one. */
int cnk_housekeeping_clock_new(cnk_shard *shard);
void cnk_housekeeping_clock_free(cnk_shard *shard);
int cnk_housekeeping_expiry_log_new(cnk_shard *shard);
void cnk_housekeeping_expiry_log_free(cnk_shard *shard);
int cnk_housekeeping_retention_new(cnk_shard *shard);
void cnk_housekeeping_retention_free(cnk_shard *shard);
int cnk_housekeeping_compaction_new(cnk_shard *shard);
void cnk_housekeeping_compaction_free(cnk_shard *shard);
int cnk_housekeeping_archive_new(cnk_shard *shard);
void cnk_housekeeping_archive_free(cnk_shard *shard);

#endif
