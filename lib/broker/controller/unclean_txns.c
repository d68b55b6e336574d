/* After an unclean recovery a partition may lack a transaction's marker, or a coordinator the whole transaction. Readers of committed
 * records would wait for ever. These hanging transactions are aborted, in any partition; all other transactions are left to their coordinators.
 *
 *     leaders list their open transactions ─► all coordinators list theirs ─► leaders abort the rest, if it has not changed
 *
 * The order matters. A coordinator knows a transaction before its first batch, and until its last marker is committed.
 *
 * A row: u64 stream · i64 producer id · i16 epoch · i64 first offset · i32 next sequence. In the answer to KNOWN, producer id -1 says
 * that the stream's coordinator has answered.
 *
 * Owner: each shard's thread for its partitions; shard 0's for the driver. */
#include <stdlib.h>

#include "broker/controller/unclean.h"
#include "broker/request/coordinators.h"
#include "broker/request/link_events.h"
#include "broker/request/markers.h"
#include "broker/shard/peers.h"
#include "platform/base/mem.h"
#include "replication/meta/deleted.h"

typedef struct cnk_hanging_txn {
    uint64_t stream;
    int64_t producer_id, first_offset;
    int32_t sequence;
    int16_t epoch;
    bool known;
} row;

typedef struct listing {
    const cnk_meta_image *image;
    cnk_writer *to;
} listing;

static void write_row(cnk_writer *w, const row *t) {
    cnk_write_le64(w, t->stream);
    cnk_write_le64(w, (uint64_t)t->producer_id);
    cnk_write_le16(w, (uint16_t)t->epoch);
    cnk_write_le64(w, (uint64_t)t->first_offset);
    cnk_write_le32(w, (uint32_t)t->sequence);
}

static bool read_row(cnk_reader *r, row *ret) {
    if (cnk_reader_left(r) == 0) return false;
    *ret = (row){.stream = cnk_read_le64(r)};
    ret->producer_id = (int64_t)cnk_read_le64(r);
    ret->epoch = (int16_t)cnk_read_le16(r);
    ret->first_offset = (int64_t)cnk_read_le64(r);
    ret->sequence = (int32_t)cnk_read_le32(r);
    return r->error == 0;
}

/* ---- survivors ------------------------------------------------------------------------------------------------------ */

/* NULL: this node does not lead the partition, or no transaction is open in it. */
static const cnk_log *held_log(const cnk_partition *p) {
    if (!cnk_partition_has_replica(p) || cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER) return NULL;
    if (cnk_request_link_is_copy(p)) return NULL; /* its source ends its transactions */
    const cnk_log *log = cnk_replica_log(p->replica);
    return cnk_log_last_stable(log) < cnk_log_high_watermark(log) ? log : NULL;
}

int cnk_controller_hanging_write_open(const cnk_nodes *n, cnk_writer *w) {
    const cnk_partition *p;
    for (size_t it = 0; (p = cnk_map_next(&cnk_nodes_shard(n)->partitions, &it)) != NULL;) {
        const cnk_log *log = held_log(p);
        cnk_log_producer *all = NULL;
        size_t count = 0;
        if (log && cnk_log_producers_list(log, &all, &count) != 0) return CHRONIK_ENOMEM;
        for (size_t i = 0; i < count; i++)
            if (all[i].open_offset >= 0)
                write_row(w, &(row){p->stream, all[i].id, all[i].open_offset, cnk_log_sequence_next(log, all[i].id),
                                    all[i].epoch, false});
        cnk_free(all);
    }
    return 0;
}

static void write_known_in(const listing *l, const cnk_meta_topic *topic, int32_t number, row known) {
    if (topic == NULL || number < 0 || number >= topic->partition_total) return;
    known.stream = topic->partitions[number].stream;
    write_row(l->to, &known);
}

/* The coordinator's markers also go to the deleted topics of the name. */
static void write_known(void *arg, int64_t producer_id, int16_t epoch, const cnk_txn_partition *in) {
    const listing *l = arg;
    const row known = {.producer_id = producer_id, .epoch = epoch};
    const cnk_meta_topic *topic = cnk_meta_topic_any(l->image, in->topic.p, in->topic.len);
    write_known_in(l, topic, in->partition, known);
    for (size_t it = 0; (topic = cnk_meta_deleted_next(l->image, in->topic, &it)) != NULL;)
        write_known_in(l, topic, in->partition, known);
}

void cnk_controller_hanging_write_known(const cnk_nodes *n, cnk_writer *w) {
    listing l = {cnk_nodes_shard(n)->image, w};
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(l.image, CNK_COORD_TXN_TOPIC, sizeof CNK_COORD_TXN_TOPIC - 1);
    for (int32_t i = 0; topic && i < topic->partition_count; i++) {
        const cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), topic->partitions[i].stream);
        const cnk_coord *coord = p ? cnk_request_coordinator_of(p) : NULL;
        if (coord && cnk_txns_visit_open(coord, write_known, &l))
            write_row(w, &(row){.stream = p->stream, .producer_id = -1});
    }
}

/* The marker is appended at once, so no batch of a later transaction comes between the check and the marker. */
static int abort_one(cnk_partition *p, const row *t) {
    const cnk_log *log = held_log(p);
    cnk_log_producer *all = NULL;
    cnk_replica_place place;
    size_t count = 0;
    int rc = CHRONIK_EAGAIN;
    if (!log || !cnk_log_in_transaction(log, t->producer_id) ||
        cnk_log_sequence_next(log, t->producer_id) != t->sequence)
        return rc;
    if (cnk_log_producers_list(log, &all, &count) != 0) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        if (all[i].id != t->producer_id || all[i].open_offset != t->first_offset) continue;
        const cnk_marker marker = {.producer_id = t->producer_id,
                                   .producer_epoch = t->epoch,
                                   .coordinator_epoch = all[i].coordinator_epoch < 0 ? 0 : all[i].coordinator_epoch};
        rc = cnk_request_marker_propose(p, &marker, &place);
    }
    cnk_free(all);
    return rc;
}

int cnk_controller_hanging_abort(cnk_nodes *n, cnk_reader r, uint32_t *aborted) {
    for (row t; read_row(&r, &t);) {
        const int rc = abort_one(cnk_shard_partition(cnk_nodes_shard(n), t.stream), &t);
        if (rc == CHRONIK_ENOSPC) return rc;
        *aborted += rc == 0; /* else the next survey has it again */
    }
    return r.error ? CHRONIK_EPROTO : 0;
}

/* ---- the driver ----------------------------------------------------------------------------------------------------- */

static int compare(const void *one, const void *other) {
    const row *a = one, *b = other;
    if (a->stream != b->stream) return a->stream < b->stream ? -1 : 1;
    return a->producer_id < b->producer_id ? -1 : a->producer_id > b->producer_id;
}

int cnk_controller_hanging_add(cnk_hanging *o, cnk_reader r) {
    const size_t before = o->count;
    for (row t; read_row(&r, &t);) {
        if (before > 0 && bsearch(&t, o->at, before, sizeof t, compare)) continue; /* the lead has moved meanwhile */
        if (cnk_array_reserve((void **)&o->at, &o->capacity, o->count + 1, sizeof t) != 0) return CHRONIK_ENOMEM;
        o->at[o->count++] = t;
    }
    if (o->count > 0) qsort(o->at, o->count, sizeof *o->at, compare);
    return r.error ? CHRONIK_EPROTO : 0;
}

/* A coordinator that has lost the producer's last epochs cannot end the transaction: the partition refuses its marker. */
int cnk_controller_hanging_remove(cnk_hanging *o, cnk_reader r) {
    size_t kept = 0;
    for (row t; read_row(&r, &t);) {
        row *open = o->count > 0 ? bsearch(&t, o->at, o->count, sizeof t, compare) : NULL;
        if (open && t.epoch >= open->epoch) open->known = true;
        if (t.producer_id < 0 && cnk_map_put(&o->coordinators, t.stream, o) != 0) return CHRONIK_ENOMEM;
    }
    for (size_t i = 0; i < o->count; i++)
        if (!o->at[i].known) o->at[kept++] = o->at[i];
    o->count = kept;
    return r.error ? CHRONIK_EPROTO : 0;
}

void cnk_controller_hanging_write(const cnk_hanging *o, cnk_writer *w) {
    for (size_t i = 0; i < o->count; i++) write_row(w, &o->at[i]);
}

void cnk_controller_hanging_clear(cnk_hanging *o) {
    cnk_free(o->at);
    cnk_map_free(&o->coordinators);
    *o = (cnk_hanging){0};
}
