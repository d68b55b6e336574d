/* The publisher owns the metadata's replica, sends its images to every shard, and brings topics online. One image at a
 * time is on its way to a shard, and the next is always the newest. For shard 0's thread. */
#ifndef CNK_SHARD_PUBLISH_H
#define CNK_SHARD_PUBLISH_H

#include "broker/shard/shard.h"

/* Makes broker->publisher, with empty metadata. Returns 0 or ENOMEM. */
int cnk_publisher_new(cnk_broker *broker, chronik_error *err);
/* Frees the publisher and its metadata. NULL-safe. */
void cnk_publisher_free(cnk_publisher *publisher);
/* Recovers the metadata's replica from its stream, or creates one if that is NULL. Returns EUNSUPPORTED for metadata of
 * a later release, and EINVAL for another cluster's. */
int cnk_publisher_recover(cnk_broker *broker, cnk_wal_stream *stream, chronik_error *err);
/* Starts the metadata's replica, unless it waits for a copy. The broker is not ready before so many partitions have
 * come up. */
int cnk_publisher_start(cnk_broker *broker, size_t partitions_starting, chronik_error *err);

/* Retires the replica for a copy (controller/metadata_repair.c), and leaves an offline one in its place. Returns 0,
 * ENOMEM, or EBUSY unless it is a follower. */
int cnk_publisher_retire(cnk_publisher *publisher);
/* Puts an offline replica in place where there is none to retire. Waits for commits end with ENOTCONTROLLER. */
void cnk_publisher_vacate(cnk_publisher *publisher);
/* Creates the metadata's replica from a snapshot of the leader's. */
int cnk_publisher_copy(cnk_publisher *publisher, const cnk_wal_origin *origin, const uint8_t *state, size_t len,
                       chronik_error *err);
/* Returns the metadata's state machine. */
cnk_meta *cnk_publisher_meta(const cnk_publisher *publisher);
/* Returns the options that the state machine was made with. */
const cnk_meta_options *cnk_publisher_meta_options(const cnk_publisher *publisher);
/* Returns the metadata's current replica, which a repair may replace. */
cnk_replica *cnk_publisher_replica(const cnk_publisher *publisher);
/* Returns the epoch in which this node leads the metadata, or -1. Any thread. */
int32_t cnk_publisher_epoch(const cnk_publisher *publisher);
/* Proposes the founding, and topics' going online, where these are due. Returns true if another try is needed. */
bool cnk_publisher_retry(cnk_publisher *publisher);
/* Proposes that the metadata names the nodes, when a single node becomes a cluster. */
void cnk_publisher_grown(cnk_publisher *publisher);
/* Ends all waits with the code. Later waits for a commit get it at once. */
void cnk_publisher_fail(cnk_publisher *publisher, int code);

typedef struct cnk_up_message { /* owned by its partition until sent, then by shard 0 */
    chronik_post post;
    cnk_broker *broker;
    cnk_uuid topic_id;
    bool online; /* the partition has been so before: the start waits for it */
} cnk_up_message;
/* Tells shard 0 that the partition is up. Call it on the partition's shard; only the first call counts. */
void cnk_publisher_tell_up(cnk_partition *p);
/* Receives that message on shard 0, and frees it. */
void cnk_publisher_partition_up(chronik_post *post);

/* Notes that one of the topic's partitions has a leader, so that the topic may go online. */
void cnk_publisher_led(cnk_publisher *publisher, const cnk_meta_topic *topic);
/* Returns the newest version of the metadata that all shards have. */
uint64_t cnk_publisher_version(const cnk_publisher *publisher);
/* Checks the waits and the broker's readiness again, since other nodes may have come further. */
void cnk_publisher_look(cnk_publisher *publisher);
/* Runs `wait` when the proposed entry at `index` is committed, or has failed. */
void cnk_publisher_when_committed(cnk_publisher *publisher, cnk_wait *wait, uint64_t index);
/* Runs `wait`, perhaps at once, when all shards and the nodes that are up have this version. */
void cnk_publisher_when_everywhere(cnk_publisher *publisher, cnk_wait *wait, uint64_t version);

/* A wait for a topic to go online. */
typedef struct cnk_topic_wait {
    cnk_list node;
    cnk_uuid id;
    uint64_t from; /* the version that has the topic, being created at least */
    uint64_t at;   /* the version that has it online; 0: not seen yet */
    void (*run)(struct cnk_topic_wait *wait, int code);
} cnk_topic_wait;
/* Runs `wait` when the topic is online everywhere, or with ENOTFOUND when it is gone. `from` is a version that has the
 * topic. */
void cnk_publisher_when_online(cnk_publisher *publisher, cnk_topic_wait *wait, const cnk_uuid *id, uint64_t from);

#endif
