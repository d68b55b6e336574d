/* Only a node knows the sizes of its replicas, so the metadata's leader asks all nodes before it moves partitions.
 *
 * A row: u64 stream · u64 bytes. The answer to CNK_ASK_SIZES has one for each replica that is not tiny. The question is empty, or has the
 * leader's news: u64 the bytes of all partitions · rows of partitions that fit nowhere. With these, every node can say why a removal waits.
 *
 * Owner: shard 0's thread. A tour reads the replicas of the other shards. */
#include "controller/sizes.h"

#include "base/mem.h"
#include "controller/controller.h"
#include "shard/messages.h"
#include "shard/rpc_client.h"

enum { ROW_BYTES = 16, KIB = 1024, TINY_BYTES = 4096 };

typedef struct survey survey;

typedef struct question {
    cnk_cluster_call call;
    survey *survey;
} question;

struct survey {
    cnk_nodes *nodes;
    cnk_partition_sizes sizes;
    size_t open; /* answers that are missing */
    bool failed;
    void (*done)(void *arg, cnk_partition_sizes *sizes);
    void *arg;
    question questions[CNK_CLUSTER_NODES_MAX];
};

typedef struct listing { /* of this node's replicas */
    cnk_tour tour;
    cnk_nodes *nodes;
    cnk_writer rows;
    survey *survey; /* NULL: another node has asked */
    cnk_asked asked;
} listing;

uint64_t cnk_controller_sizes_get(const cnk_partition_sizes *sizes, uint64_t stream) {
    return (uint64_t)(uintptr_t)cnk_map_get(&sizes->kib_by_stream, stream) * KIB;
}

static int read_rows(cnk_partition_sizes *sizes, cnk_reader r) {
    while (cnk_reader_left(&r) >= ROW_BYTES) {
        const uint64_t stream = cnk_read_le64(&r), known = cnk_controller_sizes_get(sizes, stream);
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
    s->failed |= s->nodes->shard->stopping;
    if (s->failed) cnk_map_free(&s->sizes.kib_by_stream);
    s->done(s->arg, s->failed ? NULL : &s->sizes);
    cnk_free(s);
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    take_answer(CNK_CONTAINER(call, question, call)->survey, code, answer);
}

static void list_shard(cnk_tour *tour, cnk_shard *shard) {
    listing *l = CNK_CONTAINER(tour, listing, tour);
    cnk_tier *tier = shard->broker->options.tier;
    const cnk_partition *p;
    for (size_t it = 0; !shard->stopping && (p = cnk_map_next(&shard->partitions, &it)) != NULL;) {
        if (p->gone || p->replica == NULL) continue;
        const uint64_t bytes = cnk_wal_stream_data_bytes(cnk_replica_stream(p->replica)) +
                               (tier ? cnk_tier_kept_of(tier, p->stream).bytes : 0);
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
        cnk_cluster_answer(l->nodes->cluster, &l->asked, 0, &l->rows);
    cnk_writer_free(&l->rows);
    cnk_free(l);
}

static int list_replicas(cnk_nodes *n, survey *s, const cnk_asked *asked) {
    listing *l = cnk_malloc(sizeof *l);
    if (l == NULL) return CHRONIK_ENOMEM;
    *l = (listing){.tour = {.visit = list_shard, .done = on_listed}, .nodes = n, .survey = s, .asked = *asked};
    cnk_writer_growing(&l->rows, 0);
    cnk_shard_tour(n->shard, &l->tour, 0, n->broker->shard_count);
    return 0;
}

int cnk_controller_sizes_survey(cnk_nodes *n, const cnk_writer *news,
                                void (*done)(void *arg, cnk_partition_sizes *sizes), void *arg) {
    const cnk_writer nothing = {0};
    int32_t others[CNK_CLUSTER_NODES_MAX];
    if (n->shard->stopping) return CHRONIK_ESHUTDOWN;
    survey *s = cnk_calloc(1, sizeof *s);
    if (s == NULL) return CHRONIK_ENOMEM;
    s->nodes = n;
    s->open = 1;
    s->done = done;
    s->arg = arg;
    const size_t count = cnk_cluster_others(n->cluster, others);
    for (size_t i = 0; i < count; i++) {
        s->questions[i] = (question){.call.done = on_answer, .survey = s};
        if (cnk_cluster_up(n->cluster, others[i]))
            s->open += cnk_cluster_ask(n->cluster, others[i], CNK_ASK_SIZES, news ? news : &nothing,
                                       &s->questions[i].call) == 0;
    }
    if (list_replicas(n, s, &(cnk_asked){.from = -1}) == 0) return 0;
    s->failed = true;
    if (--s->open > 0) return 0;
    cnk_free(s);
    return CHRONIK_ENOMEM;
}

int cnk_controller_sizes_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader news) {
    cnk_room *room = &n->controller->room;
    if (cnk_reader_left(&news) == 0) return list_replicas(n, NULL, asked);
    const uint64_t total_bytes = cnk_read_le64(&news);
    if (news.error != 0 || cnk_reader_left(&news) % ROW_BYTES != 0) return CHRONIK_EPROTO;
    cnk_map_free(&room->sizes.kib_by_stream);
    room->sizes = (cnk_partition_sizes){.total_bytes = 0};
    room->whole = false;
    const int rc = read_rows(&room->sizes, news);
    room->sizes.total_bytes = total_bytes;
    return rc ? rc : list_replicas(n, NULL, asked);
}
