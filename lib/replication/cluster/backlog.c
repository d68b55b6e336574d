/* The entries that a link cannot send at once; see backlog.h.
 *
 * The APPENDs of a stream are joined into one range of indexes:
 *
 *     begin ─── sent ─── append.index ─── shares of jobs ─── not read yet ─── last
 *
 * In a range, repeated entries take no room.
 * If the follower really lacks entries that were sent, it refuses the rest of the range, and Raft's next APPEND begins a new one.
 *
 * The WAL interleaves the entries of all streams. So a job covers a span of the log, and reads the entries of all ranges in it. The oldest span
 * comes first: streams that are further behind reach the others, and share their reads from there on. */
#include "replication/cluster/backlog.h"

#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "replication/cluster/gather.h"

typedef struct reader {
    chronik_job job;
    cnk_backlog *backlog;
    bool running;
    size_t shares; /* that are not sent yet */
    cnk_gather gather;
} reader;

typedef struct share { /* consecutive entries of one stream among a reader's items */
    reader *reader;
    size_t first, count;
} share;

typedef struct range {
    cnk_list node, turn; /* in backlog->ranges; in backlog->turns, unless it waits for a job */
    uint64_t stream, begin, last;
    chronik_raft_message append; /* the next one, but for its count */
    share shares[CNK_BACKLOG_JOBS];
    size_t share_count;
    bool failed; /* there was no memory to read it */
} range;

struct cnk_backlog {
    cnk_backlog_options options;
    cnk_map by_stream;
    cnk_list ranges, turns;
    reader readers[CNK_BACKLOG_JOBS];
    uint64_t span_bytes;
    bool closed; /* the end of the last job frees it */
};

static bool is_cold(const cnk_wal_place *place) { return place->data == NULL && place->entry.len > 0; }

static bool find(const cnk_backlog *b, const range *r, uint64_t index, cnk_wal_place *ret) {
    return index <= r->last && !r->failed && b->options.find(b->options.arg, r->stream, &r->append, index, ret) == 0;
}

static void give_turn(cnk_backlog *b, range *r) {
    if (r && !cnk_list_linked(&r->turn)) cnk_list_push_back(&b->turns, &r->turn);
}

static void range_free(cnk_backlog *b, range *r) {
    for (size_t i = 0; i < r->share_count; i++) r->shares[i].reader->shares--;
    cnk_map_remove(&b->by_stream, r->stream);
    cnk_list_remove(&r->node);
    cnk_list_remove(&r->turn);
    cnk_free(r);
}

cnk_backlog *cnk_backlog_new(const cnk_backlog_options *options) {
    cnk_backlog *b = cnk_calloc(1, sizeof *b);
    if (b == NULL) return NULL;
    b->options = *options;
    cnk_list_init(&b->ranges);
    cnk_list_init(&b->turns);
    return b;
}

void cnk_backlog_free(cnk_backlog *b) {
    if (b == NULL) return;
    b->closed = true;
    for (size_t i = 0; i < CNK_BACKLOG_JOBS; i++)
        if (b->readers[i].running) return;
    CNK_LIST_EACH (node, &b->ranges) range_free(b, CNK_CONTAINER(node, range, node));
    for (size_t i = 0; i < CNK_BACKLOG_JOBS; i++) cnk_gather_free(&b->readers[i].gather);
    cnk_map_free(&b->by_stream);
    cnk_free(b);
}

bool cnk_backlog_has(const cnk_backlog *b, uint64_t stream) { return cnk_map_get(&b->by_stream, stream) != NULL; }

int cnk_backlog_add(cnk_backlog *b, uint64_t stream, const chronik_raft_message *m) {
    range *r = cnk_map_get(&b->by_stream, stream);
    if (r && m->term == r->append.term && m->index >= r->begin && m->index <= r->last) {
        if (m->index + m->count > r->last) r->last = m->index + m->count;
        r->append.commit = m->commit;
        r->append.flags = m->flags;
        return 0;
    }
    if (r) range_free(b, r); /* Raft has begun anew at another place */
    r = cnk_malloc(sizeof *r);
    if (r == NULL || cnk_map_put(&b->by_stream, stream, r) != 0) {
        cnk_free(r);
        return CHRONIK_ENOMEM;
    }
    *r = (range){.stream = stream, .begin = m->index, .last = m->index + m->count, .append = *m};
    cnk_list_push_back(&b->ranges, &r->node);
    give_turn(b, r);
    return 0;
}

/* ---- reading ---- */

static int64_t read_step(chronik_job *job) {
    reader *k = CNK_CONTAINER(job, reader, job);
    cnk_gather_run(&k->gather, k->backlog->options.cluster->wal);
    return CHRONIK_JOB_DONE;
}

static void read_done(chronik_job *job) {
    reader *k = CNK_CONTAINER(job, reader, job);
    cnk_backlog *b = k->backlog;
    const cnk_cluster_hooks *h = &b->options.cluster->hooks;
    const cnk_gather_item *items = k->gather.items;
    for (size_t i = 0; i < k->gather.count; i++) {
        if (items[i].code == CHRONIK_ECORRUPT || items[i].code == CHRONIK_EIO) h->damaged(h->arg, items[i].stream);
        if (i == 0 || items[i].stream != items[i - 1].stream) give_turn(b, cnk_map_get(&b->by_stream, items[i].stream));
    }
    k->running = false;
    if (b->closed)
        cnk_backlog_free(b);
    else
        b->options.wake(b->options.arg);
    h->release(h->arg);
}

static uint64_t first_unread(const range *r) {
    uint64_t index = r->append.index + 1;
    for (size_t i = 0; i < r->share_count; i++) index += r->shares[i].count;
    return index;
}

static bool is_before(const cnk_wal_place *a, const cnk_wal_place *b) {
    return a->file_seq != b->file_seq ? a->file_seq < b->file_seq : a->file_pos < b->file_pos;
}

/* Finds the oldest entry that has to be read. A range stops waiting if its next entry is gone, or is in the cache again. */
static bool span_begin(cnk_backlog *b, cnk_wal_place *ret) {
    bool found = false;
    CNK_LIST_EACH (node, &b->ranges) {
        range *r = CNK_CONTAINER(node, range, node);
        cnk_wal_place place;
        if (find(b, r, first_unread(r), &place) && is_cold(&place)) {
            if (!found || is_before(&place, ret)) *ret = place;
            found = true;
        } else if (r->share_count == 0) {
            give_turn(b, r);
        }
    }
    return found;
}

static bool is_in_span(const cnk_backlog *b, const cnk_wal_place *place, const cnk_wal_place *begin) {
    return is_cold(place) && place->file_seq == begin->file_seq && place->file_pos - begin->file_pos < b->span_bytes;
}

static void share_add(cnk_backlog *b, range *r, reader *k, const cnk_wal_place *begin) {
    const uint64_t index = first_unread(r);
    share s = {k, k->gather.count, 0};
    cnk_wal_place place;
    while (find(b, r, index + s.count, &place) &&
           (is_in_span(b, &place, begin) || (s.count > 0 && place.entry.len == 0))) {
        r->failed = cnk_gather_add(&k->gather, r->stream, &place) != 0;
        s.count += !r->failed;
    }
    if (r->failed) give_turn(b, r);
    if (s.count == 0) return;
    r->shares[r->share_count++] = s;
    k->shares++;
}

static void read_span(cnk_backlog *b, reader *k, const cnk_wal_place *begin) {
    const cnk_cluster_options *o = b->options.cluster;
    cnk_gather_begin(&k->gather, begin->file_seq);
    CNK_LIST_EACH (node, &b->ranges) share_add(b, CNK_CONTAINER(node, range, node), k, begin);
    k->backlog = b;
    k->running = true;
    k->job = (chronik_job){.loop = o->loop, .step = read_step, .done = read_done};
    o->hooks.hold(o->hooks.arg);
    o->io->jobs_ops->submit(o->io->jobs, CHRONIK_LANE_READ, &k->job);
}

/* A job has a buffer for its span, and one for its reads that is no larger. */
void cnk_backlog_read(cnk_backlog *b, uint64_t memory_bytes) {
    b->span_bytes = memory_bytes / CNK_BACKLOG_JOBS / 2;
    const size_t jobs = b->span_bytes < CNK_BACKLOG_SPAN_BYTES_MIN ? 1 : CNK_BACKLOG_JOBS;
    if (b->span_bytes < CNK_BACKLOG_SPAN_BYTES_MIN) b->span_bytes = CNK_BACKLOG_SPAN_BYTES_MIN;
    if (b->span_bytes > CNK_BACKLOG_SPAN_BYTES) b->span_bytes = CNK_BACKLOG_SPAN_BYTES;

    for (reader *k = b->readers; k < b->readers + CNK_BACKLOG_JOBS; k++) {
        cnk_wal_place begin = {0};
        if (k->running || k->shares > 0) continue;
        if (k < b->readers + jobs && span_begin(b, &begin))
            read_span(b, k, &begin);
        else if (k->gather.items && cnk_list_empty(&b->ranges))
            cnk_gather_free(&k->gather);
    }
}

/* ---- sending ---- */

/* Whether the range's n-th next entry can be sent: 0, EAGAIN or ENOTFOUND. Term and place are looked up again, since both may have changed
 * during the read. */
static int look(const cnk_backlog *b, const range *r, size_t n, cnk_wal_place *ret) {
    const share *s = &r->shares[0];
    if (!find(b, r, r->append.index + 1 + n, ret)) return CHRONIK_ENOTFOUND;
    if (r->share_count == 0) return is_cold(ret) ? CHRONIK_EAGAIN : 0;
    if (s->reader->running || n == s->count) return CHRONIK_EAGAIN;
    const cnk_gather_item *item = &s->reader->gather.items[s->first + n];
    return item->code == 0 && item->len == ret->entry.len && item->crc == ret->crc ? 0 : CHRONIK_ENOTFOUND;
}

/* Returns the payloads of the next entries of the first share. */
static const uint8_t *share_take(range *r, size_t count) {
    share *s = &r->shares[0];
    const cnk_gather *g = &s->reader->gather;
    const uint8_t *payloads = g->bytes + g->items[s->first].at;
    s->first += count;
    s->count -= count;
    if (s->count == 0) {
        s->reader->shares--;
        memmove(s, s + 1, --r->share_count * sizeof *s);
    }
    return payloads;
}

/* An APPEND ends after a configuration, since a follower takes only one from each. */
static int cut(const cnk_backlog *b, range *r, cnk_backlog_part *ret) {
    const cnk_cluster_hooks *h = &b->options.cluster->hooks;
    const uint32_t bytes_max = h->message_bytes(h->arg);
    uint64_t bytes = 0;
    uint32_t count = 0;
    cnk_wal_place place;
    const int rc = look(b, r, 0, &place);
    if (rc != 0) return rc;
    *ret = (cnk_backlog_part){r->stream, r->append, NULL};
    do {
        r->append.log_term = place.entry.term;
        bytes += place.entry.len;
        count++;
    } while (place.entry.kind != CNK_ENTRY_CONFIG && look(b, r, count, &place) == 0 &&
             bytes + place.entry.len <= bytes_max);
    r->append.index += count;
    ret->append.count = count;
    if (r->share_count > 0) ret->payloads = share_take(r, count);
    return 0;
}

int cnk_backlog_next(cnk_backlog *b, cnk_backlog_part *ret) {
    for (cnk_list *node; (node = cnk_list_pop_front(&b->turns)) != NULL;) {
        range *r = CNK_CONTAINER(node, range, turn);
        const int rc = cut(b, r, ret);
        if (rc == CHRONIK_EAGAIN) continue;
        if (rc != 0 || r->append.index == r->last)
            range_free(b, r);
        else
            give_turn(b, r);
        return rc;
    }
    return CHRONIK_EAGAIN;
}
