/* The state that registry.c, load.c and call.c share. Its shard's thread, except for `image` and the counters. */
#ifndef CNK_REGISTRY_STATE_H
#define CNK_REGISTRY_STATE_H

#include <pthread.h>

#include "broker/service/task.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/op_shard.h"
#include "schemas/registry/archive.h"
#include "schemas/registry/registry.h"

typedef struct registry_round { /* load.c's */
    bool running;
    chronik_post post;
    cnk_service_task task;
    cnk_context context;
    cnk_list_offsets list;
    cnk_list_offsets_part end;
    uint64_t asked_ns; /* when the round asked for the end */
    cnk_service_scan fetch;
    const cnk_registry_image *base; /* NULL: the round reads the whole topic */
    cnk_registry_image *draft;
    cnk_meta_image *metadata; /* a reference, for `archive` */
    cnk_registry_archive archive;
    int64_t offset;
    int64_t missing, missing_before; /* offsets without a record in this pass over the topic, and in the last */
    bool outlasts_tombstones;        /* the round has taken longer than delete.retention.ms */
    int idle;                        /* fetches in a row that brought nothing */
    int leader_error;                /* not 0: this node's replica stands in */
    bool whole;                      /* the draft is finished */
} registry_round;

struct cnk_registry {
    cnk_shard *shard;
    const chronik_loop *loop;
    const chronik_io *io;
    _Atomic uint64_t *calls_open;
    bool stopping;

    pthread_mutex_t mutex; /* the shard takes it to change `image`, and other threads to read it */
    cnk_registry_image *image;
    int32_t epoch;           /* of the leader that the image was read from */
    uint64_t archive_digest; /* under which it was read */
    registry_round round;
    cnk_list served, waiting; /* the syncs of this round, and of the next */

    size_t call_count;
    cnk_list changes;        /* calls that may write; the first one runs */
    uint64_t next_change_ns; /* G6 */

    _Atomic uint64_t requests, failures, appends, conflicts, load_failures;
};

static inline uint64_t cnk_registry_time_ns(const cnk_registry *r, uint64_t in_ms) {
    return r->loop->ops->now_ns(r->loop->self) + in_ms * 1000000;
}

static inline bool cnk_registry_in_cluster(const cnk_registry *r) {
    return cnk_broker_cluster(cnk_shard_broker(r->shard)) != NULL;
}

static inline const cnk_meta_topic *cnk_registry_topic(const cnk_registry *r) {
    return cnk_meta_topic_by_name(cnk_shard_image(r->shard), CNK_REGISTRY_TOPIC, sizeof CNK_REGISTRY_TOPIC - 1);
}

/* The registry reads and writes as the broker, so its users need no rights on _schemas. */
static inline cnk_context cnk_registry_context(uint64_t deadline_ns) {
    return (cnk_context){.anywhere = CNK_ANYWHERE_BROKER, .deadline_ns = deadline_ns};
}

#endif
