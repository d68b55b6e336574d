/* Makes one node's data directory from copies of a lost cluster's directories.
 *
 *     the newest metadata, without nodes ─► each partition: its newest replica becomes packs and a state, as when a node copies it
 *     ─► a checkpoint ─► all lead ─► open transactions are aborted
 *
 * The metadata is one command in a new stream: nodes that join later read its whole history. Offsets and epochs leap at the first start.
 *
 * Owner: the calling thread, which runs the loop whenever it waits. */
#include <stdio.h>

#include "node/datadir/rebuild_site.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/meta/producer_floor.h"
#include "storage/backup/backup.h"
#include "storage/log/leap.h"
#include "storage/log/link.h"
#include "storage/log/markers.h"
#include "storage/tier/missing.h"

enum { TAKE_BYTES = 8 << 20, TAKE_ROWS = 100000, LINE_BYTES = 500 };
#define STREAMS_LEFT_OUT (UINT64_C(1) << 30) /* so that no older copy has a later partition's id */

typedef struct rebuild {
    const cnk_rebuild_options *of;
    cnk_site to, *sources;
    size_t count; /* of sources that are open */
    cnk_uuid cluster_id;
    chronik_error *err;
    int code;    /* of what is waited for */
    size_t open; /* transactions */
    cnk_tier_taking taking;
    bool taken;
    const cnk_site_stream *matched; /* the last replica with damage */
    uint64_t *match_indexes;        /* of each source with it */
} rebuild;

static void tell_partition(const rebuild *b, const cnk_meta_topic *topic, int32_t number, const char *what) {
    char text[LINE_BYTES];
    snprintf(text, sizeof text, "partition %d of topic %s %s", (int)number, topic->name, what);
    b->of->line(b->of->arg, text);
}

/* ---- choosing --------------------------------------------------------------------------------------------------------- */

static int open_sources(rebuild *b) {
    int rc = 0;
    while (!rc && b->count < b->of->source_count) {
        cnk_site *site = &b->sources[b->count];
        rc = cnk_site_open(site, b->of, b->of->sources[b->count++], b->err);
        if (!rc && cnk_uuid_is_zero(&b->cluster_id)) b->cluster_id = cnk_meta_image_now(site->meta)->cluster_id;
        if (rc || site->unreadable == 0) continue;
        char text[LINE_BYTES];
        snprintf(text, sizeof text, "%zu replicas in backup %zu are damaged, and are not used", site->unreadable,
                 b->count);
        b->of->line(b->of->arg, text);
    }
    return rc;
}

/* NULL: the source has no replica of the group, or is of another cluster. */
static const cnk_site_stream *replica_at(const rebuild *b, const cnk_site *site, uint64_t group) {
    const cnk_site_stream *s = cnk_map_get(&site->streams, group);
    if (!s || !s->replica || cnk_replica_is_new(s->replica)) return NULL;
    return cnk_uuid_equal(&cnk_meta_image_now(site->meta)->cluster_id, &b->cluster_id) ? s : NULL;
}

/* As Raft compares logs; its source counts as used. NULL: no copy of this cluster has the group. */
static const cnk_site_stream *newest(const rebuild *b, uint64_t group) {
    const cnk_site_stream *best = NULL;
    for (const cnk_site *site = b->sources; site < b->sources + b->count; site++) {
        const cnk_site_stream *s = replica_at(b, site, group);
        if (!s) continue;
        const cnk_wal_state *x = cnk_wal_stream_state(s->stream), *y = best ? cnk_wal_stream_state(best->stream) : NULL;
        if (!y || x->last_term > y->last_term || (x->last_term == y->last_term && x->last_index > y->last_index))
            best = s;
    }
    if (best && b->of->used) b->of->used[best->site - b->sources] = true;
    return best;
}

/* ---- the metadata ----------------------------------------------------------------------------------------------------- */

static void make_single(cnk_meta_topic *topic, int32_t node, uint32_t epoch_floor) {
    topic->founders = NULL;
    topic->refounded = false;
    topic->move_count = 0;
    if (topic->epoch_floor < epoch_floor) topic->epoch_floor = epoch_floor;
    for (int32_t i = 0; i < topic->partition_total; i++) {
        topic->partitions[i].replica_count = 1;
        topic->partitions[i].replicas[0] = node;
    }
}

/* As a single node's. The image is the source's alone, so it is changed while it is written. */
static int write_image(const rebuild *b, cnk_meta *meta, cnk_writer *out) {
    cnk_meta_image *image = cnk_meta_image_now(meta);
    const cnk_meta_image was = *image;
    const uint32_t epoch_floor = b->of->recoveries << CNK_LOG_RESTORE_BITS;
    const int64_t producer_floor = (int64_t)b->of->recoveries << CNK_BACKUP_PRODUCER_BITS;
    cnk_meta_topic *topics = cnk_calloc(image->held_count + 1, sizeof *topics);
    if (!topics) return CHRONIK_ENOMEM;
    image->nodes = NULL;
    image->features[CNK_FEATURE_CLUSTER] = image->features[CNK_FEATURE_MEMBERS] = 0;
    image->next_stream = (image->next_stream / STREAMS_LEFT_OUT + b->of->recoveries) * STREAMS_LEFT_OUT;
    if (image->epoch_floor < epoch_floor) image->epoch_floor = epoch_floor;
    image->next_producer_id = cnk_meta_producer_next(image->next_producer_id, producer_floor);
    for (size_t i = 0; i < image->held_count; i++) {
        topics[i] = *image->by_id[i];
        make_single(image->by_id[i], b->of->self.node, epoch_floor);
    }
    const int rc = cnk_meta_snapshot(meta, out);
    for (size_t i = 0; i < image->held_count; i++) *image->by_id[i] = topics[i];
    *image = was;
    cnk_free(topics);
    return rc;
}

static int create(rebuild *b, uint64_t group, uint32_t term_floor, cnk_replica **ret_replica) {
    cnk_site_stream *s = cnk_site_add(&b->to, group);
    int rc = s ? cnk_replica_create(b->to.replicas, group, &cnk_site_events, s, b->err, &s->replica) : CHRONIK_ENOMEM;
    if (!rc) rc = cnk_replica_start(s->replica, term_floor, b->err);
    if (!rc) *ret_replica = s->replica;
    return rc;
}

static int copy_metadata(rebuild *b, cnk_meta *from) {
    cnk_meta_command command;
    cnk_replica *replica = NULL;
    uint64_t index;
    cnk_writer_growing(&command.bytes, CNK_META_COMMAND_BYTES_MAX);
    int rc = write_image(b, from, &command.bytes);
    if (!rc) rc = create(b, CNK_META_STREAM, 0, &replica);
    if (!rc) rc = cnk_meta_propose(b->to.meta, replica, &command, &index);
    cnk_meta_command_free(&command);
    return rc ? cnk_error(b->err, rc, 0, "the metadata cannot be written: %s", chronik_strerror(rc)) : 0;
}

/* ---- a partition's entries -------------------------------------------------------------------------------------------- */

/* From *next on, which moves behind them. After a failure it names the entry that cannot be read. */
static int read_log(const cnk_site_stream *from, uint64_t *next, uint64_t last, cnk_tier_entries *e,
                    chronik_error *err) {
    cnk_wal_place place;
    while (*next <= last && e->count < TAKE_ROWS && e->bytes.len < TAKE_BYTES &&
           cnk_wal_find_index(from->stream, *next, &place) == 0) {
        uint8_t *to = cnk_write_space(&e->bytes, place.entry.len);
        int rc = e->bytes.error;
        if (!rc) rc = cnk_array_reserve((void **)&e->rows, &e->capacity, e->count + 1, sizeof *e->rows);
        if (!rc && place.entry.len > 0) rc = cnk_wal_recovered_read(from->site->wal, &place, to, err);
        if (rc) return rc;
        e->rows[e->count++] = place;
        ++*next;
    }
    return 0;
}

static int read_entries(const cnk_site_stream *from, uint64_t *next, uint64_t last, cnk_tier_entries *e,
                        chronik_error *err) {
    const uint64_t released = cnk_wal_stream_state(from->stream)->released_index;
    const uint64_t packed = last < released ? last : released;
    cnk_writer_growing(&e->bytes, 0);
    int rc = 0;
    if (*next <= packed)
        rc = cnk_tier_entries_left(from->site->tier, from->group, *next, packed, TAKE_BYTES, e, next, err);
    return rc || *next <= packed ? rc : read_log(from, next, last, e, err);
}

static bool is_local(const cnk_site_stream *s, uint64_t index) {
    const cnk_wal_state *state = cnk_wal_stream_state(s->stream);
    return index >= state->first_index && index <= state->last_index &&
           cnk_tier_unstored_index(s->site->tier, s->group, index) == index;
}

/* 0: unknown. */
static uint32_t term_at(const cnk_site_stream *s, uint64_t index) {
    const cnk_wal_state *state = cnk_wal_stream_state(s->stream);
    cnk_wal_place place;
    if (index == state->released_index) return state->released_term;
    if (index > state->released_index) return cnk_wal_find_index(s->stream, index, &place) == 0 ? place.entry.term : 0;
    return is_local(s, index) ? cnk_tier_term_at(s->site->tier, s->group, index) : 0;
}

/* Returns an index up to which both logs are the same, by Raft's Log Matching Property; or 0. */
static uint64_t match_index(const cnk_site_stream *newer, const cnk_site_stream *older) {
    const cnk_wal_state *x = cnk_wal_stream_state(newer->stream), *y = cnk_wal_stream_state(older->stream);
    if (x->last_term == y->last_term) return y->last_index;

    for (uint64_t index = y->last_index; index > 0 && index >= y->released_index; index--) {
        const uint32_t term = term_at(older, index);
        if (term != 0 && term == term_at(newer, index)) return index;
    }
    return 0;
}

static int match_sources(rebuild *b, const cnk_site_stream *from) {
    if (b->matched == from) return 0;
    if (!b->match_indexes) b->match_indexes = cnk_calloc(b->count, sizeof *b->match_indexes);
    if (!b->match_indexes) return CHRONIK_ENOMEM;

    for (size_t i = 0; i < b->count; i++) {
        const cnk_site_stream *other = replica_at(b, &b->sources[i], from->group);
        b->match_indexes[i] = other && other != from ? match_index(from, other) : 0;
    }
    b->matched = from;
    return 0;
}

/* Reads consecutive entries from *next on out of another replica. `e` stays empty if none has the first one intact. */
static int read_elsewhere(rebuild *b, const cnk_site_stream *from, uint64_t *next, cnk_tier_entries *e,
                          chronik_error *err) {
    if (match_sources(b, from)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    for (const cnk_site *site = b->sources; site < b->sources + b->count && e->count == 0; site++) {
        const cnk_site_stream *other = replica_at(b, site, from->group);
        const uint64_t last = b->match_indexes[site - b->sources];
        if (!other || *next > last || !is_local(other, *next)) continue;

        cnk_tier_entries_free(e);
        const int rc = read_entries(other, &(uint64_t){*next}, last, e, err);
        if (rc && rc != CHRONIK_ECORRUPT && rc != CHRONIK_ENOTFOUND) return rc;

        const size_t count = e->count;
        for (e->count = 0; e->count < count && *next <= last; e->count++, ++*next) {
            const cnk_wal_entry *entry = &e->rows[e->count].entry;
            if (entry->index != *next || entry->kind == CNK_PACK_KIND_LOST) break;
        }
    }
    return 0;
}

/* ---- a compacted partition with damage -------------------------------------------------------------------------------- */

/* Replicas are compacted at different times, so one may have a value whose tombstone the other has dropped. Therefore an
 * intact replica gives all its entries, and the newest one adds only entries that were never compacted. */
typedef struct log_prefix {
    const cnk_site_stream *from;
    uint64_t last_index;
} log_prefix;

typedef struct trial {
    uint64_t index;  /* of the last entry */
    int64_t offset;  /* behind it; -1: unknown */
    bool is_suffix;  /* its entries must be as they were written */
    cnk_map visible; /* the producers whose current transaction has records that `aborted` does not hide */
    /* from the newest replica, whose state the result gets */
    int64_t start_offset;
    cnk_log_span *aborted;
    size_t aborted_count;
} trial;

static bool is_thinned(const cnk_wal_entry *entry, const uint8_t *payload) {
    cnk_batch batch;
    if (entry->kind != CNK_ENTRY_DATA) return false;
    return cnk_batch_parse(payload, entry->len, &batch) ||
           ((uint32_t)batch.count != entry->count && !cnk_log_is_leap(payload));
}

/* A log forgets an abort once compaction has removed its records. Another replica's would then count as committed. */
static int try_transaction(trial *t, const cnk_wal_entry *entry, const uint8_t *payload) {
    cnk_batch batch;
    cnk_marker marker;
    if (cnk_log_row_transaction(entry) < 0 || entry->base_offset + entry->count <= t->start_offset) return 0;
    if (cnk_batch_parse(payload, entry->len, &batch)) return CHRONIK_ECORRUPT;

    const uint64_t producer = (uint64_t)batch.producer_id;
    if (cnk_log_row_marker(entry, &marker))
        return cnk_map_remove(&t->visible, producer) && !marker.commit ? CHRONIK_ECORRUPT : 0;
    if (batch.count == 0 || cnk_log_in_spans(t->aborted, t->aborted_count, &batch)) return 0;
    return cnk_map_put(&t->visible, producer, t);
}

/* A repair leaves lost entries in packs, and missing offsets between the neighbours in a WAL. */
static int try_entry(trial *t, const cnk_wal_entry *entry, const uint8_t *payload) {
    const bool follows = entry->index == t->index + 1;
    if (entry->kind == CNK_PACK_KIND_LOST || (follows && t->offset >= 0 && entry->base_offset != t->offset))
        return CHRONIK_ECORRUPT;
    if (t->is_suffix && (!follows || is_thinned(entry, payload))) return CHRONIK_ECORRUPT;

    t->index = entry->index;
    t->offset = entry->base_offset + entry->count;
    return try_transaction(t, entry, payload);
}

static int try_range(trial *t, const cnk_site_stream *from, uint64_t last, chronik_error *err) {
    int rc = 0;
    for (uint64_t next = t->index + 1; !rc && next <= last;) {
        cnk_tier_entries e = {0};
        const uint64_t first = next;
        rc = read_entries(from, &next, last, &e, err);
        if (rc == CHRONIK_ENOTFOUND || (!rc && next == first)) rc = CHRONIK_ECORRUPT;

        for (size_t i = 0, at = 0; !rc && i < e.count; at += e.rows[i++].entry.len)
            rc = try_entry(t, &e.rows[i].entry, e.bytes.data ? e.bytes.data + at : NULL);
        cnk_tier_entries_free(&e);
    }
    if (rc || t->index >= last) return rc;

    t->index = last;
    t->offset = -1;
    return t->is_suffix ? CHRONIK_ECORRUPT : 0;
}

/* Reads the prefix, and the rest of `from`. ECORRUPT: they are damaged, or do not make one log. */
static int try_prefix(const rebuild *b, const cnk_site_stream *from, uint64_t first, log_prefix prefix) {
    const cnk_log *log = cnk_replica_log(from->replica);
    chronik_error why = CHRONIK_ERROR_INIT;
    trial t = {.index = first - 1, .offset = -1, .start_offset = cnk_log_start(log)};

    int rc = cnk_log_spans(log, INT64_MAX, &t.aborted, &t.aborted_count);
    if (!rc) rc = try_range(&t, prefix.from, prefix.last_index, &why);
    t.is_suffix = true;
    if (!rc) rc = try_range(&t, from, cnk_wal_stream_state(from->stream)->last_index, &why);

    cnk_map_free(&t.visible);
    cnk_free(t.aborted);
    return rc && rc != CHRONIK_ECORRUPT ? cnk_error_because(b->err, rc, &why) : rc;
}

/* A coordinator loads its snapshot, and then needs all later tombstones. A replica keeps those of its own snapshot. */
static void take_snapshot(const cnk_site_stream *newer, const cnk_site_stream *older) {
    cnk_site_stream *to = cnk_map_get(&newer->site->streams, newer->group);
    cnk_site_stream *from = cnk_map_get(&older->site->streams, older->group);
    cnk_free(to->state);
    to->state = from->state;
    to->state_len = from->state_len;
    from->state = NULL;
    from->state_len = 0;
}

/* *prefix is all of the newest replica. It stays so if that is intact, or if no other one fits. */
static int choose_prefix(rebuild *b, uint64_t first, log_prefix *prefix) {
    const cnk_site_stream *from = prefix->from;
    int rc = try_prefix(b, from, first, *prefix);
    if (rc != CHRONIK_ECORRUPT) return rc;
    if (match_sources(b, from)) return cnk_error(b->err, CHRONIK_ENOMEM, 0, "out of memory");

    for (size_t i = 0; rc == CHRONIK_ECORRUPT && i < b->count; i++) {
        const log_prefix other = {replica_at(b, &b->sources[i], from->group), b->match_indexes[i]};
        if (!other.from || other.last_index < first || !is_local(other.from, first)) continue;

        rc = try_prefix(b, from, first, other);
        if (!rc) *prefix = other;
    }

    if (!rc) take_snapshot(from, prefix->from);
    return rc == CHRONIK_ECORRUPT ? 0 : rc;
}

/* ---- copying entries -------------------------------------------------------------------------------------------------- */

static void on_taken(cnk_tier_taking *taking) { CNK_CONTAINER(taking, rebuild, taking)->taken = true; }
static bool is_taken(void *arg) { return ((const rebuild *)arg)->taken; }

static int take(rebuild *b, uint64_t group, const cnk_tier_entries *e, uint64_t first, uint64_t end, int64_t offset) {
    b->taking = (cnk_tier_taking){.stream = group,
                                  .rows = e->rows,
                                  .count = e->count,
                                  .bytes = e->bytes.data,
                                  .first_index = first,
                                  .last_index = end - 1,
                                  .first_offset = offset,
                                  .done = on_taken};
    b->taken = false;
    cnk_replica_copy_take(b->to.replicas, &b->taking);
    b->of->wait(b->of->arg, is_taken, b);
    return b->taking.code ? cnk_error_because(b->err, b->taking.code, &b->taking.error) : 0;
}

/* From the first one that no segment has. Entries that stay damaged are left out: reads of them fail, as they did before. */
static int copy_entries(rebuild *b, const cnk_site_stream *from, bool is_compacted, uint64_t *ret_damaged) {
    const cnk_wal_state *state = cnk_wal_stream_state(from->stream);
    const cnk_manifest *m = from->manifest;
    uint64_t next = cnk_tier_unstored_index(from->site->tier, from->group, state->first_index);
    int64_t offset = state->start_offset;
    for (size_t i = 0; m && i < m->count && m->segments[i].segment.section.last_index < next; i++)
        offset = m->segments[i].segment.section.end_offset;

    log_prefix prefix = {from, state->last_index};
    int rc = is_compacted ? choose_prefix(b, next, &prefix) : 0;
    while (!rc && next <= state->last_index) {
        chronik_error why = CHRONIK_ERROR_INIT;
        cnk_tier_entries e = {0};
        const uint64_t first = next;
        int code = next <= prefix.last_index ? read_entries(prefix.from, &next, prefix.last_index, &e, &why)
                                             : read_entries(from, &next, state->last_index, &e, &why);
        if (code == CHRONIK_ECORRUPT || code == CHRONIK_ENOTFOUND) code = 0;
        if (!code && next == first && !is_compacted) code = read_elsewhere(b, from, &next, &e, &why);
        if (code) rc = cnk_error_because(b->err, code, &why);

        const bool damaged = !code && next == first;
        if (!rc && next > first) rc = take(b, from->group, &e, first, next, offset);
        if (e.count > 0) offset = e.rows[e.count - 1].entry.base_offset + e.rows[e.count - 1].entry.count;
        cnk_tier_entries_free(&e);
        *ret_damaged += damaged;
        next += damaged;
    }
    return rc;
}

/* ---- partitions ------------------------------------------------------------------------------------------------------- */

static int copy_state(rebuild *b, const cnk_site_stream *from) {
    const cnk_wal_state *x = cnk_wal_stream_state(from->stream);
    const int64_t trim_to = cnk_log_trim_to(cnk_replica_log(from->replica));
    const cnk_wal_origin origin = {.last_index = x->last_index,
                                   .last_term = x->last_term,
                                   .next_offset = x->next_offset,
                                   .first_index = x->first_index,
                                   .start_offset = trim_to > x->start_offset ? trim_to : x->start_offset};
    const cnk_replica_config alone = {.new_ = {1, {b->of->self}}};
    cnk_writer state;
    cnk_writer_growing(&state, CNK_WAL_BLOB_MAX);
    cnk_site_stream *s = cnk_site_add(&b->to, from->group);
    int rc = s ? cnk_replica_state_with(from->replica, &alone, &state) : CHRONIK_ENOMEM;
    if (!rc)
        rc = cnk_replica_create_copy(b->to.replicas, from->group, &origin, state.data, state.len, &cnk_site_events, s,
                                     b->err, &s->replica);
    cnk_writer_free(&state);
    return rc;
}

static int copy_partition(rebuild *b, const cnk_meta_topic *topic, int32_t number) {
    const cnk_site_stream *from = newest(b, topic->partitions[number].stream);
    char text[LINE_BYTES / 2];
    cnk_replica *empty;
    uint64_t damaged = 0;
    if (!from) {
        if (topic->partitions[number].state == CNK_PARTITION_ONLINE)
            tell_partition(b, topic, number, "is in no backup: its records are lost, and it begins empty");
        return create(b, topic->partitions[number].stream, topic->epoch_floor, &empty);
    }
    const int rc = copy_entries(b, from, topic->settings.compact, &damaged);
    snprintf(text, sizeof text, "is taken from backup %zu, where %llu of its batches are damaged",
             (size_t)(from->site - b->sources) + 1, (unsigned long long)damaged);
    if (damaged > 0) tell_partition(b, topic, number, text);
    return rc ? rc : copy_state(b, from);
}

/* ---- the end ---------------------------------------------------------------------------------------------------------- */

/* A copy starts once a checkpoint has its state. */
static bool try_start(void *arg) {
    rebuild *b = arg;
    const cnk_site_stream *s;
    b->code = 0;
    for (size_t it = 0; !b->code && (s = cnk_map_next(&b->to.streams, &it)) != NULL;)
        b->code = cnk_replica_start(s->replica, 0, b->err);
    cnk_wal_stats wal;
    cnk_wal_stats_get(b->to.wal, &wal);
    if (b->code && wal.full) b->code = cnk_error(b->err, CHRONIK_ENOSPC, 0, "the disk is full");
    if (b->to.fenced.code) b->code = cnk_error_because(b->err, b->to.fenced.code, &b->to.fenced);
    return b->code != CHRONIK_EAGAIN;
}

/* The coordinator's copy may be of another moment. A transaction that it does not know would hold up readers for ever. */
static int abort_open(rebuild *b, cnk_replica *replica) {
    cnk_log_producer *producers = NULL;
    size_t count = 0;
    const cnk_log_link *link = cnk_log_link_newest(cnk_replica_log(replica));
    if (link && !link->forwards && !link->promoted) return 0; /* a copy gets its markers from its source */

    /* With the present time, the marker would count as the partition's newest record. */
    const int64_t newest_ms = cnk_log_max_timestamp(cnk_replica_log(replica), &(int64_t){0});
    const int64_t marker_ms = newest_ms >= 0 && newest_ms < b->of->now_ms ? newest_ms : b->of->now_ms;
    int rc = cnk_log_producers_list(cnk_replica_log(replica), &producers, &count);
    for (size_t i = 0; !rc && i < count; i++) {
        const cnk_log_producer *p = &producers[i];
        const cnk_marker marker = {.producer_id = p->id,
                                   .producer_epoch = p->epoch,
                                   .coordinator_epoch = p->coordinator_epoch < 0 ? 0 : p->coordinator_epoch};
        cnk_replica_place place;
        if (p->open_offset < 0) continue;
        rc = cnk_replica_propose_marker(replica, &marker, marker_ms, &place);
        b->open++;
    }
    cnk_free(producers);
    return rc;
}

static int finish(rebuild *b) {
    char text[LINE_BYTES];
    const cnk_site_stream *s;
    b->of->wait(b->of->arg, try_start, b);
    int rc = b->code;
    for (size_t it = 0; !rc && (s = cnk_map_next(&b->to.streams, &it)) != NULL;) rc = abort_open(b, s->replica);
    snprintf(text, sizeof text, "open transactions are aborted: %zu, each counted once for every partition", b->open);
    if (!rc && b->open > 0) b->of->line(b->of->arg, text);
    return rc;
}

static int copy_all(rebuild *b) {
    const cnk_site_stream *meta = cnk_uuid_is_zero(&b->cluster_id) ? NULL : newest(b, CNK_META_STREAM);
    if (!meta) return cnk_error(b->err, CHRONIK_ECORRUPT, 0, "no backup has the cluster's metadata");
    const cnk_meta_image *image = cnk_meta_image_now(meta->site->meta);
    int rc = cnk_site_open(&b->to, b->of, b->of->dir, b->err);
    if (!rc) cnk_tier_start(b->to.tier);
    if (!rc) rc = copy_metadata(b, meta->site->meta);
    for (size_t t = 0; !rc && t < image->held_count; t++)
        for (int32_t i = 0; !rc && i < image->by_stream[t]->partition_total; i++)
            rc = copy_partition(b, image->by_stream[t], i);
    return rc ? rc : finish(b);
}

int cnk_datadir_rebuild(const cnk_rebuild_options *options, chronik_error *err, cnk_uuid *ret_cluster_id) {
    chronik_error why = CHRONIK_ERROR_INIT;
    rebuild b = {.of = options, .err = &why, .sources = cnk_calloc(options->source_count, sizeof *b.sources)};
    int rc = b.sources ? open_sources(&b) : CHRONIK_ENOMEM;
    if (!rc) rc = copy_all(&b);
    if (!rc) why.text[0] = '\0';
    const int closed = cnk_site_close(&b.to);
    if (!rc) rc = closed;
    while (b.count > 0) (void)cnk_site_close(&b.sources[--b.count]);
    cnk_free(b.sources);
    cnk_free(b.match_indexes);
    if (!rc) *ret_cluster_id = b.cluster_id;
    return rc ? cnk_error(err, rc, 0, "%s", why.text[0] ? why.text : chronik_strerror(rc)) : 0;
}
