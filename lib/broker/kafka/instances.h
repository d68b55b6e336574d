/* The client instances that push metrics to this node (KIP-714): their pace, their last pushes, and the queue for the collector. All is in
 * memory, and an unknown id is adopted, so clients go on after a restart or on another node. Any thread. */
#ifndef CNK_KAFKA_INSTANCES_H
#define CNK_KAFKA_INSTANCES_H

#include "platform/base/bytes.h"
#include "platform/base/uuid.h"

/* One tenant gets half of each. */
enum {
    CNK_INSTANCES_MAX = 10000,
    CNK_INSTANCES_SHOWN_BYTES_MAX = 8 << 20, /* of all last pushes */
    CNK_INSTANCES_QUEUE_BYTES_MAX = 8 << 20
};
enum { CNK_PUSH_BYTES_MAX = 4 << 20 }; /* of one push, with the broker's labels */

typedef struct cnk_instances cnk_instances;

/* Makes an empty table. The limit of one push is capped at CNK_PUSH_BYTES_MAX. Returns 0 or ENOMEM. */
int cnk_instances_new(int64_t push_bytes_max, cnk_instances **ret_instances);
/* Frees the table, and drops the queued pushes. NULL-safe. */
void cnk_instances_free(cnk_instances *instances);
/* Returns the limit of one push that is in force. */
int32_t cnk_instances_push_bytes_max(const cnk_instances *instances);

typedef struct cnk_instance_key { /* with the tenant, so that nobody can spoil another user's instance */
    cnk_uuid id;
    uint64_t tenant;
} cnk_instance_key;

typedef enum cnk_instance_event {
    CNK_INSTANCE_SUBSCRIBES,
    CNK_INSTANCE_PUSHES,
    CNK_INSTANCE_TERMINATES,    /* its last push, which may come early */
    CNK_INSTANCE_MUST_SUBSCRIBE /* its push is refused, so it may ask again at once */
} cnk_instance_event;

typedef struct cnk_instance_request {
    cnk_instance_key key;
    int32_t subscription_id, interval_ms; /* in force for it */
    uint64_t now_ns;
} cnk_instance_request;

/* Checks a request against its instance's pace, and adopts an unknown instance. EBUSY: it is too early, or there are
 * too many instances. ECLOSED: a push after the last one. ENOMEM. */
int cnk_instances_admit(cnk_instances *instances, const cnk_instance_request *request, cnk_instance_event event);

typedef struct cnk_instance_push { /* copied, as far as there is room */
    cnk_text otlp;
    cnk_text about;   /* members of a JSON object, without its braces */
    cnk_text metrics; /* JSON; p NULL: it is too large */
} cnk_instance_push;
/* Keeps a push as the instance's last one, and queues it for the collector if exports are on. */
void cnk_instances_keep(cnk_instances *instances, const cnk_instance_key *key, const cnk_instance_push *push);

/* Writes the instances that have not expired as a JSON array. */
void cnk_instances_json(cnk_instances *instances, uint64_t now_ns, cnk_writer *out);

/* Turns exports on, so that later pushes are queued. */
void cnk_instances_export(cnk_instances *instances);
/* Moves the queue into an empty growing writer, and returns the number of its pushes. */
size_t cnk_instances_take(cnk_instances *instances, cnk_writer *out);

typedef struct cnk_instances_stats {
    uint64_t instances, pushes, dropped; /* dropped: pushes that found no room in the queue */
} cnk_instances_stats;
/* Forgets expired instances, and returns the counters. */
cnk_instances_stats cnk_instances_stats_get(cnk_instances *instances, uint64_t now_ns);

#endif
