/* Counts the offsets and bytes of whole topics, also deleted ones, and those that a retention would delete. It asks the
 * partitions' leaders, so every node gives the same figures. Shard 0's thread. */
#ifndef CNK_ADMIN_ROUTES_TALLY_H
#define CNK_ADMIN_ROUTES_TALLY_H

#include "node/dispatch/call.h"

typedef struct manage_tally {
    /* asked */
    const cnk_meta_topic *topic;           /* of the call's `image` */
    int64_t retention_ms, retention_bytes; /* negative: no limit */
    /* answered */
    bool known; /* false: the call's `missing` names the partitions that did not answer */
    bool gone;  /* the topic was removed meanwhile, so it is not `known` */
    int64_t messages, bytes, expiring_messages, expiring_bytes;
    /* Sums over the partitions: of their end offsets, and of their start offsets after the expiry. Unlike the counts, they
     * do not fall with a trim, so they show each record that is added. */
    int64_t end_offset_sum, start_offset_sum;
} manage_tally;

/* A request that counts. Its struct begins with this one. */
typedef struct manage_tally_call {
    cnk_api_call call;
    cnk_meta_image *image; /* a reference, so its topics outlast the steps; NULL before cnk_manage_tally_begin's step */
    manage_tally *tallies;
    size_t count;
    /* tally.c's */
    cnk_service_step *next;
    cnk_context context;
    cnk_measure op;
    uint64_t since;
    unsigned waits;
} manage_tally_call;

/* Waits until this node has the changes that other nodes have acknowledged, and sets `image`. If the metadata has no
 * leader, `missing` says so. Returns CNK_HTTP_LATER. */
int cnk_manage_tally_begin(cnk_api_call *call, cnk_service_step *next);
/* Releases `image`. It is the `free` of each such handler. */
void cnk_manage_tally_free(cnk_api_call *call);
/* Makes `image` the shard's newest one. Topics of the former image are invalid then. */
void cnk_manage_tally_refresh(manage_tally_call *t);
/* Returns a tally without limits. */
static inline manage_tally cnk_manage_tally_of(const cnk_meta_topic *topic) {
    return (manage_tally){.topic = topic, .retention_ms = -1, .retention_bytes = -1};
}
/* Gives the tally the retention that its topic would have with these valid options. A null value removes an option.
 * Returns 0 or ENOMEM. */
int cnk_manage_tally_limit(manage_tally_call *t, manage_tally *tally, const cnk_topic_setting *settings, size_t count);
/* Fills in `tallies`. The caller has checked the user's rights. Without memory it answers the request instead. */
void cnk_manage_tally(manage_tally_call *t, cnk_service_step *next);

/* Writes the id as Kafka's tools show it. */
void cnk_manage_put_id(cnk_writer *w, const char *name, const cnk_uuid *id);

#endif
