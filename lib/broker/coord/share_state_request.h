/* Calls to the coordinator of a share-partition's state. coord.h has the rules of all calls.
 *
 * A share-partition is one share group's state for one partition. The group's coordinator sends INIT and DELETE. The
 * partition's leader sends OPEN and WRITE. Every call may be repeated, and is answered only after a commit covers it. */
#ifndef CNK_COORD_SHARE_STATE_REQUEST_H
#define CNK_COORD_SHARE_STATE_REQUEST_H

#include "broker/coord/coord.h"

#define CNK_COORD_SHARE_TOPIC "__share_group_state"
#define CNK_SHARE_UPDATE_RANGES_MAX 128 /* above it, the leader writes a snapshot */
#define CNK_SHARE_RANGES_MAX 100000     /* of one call */

typedef enum cnk_share_state_kind {
    /* Takes stamp and start. Makes a new state without an opener, unless the stored stamp is as high.
     * ENOTFOUND: the coordinator does not know the topic. */
    CNK_SHARE_STATE_INIT,
    /* Takes leader_epoch and opener. Answers the state with its ranges, which is the snapshot for the next updates.
     * ENOTFOUND: there is no state. EFENCED: the stored leader epoch is higher. */
    CNK_SHARE_STATE_OPEN,
    /* Takes opener, number, snapshot, start and ranges. A number that is not above the stored one changes nothing.
     * EFENCED: the state has another opener, or is gone. EINVAL: the ranges are not in order. */
    CNK_SHARE_STATE_WRITE,
    /* Answers the state without its ranges. ENOTFOUND: there is none. */
    CNK_SHARE_STATE_READ,
    /* Takes stamp. Removes the state, unless its stamp is higher. */
    CNK_SHARE_STATE_DELETE,
    CNK_SHARE_STATE_KINDS
} cnk_share_state_kind;

/* The state of a record, by Kafka's numbers. ACQUIRED is never stored. */
enum { CNK_SHARE_AVAILABLE, CNK_SHARE_ACQUIRED, CNK_SHARE_ACKNOWLEDGED, CNK_SHARE_ARCHIVING, CNK_SHARE_ARCHIVED };

/* Ranges are sorted and disjoint. An offset from the start on that is in no range is AVAILABLE, and was never delivered. */
typedef struct cnk_share_range {
    int64_t first, last;
    int64_t due_ms; /* not delivered before this Unix time; 0: no delay */
    int16_t count;  /* of deliveries */
    uint8_t state;
    uint8_t cause; /* why it is ARCHIVING; the coordinator only stores it */
    /* Of the delay, when it was stored; it bounds the wait if the clock goes back. Of a running job, its lock time. 0: unknown */
    int32_t left_ms;
} cnk_share_range;

/* Returns whether the ranges are sorted and disjoint, and have counts and states that may be stored. */
bool cnk_share_ranges_are_sound(const cnk_share_range *ranges, size_t count);

typedef struct cnk_share_stored {
    int64_t start; /* -1: the leader applies share.auto.offset.reset */
    int32_t state_epoch, leader_epoch;
    uint64_t opener;         /* 0: none */
    uint64_t number;         /* the next WRITE needs a higher one */
    int64_t finished;        /* offsets from the start on that are ACKNOWLEDGED or ARCHIVED */
    int64_t archiving;       /* offsets that wait for their dead letters */
    int64_t delayed;         /* offsets that are not due yet */
    int16_t deliveries_max;  /* the highest count of an AVAILABLE offset */
    cnk_share_range *ranges; /* OPEN; in the call's arena */
    size_t range_count;
} cnk_share_stored;

typedef struct cnk_share_state_request {
    cnk_coord_call head; /* key: the group's id */
    /* asked */
    cnk_uuid topic_id;
    int32_t partition;
    int64_t stamp;
    int32_t leader_epoch;
    uint64_t opener; /* random, and not 0 */
    uint64_t number;
    bool snapshot; /* the ranges are the whole state; else they are all changes since the last snapshot */
    int64_t start;
    const cnk_share_range *ranges;
    size_t range_count;
    /* answered */
    cnk_share_stored ret;
} cnk_share_state_request;

/* Returns the partition of the state topic for the call: the hash of "group:topicId:partition", as in Kafka. */
int32_t cnk_share_state_partition_of(const cnk_share_state_request *call, int32_t partitions);

#endif
