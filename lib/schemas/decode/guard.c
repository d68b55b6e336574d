/* See guard.h. This file has the life of the guard and of its checks, and the cache of passed schemas.
 *
 * All shards and jobs share the cache, since a batch comes in on any shard. A check works on its own copies. */
#include <stdio.h>

#include "broker/shard/op_shard.h"
#include "broker/shard/rights.h"
#include "platform/base/mem.h"
#include "platform/base/prometheus.h"
#include "schemas/decode/guard_state.h"

enum { CACHE_BYTES = 64 << 20 }; /* beyond it the cache is emptied */
enum { FAULTS_MAX = 1000, ARENA_CHUNK_BYTES = 1024 };

/* ---- the cache ------------------------------------------------------------------------------------------------------ */

static size_t bytes_of(const guard_answer *a) {
    const size_t schema = a->validator ? cnk_schema_memory_bytes(cnk_schema_validator_schema(a->validator)) : 0;
    return sizeof *a + 2 * sizeof(cnk_map_slot) + schema;
}

static void free_answer(guard_answer *a) {
    if (a) cnk_schema_validator_unref(a->validator);
    cnk_free(a);
}

static void free_answers(cnk_map *answers) {
    size_t it = 0;
    for (guard_answer *a; (a = cnk_map_next(answers, &it));) free_answer(a);
    cnk_map_free(answers);
}

bool cnk_guard_cache_get(cnk_guard *g, const guard_question *q, uint64_t now_ns, cnk_schema_validator **ret) {
    pthread_mutex_lock(&g->mutex);
    const guard_answer *a = cnk_map_get_bytes(&g->answers, q, sizeof *q);
    const bool is_fresh = a && now_ns < a->until_ns;
    if (is_fresh && ret) *ret = cnk_schema_validator_ref(a->validator);
    pthread_mutex_unlock(&g->mutex);
    return is_fresh;
}

/* A refusal, or a lack of memory, only removes the older answer. */
void cnk_guard_cache_put(cnk_guard *g, const guard_answer *answer) {
    guard_answer *a = answer->problem ? NULL : cnk_memdup(answer, sizeof *answer);
    cnk_map dropped = {0};
    if (a) cnk_schema_validator_ref(a->validator);
    pthread_mutex_lock(&g->mutex);
    guard_answer *old = cnk_map_remove_bytes(&g->answers, &answer->question, sizeof answer->question);
    if (old) g->bytes -= bytes_of(old);
    if (g->bytes > CACHE_BYTES) {
        dropped = g->answers;
        g->answers = (cnk_map){0};
        g->bytes = 0;
    }
    const bool is_kept = a && cnk_map_put_bytes(&g->answers, &a->question, sizeof a->question, a) == 0;
    if (is_kept) g->bytes += bytes_of(a);
    pthread_mutex_unlock(&g->mutex);
    free_answers(&dropped);
    free_answer(old);
    if (!is_kept) free_answer(a);
}

static uint64_t now_ns(const cnk_shard *shard) {
    const chronik_loop *loop = cnk_shard_loop(shard);
    return loop->ops->now_ns(loop->self);
}

static bool knows(cnk_produce_guard *hooks, cnk_shard *shard, const cnk_meta_topic *topic, const cnk_batch_ids *ids) {
    const uint64_t now = now_ns(shard);
    guard_question q = {.topic = topic->id, .name.kind = CNK_DECODE_BY_ID};
    for (q.part = 0; q.part < CNK_DECODE_PARTS; q.part++) {
        q.validation = topic->settings.validation[q.part];
        for (size_t i = 0; i < ids->count[q.part]; i++) {
            cnk_store_be32(q.name.bytes, ids->ids[q.part][i]);
            if (!cnk_guard_cache_get(CNK_CONTAINER(hooks, cnk_guard, hooks), &q, now, NULL)) return false;
        }
    }
    return true;
}

/* ---- checks --------------------------------------------------------------------------------------------------------- */

/* value.schema is SUBJECT or SUBJECT:Message. It counts unless Confluent's option demands an id. */
static void take_option(cnk_guard_check *c, const cnk_meta_topic *topic) {
    const char *option = cnk_meta_topic_config(topic, CNK_DECODE_OPTION);
    const bool counts = option && !(c->validation[CNK_DECODE_VALUE] & CNK_VALIDATION_ID);
    snprintf(c->option, sizeof c->option, "%s", counts ? option : "");
    char *colon = strrchr(c->option, ':');
    c->message = colon ? colon + 1 : "";
    if (colon) *colon = '\0';
}

static cnk_guard_check *begin(cnk_produce_guard *hooks, cnk_shard *owner, const cnk_meta_topic *topic,
                              uint32_t faults_max) {
    cnk_guard_check *c = cnk_calloc(1, sizeof *c);
    if (!c) return NULL;
    c->guard = CNK_CONTAINER(hooks, cnk_guard, hooks);
    c->home = cnk_shard_loop(owner);
    c->begun_ns = now_ns(owner);
    c->is_multi_tenant = cnk_shard_is_multi_tenant(owner);
    c->topic_id = topic->id;
    memcpy(c->validation, topic->settings.validation, sizeof c->validation);
    snprintf(c->topic, sizeof c->topic, "%s", topic->name);
    take_option(c, topic);
    c->faults_max = faults_max < FAULTS_MAX ? faults_max : FAULTS_MAX;
    cnk_arena_init(&c->arena, ARENA_CHUNK_BYTES, 0);
    cnk_writer_growing(&c->faults, 0);
    return c;
}

static void end(cnk_guard_check *c) {
    size_t it = 0;
    for (guard_answer *a; (a = cnk_map_next(&c->answers, &it));) cnk_schema_validator_unref(a->validator);
    cnk_map_free(&c->answers);
    cnk_registry_image_unref(c->subjects);
    cnk_registry_image_unref(c->download);
    cnk_writer_free(&c->faults);
    cnk_arena_free(&c->arena);
    cnk_free(c);
}

/* ---- its life ------------------------------------------------------------------------------------------------------- */

int cnk_guard_open(cnk_decode *decode, cnk_guard **ret) {
    cnk_guard *g = cnk_calloc(1, sizeof *g);
    if (!g || pthread_mutex_init(&g->mutex, NULL) != 0) {
        cnk_free(g);
        return CHRONIK_ENOMEM;
    }
    g->hooks = (cnk_produce_guard){knows, begin, cnk_guard_run, cnk_guard_wait, end};
    g->decode = decode;
    cnk_produce_guard_set(cnk_shard_broker(decode->shard), &g->hooks);
    *ret = g;
    return 0;
}

void cnk_guard_free(cnk_guard *g) {
    if (!g) return;
    free_answers(&g->answers);
    pthread_mutex_destroy(&g->mutex);
    cnk_free(g);
}

void cnk_guard_metrics_put(cnk_guard *g, cnk_writer *w) {
    cnk_prometheus_one(w, "chronik_schema_refused_records_total", "counter",
                       "Records that were refused because they break their topic's schema.",
                       g ? g->refused_records : 0);
    cnk_prometheus_one(w, "chronik_schema_unchecked_batches_total", "counter",
                       "Batches that must be sent again because the schema registry could not be read.",
                       g ? g->unchecked_batches : 0);
}
