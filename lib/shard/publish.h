/* The publisher: the metadata's replica, and waits for its commits. For shard 0's thread. */
#ifndef CNK_SHARD_PUBLISH_H
#define CNK_SHARD_PUBLISH_H

#include "shard/shard.h"

int cnk_publisher_new(cnk_broker *broker, chronik_error *err);
void cnk_publisher_free(cnk_publisher *publisher);
int cnk_publisher_recover(cnk_broker *broker, cnk_wal_stream *stream, chronik_error *err); /* NULL: a new one */
int cnk_publisher_start(cnk_broker *broker, size_t partitions_starting, chronik_error *err);

/* A copy replaces the replica (controller/metadata_repair.c). Between the two, the publisher has one that is offline. */
int cnk_publisher_retire(cnk_publisher *publisher);  /* EBUSY: it leads; ENOMEM */
void cnk_publisher_vacate(cnk_publisher *publisher); /* there is no replica to retire */
int cnk_publisher_copy(cnk_publisher *publisher, const cnk_wal_origin *origin, const uint8_t *state, size_t len,
                       chronik_error *err);
cnk_meta *cnk_publisher_meta(const cnk_publisher *publisher);
const cnk_meta_options *cnk_publisher_meta_options(const cnk_publisher *publisher);
cnk_replica *cnk_publisher_replica(const cnk_publisher *publisher);
int32_t cnk_publisher_epoch(const cnk_publisher *publisher); /* any thread; -1: it does not lead yet */
bool cnk_publisher_retry(cnk_publisher *publisher);          /* true: there is something to try again */
void cnk_publisher_grown(cnk_publisher *publisher);          /* the metadata is to name the nodes */
void cnk_publisher_fail(cnk_publisher *publisher, int code); /* whoever waits gets the code */

typedef struct cnk_up_message { /* owned by its partition until sent, then by shard 0 */
    chronik_post post;
    cnk_broker *broker;
    cnk_uuid topic_id;
    bool online; /* the partition has been so before: the start waits for it */
} cnk_up_message;
void cnk_publisher_tell_up(cnk_partition *p);        /* on its shard; only the first call counts */
void cnk_publisher_partition_up(chronik_post *post); /* on shard 0: a partition leads now; frees the message */

/* Another node leads one of its partitions. */
void cnk_publisher_led(cnk_publisher *publisher, const cnk_meta_topic *topic);
uint64_t cnk_publisher_version(const cnk_publisher *publisher); /* that all shards have */
void cnk_publisher_look(cnk_publisher *publisher);              /* other nodes may have come further */
void cnk_publisher_when_committed(cnk_publisher *publisher, cnk_wait *wait, uint64_t index);
void cnk_publisher_when_everywhere(cnk_publisher *publisher, cnk_wait *wait, uint64_t version);

/* Waits until the topic is online everywhere, or gone (ENOTFOUND). */
typedef struct cnk_topic_wait {
    cnk_list node;
    cnk_uuid id;
    uint64_t from; /* the version that has the topic, being created at least */
    uint64_t at;   /* the version that has it online; 0: not seen yet */
    void (*run)(struct cnk_topic_wait *wait, int code);
} cnk_topic_wait;
void cnk_publisher_when_online(cnk_publisher *publisher, cnk_topic_wait *wait, const cnk_uuid *id, uint64_t from);

#endif
