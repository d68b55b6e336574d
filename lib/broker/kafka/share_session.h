/* Share sessions (KIP-932): the partitions that a member fetches, and the epoch of its next request.
 *
 * A session belongs to its connection, which runs one request at a time. It ends with the epoch -1 or with the
 * connection, and then its locks end too. For the shard's thread. */
#ifndef CNK_KAFKA_SHARE_SESSION_H
#define CNK_KAFKA_SHARE_SESSION_H

#include "broker/delivery/op_share.h"
#include "broker/kafka/internal.h"

#define CNK_KAFKA_SHARE_PARTITIONS_MAX 10000 /* of a request, and of all sessions of a connection */
#define CNK_KAFKA_SHARE_SESSIONS_MAX 64      /* of a connection */

enum { CNK_KAFKA_SHARE_EPOCH_INITIAL = 0, CNK_KAFKA_SHARE_EPOCH_FINAL = -1 };

typedef struct cnk_kafka_share_entry {
    cnk_uuid topic_id;
    int32_t partition;
    int error;      /* in the last answer about it */
    bool verified;  /* not `fresh` any more; see cnk_share_part */
    bool told;      /* the last answer about it had no error, so answers without news leave it out */
    bool forgotten; /* by the request at hand */
} cnk_kafka_share_entry;

typedef struct cnk_kafka_share_session {
    struct cnk_kafka_share_session *next; /* of the connection */
    uint64_t holder;                      /* names the group, the member, the principal and the connection */
    uint64_t tenant;                      /* for whose limit it counts */
    int32_t epoch;
    size_t turn;
    cnk_kafka_share_entry *entries; /* sorted */
    size_t count, capacity;
} cnk_kafka_share_session;

/* Finds or opens the holder's session for a request of this epoch. Returns NONE, SHARE_SESSION_NOT_FOUND,
 * INVALID_SHARE_SESSION_EPOCH or SHARE_SESSION_LIMIT_REACHED. Opening it again empties it, and keeps its locks. */
int16_t cnk_kafka_share_session_use(cnk_kafka_conn *c, uint64_t holder, int32_t epoch,
                                    cnk_kafka_share_session **ret_session);
/* Adds the request's partitions, then removes the forgotten ones. Returns 0, ENOMEM or ETOOLARGE. */
int cnk_kafka_share_session_update(const cnk_kafka_conn *c, cnk_kafka_share_session *s,
                                   const cnk_share_fetch_request *in);
cnk_kafka_share_entry *cnk_kafka_share_session_entry(const cnk_kafka_share_session *s, const cnk_uuid *topic_id,
                                                     int32_t partition); /* NULL: it has none */
/* `how`: as for cnk_broker_share_session_end. */
void cnk_kafka_share_session_end(cnk_kafka_conn *c, cnk_kafka_share_session *s, cnk_share_ending how);

/* The order of partitions in sessions and answers. */
static inline int cnk_kafka_share_order(const cnk_uuid *a, int32_t a_partition, const cnk_uuid *b,
                                        int32_t b_partition) {
    const int c = memcmp(a, b, sizeof *a);
    return c != 0 ? c : (a_partition > b_partition) - (a_partition < b_partition);
}

#endif
