/* Only a node knows the sizes of its replicas, so the metadata's leader asks all nodes before it moves partitions, and before
 * it deletes a topic while a disk is short of room.
 *
 * A row: u64 stream · u64 bytes. The answer to CNK_ASK_SIZES has one for each replica that is not tiny. The question is empty, or has the
 * leader's news: u64 the bytes of all partitions · rows of partitions that fit nowhere. With these, every node can say why a removal waits.
 * A question of one byte asks only for the bytes that the object store lacks.
 *
 * Owner: shard 0's thread. A tour reads the replicas of the other shards. */
#include "broker/shard/sizes.h"

#include "broker/shard/messages.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/mem.h"

enum { ROW_BYTES = 16, KIB = 1024, TINY_BYTES = 4096 };

typedef struct survey survey;

typedef struct question {
    cnk_cluster_call call;
    survey *survey;
} question;

struct survey {
    cnk_shard *shard;
    cnk_partition_sizes sizes;
    size_t open; /* answers that are missing */
    bool failed;
    cnk_sizes_done *done;
    void *arg;
    question questions[CNK_CLUSTER_NODES_MAX];
};

typedef struct listing { /* of this node's replicas */
    cnk_tour tour;
    cnk_shard *shard;
    bool only_unstored;
    cnk_writer rows;
    survey *survey; /* NULL: another node has asked */
    cnk_asked asked;
} listing;

uint64_t cnk_shard_sizes_get(const cnk_partition_sizes *sizes, uint64_t stream) {
    return (uint64_t)(uintptr_t)cnk_map_get(&sizes->kib_by_stream, stream) * KIB;
}

static int read_rows(cnk_partition_sizes *sizes, cnk_reader r) {
    while (cnk_reader_left(&r) >= ROW_BYTES) {
        const uint64_t stream = cnk_read_le64(&r), known = cnk_shard_sizes_get(sizes, stream);
        const uint64_t kib = cnk_read_le64(&r) / KIB;
        if (kib * KIB <= known) continue;
        if (cnk_map_put(&sizes->kib_by_stream, stream, (void *)(uintptr_t)kib) != 0) return CHRONIK_ENOMEM;
        sizes->total_bytes += kib * KIB - known;
    }
    return 0;
}

static void take_answer(survey *s, int code, cnk_reader rows) {
    s->failed |= (code ? code : read_rows(&s->sizes, rows)) == CHRONIK_ENOMEM;
    if (--s->open > 0) return;
    s->failed |= s->shard->stopping;
    if (s->failed) cnk_map_free(&s->sizes.kib_by_stream);
    s->done(s->arg, s->failed ? NULL : &s->sizes);
    cnk_free(s);
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    take_answer(CNK_CONTAINER(call, question, call)->survey, code, answer);
}

cnk_replica_bytes cnk_shard_sizes_of(const cnk_partition *p) {
    cnk_tier *tier = p->shard->broker->options.tier;
    cnk_replica_bytes bytes = {0};
    if (!cnk_partition_has_replica(p)) return bytes;
    bytes.in_wal = cnk_wal_stream_data_bytes(cnk_replica_stream(p->replica));
    bytes.in_packs = bytes.unstored = tier ? cnk_tier_kept_of(tier, p->stream).bytes : 0;
    if (tier && p->manifest)
        bytes.unstored = cnk_tier_pending_of(tier, p->stream, cnk_replica_manifest_next(p->manifest)).bytes;
    return bytes;
}

static void list_shard(cnk_tour *tour, cnk_shard *shard) {
    listing *l = CNK_CONTAINER(tour, listing, tour);
    const cnk_partition *p;
    for (size_t it = 0; !shard->stopping && (p = cnk_map_next(&shard->partitions, &it)) != NULL;) {
        const cnk_replica_bytes its = cnk_shard_sizes_of(p);
        const uint64_t bytes = its.in_wal + (l->only_unstored ? its.unstored : its.in_packs);
        if (bytes < TINY_BYTES) continue;
        cnk_write_le64(&l->rows, p->stream);
        cnk_write_le64(&l->rows, bytes);
    }
}

static void on_listed(cnk_tour *tour) {
    listing *l = CNK_CONTAINER(tour, listing, tour);
    if (l->survey)
        take_answer(l->survey, l->rows.error, cnk_reader_of(l->rows.data, l->rows.len));
    else
        cnk_cluster_answer(l->shard->nodes->cluster, &l->asked, 0, &l->rows);
    cnk_writer_free(&l->rows);
    cnk_free(l);
}

static int list_replicas(cnk_shard *shard, survey *s, const cnk_asked *asked, bool only_unstored) {
    listing *l = cnk_malloc(sizeof *l);
    if (l == NULL) return CHRONIK_ENOMEM;
    *l = (listing){.tour = {.visit = list_shard, .done = on_listed},
                   .shard = shard,
                   .only_unstored = only_unstored,
                   .survey = s,
                   .asked = *asked};
    cnk_writer_growing(&l->rows, 0);
    cnk_shard_tour(shard, &l->tour, 0, shard->broker->shard_count);
    return 0;
}

static int ask_all(cnk_broker *broker, const cnk_writer *what, cnk_sizes_done *done, void *arg) {
    cnk_cluster *cluster = broker->nodes ? broker->nodes->cluster : NULL;
    int32_t others[CNK_CLUSTER_NODES_MAX];
    if (broker->shards[0].stopping) return CHRONIK_ESHUTDOWN;
    survey *s = cnk_calloc(1, sizeof *s);
    if (s == NULL) return CHRONIK_ENOMEM;
    s->shard = &broker->shards[0];
    s->open = 1;
    s->done = done;
    s->arg = arg;
    const size_t count = cluster ? cnk_cluster_others(cluster, others) : 0;
    for (size_t i = 0; i < count; i++) {
        s->questions[i] = (question){.call.done = on_answer, .survey = s};
        if (cnk_cluster_up(cluster, others[i]))
            s->open += cnk_cluster_ask(cluster, others[i], CNK_ASK_SIZES, what, &s->questions[i].call) == 0;
    }
    if (list_replicas(s->shard, s, &(cnk_asked){.from = -1}, what->len == 1) == 0) return 0;
    s->failed = true;
    if (--s->open > 0) return 0;
    cnk_free(s);
    return CHRONIK_ENOMEM;
}

int cnk_shard_sizes_survey(cnk_broker *broker, const cnk_writer *news, cnk_sizes_done *done, void *arg) {
    return ask_all(broker, news ? news : &(cnk_writer){0}, done, arg);
}

int cnk_shard_sizes_survey_unstored(cnk_broker *broker, cnk_sizes_done *done, void *arg) {
    return ask_all(broker, &(cnk_writer){.data = &(uint8_t){1}, .len = 1}, done, arg);
}

int cnk_shard_sizes_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader r, cnk_partition_sizes *news,
                          bool *ret_has_news) {
    if (cnk_reader_left(&r) <= 1) return list_replicas(n->shard, NULL, asked, cnk_reader_left(&r) == 1);
    const uint64_t total_bytes = cnk_read_le64(&r);
    if (r.error != 0 || cnk_reader_left(&r) % ROW_BYTES != 0) return CHRONIK_EPROTO;
    cnk_map_free(&news->kib_by_stream);
    *news = (cnk_partition_sizes){.total_bytes = 0};
    *ret_has_news = true;
    const int rc = read_rows(news, r);
    news->total_bytes = total_bytes;
    return rc ? rc : list_replicas(n->shard, NULL, asked, false);
}
