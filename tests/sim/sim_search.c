/* Proves the index by simulation. Records are produced, in transactions too, deleted, compacted and moved to the object store. Topics are deleted
 * and made anew. Meanwhile splits are made, merged, uploaded and dropped, through crashes, power cuts, failed calls, a
 * store that fails, and damaged files. At times all files of the index are lost, as on a new leader.
 *
 *   - A search with the index gives the same hits, order, scores and aggregations as a scan before it and a scan after it, if
 *     these two agree.
 *   - Searches that run out of time, and go on with what was left, count each record once.
 *   - At rest the index covers what it should, few splits are left, and each file and each object belongs to a split that covers records.
 *   - With the default budget, the index leaves a disk that fills, and comes back when there is room.
 *
 *     sim_search [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mutations/switches.h"
#include "node/runtime/runtime.h"
#include "platform/codec/codec.h"
#include "search/indexer/indexer.h"
#include "search/query/hits.h"
#include "search/query/parse.h"
#include "search/query/query.h"
#include "search/query/scan.h"
#include "search/query/cache.h"
#include "sim/node_sim.h"

enum { PARTITIONS = 2, LIVES = 3, ANSWER_BYTES = 1 << 16, RARE_WORDS = 150 };
#define WEEK_MS INT64_C(604800000)

typedef struct sim sim;
struct sim {
    cnk_rng rng;
    sim_node node;
    cnk_runtime rt; /* as much of one as searches need */
    cnk_runtime_shard shard;
    cnk_query_service indexed, plain; /* `plain` has no index */
    sim_store_door door;              /* the index has one of its own, which may fail while records can be read */
    bool compacted, store_fails;
    int64_t ends[PARTITIONS]; /* that have been acknowledged */
    /* the call under way: there is one at a time */
    int (*start)(sim *t, cnk_shard *shard);
    bool done;
    union {
        cnk_produce produce;
        cnk_create_topics create;
        cnk_delete_topics remove;
        cnk_delete_records trim;
        cnk_txn_call txn;
    } op;
    union {
        cnk_produce_part produce;
        cnk_create_topic create;
        cnk_delete_topic remove;
        cnk_delete_records_part trim;
        cnk_txn_partition txn;
    } part;
    cnk_query_service *asked;
    char query[300], body[8192];
    bool hurried;    /* searches end at once, or soon */
    char left[4096]; /* what the last one has not looked at; "": nothing */
    uint64_t found;
    query_search *search;
};

static sim *the_sim;
static struct { uint64_t compared, skipping, judging, transactions, merges, store_reads, damaged; } totals;

static int below(sim *t, int n) { return (int)cnk_rng_below(&t->rng, (uint64_t)n); }
static bool chance(sim *t, uint32_t a, uint32_t b) { return cnk_rng_chance(&t->rng, a, b); }
static cnk_text text(const char *p) { return (cnk_text){p, strlen(p)}; }
static bool lives(const sim *t) { return !sim_node_dead(&t->node) && !t->node.failed && !t->node.fenced; }
static int64_t wall_ms(const sim *t) { return t->shard.loop->ops->wall_ms(t->shard.loop->self); }
static const cnk_meta_topic *topic_of(const sim *t) {
    return cnk_meta_topic_by_name(cnk_shard_image(t->shard.broker), "t", 1);
}

/* ---- calls ------------------------------------------------------------------------------------------------------------ */

static bool is_done(void *arg) { return ((sim *)arg)->done; }

static void run_start(void *arg) {
    sim *t = arg;
    if (t->start(t, t->shard.broker) != CNK_PENDING) t->done = true;
}

/* False: the node has died meanwhile. Then the call ends with the node. */
static bool call(sim *t, int (*start)(sim *t, cnk_shard *shard)) {
    if (!lives(t)) return false;
    t->start = start;
    t->done = false;
    sim_world_on(t->node.world, 0, run_start, t);
    if (!sim_world_run_until(t->node.world, is_done, t, 600 * SIM_SECOND) && lives(t))
        sim_node_wrong(&t->node, "a call does not end");
    return lives(t);
}

static void on_produced(cnk_produce *op) { ((sim *)op->arg)->done = true; }
static void on_created(cnk_create_topics *op) { ((sim *)op->arg)->done = true; }
static void on_removed(cnk_delete_topics *op) { ((sim *)op->arg)->done = true; }
static void on_trimmed(cnk_delete_records *op) { ((sim *)op->arg)->done = true; }
static void on_txn(cnk_txn_call *op) { ((sim *)op->arg)->done = true; }
static int start_produce(sim *t, cnk_shard *shard) { return cnk_broker_produce(shard, &t->op.produce); }
static int start_create(sim *t, cnk_shard *shard) { return cnk_broker_create_topics(shard, &t->op.create); }
static int start_remove(sim *t, cnk_shard *shard) { return cnk_broker_delete_topics(shard, &t->op.remove); }
static int start_trim(sim *t, cnk_shard *shard) { return cnk_broker_delete_records(shard, &t->op.trim); }
static int start_txn(sim *t, cnk_shard *shard) { return cnk_broker_txn(shard, &t->op.txn); }

static int tell_index(sim *t, cnk_shard *shard) {
    (void)shard;
    cnk_indexer_changed(t->indexed.indexer);
    return CNK_DONE;
}

/* ---- topics and records ------------------------------------------------------------------------------------------------- */

static void topic_make(sim *t) {
    static cnk_topic_setting settings[2];
    if (!lives(t)) return;
    settings[0] = (cnk_topic_setting){text("searchable"), text("true")};
    settings[1] = (cnk_topic_setting){text("cleanup.policy"), text(t->compacted ? "compact,delete" : "delete")};
    t->part.create = (cnk_create_topic){
        .name = text("t"), .partitions = PARTITIONS, .replication = -1, .settings = settings, .setting_count = 2};
    t->op.create = (cnk_create_topics){
        .timeout_ms = 20000, .topics = &t->part.create, .topic_count = 1, .done = on_created, .arg = t};
    if (call(t, start_create)) (void)call(t, tell_index);
}

static void coordinator_make(sim *t) {
    if (!lives(t)) return;
    t->part.create = (cnk_create_topic){.name = text(CNK_COORD_TXN_TOPIC), .partitions = -1, .replication = -1};
    t->op.create = (cnk_create_topics){.timeout_ms = 20000,
                                       .automatic = true,
                                       .coordinator = true,
                                       .topics = &t->part.create,
                                       .topic_count = 1,
                                       .done = on_created,
                                       .arg = t};
    (void)call(t, start_create);
}

static void topic_remove(sim *t) {
    if (!lives(t)) return;
    t->part.remove = (cnk_delete_topic){.name = text("t")};
    t->op.remove = (cnk_delete_topics){
        .timeout_ms = 20000, .topics = &t->part.remove, .topic_count = 1, .done = on_removed, .arg = t};
    memset(t->ends, 0, sizeof t->ends);
    if (call(t, start_remove)) (void)call(t, tell_index);
}

/* These have the same CRC-32C. So they share an id as names, and a hash as the ends of long words. */
#define TWIN "vrsvxkqp"
#define OTHER_TWIN "edknxurb"

static size_t put_word(sim *t, char *to) {
    static const char *const common[] = {
        "card", "Declined", "order-4711", "москва", ("a_word_that_is_cut_" TWIN), ("a_word_that_is_cut_" OTHER_TWIN)};
    return (size_t)(chance(t, 1, 3) ? sprintf(to, "%s ", common[below(t, 6)])
                                    : sprintf(to, "w%d ", below(t, RARE_WORDS)));
}

/* Blanks make records long, so that a run has few. */
static size_t put_value(sim *t, char *to) {
    const bool json = chance(t, 3, 4);
    size_t len = json ? (size_t)sprintf(to, "{\"n\":%d,", below(t, 50)) : 0;
    if (json && chance(t, 1, 4))
        len += (size_t)sprintf(to + len, "\"%s\":[\"order\",\"4711 card\"],", chance(t, 1, 2) ? TWIN : OTHER_TWIN);
    if (json) len += (size_t)sprintf(to + len, "\"text\":\"");
    for (int n = chance(t, 1, 2) ? below(t, 6) : 0; n > 0; n--)
        len += (size_t)sprintf(to + len, "card "); /* for long lists */
    for (int n = below(t, 4); n >= 0; n--) len += put_word(t, to + len);
    if (json && chance(t, 2, 3))
        return len + (size_t)sprintf(to + len, "\"%*s}", below(t, 1500), ""); /* the text fits a column */
    return len + (size_t)sprintf(to + len, "%*s%s", below(t, 1500), "", json ? "\"}" : "");
}

static bool produce(sim *t, int partition, const cnk_txn_request *producer) {
    static cnk_writer batch; /* the broker may hold it until the node has ended */
    cnk_batch_builder b;
    const int count = 1 + below(t, 14);
    if (!lives(t)) return false;
    cnk_writer_free(&batch);
    cnk_writer_growing(&batch, 0);
    cnk_batch_builder_init(&b, chance(t, 1, 2) ? CNK_CODEC_LZ4 : CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    if (producer) cnk_batch_builder_producer(&b, producer->producer_id, producer->producer_epoch, 0);
    if (producer) b.attributes |= CNK_BATCH_TRANSACTIONAL;
    for (int i = 0; i < count; i++) {
        char key[16], value[2000];
        cnk_record_spec r = {.timestamp = wall_ms(t) - below(t, 300), .key = key, .value = value};
        r.key_len = (size_t)sprintf(key, "k%d", below(t, 100));
        r.value_len = put_value(t, value);
        if (cnk_batch_builder_add(&b, &r)) abort();
    }
    if (cnk_batch_builder_finish(&b, &batch)) abort();
    cnk_batch_builder_free(&b);
    t->part.produce = (cnk_produce_part){
        .route.topic = text("t"), .route.partition = partition, .data = batch.data, .len = (uint32_t)batch.len};
    t->op.produce = (cnk_produce){.acks = -1,
                                  .timeout_ms = 3000,
                                  .version = 9,
                                  .transactional_id = producer ? text("p") : (cnk_text){NULL, 0},
                                  .parts = &t->part.produce,
                                  .part_count = 1,
                                  .done = on_produced,
                                  .arg = t};
    if (!call(t, start_produce) || t->part.produce.error) return false;
    t->ends[partition] = t->part.produce.base_offset + count;
    return true;
}

static bool ask_coordinator(sim *t, cnk_txn_kind what, const cnk_txn_request *producer, int partition) {
    if (!lives(t)) return false;
    t->part.txn = (cnk_txn_partition){.topic = text("t"), .partition = partition};
    t->op.txn = (cnk_txn_call){.partition = -1, .done = on_txn, .arg = t};
    cnk_txn_request *c = &t->op.txn.call;
    c->head.kind = (int)what;
    c->head.key = text("p");
    c->producer_id = producer->producer_id;
    c->producer_epoch = producer->producer_epoch;
    c->timeout_ms = 500;
    c->commit = chance(t, 1, 2);
    c->partitions = &t->part.txn;
    c->partition_count = what == CNK_TXN_ADD;
    return call(t, start_txn) && c->head.error == 0;
}

/* Some are left open, until their time is over. */
static void transact(sim *t, int partition) {
    cnk_txn_request producer = {.producer_id = -1, .producer_epoch = -1};
    coordinator_make(t);
    if (!ask_coordinator(t, CNK_TXN_INIT, &producer, partition)) return;
    producer.producer_id = t->op.txn.call.ret_producer_id;
    producer.producer_epoch = t->op.txn.call.ret_producer_epoch;
    if (ask_coordinator(t, CNK_TXN_ADD, &producer, partition) && produce(t, partition, &producer) && chance(t, 3, 4))
        totals.transactions += ask_coordinator(t, CNK_TXN_END, &producer, partition);
}

static void trim(sim *t, int partition) {
    t->part.trim = (cnk_delete_records_part){.route.topic = text("t"),
                                             .route.partition = partition,
                                             .offset = below(t, (int)t->ends[partition] * 3 / 4 + 1)};
    t->op.trim = (cnk_delete_records){.parts = &t->part.trim, .part_count = 1, .done = on_trimmed, .arg = t};
    (void)call(t, start_trim);
}

/* ---- searches ------------------------------------------------------------------------------------------------------------ */

static void on_walked(query_search *s) {
    (void)s;
    the_sim->done = true;
}

static int start_search(sim *t, cnk_shard *shard) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char index[] = "t*";
    (void)shard;
    cnk_query_caches_drop(&t->plain); /* so a kept sample is compared with a new one */
    t->search = cnk_query_search_new(t->asked, NULL, NULL, SEARCH_HITS);
    if (!t->search || cnk_query_read(t->search, text(""), text(t->body), index, &err) != 200) abort();
    t->search->waiter = t;
    t->search->walked = on_walked;
    t->search->deadline_ns = UINT64_MAX;
    if (t->hurried)
        t->search->deadline_ns =
            t->shard.loop->ops->now_ns(t->shard.loop->self) + (uint64_t)below(t, 3) * SIM_MILLISECOND;
    cnk_query_scan(t->search);
    return CNK_PENDING;
}

static int free_search(sim *t, cnk_shard *shard) {
    (void)shard;
    if (t->search) cnk_query_search_free(t->search);
    t->search = NULL;
    return CNK_DONE;
}

/* The hits of the answer, with their number if all were to be counted. False: something could not be read. */
static bool search(sim *t, cnk_query_service *service, char ret[ANSWER_BYTES]) {
    if (!lives(t)) return false;
    t->asked = service;
    if (!call(t, start_search)) return false;
    query_search *s = t->search;
    bool whole = !s->error && s->unread == 0;
    for (size_t i = 0; i < s->target_count; i++) whole &= s->targets[i].error == 0;
    totals.skipping += s->skipped;
    totals.judging += s->judged > 0;
    cnk_query_answer(s);
    cnk_write_u8(&s->answer, 0);
    const char *from = strstr((char *)s->answer.data, s->track > 0 ? "\"total\":{" : "\"max_score\"");
    const char *left = strstr(from, "\"left\":");
    snprintf(t->left, sizeof t->left, "%.*s", left ? (int)strcspn(left + 7, "]") + 1 : 0, left ? left + 7 : "");
    if (strcmp(t->left, "[]") == 0) t->left[0] = 0;
    t->found = s->found;
    snprintf(ret, ANSWER_BYTES, "%.*s", (int)(strstr(from, "\"_chronik\"") - from), from);
    return call(t, free_search) && whole;
}

static void draw_question(sim *t) {
    static const char *const queries[] = {
        "{\"plain\":\"%s\"}",
        "{\"match\":{\"_all\":\"%s\"}}",
        "{\"match\":{\"text\":\"%s\"}}",
        "{\"plain\":\"%sw1*\"}",
        "{\"bool\":{\"filter\":{\"range\":{\"n\":{\"gte\":9}}},\"must_not\":{\"match\":{\"text\":\"%s\"}}}}",
        "{\"plain\":\"-%s\"}",
        "{\"match\":{\"text\":\"%scard\"}}",
        "{\"match\":{\"_all\":\"%sorder-4711\"}}",
        ("{\"match\":{\"" TWIN "\":\"%scard\"}}")};
    static const char aggs[] = "\"track_total_hits\":true,\"aggs\":{\"t\":{\"terms\":{\"field\":\"text\"},\"aggs\":{"
                               "\"n\":{\"stats\":{\"field\":\"n\"}}}}}";
    static const char *const orders[] = {
        "\"track_total_hits\":true", "\"track_total_hits\":true",   "\"from\":1",     "\"sort\":\"_score\"",
        "\"sort\":\"_score\"",       "\"sort\":[\"n\",\"_score\"]", "\"sort\":\"n\"", aggs};
    char words[100];
    size_t len = put_word(t, words);
    if (chance(t, 1, 3)) put_word(t, words + len);
    snprintf(t->query, sizeof t->query, queries[below(t, 9)], words);
    const int size = chance(t, 1, 5) ? 0 : 1 + below(t, 6);
    snprintf(t->body, sizeof t->body, "{\"query\":%s,\"_source\":false,\"size\":%d,%s}", t->query, size,
             orders[size > 0 ? below(t, 8) : 0]);
}

static void say_splits(const sim *t) {
    size_t it = 0;
    for (const index_part *part; (part = cnk_map_next(&t->indexed.indexer->parts, &it));)
        for (size_t i = 0; part->view && i < part->view->count; i++) {
            const index_split *s = part->view->at[i];
            sim_node_say(&t->node, "partition %d, %lld to %lld: %llu bytes, file %lld, object %s",
                         (int)part->key.partition, (long long)s->place.offsets.from, (long long)s->place.offsets.to,
                         (unsigned long long)s->bytes, s->local ? (long long)s->number : -1, s->key ? s->key : "none");
        }
}

static bool differ(sim *t) {
    static char before[ANSWER_BYTES], indexed[ANSWER_BYTES], after[ANSWER_BYTES];
    if (!search(t, &t->plain, before) || !search(t, &t->indexed, indexed)) return false;
    totals.compared++;
    if (strcmp(before, indexed) == 0 || !search(t, &t->plain, after) || strcmp(before, after) != 0) return false;
    sim_node_say(&t->node, "the scan: %s\nthe index: %s", before, indexed);
    say_splits(t);
    return true;
}

static void compare(sim *t) {
    draw_question(t);
    if (differ(t)) sim_node_wrong(&t->node, "the index and the scan differ for %s", t->body);
}

/* Searches that each go on with what the last one has left count every record once. */
static void count_in_pieces(sim *t) {
    static char answer[ANSWER_BYTES];
    static const char *const body = "{\"query\":%s,\"size\":1,\"track_total_hits\":true%s%s%s}";
    uint64_t sum = 0;
    draw_question(t);
    snprintf(t->body, sizeof t->body, body, t->query, "", "", "");
    bool whole = search(t, &t->plain, answer);
    const uint64_t before = t->found;
    t->hurried = true;
    for (bool more = whole; more; more = whole && t->left[0]) {
        whole = search(t, &t->indexed, answer);
        sum += t->found;
        snprintf(t->body, sizeof t->body, body, t->query, ",\"_chronik\":{\"only\":", t->left, "}");
    }
    t->hurried = false;
    snprintf(t->body, sizeof t->body, body, t->query, "", "", "");
    if (whole && sum != before && search(t, &t->plain, answer) && t->found == before)
        sim_node_wrong(&t->node, "%s: %llu records in pieces, and %llu at once", t->query, (unsigned long long)sum,
                       (unsigned long long)before);
}

/* ---- files ----------------------------------------------------------------------------------------------------------------- */

static void file_name(uint64_t number, char name[64]) {
    snprintf(name, 64, "./index/%016llx.split", (unsigned long long)number);
}

static void harm(sim *t) {
    char name[64];
    for (uint64_t n = 0; n < t->indexed.indexer->next_number; n++) {
        file_name(n, name);
        if (!sim_disk_exists(t->node.disk, name) || sim_disk_size(t->node.disk, name) == 0 || chance(t, 1, 2)) continue;
        const uint64_t pos = (uint64_t)below(t, (int)sim_disk_size(t->node.disk, name));
        sim_disk_flip(t->node.disk, name, pos, (unsigned)below(t, 8));
    }
}

/* Before the start. */
static void lose_files(sim *t, uint64_t count) {
    const chronik_io *io = sim_world_io(t->node.world);
    char name[64];
    for (uint64_t n = 0; n < count; n++) {
        file_name(n, name);
        if (sim_disk_exists(t->node.disk, name)) (void)io->disk_ops->unlink(io->disk, name, NULL);
    }
}

/* ---- at rest --------------------------------------------------------------------------------------------------------------- */

static size_t objects_of_splits(sim *t) {
    char prefix[64];
    size_t count = 0;
    for (int p = 0; p < PARTITIONS; p++) {
        snprintf(prefix, sizeof prefix, "segments/t/%d/index/", p);
        count += sim_store_count(t->node.store, prefix);
    }
    return count;
}

static void check_rest(sim *t) {
    const cnk_indexer *x = t->indexed.indexer;
    size_t it = 0, files = 0, objects = 0;
    char name[64];
    for (const index_part *part; (part = cnk_map_next(&x->parts, &it));) {
        size_t neighbours = 0;
        sim_node_say(&t->node, "partition %d has the offsets %lld to %lld", (int)part->key.partition,
                     (long long)part->records.from, (long long)part->records.to);
        for (size_t i = 0; part->view && i < part->view->count; i++) {
            const index_split *s = part->view->at[i], *before = i > 0 ? part->view->at[i - 1] : NULL;
            const bool follows = before && before->place.offsets.to == s->place.offsets.from;
            if (before && before->place.offsets.to > s->place.offsets.from) sim_node_wrong(&t->node, "splits overlap");
            if (before && !follows && x->bytes_max > 1 << 20) sim_node_wrong(&t->node, "a gap is left");
            neighbours = follows && s->local ? neighbours + 1 : 0;
            if (neighbours > 40 && x->bytes_max > 1 << 20) sim_node_wrong(&t->node, "splits are not merged");
            file_name(s->number, name);
            files += s->local || (s->directory_here && sim_disk_exists(t->node.disk, name));
            objects += s->key != NULL;
        }
    }
    for (uint64_t n = 0; n < x->next_number; n++) {
        file_name(n, name);
        files -= sim_disk_exists(t->node.disk, name);
    }
    say_splits(t);
    if (x->disk.used != x->bytes || x->disk.promised != 0) sim_node_wrong(&t->node, "the files' bytes are miscounted");
    if (files != 0) sim_node_wrong(&t->node, "there are other files than the splits have");
    if (objects != objects_of_splits(t))
        sim_node_wrong(&t->node, "the store has %zu splits, and %zu are known", objects_of_splits(t), objects);
}

static bool is_idle(void *arg) { return !((sim *)arg)->indexed.indexer->working; }

/* A merge may find damage at any time, and the next look mends it. */
static bool is_at_rest(void *arg) {
    const cnk_indexer *x = ((sim *)arg)->indexed.indexer;
    return !x->working && ((x->bytes_max <= 1 << 20 && !x->disk.elastic) || cnk_indexer_unindexed_total(x) == 0);
}

static bool has_given_way(void *arg) {
    const sim *t = arg;
    return t->indexed.indexer->bytes == 0 || sim_disk_space_free(t->node.disk) + 1 >= sim_disk_space(t->node.disk) / 10;
}

/* Others fill the disk, until half of the index is in the log's way. */
static void crowd_disk(sim *t) {
    sim_disk *disk = t->node.disk;
    const cnk_indexer *x = t->indexed.indexer;
    const uint64_t size = sim_disk_space(disk), smaller = (size - sim_disk_space_free(disk) - x->bytes / 2) / 9 * 10;
    sim_disk_space_set(disk, smaller);
    sim_world_run(t->node.world, SIM_SECOND);
    /* The log may have grown since the index last measured the disk. */
    if (sim_world_run_until(t->node.world, is_idle, t, 10 * SIM_SECOND) && !has_given_way(t) &&
        !sim_world_run_until(t->node.world, has_given_way, t, SIM_SECOND) && lives(t))
        sim_node_wrong(&t->node, "the index does not give way");
    compare(t);
    sim_disk_space_set(disk, size);
}

static void come_to_rest(sim *t) {
    sim_world_run(t->node.world, SIM_SECOND);
    for (int n = 0; n < 10 && t->indexed.indexer->stored_bytes > t->indexed.indexer->spare_bytes; n++) compare(t);
    t->store_fails = false;
    for (int round = 0; round < 2 && lives(t); round++) {
        for (int n = 0; n < 2; n++) compare(t);
        if (round == 1 && lives(t) && t->indexed.indexer->disk.elastic) crowd_disk(t);
        if (round == 1 && chance(t, 1, 4)) topic_remove(t);
        sim_world_run(t->node.world, 3 * SIM_SECOND);
    }
    if (!lives(t)) return;
    if (sim_world_run_until(t->node.world, is_at_rest, t, 10 * SIM_SECOND))
        check_rest(t);
    else
        sim_node_wrong(&t->node, "the index does not come to rest, or leaves records out");
}

/* ---- lives ------------------------------------------------------------------------------------------------------------------ */

static void work(sim *t) {
    const int what = below(t, 200), partition = chance(t, 3, 4) ? 0 : 1;
    if (!topic_of(t))
        topic_make(t);
    else if (what < 130)
        (void)produce(t, partition, NULL);
    else if (what < 145)
        transact(t, partition);
    else if (what < 178 || (what < 185 && t->compacted))
        compare(t);
    else if (what < 185)
        count_in_pieces(t);
    else if (what < 190)
        trim(t, partition);
    else if (what < 195)
        harm(t);
    else if (what < 198)
        sim_world_wall_jump(t->node.world, t->node.stores ? 1000 : WEEK_MS);
    else if (what == 198)
        topic_remove(t);
    sim_world_run(t->node.world, (uint64_t)below(t, 30) * SIM_MILLISECOND);
}

/* The scan that gives the truth has one task at a time. The others are cut into many, and few splits fit their cache. */
static void draw_limits(sim *t) {
    t->plain.threads = 1;
    t->plain.fetch_bytes = SEARCH_FETCH_BYTES;
    t->indexed.threads = 1 + (size_t)below(t, 5);
    t->indexed.fetch_bytes = chance(t, 1, 2) ? SEARCH_FETCH_BYTES : 4096u << below(t, 3);
    if (chance(t, 1, 2)) t->indexed.step_ns = 0;
    if (t->node.run->seed % 5 < 3) t->indexed.round_bytes = 1;
    if (chance(t, 1, 2)) t->indexed.indexer->cache.bytes_max = (uint64_t)below(t, 3000);
}

static void index_open(sim *t) {
    const sim_node *n = &t->node;
    t->door = (sim_store_door){n->store, n->world, &t->store_fails};
    t->store_fails = t->node.run->seed % 4 != 0;
    t->shard.loop = n->loops[0];
    t->shard.broker = cnk_broker_shard(n->broker, 0);
    t->rt.wal = n->wal;
    t->rt.tier = n->tier;
    t->rt.broker = n->broker;
    t->rt.io = sim_world_io(n->world);
    t->rt.shards = &t->shard;
    t->rt.identity.node_id = n->options.node_id;
    t->rt.identity.directory_id = n->options.directory_id;
    if (n->stores) t->rt.store_to_read = sim_store_of(&t->door);
    atomic_store(&t->rt.state, CNK_RUNTIME_READY);
    cnk_query_service_init(&t->indexed, &t->rt);
    cnk_query_service_init(&t->plain, &t->rt);
    if (cnk_indexer_open(&t->rt, (size_t)below(t, 20), &t->indexed.indexer)) abort();
    draw_limits(t);
    (void)call(t, tell_index);
}

static bool is_over(void *arg) {
    const sim *t = arg;
    return t->done && atomic_load(&t->rt.calls_open) == 0;
}

static void run_free(void *arg) {
    sim *t = arg;
    free_search(t, NULL);
    cnk_query_caches_drop(&t->indexed);
    cnk_query_caches_drop(&t->plain);
    cnk_indexer_free(t->indexed.indexer);
    t->indexed.indexer = NULL;
}

/* As a node does it: the broker stops once the index and searches have. */
static void life_end(sim *t) {
    sim_node_kill(&t->node);
    const cnk_indexer *x = t->indexed.indexer;
    if (x) {
        cnk_indexer_stop(t->indexed.indexer);
        if (t->search) t->search->waiter = NULL;
        if (!t->search) t->done = true;
        if (!sim_world_run_until(t->node.world, is_over, t, 600 * SIM_SECOND)) {
            fprintf(stderr, "seed %llu: the index does not stop\n", (unsigned long long)t->node.run->seed);
            abort();
        }
        totals.merges += cnk_counter_get(&x->merges);
        totals.store_reads += cnk_counter_get(&x->store_reads);
        totals.damaged += cnk_counter_get(&x->damaged);
        sim_world_on(t->node.world, 0, run_free, t);
    }
    sim_node_end(&t->node);
    sim_node_free(&t->node);
}

static void plan_faults(sim *t) {
    static const sim_op ops[] = {SIM_CREATE, SIM_WRITE, SIM_READ, SIM_RENAME, SIM_UNLINK, SIM_OPEN};
    if (chance(t, 3, 4)) sim_world_crash_in(t->node.world, 1 + (uint64_t)below(t, 1200));
    t->node.faulty = chance(t, 1, 2);
    for (int n = t->node.faulty ? below(t, 4) : 0; n > 0; n--) {
        const sim_op op = ops[below(t, 6)];
        sim_world_fail_next(t->node.world, op, "index", chance(t, 1, 2) ? CHRONIK_EIO : CHRONIK_ENOSPC);
    }
}

static void configure(sim *t) {
    cnk_conf **conf = &t->rt.conf;
    const char *ample = t->node.run->seed % 2 ? "0" : "1073741824";
    const char *budget = chance(t, 1, 2) ? ample : chance(t, 1, 2) ? "12000" : "3000";
    if (cnk_conf_new(conf) || cnk_conf_set(*conf, "data.dir", ".", CNK_CONF_FROM_PROGRAM, "", NULL) ||
        cnk_conf_set(*conf, "search.index.bytes", budget, CNK_CONF_FROM_PROGRAM, "", NULL))
        abort();
    t->compacted = t->node.options.compaction && !t->node.stores;
    t->node.wal_options.seal_after_ms = 20 + (uint32_t)below(t, 300);
    t->node.options.transactions_partitions = 1;
    t->node.options.store_check_ms += 50;
    t->node.options.store_delete_ms += 1000; /* longer than an upload takes */
    t->node.options.store_segment_bytes = 5000 + (uint64_t)below(t, 40000);
    cnk_index_look_ms = 10 + (uint64_t)below(t, 20);
    cnk_index_run_bytes = 2000 + (uint64_t)below(t, 10000);
    cnk_index_threads = 1 + (unsigned)(t->node.run->seed % 3);
    cnk_index_tail_bytes = cnk_index_run_bytes / 2;
}

static bool run_seed(sim_run *run) {
    sim *t = the_sim = calloc(1, sizeof *t);
    uint64_t files = 0;
    cnk_rng_seed(&t->rng, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 11);
    sim_node_init(&t->node, run, &t->rng);
    configure(t);
    for (int life = 1; life <= LIVES && !t->node.failed; life++) {
        sim_node_boot(&t->node);
        if (chance(t, 1, 3)) lose_files(t, files);
        if (sim_node_open(&t->node)) {
            index_open(t);
            if (life < LIVES) plan_faults(t);
            for (int n = 10 + below(t, 30); n > 0 && lives(t); n--) work(t);
            if (life == LIVES) come_to_rest(t);
            files = t->indexed.indexer->next_number;
        }
        life_end(t);
    }
    const bool good = sim_node_over(&t->node);
    cnk_conf_free(t->rt.conf);
    free(t);
    return good;
}

static const char *const bugs[] = {"none",
                                   "wrong-first",
                                   "over-gap",
                                   "gap-skipped",
                                   "trusts-block",
                                   "low-impact",
                                   "trusts-hash",
                                   "trusts-field",
                                   "phrase-spans-values",
                                   "counts-whole-split",
                                   "store-silent",
                                   "counts-twice",
                                   "counts-gone",
                                   "joins-early",
                                   "keeps-failed",
                                   "ends-counting",
                                   "keeps-disk",
                                   "objects-stay",
                                   NULL};

static void bug_set(size_t bug) { cnk_index_bug = (enum cnk_index_bug)bug; }

static void print_totals(void) {
    printf("%llu searches compared, %llu with skipping, %llu with records that the index counts; %llu transactions, "
           "%llu merges, %llu reads of the store, %llu "
           "damaged splits",
           (unsigned long long)totals.compared, (unsigned long long)totals.skipping, (unsigned long long)totals.judging,
           (unsigned long long)totals.transactions, (unsigned long long)totals.merges,
           (unsigned long long)totals.store_reads, (unsigned long long)totals.damaged);
}

int main(int argc, char **argv) {
    static const sim_program program = {"sim_search", 50, bugs, bug_set, run_seed, print_totals};
    return sim_main(&program, argc, argv);
}
