/* See instances.h. An instance is forgotten after three silent intervals, but not within a minute. */
#include "broker/kafka/instances.h"

#include <pthread.h>

#include "broker/core/broker.h"
#include "platform/base/json_writer.h"
#include "platform/base/list.h"

#define MS UINT64_C(1000000)
enum { KEPT_MS_MIN = 60000, SWEEP_MS = 1000 };

typedef struct instance {
    cnk_list node;
    cnk_instance_key key;
    int32_t subscription_id, interval_ms;
    uint64_t subscribe_ns, push_ns; /* the earliest times of its next requests */
    uint64_t end_ns;
    bool terminated;
    char *shown; /* its last push: `about`, then the metrics */
    size_t about_len, metrics_len;
    uint64_t counted, counted_bytes; /* for its tenant */
} instance;

struct cnk_instances {
    int32_t push_bytes_max;
    pthread_mutex_t mutex; /* guards the rest */
    cnk_map by_key;
    cnk_list all;
    cnk_shares places, shown_shares, queue_shares;
    size_t shown_bytes;
    uint64_t sweep_ns;
    bool exports;
    cnk_writer queue;
    size_t queued;
    cnk_instances_stats stats;
};

/* ---- the table ----------------------------------------------------------------------------------------------------- */

static void forget_push(cnk_instances *t, instance *i) {
    cnk_share_sub(&t->shown_shares, i->key.tenant, i->counted_bytes);
    t->shown_bytes -= i->about_len + i->metrics_len;
    cnk_free(i->shown);
    i->shown = NULL;
    i->counted_bytes = i->about_len = i->metrics_len = 0;
}

static void sweep(cnk_instances *t, uint64_t now_ns) {
    if (now_ns < t->sweep_ns) return;
    t->sweep_ns = now_ns + SWEEP_MS * MS;
    CNK_LIST_EACH (node, &t->all) {
        instance *i = CNK_CONTAINER(node, instance, node);
        if (now_ns < i->end_ns) continue;
        forget_push(t, i);
        cnk_share_sub(&t->places, i->key.tenant, i->counted);
        cnk_map_remove_bytes(&t->by_key, &i->key, sizeof i->key);
        cnk_list_remove(&i->node);
        cnk_free(i);
        t->stats.instances--;
    }
}

static int adopt(cnk_instances *t, const cnk_instance_key *key, instance **ret_instance) {
    if (t->stats.instances == CNK_INSTANCES_MAX || cnk_share_is_full(&t->places, key->tenant, 1, CNK_INSTANCES_MAX))
        return CHRONIK_EBUSY;
    instance *i = cnk_calloc(1, sizeof *i);
    if (i) i->key = *key;
    if (!i || cnk_map_put_bytes(&t->by_key, &i->key, sizeof i->key, i)) {
        cnk_free(i);
        return CHRONIK_ENOMEM;
    }
    i->counted = cnk_share_add(&t->places, key->tenant, 1);
    cnk_list_push_back(&t->all, &i->node);
    t->stats.instances++;
    *ret_instance = i;
    return 0;
}

/* A request may be early by a tenth of the interval, since the one before may have been delayed. */
static int pace(instance *i, const cnk_instance_request *r, cnk_instance_event event) {
    const uint64_t interval_ns = (uint64_t)r->interval_ms * MS;
    if (i->terminated && event != CNK_INSTANCE_SUBSCRIBES) return CHRONIK_ECLOSED;
    if (i->subscription_id != r->subscription_id || event == CNK_INSTANCE_MUST_SUBSCRIBE)
        i->subscribe_ns = i->push_ns = 0;
    i->subscription_id = r->subscription_id;
    i->interval_ms = r->interval_ms;
    i->terminated |= event == CNK_INSTANCE_TERMINATES;
    i->end_ns = r->now_ns + (i->terminated || 3 * r->interval_ms < KEPT_MS_MIN ? KEPT_MS_MIN * MS : 3 * interval_ns);
    if (event != CNK_INSTANCE_SUBSCRIBES && event != CNK_INSTANCE_PUSHES) return 0;
    if (r->now_ns < (event == CNK_INSTANCE_PUSHES ? i->push_ns : i->subscribe_ns)) return CHRONIK_EBUSY;
    i->subscribe_ns = r->now_ns + interval_ns - interval_ns / 10;
    i->push_ns = event == CNK_INSTANCE_PUSHES ? i->subscribe_ns : 0;
    return 0;
}

int cnk_instances_admit(cnk_instances *t, const cnk_instance_request *r, cnk_instance_event event) {
    pthread_mutex_lock(&t->mutex);
    sweep(t, r->now_ns);
    instance *i = cnk_map_get_bytes(&t->by_key, &r->key, sizeof r->key);
    int rc = i ? 0 : adopt(t, &r->key, &i);
    if (!rc) rc = pace(i, r, event);
    pthread_mutex_unlock(&t->mutex);
    return rc;
}

/* ---- pushes -------------------------------------------------------------------------------------------------------- */

static bool can_show(const cnk_instances *t, const instance *i, size_t bytes) {
    return t->shown_bytes + bytes <= CNK_INSTANCES_SHOWN_BYTES_MAX &&
           !cnk_share_is_full(&t->shown_shares, i->key.tenant, bytes, CNK_INSTANCES_SHOWN_BYTES_MAX);
}

static void show(cnk_instances *t, instance *i, const cnk_instance_push *push) {
    forget_push(t, i);
    const size_t metrics_len = can_show(t, i, push->about.len + push->metrics.len) ? push->metrics.len : 0;
    i->shown = can_show(t, i, push->about.len) ? cnk_malloc(push->about.len + metrics_len) : NULL;
    if (!i->shown) return;
    i->about_len = push->about.len;
    i->metrics_len = metrics_len;
    memcpy(i->shown, push->about.p, i->about_len);
    if (metrics_len > 0) memcpy(i->shown + i->about_len, push->metrics.p, metrics_len);
    t->shown_bytes += i->about_len + metrics_len;
    i->counted_bytes = cnk_share_add(&t->shown_shares, i->key.tenant, i->about_len + metrics_len);
}

static void enqueue(cnk_instances *t, uint64_t tenant, cnk_text otlp) {
    if (cnk_share_is_full(&t->queue_shares, tenant, otlp.len, CNK_INSTANCES_QUEUE_BYTES_MAX) ||
        cnk_writer_reserve(&t->queue, otlp.len)) {
        t->queue.error = 0; /* the pushes before it are whole */
        t->stats.dropped++;
        return;
    }
    cnk_write_bytes(&t->queue, otlp.p, otlp.len);
    cnk_share_add(&t->queue_shares, tenant, otlp.len);
    t->queued++;
}

void cnk_instances_keep(cnk_instances *t, const cnk_instance_key *key, const cnk_instance_push *push) {
    pthread_mutex_lock(&t->mutex);
    instance *i = cnk_map_get_bytes(&t->by_key, key, sizeof *key);
    t->stats.pushes++;
    if (i) show(t, i, push);
    if (t->exports && push->otlp.len > 0) enqueue(t, key->tenant, push->otlp);
    pthread_mutex_unlock(&t->mutex);
}

void cnk_instances_export(cnk_instances *t) {
    pthread_mutex_lock(&t->mutex);
    t->exports = true;
    pthread_mutex_unlock(&t->mutex);
}

size_t cnk_instances_take(cnk_instances *t, cnk_writer *out) {
    void *held;
    pthread_mutex_lock(&t->mutex);
    const size_t count = t->queued;
    *out = t->queue;
    cnk_writer_growing(&t->queue, CNK_INSTANCES_QUEUE_BYTES_MAX);
    t->queued = 0;
    for (size_t it = 0; (held = cnk_map_next(&t->queue_shares.held, &it));) cnk_free(held);
    cnk_map_free(&t->queue_shares.held);
    pthread_mutex_unlock(&t->mutex);
    return count;
}

/* ---- all of it ----------------------------------------------------------------------------------------------------- */

static void put_instance(const instance *i, cnk_writer *out) {
    char id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&i->key.id, id);
    cnk_json_object(out, NULL);
    cnk_json_string(out, "client_instance_id", id);
    cnk_json_int(out, "interval_ms", i->interval_ms);
    cnk_json_bool(out, "terminated", i->terminated);
    if (i->shown) cnk_json_splice(out, i->shown, i->about_len);
    cnk_json_key(out, "metrics");
    if (i->metrics_len > 0)
        cnk_json_splice(out, i->shown + i->about_len, i->metrics_len);
    else
        cnk_json_null(out, NULL);
    cnk_json_object_end(out);
}

void cnk_instances_json(cnk_instances *t, uint64_t now_ns, cnk_writer *out) {
    pthread_mutex_lock(&t->mutex);
    sweep(t, now_ns);
    cnk_json_array(out, NULL);
    CNK_LIST_EACH (node, &t->all) put_instance(CNK_CONTAINER(node, instance, node), out);
    cnk_json_array_end(out);
    pthread_mutex_unlock(&t->mutex);
}

cnk_instances_stats cnk_instances_stats_get(cnk_instances *t, uint64_t now_ns) {
    pthread_mutex_lock(&t->mutex);
    sweep(t, now_ns);
    const cnk_instances_stats stats = t->stats;
    pthread_mutex_unlock(&t->mutex);
    return stats;
}

int32_t cnk_instances_push_bytes_max(const cnk_instances *t) { return t->push_bytes_max; }

int cnk_instances_new(int64_t push_bytes_max, cnk_instances **ret_instances) {
    cnk_instances *t = cnk_calloc(1, sizeof *t);
    if (!t) return CHRONIK_ENOMEM;
    t->push_bytes_max = push_bytes_max < CNK_PUSH_BYTES_MAX ? (int32_t)push_bytes_max : CNK_PUSH_BYTES_MAX;
    pthread_mutex_init(&t->mutex, NULL);
    cnk_list_init(&t->all);
    cnk_writer_growing(&t->queue, CNK_INSTANCES_QUEUE_BYTES_MAX);
    *ret_instances = t;
    return 0;
}

void cnk_instances_free(cnk_instances *t) {
    cnk_writer queue;
    if (!t) return;
    cnk_instances_take(t, &queue);
    cnk_writer_free(&queue);
    sweep(t, UINT64_MAX);
    cnk_map_free(&t->by_key);
    pthread_mutex_destroy(&t->mutex);
    cnk_free(t);
}
