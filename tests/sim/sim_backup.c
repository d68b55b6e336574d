/* Proves copies of the data directory by simulation. A node with an object store takes records, and crashes, while its directory is copied; now and
 * then the disk is lost, and another one is made from the newest copy, also in several attempts, or rebuilt as a cluster's is. Then:
 *
 *   - every record that was acknowledged before a copy began that came to its end is there, at its offset;
 *   - what follows is what was there, without a gap but the one that a recovery leaves;
 *   - nobody gets an offset, a leader epoch or a producer id that somebody had before;
 *   - the newest copy is whole at all times, although requests that have failed arrive later;
 *   - without faults no upload and no copy fails;
 *   - the lost node, should it come back, changes nothing in the store, and fences itself;
 *   - so does a node on an older copy of the disk, and no other node is ever taken for one.
 *
 * Seeds from KEEPING_FROM on also keep older copies, delete the records of one more partition, and have a deleted topic:
 *
 *   - each period with a copy has a kept one, which stays whole, with its segments, until it expires; then it goes;
 *   - a read-only node on a kept copy has its records, takes no others, and changes nothing in the store;
 *   - the deleted topic stays deleted, and restorable until the same time, through recoveries.
 *
 *     sim_backup [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/admin/op_deleted.h"
#include "storage/backup/backup.h"
#include "storage/backup/kept.h"
#include "storage/backup/verify.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "broker/shard/shard.h"
#include "broker/housekeeping/backup.h"
#include "mutations/switches.h"
#include "node/datadir/rebuild.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"
#include "sim/node_sim.h"

enum {
    PARTITIONS = 3,
    RECORDS_MAX = 20000,
    SENDERS = 4,
    VALUE_MAX = 3000,
    WORLDS_MIN = 6,
    WORLDS_MAX = 60,
    CALLS_MIN = 3000,
    TRIMMED = PARTITIONS, /* the partition whose records are deleted; the model does not know it */
    KEPT_MAX = 4096,
    KEEPING_FROM = 6600000,
    KEEPING_END = 6700000
};

typedef struct model_log {
    uint32_t *values; /* by offset, without those that recoveries leave out: see place_of. 0: not known */
    int64_t *offsets; /* of these. A list that arrives late brings back records whose places others have taken since */
    int64_t given;    /* behind the greatest offset that any record has had */
    int64_t given_before; /* the same, when this world began */
    int64_t end;          /* behind the last acknowledged record */
    int64_t copied;       /* before it all is in a copy */
    int64_t copying;      /* where `end` was when the copy under way began, or later */
    uint32_t term;        /* the greatest one seen */
} model_log;

typedef struct sender {
    unsigned shard;
    int partition;
    uint32_t value;
    bool busy;
    uint8_t *data;
    cnk_produce produce;
    cnk_produce_part part;
} sender;

typedef struct model_kept {
    cnk_backup_copy copy;
    int64_t ends[PARTITIONS]; /* it has all records before these */
} model_kept;

typedef struct sim {
    cnk_rng rng;
    uint64_t nonce; /* of the last recovery */
    sim_node node;
    model_log logs[PARTITIONS];
    sender senders[SENDERS];
    uint32_t next_value;
    int64_t producer_id; /* the greatest one seen */
    int64_t copy_ms;     /* of the newest copy that is known */
    bool made;
    bool lost;          /* the disk is, and not all of the new one is there */
    bool recovered;     /* and nobody has looked yet what is there */
    sim_disk *old_disk; /* that was lost last */
    uint32_t old_recoveries;
    sim_disk *snapshot;   /* of this disk, before a life */
    int64_t snapshot_end; /* its first partition has no record from there on */
    bool haunts;          /* the node runs on it */
    struct reading *left; /* of a node that went meanwhile */
    cnk_init_producer init;
    bool initialized;
    const uint8_t *text; /* what values are made of */
    bool keeping;        /* it is such a seed; the rest is theirs */
    int64_t wall_ms;     /* when the last world ended */
    model_kept kept[KEPT_MAX];
    size_t kept_count;
    struct {
        cnk_delete_records op;
        cnk_delete_records_part part;
        bool busy;
    } trim;
    struct {
        cnk_delete_topics op;
        cnk_delete_topic topic;
        int64_t until_ms, copying_ms, copied_ms; /* as acknowledged, and as in copies; 0: it is not deleted there */
    } gone;
} sim;

#define BEHIND "older than its backup"

static sim *the_sim;
static struct {
    uint64_t acked, copies, recoveries, rebuilds, failed_recoveries, lost_records, kept_records, snapshots, kept,
        visits;
} totals;

#define violation(t, ...) sim_node_wrong(&(t)->node, __VA_ARGS__)
#define say(t, ...) sim_node_say(&(t)->node, __VA_ARGS__)

static uint64_t below(sim *t, uint64_t n) { return cnk_rng_below(&t->rng, n); }
static bool chance(sim *t, uint32_t a, uint32_t b) { return cnk_rng_chance(&t->rng, a, b); }
static bool dead(const sim *t) { return sim_node_dead(&t->node); }

static int64_t place_of(int64_t offset) { return offset % CNK_OFFSET_GAP; }

/* ---- producing -------------------------------------------------------------------------------------------------------- */

static void on_produced(cnk_produce *op) {
    sender *s = op->arg;
    sim *t = the_sim;
    s->busy = false;
    if (dead(t) || t->node.killed || s->part.error || t->haunts || s->partition == TRIMMED) return;
    model_log *log = &t->logs[s->partition];
    const int64_t at = place_of(s->part.base_offset);
    if (at >= RECORDS_MAX)
        violation(t, "too many records");
    else if (log->values[at] != 0 || s->part.base_offset < log->given_before)
        violation(t, "offset %lld of partition %d is given out twice", (long long)s->part.base_offset, s->partition);
    if (t->node.failed) return;
    log->values[at] = s->value;
    log->offsets[at] = s->part.base_offset;
    if (at + 1 > log->end) log->end = at + 1;
    if (s->part.base_offset >= log->given) log->given = s->part.base_offset + 1;
    totals.acked++;
}

static void run_produce(void *arg) {
    sender *s = arg;
    const int rc = cnk_broker_produce(cnk_broker_shard(the_sim->node.broker, s->shard), &s->produce);
    if (rc == CNK_DONE) on_produced(&s->produce);
    if (rc < 0) s->busy = false;
}

static void send_next(sim *t, sender *s) {
    cnk_batch_builder b;
    cnk_writer out;
    s->shard = (unsigned)below(t, t->node.shards);
    s->partition = (int)below(t, PARTITIONS + t->keeping);
    s->value = ++t->next_value;
    uint8_t value[VALUE_MAX + 4];
    const size_t len = 4 + below(t, chance(t, 1, 4) ? VALUE_MAX : 100);
    cnk_store_le32(value, s->value);
    memset(value + 4, (int)s->value, len - 4);
    const cnk_record_spec r = {.timestamp = INT64_C(1700000000000) + s->value, .value = value, .value_len = len};
    cnk_writer_growing(&out, 0);
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_add(&b, &r);
    cnk_batch_builder_finish(&b, &out);
    cnk_batch_builder_free(&b);
    free(s->data);
    s->data = malloc(out.len);
    memcpy(s->data, out.data, out.len);
    s->part = (cnk_produce_part){
        .route = {.topic = {"t", 1}, .partition = s->partition}, .data = s->data, .len = (uint32_t)out.len};
    s->produce = (cnk_produce){.acks = -1,
                               .version = 13,
                               .timeout_ms = 30000,
                               .parts = &s->part,
                               .part_count = 1,
                               .done = on_produced,
                               .arg = s};
    cnk_writer_free(&out);
    s->busy = true;
    sim_world_on(t->node.world, s->shard, run_produce, s);
}

/* ---- copies ----------------------------------------------------------------------------------------------------------- */

static cnk_backup_copies find_kept(const sim *t) {
    sim_store_door door = {.store = t->node.store};
    const cnk_store store = sim_store_of(&door);
    cnk_backup_copies kept = {0};
    if (cnk_backup_kept_find(store.ops, store.self, &kept, NULL)) abort();
    return kept;
}

/* The copy of copy_ms has just ended. A mark that arrives late may show an expired copy until the next sweep. */
static void note_kept(sim *t) {
    const cnk_broker_options *o = &t->node.options;
    const cnk_backup_copies kept = find_kept(t);
    bool found = false;
    for (const cnk_backup_copy *c = kept.at; c < kept.at + kept.count; c++) {
        found |= c->moment_ms / o->store_delete_ms == t->copy_ms / o->store_delete_ms;
        for (const model_kept *k = t->kept; k < t->kept + t->kept_count; k++)
            if (strcmp(k->copy.key, c->key) == 0 && c->moment_ms < t->copy_ms - o->backup_keep_ms)
                violation(t, "%s has expired, and is still kept", c->key);
        if (c->moment_ms != t->copy_ms || t->kept_count == KEPT_MAX) continue;
        model_kept *k = &t->kept[t->kept_count++];
        k->copy = *c;
        for (int p = 0; p < PARTITIONS; p++) k->ends[p] = t->logs[p].copied;
        totals.kept++;
    }
    if (!found) violation(t, "the period of the copy of %lld has no kept one", (long long)t->copy_ms);
    cnk_free(kept.at);
}

/* A copy that has been made since the last look began with all that was acknowledged by then. */
static void note_copies(sim *t) {
    const int64_t done_ms = cnk_broker_copied_ms(t->node.broker);
    if (done_ms == t->copy_ms || t->haunts) return;
    t->copy_ms = done_ms;
    totals.copies++;
    for (int p = 0; p < PARTITIONS; p++) t->logs[p].copied = t->logs[p].copying;
    t->gone.copied_ms = t->gone.copying_ms;
    if (t->keeping) note_kept(t);
}

static void on_lacking(void *arg, const char *text) { violation((sim *)arg, "%s", text); }

static bool has_expired(const sim *t, const cnk_backup_copy *c) {
    return c->moment_ms < t->wall_ms - t->node.options.backup_keep_ms;
}

static int verify(sim *t, const cnk_store *store, cnk_backup_copy copy, chronik_error *err) {
    cnk_backup_verifier v = {.store = store->ops, .store_self = store->self, .line = on_lacking, .arg = t};
    const int rc = cnk_backup_verify(&v, &copy, err);
    cnk_backup_verifier_free(&v);
    return rc;
}

/* Reads all of the newest one. Where records are deleted, and copies have failed for long, its segments may be gone. */
static void check_copy(sim *t) {
    sim_store_door door = {.store = t->node.store};
    const cnk_store store = sim_store_of(&door);
    cnk_backup_copies copies = {0};
    chronik_error err = CHRONIK_ERROR_INIT;
    if (cnk_backup_find(store.ops, store.self, &copies, NULL) == 0 &&
        (verify(t, &store, *copies.at, &err) != 0 ||
         (!(t->keeping && has_expired(t, copies.at)) &&
          cnk_backup_segments_check(store.ops, store.self, copies.at, on_lacking, t, &err) != 0)))
        violation(t, "the newest copy is not whole: %s", err.text);
    cnk_free(copies.at);
}

/* Between two lives. Reads all of each. */
static void check_kept(sim *t) {
    sim_store_door door = {.store = t->node.store};
    const cnk_store store = sim_store_of(&door);
    const cnk_backup_copies kept = find_kept(t);
    chronik_error err = CHRONIK_ERROR_INIT;
    for (const cnk_backup_copy *c = kept.at; c < kept.at + kept.count; c++)
        if (verify(t, &store, *c, &err) != 0 ||
            (!has_expired(t, c) && cnk_backup_segments_check(store.ops, store.self, c, on_lacking, t, &err) != 0))
            violation(t, "a kept copy is not whole: %s", err.text);
    for (const model_kept *k = t->kept; k < t->kept + t->kept_count; k++) {
        size_t at = 0;
        while (at < kept.count && strcmp(kept.at[at].key, k->copy.key) != 0) at++;
        if (at == kept.count && !has_expired(t, &k->copy)) violation(t, "%s has gone before its time", k->copy.key);
    }
    cnk_free(kept.at);
}

/* Answers that are lost on their first way are no failure. */
static void check_failures(sim *t) {
    cnk_tier_stats tier;
    if (!t->haunts && strstr(cnk_broker_copy_failure(t->node.broker), BEHIND))
        violation(t, "the right disk is taken for an older copy");
    if (t->node.faulty || t->haunts || dead(t)) return;
    cnk_tier_stats_get(t->node.tier, &tier);
    if (tier.upload_failures > 0) violation(t, "an upload has failed without a fault");
    if (cnk_broker_copy_failure(t->node.broker)[0])
        violation(t, "a copy has failed without a fault: %s", cnk_broker_copy_failure(t->node.broker));
}

/* What is acknowledged by now is in the next copy that begins. */
static void note_end(sim *t) {
    if (cnk_housekeeping_backup_busy(t->node.broker)) return;
    for (int p = 0; p < PARTITIONS; p++) t->logs[p].copying = t->logs[p].end;
    t->gone.copying_ms = t->gone.until_ms;
}

/* ---- reading ---------------------------------------------------------------------------------------------------------- */

typedef struct reading {
    struct reading *next;
    cnk_fetch fetch;
    cnk_fetch_part part;
    int rc;
    bool over;
} reading;

static void on_fetched(cnk_fetch *op) { ((reading *)op->arg)->over = true; }
static void run_fetch(void *arg) {
    reading *r = arg;
    r->rc = cnk_broker_fetch(cnk_broker_shard(the_sim->node.broker, 0), &r->fetch);
    if (r->rc != CNK_PENDING) r->over = true;
}
static void run_fetch_end(void *arg) { cnk_broker_fetch_end(&((reading *)arg)->fetch); }
static bool is_read(void *arg) { return ((reading *)arg)->over; }

/* One record, which the model knows or not. */
static void check_record(sim *t, int partition, const cnk_record *r, int64_t *next) {
    model_log *log = &t->logs[partition];
    const uint32_t value = r->value_len >= 4 ? cnk_load_le32(r->value) : 0;
    if (r->offset < *next) return; /* the batch begins before what was asked for */
    if (r->offset != *next)
        violation(t, "partition %d: offset %lld follows %lld", partition, (long long)r->offset, (long long)*next - 1);
    if (value == 0 || value > t->next_value)
        violation(t, "partition %d: offset %lld was never sent", partition, (long long)r->offset);
    const int64_t at = place_of(r->offset) % RECORDS_MAX;
    uint32_t *known = &log->values[at];
    if (*known != 0 && *known != value && (log->offsets[at] == r->offset || !t->recovered))
        violation(t, "partition %d: offset %lld has record %u, and had %u", partition, (long long)r->offset, value,
                  *known);
    *known = value;
    log->offsets[at] = r->offset;
    if (r->offset >= log->given) log->given = r->offset + 1;
    *next = r->offset + 1;
}

static void check_slices(sim *t, int partition, const cnk_fetch_part *part, int64_t *next) {
    cnk_batch batch;
    cnk_records records;
    cnk_record r;
    for (size_t s = 0; s < part->slice_count; s++)
        for (size_t at = 0; at < part->slices[s].iov_len && !t->node.failed; at += batch.len) {
            const uint8_t *bytes = (const uint8_t *)part->slices[s].iov_base + at;
            if (cnk_batch_parse(bytes, part->slices[s].iov_len - at, &batch) ||
                cnk_records_open(&batch, 1 << 20, &records)) {
                violation(t, "partition %d: no batch at %lld", partition, (long long)*next);
                return;
            }
            while (cnk_records_next(&records, &r) > 0 && !t->node.failed) check_record(t, partition, &r, next);
            cnk_records_close(&records);
            if (batch.count == 0 && batch.base_offset == *next) *next += batch.last_offset_delta + 1; /* a leap */
        }
}

/* Reads all of it. False: the node is gone. */
static bool read_log(sim *t, int partition, int64_t *ret_end) {
    int64_t next = 0;
    int tries = 0;
    for (int64_t end = 1; next < end && !t->node.failed;) {
        reading *r = calloc(1, sizeof *r);
        r->part = (cnk_fetch_part){.route = {.topic = {"t", 1}, .partition = partition},
                                   .leader_epoch = -1,
                                   .offset = next,
                                   .bytes_max = 100000};
        r->fetch = (cnk_fetch){.max_wait_ms = 10,
                               .min_bytes = 1,
                               .bytes_max = 100000,
                               .parts = &r->part,
                               .part_count = 1,
                               .done = on_fetched,
                               .arg = r};
        sim_world_on(t->node.world, 0, run_fetch, r);
        const bool done = sim_world_run_until(t->node.world, is_read, r, 60 * SIM_SECOND);
        if (dead(t) || t->node.faulty || t->node.fenced || !done) {
            r->next = t->left; /* the dead world may still write to it */
            t->left = r;
            if (!dead(t) && !t->node.faulty && !t->node.fenced) violation(t, "a fetch does not end");
            return false;
        }
        const bool early =
            r->part.error == CHRONIK_EUNKNOWNTOPIC && ++tries < 100; /* a crash has come before its end */
        if (!early && (r->rc < 0 || r->part.error))
            violation(t, "partition %d cannot be read at %lld: %s", partition, (long long)next,
                      chronik_error_name(r->rc < 0 ? r->rc : r->part.error));
        else if (!early)
            check_slices(t, partition, &r->part, &next);
        end = early ? next + 1 : r->part.high_watermark;
        if (r->rc >= 0) sim_world_on(t->node.world, 0, run_fetch_end, r);
        free(r);
        if (early)
            sim_world_run(t->node.world,
                          10 * SIM_MILLISECOND); /* not before the fetch has ended: the node may die here */
    }
    *ret_end = place_of(next);
    return !t->node.failed;
}

/* ---- a start ---------------------------------------------------------------------------------------------------------- */

static cnk_create_topic making;
static cnk_create_topics make;

static void on_made(cnk_create_topics *op) { ((sim *)op->arg)->made = true; }
static void run_make(void *arg) {
    sim *t = arg;
    making = (cnk_create_topic){.name = {"t", 1}, .partitions = PARTITIONS + t->keeping, .replication = -1};
    make = (cnk_create_topics){.timeout_ms = 20000, .topics = &making, .topic_count = 1, .done = on_made, .arg = t};
    t->made = false;
    const int rc = cnk_broker_create_topics(cnk_broker_shard(t->node.broker, 0), &make);
    if (rc < 0) making.error = rc;
    if (rc != CNK_PENDING) on_made(&make);
}
static bool is_made(void *arg) { return ((sim *)arg)->made; }

/* False: the node is gone, or about to go. */
static bool have_topic(sim *t) {
    sim_world_on(t->node.world, 0, run_make, t);
    if (!sim_world_run_until(t->node.world, is_made, t, 60 * SIM_SECOND)) return false;
    if (making.error == 0 || making.error == CHRONIK_ETOPICEXISTS) return !dead(t);
    say(t, "no topic: %s", chronik_error_name(making.error));
    sim_world_run(t->node.world, SIM_SECOND);
    if (!dead(t) && !t->node.fenced && !t->node.faulty) violation(t, "the topic cannot be made: %s", making.error_text);
    return false;
}

/* ---- deletions -------------------------------------------------------------------------------------------------------- */

static void on_trimmed(cnk_delete_records *op) { ((sim *)op->arg)->trim.busy = false; }
static void run_trim(void *arg) {
    sim *t = arg;
    t->trim.part = (cnk_delete_records_part){.route = {.topic = {"t", 1}, .partition = TRIMMED},
                                             .offset = CNK_DELETE_TO_HIGH_WATERMARK};
    t->trim.op = (cnk_delete_records){.parts = &t->trim.part, .part_count = 1, .done = on_trimmed, .arg = t};
    t->trim.busy = cnk_broker_delete_records(cnk_broker_shard(t->node.broker, 0), &t->trim.op) == CNK_PENDING;
}

static void run_make_gone(void *arg) {
    static const cnk_topic_setting undo = {{"undo.ms", 7}, {"86400000", 8}};
    sim *t = arg;
    making = (cnk_create_topic){
        .name = {"gone", 4}, .partitions = 1, .replication = -1, .settings = &undo, .setting_count = 1};
    make = (cnk_create_topics){.timeout_ms = 20000, .topics = &making, .topic_count = 1, .done = on_made, .arg = t};
    t->made = cnk_broker_create_topics(cnk_broker_shard(t->node.broker, 0), &make) != CNK_PENDING;
}

static void on_deleted(cnk_delete_topics *op) {
    sim *t = op->arg;
    t->made = true;
    if (!dead(t) && !t->node.killed && !t->gone.topic.error) t->gone.until_ms = t->gone.topic.restorable_until_ms;
}
static void run_delete_gone(void *arg) {
    sim *t = arg;
    t->gone.topic = (cnk_delete_topic){.name = {"gone", 4}};
    t->gone.op = (cnk_delete_topics){
        .timeout_ms = 20000, .topics = &t->gone.topic, .topic_count = 1, .done = on_deleted, .arg = t};
    t->made = cnk_broker_delete_topics(cnk_broker_shard(t->node.broker, 0), &t->gone.op) != CNK_PENDING;
}

/* After a start. A deletion that no copy has may be lost, so it is made again. */
static void check_gone(sim *t) {
    const cnk_meta_image *image = cnk_shard_image(cnk_broker_shard(t->node.broker, 0));
    size_t it = 0;
    const cnk_meta_topic *topic = cnk_meta_deleted_next(image, cnk_text_of("gone"), &it);
    if (t->gone.copied_ms && cnk_meta_topic_by_name(image, "gone", 4))
        violation(t, "the deleted topic is back");
    else if (t->gone.copied_ms && (!topic || topic->deleted->until_ms != t->gone.copied_ms))
        violation(t, "the deleted topic cannot be restored until the same time");
    if (t->gone.copied_ms) return;
    t->gone.until_ms = 0;
    sim_world_on(t->node.world, 0, run_make_gone, t);
    if (!sim_world_run_until(t->node.world, is_made, t, 60 * SIM_SECOND) || dead(t)) return;
    sim_world_on(t->node.world, 0, run_delete_gone, t);
    (void)sim_world_run_until(t->node.world, is_made, t, 60 * SIM_SECOND);
}

/* ---- checks after a start --------------------------------------------------------------------------------------------- */

static void on_init(cnk_init_producer *op) { ((sim *)op->arg)->initialized = true; }
static void run_init(void *arg) {
    sim *t = arg;
    t->initialized = false;
    t->init = (cnk_init_producer){.done = on_init, .arg = t};
    if (cnk_broker_init_producer(cnk_broker_shard(t->node.broker, 0), &t->init) != CNK_PENDING) t->initialized = true;
}
static bool is_initialized(void *arg) { return ((sim *)arg)->initialized; }

static void check_ids(sim *t) {
    sim_world_on(t->node.world, 0, run_init, t);
    if (!sim_world_run_until(t->node.world, is_initialized, t, 60 * SIM_SECOND) || dead(t) || t->init.error) return;
    if (t->init.ret_producer_id <= t->producer_id)
        violation(t, "producer id %lld comes after %lld", (long long)t->init.ret_producer_id,
                  (long long)t->producer_id);
    t->producer_id = t->init.ret_producer_id;
}

static void run_terms(void *arg) {
    sim *t = arg;
    for (unsigned s = 0; s < t->node.shards; s++) {
        const cnk_shard *shard = cnk_broker_shard(t->node.broker, s);
        const cnk_partition *p;
        for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;) {
            const uint32_t term = p->replica ? cnk_replica_term(p->replica) : 0;
            const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(shard->image, &p->topic_id);
            if (p->number >= PARTITIONS || term == 0 || (topic && strcmp(topic->name, "gone") == 0)) continue;
            if (term <= t->logs[p->number].term)
                violation(t, "partition %d has leader epoch %u after %u", (int)p->number, term,
                          t->logs[p->number].term);
            t->logs[p->number].term = term;
        }
    }
}

/* Recovered: what is not in the copy is lost. */
static bool check(sim *t) {
    const bool recovered = t->recovered;
    for (int p = 0; p < PARTITIONS; p++) {
        model_log *log = &t->logs[p];
        int64_t end = 0;
        if (!read_log(t, p, &end)) return false;
        if (end < (recovered ? log->copied : log->end))
            violation(t, "partition %d ends at %lld; %lld were acknowledged, and %lld copied", p, (long long)end,
                      (long long)log->end, (long long)log->copied);
        totals.lost_records += log->end > end ? (uint64_t)(log->end - end) : 0;
        totals.kept_records += recovered ? (uint64_t)end : 0;
        for (int64_t o = end; o < RECORDS_MAX; o++) log->values[o] = 0;
        log->end = end;
        log->given_before = log->given;
    }
    t->recovered = false;
    return true;
}

/* ---- worlds ----------------------------------------------------------------------------------------------------------- */

static void wait_for(void *arg, bool (*is_over)(void *what), void *what) {
    sim *t = arg;
    if (!sim_world_run_until(t->node.world, is_over, what, 1000 * SIM_SECOND)) abort();
}

static void on_line(void *arg, const char *text) {
    if (!strstr(text, "aborted")) violation((sim *)arg, "the rebuild says: %s", text);
}

/* As the copies of a cluster are, of which this is the only one. */
static int rebuild(sim *t, const cnk_store *store, const cnk_backup_copy *copy, uint32_t recoveries,
                   chronik_error *err) {
    static const char *const sources[] = {"copy"};
    const chronik_io *io = sim_world_io(t->node.world);
    cnk_backup_result result;
    cnk_objects *objects = NULL;
    cnk_uuid cluster_id;
    int rc = io->disk_ops->mkdir(io->disk, sources[0], err);
    if (!rc) rc = cnk_backup_restore(io, sources[0], store->ops, store->self, copy, err, &result);
    if (!rc) rc = cnk_objects_new(io, store, false, &objects);
    if (rc) return rc;
    const cnk_rebuild_options o = {.io = io,
                                   .objects = cnk_objects_io(objects),
                                   .loop = sim_world_loop(t->node.world, 0),
                                   .wait = wait_for,
                                   .line = on_line,
                                   .arg = t,
                                   .dir = ".",
                                   .sources = sources,
                                   .source_count = 1,
                                   .file_bytes = t->node.wal_options.file_bytes,
                                   .self = {t->node.options.node_id, t->node.options.directory_id},
                                   .recoveries = recoveries};
    rc = cnk_datadir_rebuild(&o, err, &cluster_id);
    cnk_objects_free(objects);
    totals.rebuilds++;
    return rc;
}

/* A new disk, from the newest copy. False: it has to be tried again. */
static bool recover(sim *t, bool rebuilds) {
    sim_store_door door = {t->node.store, t->node.world, &t->node.faulty};
    const cnk_store store = sim_store_of(&door);
    cnk_backup_copies copies = {0};
    cnk_backup_result result;
    chronik_error err = CHRONIK_ERROR_INIT;
    uint32_t recoveries = 0;
    int rc = cnk_backup_find(store.ops, store.self, &copies, &err);
    if (!rc) rc = cnk_backup_supersede(store.ops, store.self, copies.at, copies.count, ++t->nonce, &err, &recoveries);
    if (!rc) rc = cnk_backup_find(store.ops, store.self, &copies, &err);
    if (!rc)
        rc = rebuilds ? rebuild(t, &store, copies.at, recoveries, &err)
                      : cnk_backup_restore(sim_world_io(t->node.world), ".", store.ops, store.self, copies.at, &err,
                                           &result);
    if (rc && !dead(t) && !t->node.faulty) violation(t, "it cannot be recovered: %s", err.text);
    totals.recoveries += rc == 0;
    totals.failed_recoveries += rc != 0;
    if (!rc) say(t, "recovered from %s", copies.at->key);
    if (!rc) t->node.options.recoveries = recoveries;
    cnk_free(copies.at);
    return rc == 0;
}

/* Here it is only a file that changes. */
static void write_identity(sim *t) {
    const chronik_io *io = sim_world_io(t->node.world);
    chronik_file *file = NULL;
    struct iovec iov = {&t->next_value, sizeof t->next_value};
    if (io->disk_ops->open(io->disk, t->node.options.identity, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, NULL, &file))
        return;
    (void)io->disk_ops->write(io->disk, file, &iov, 1, 0, NULL);
    io->disk_ops->close(io->disk, file);
}

static void work(sim *t) {
    for (uint64_t n = 100 + below(t, 500); n > 0 && !t->node.failed && !dead(t) && !t->node.fenced; n--) {
        sender *s = &t->senders[below(t, SENDERS)];
        note_end(t);
        if (!s->busy) send_next(t, s);
        if (t->keeping && !t->trim.busy && chance(t, 1, 60)) sim_world_on(t->node.world, 0, run_trim, t);
        sim_world_run(t->node.world, below(t, chance(t, 1, 20) ? 200 : 4) * SIM_MILLISECOND);
        note_copies(t);
        check_failures(t);
    }
}

static int64_t wall_ms(const sim *t) {
    const chronik_loop *loop = sim_world_loop(t->node.world, 0);
    return loop->ops->wall_ms(loop->self);
}

/* A world's clock goes by its disk. Kept copies need one that goes on from disk to disk. */
static void boot(sim *t) {
    sim_node_boot(&t->node);
    if (t->keeping && t->wall_ms) sim_world_wall_jump(t->node.world, t->wall_ms + 1 - wall_ms(t));
}

static void end_life(sim *t) {
    if (!t->node.read_only_ms) t->wall_ms = wall_ms(t);
    sim_node_kill(&t->node);
    sim_node_end(&t->node);
    for (reading *r; (r = t->left) != NULL;) {
        t->left = r->next;
        if (r->over && r->rc >= 0) cnk_broker_fetch_end(&r->fetch);
        free(r);
    }
    sim_node_free(&t->node);
    for (int n = 0; n < SENDERS; n++) t->senders[n].busy = false;
    t->trim.busy = false;
}

static void on_superseded(void *arg, const chronik_error *why) {
    (void)arg, (void)why;
    the_sim->node.fenced = true;
}

/* The lost node is found again, and takes records until its first copy. */
static void haunt(sim *t) {
    sim_disk *disk = t->node.disk;
    const uint32_t recoveries = t->node.options.recoveries;
    const uint64_t changes = sim_store_changes(t->node.store);
    t->node.disk = t->old_disk;
    t->node.options.recoveries = t->old_recoveries;
    void (*fenced)(void *, const chronik_error *) = t->node.options.fenced;
    t->node.options.fenced = on_superseded;
    t->haunts = true;
    boot(t);
    if (sim_node_open(&t->node)) work(t);
    const bool told =
        !dead(t) && t->node.broker && strstr(cnk_broker_copy_failure(t->node.broker), "goes on elsewhere");
    if (told) sim_world_run(t->node.world, SIM_SECOND);
    if (told && !dead(t) && !t->node.fenced) violation(t, "the lost node knows it, and still takes records");
    end_life(t);
    t->node.options.fenced = fenced;
    if (sim_store_changes(t->node.store) != changes) violation(t, "the lost node has changed the store");
    t->haunts = false;
    t->node.disk = disk;
    t->node.options.recoveries = recoveries;
}

/* The checksum of its key. */
static uint32_t newest_list(sim *t) {
    sim_store_door door = {.store = t->node.store};
    const cnk_store store = sim_store_of(&door);
    cnk_backup_copies copies = {0};
    const int rc = cnk_backup_find(store.ops, store.self, &copies, NULL);
    const uint32_t crc = rc ? 0 : cnk_crc32c(0, copies.at->key, strlen(copies.at->key));
    cnk_free(copies.at);
    return crc;
}

/* The snapshot is put back, and the newest copy has records that it lacks. The node fences itself at its first copy. */
static void roll_back(sim *t) {
    sim_disk *disk = t->node.disk;
    void (*fenced)(void *, const chronik_error *) = t->node.options.fenced;
    sim_store_settle(t->node.store);
    const uint32_t newest = newest_list(t);
    t->node.disk = t->snapshot;
    t->node.options.fenced = on_superseded;
    t->haunts = true;
    boot(t);
    if (sim_node_open(&t->node)) work(t);
    const bool told = !dead(t) && t->node.broker && strstr(cnk_broker_copy_failure(t->node.broker), BEHIND);
    if (told) sim_world_run(t->node.world, SIM_SECOND);
    if (told && !dead(t) && !t->node.fenced) violation(t, "the node on the snapshot still takes records");
    totals.snapshots += told;
    end_life(t);
    sim_store_settle(t->node.store);
    if (newest_list(t) != newest) violation(t, "the node on the snapshot has replaced the newest copy");
    check_copy(t);
    t->node.options.fenced = fenced;
    t->haunts = false;
    t->node.disk = disk;
}

static void drop_snapshot(sim *t) {
    sim_disk_free(t->snapshot);
    t->snapshot = NULL;
}

/* Between two lives. */
static void play_with_snapshot(sim *t) {
    if (t->snapshot && t->logs[0].copied > t->snapshot_end && t->copy_ms != 0) {
        roll_back(t);
        drop_snapshot(t);
    } else if (!t->snapshot && !t->recovered && chance(t, 1, 2)) {
        t->snapshot = sim_disk_clone(t->node.disk, below(t, UINT64_MAX));
        t->snapshot_end = t->logs[0].end + SENDERS;
    }
}

static sim_disk *new_disk(sim *t) {
    const sim_disk_options disk = SIM_DISK_OPTIONS_INIT;
    return sim_disk_new(below(t, UINT64_MAX), &disk);
}

static bool is_answered(void *arg) { return !((const sender *)arg)->busy; }

static void check_read_only(sim *t, const model_kept *k) {
    sender *s = t->senders;
    for (int p = 0; p < PARTITIONS; p++) {
        int64_t end = 0;
        if (read_log(t, p, &end) && end < k->ends[p])
            violation(t, "the read-only node's partition %d ends at %lld, before %lld", p, (long long)end,
                      (long long)k->ends[p]);
    }
    sim_world_run(t->node.world, 3 * SIM_SECOND); /* time for backups, uploads and deletions */
    if (t->node.failed) return;
    send_next(t, s);
    if (!sim_world_run_until(t->node.world, is_answered, s, 60 * SIM_SECOND) || s->part.error != CHRONIK_EPOLICY)
        violation(t, "the read-only node does not refuse a record");
}

/* Between two lives: a read-only node on a disk of its own. The model knows only the records since the last recovery. */
static void visit(sim *t, const model_kept *k) {
    sim_disk *disk = t->node.disk;
    const uint64_t changes = sim_store_changes(t->node.store);
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_backup_copies found = {0};
    cnk_backup_result result;
    if (k->copy.recoveries != t->node.options.recoveries || has_expired(t, &k->copy) || t->recovered) return;
    t->node.disk = new_disk(t);
    t->node.read_only_ms = k->copy.moment_ms;
    t->node.options.recoveries++;
    t->haunts = true;
    boot(t);
    sim_store_door door = {t->node.store, t->node.world, &t->node.faulty};
    const cnk_store store = sim_store_of(&door);
    int rc = cnk_backup_find_at(store.ops, store.self, k->copy.moment_ms, NULL, NULL, &found, &err);
    if (!rc && found.at->moment_ms != k->copy.moment_ms) violation(t, "%s is not found by its time", k->copy.key);
    if (!rc)
        rc = chance(t, 1, 3)
                 ? rebuild(t, &store, found.at, t->node.options.recoveries, &err)
                 : cnk_backup_restore(sim_world_io(t->node.world), ".", store.ops, store.self, found.at, &err, &result);
    if (rc) violation(t, "a kept copy cannot be restored: %s", err.text);
    end_life(t);
    boot(t);
    write_identity(t);
    if (!rc && sim_node_open(&t->node)) check_read_only(t, k);
    end_life(t);
    if (sim_store_changes(t->node.store) != changes) violation(t, "the read-only node has changed the store");
    totals.visits++;
    cnk_free(found.at);
    sim_disk_free(t->node.disk);
    t->node.disk = disk;
    t->node.read_only_ms = 0;
    t->node.options.recoveries--;
    t->haunts = false;
}

static void lose_disk(sim *t) {
    drop_snapshot(t);
    sim_disk_free(t->old_disk);
    t->old_disk = t->node.disk;
    t->old_recoveries = t->node.options.recoveries;
    t->node.disk = NULL;
    t->lost = true;
}

static void life(sim *t, bool last) {
    if (t->lost) {
        sim_disk_free(t->node.disk);
        t->node.disk = new_disk(t);
    }
    boot(t);
    t->copy_ms = 0;
    t->gone.copying_ms = t->gone.copied_ms;
    for (int p = 0; p < PARTITIONS; p++) t->logs[p].copying = t->logs[p].copied;
    const bool rebuilds =
        t->lost && !last && chance(t, 1, 4); /* a crash in it would only leave garbage; one follows it */
    if (!last && !rebuilds && chance(t, 1, 4)) sim_world_crash_in(t->node.world, 1 + below(t, 200));
    if (!last && !rebuilds && chance(t, 1, 4)) t->node.faulty = true; /* the store's answers fail, too */
    if (t->lost && recover(t, rebuilds)) {
        t->lost = false;
        t->recovered = true;
    }
    if (rebuilds) {
        end_life(t);
        return;
    }
    if (!t->lost) write_identity(t);
    if (!t->lost && sim_node_open(&t->node)) {
        const bool there = have_topic(t);
        if (there) sim_world_on(t->node.world, 0, run_terms, t);
        if (there && check(t)) {
            check_ids(t);
            if (t->keeping && !dead(t) && !t->node.faulty) check_gone(t);
            if (!last && chance(t, 1, 4)) t->node.faulty = true;
            if (!last && chance(t, 2, 3)) sim_world_crash_in(t->node.world, 1 + below(t, 3000));
            work(t);
        }
        if (!t->node.failed && !dead(t) && !t->node.fenced && chance(t, 1, 3)) sim_node_stop(&t->node);
    }
    end_life(t);
    if (chance(t, 1, 2)) sim_store_settle(t->node.store);
    check_copy(t);
    if (t->keeping) check_kept(t);
    if (t->lost || t->node.failed) return;
    if (t->kept_count > 0 && chance(t, 1, 2))
        visit(t, &t->kept[t->kept_count - 1 - below(t, t->kept_count < 4 ? t->kept_count : 4)]);
    play_with_snapshot(t);
    if (t->old_disk && chance(t, 1, 10)) haunt(t);
    if (t->logs[0].copied + t->logs[1].copied + t->logs[2].copied > 0 && chance(t, 1, 3)) lose_disk(t);
}

static bool run_seed(sim_run *run) {
    sim *t = calloc(1, sizeof *t);
    the_sim = t;
    cnk_rng_seed(&t->rng, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 17);
    for (int p = 0; p < PARTITIONS; p++) {
        t->logs[p].values = calloc(RECORDS_MAX, sizeof(uint32_t));
        t->logs[p].offsets = calloc(RECORDS_MAX, sizeof(int64_t));
    }
    t->producer_id = -1;
    sim_node_init(&t->node, run, &t->rng);
    t->node.stores = true;
    sim_store_delay(t->node.store);
    t->node.options.backup_ms = 1 + (int64_t)below(t, chance(t, 1, 2) ? 50 : 1000);
    t->node.options.identity = "identity";
    t->node.options.wal_dir = t->node.wal_options.dir;
    t->keeping = run->seed >= KEEPING_FROM && run->seed < KEEPING_END;
    if (t->keeping) {
        t->node.options.store_delete_ms = 200 + (int64_t)below(t, 800);
        t->node.options.backup_keep_ms = 2000 + (int64_t)below(t, 6000);
    }
    while (sim_node_goes_on(&t->node, WORLDS_MIN, WORLDS_MAX, CALLS_MIN)) life(t, false);
    for (int n = 0; n < 2 && !t->node.failed; n++) life(t, true);
    drop_snapshot(t);
    sim_disk_free(t->old_disk);
    const bool ok = sim_node_over(&t->node);
    for (int p = 0; p < PARTITIONS; p++) {
        free(t->logs[p].values);
        free(t->logs[p].offsets);
    }
    for (int n = 0; n < SENDERS; n++) free(t->senders[n].data);
    free(t);
    return ok;
}

/* ---- the program ------------------------------------------------------------------------------------------------------ */

static const char *const bugs[] = {"none",
                                   "log-first",
                                   "old-checkpoint",
                                   "no-leap",
                                   "offsets-again",
                                   "key-again",
                                   "sweep-first",
                                   "by-time",
                                   "claim-ignored",
                                   "mirror-gap",
                                   "claim-not-ours",
                                   "sweeps-kept",
                                   "unread-as-empty",
                                   "kept-unheeded",
                                   "read-only-writes",
                                   "rebuild-revives",
                                   "412-is-failure",
                                   NULL};

/* The last one is the tier's. */
static void bug_set(size_t bug) {
    if (bug > CNK_BACKUP_BUG_REBUILD_REVIVES)
        cnk_tier_bug = CNK_TIER_BUG_EXISTS_FAILS;
    else
        cnk_backup_bug = (enum cnk_backup_bug)bug;
}

static void print_totals(void) {
    printf("%llu records acknowledged, %llu copies, %llu recoveries (%llu rebuilt) and %llu that failed, with %llu "
           "records; %llu lost; %llu snapshots noticed; %llu copies kept, %llu read-only nodes",
           (unsigned long long)totals.acked, (unsigned long long)totals.copies, (unsigned long long)totals.recoveries,
           (unsigned long long)totals.rebuilds, (unsigned long long)totals.failed_recoveries,
           (unsigned long long)totals.kept_records, (unsigned long long)totals.lost_records,
           (unsigned long long)totals.snapshots, (unsigned long long)totals.kept, (unsigned long long)totals.visits);
}

int main(int argc, char **argv) {
    static const sim_program program = {"sim_backup", 40, bugs, bug_set, run_seed, print_totals};
    return sim_main(&program, argc, argv);
}
