/* What a link sends. A frame is a head of our own and, behind it, the entries' bytes where the log has them: in its memory, to which the frame
 * holds references until it is sent, or read from files by a job first. What an APPEND promised is looked up when the frame is made; if it is no
 * longer there, or may be something else, the message is dropped and the member told to be unreachable (replica/README.md). */
#include "base/assert.h"
#include "base/mem.h"
#include "cluster/internal.h"

#define BUFFER_KEPT_BYTES (4u << 20)

typedef struct cold_read {
    uint32_t file_seq, len, crc;
    uint64_t pos;
    size_t at; /* in the buffer */
} cold_read;

typedef struct cnk_cold { /* entries of the first message that have left memory */
    chronik_job job;
    uint64_t stream;
    cnk_cluster *cluster;
    cnk_link *link; /* NULL: gone meanwhile */
    bool done;
    int code;
    size_t count;
    uint8_t *bytes;
    cold_read reads[];
} cnk_cold;

static void frame_make(cnk_link *l);

static void cold_free(cnk_cold *k) {
    if (k) cnk_free(k->bytes);
    cnk_free(k);
}

/* What was read is not needed any more. While it is being read, the job's end frees it. */
static void cold_leave(cnk_link *l) {
    if (l->cold && !l->cold->done)
        l->cold->link = NULL;
    else
        cold_free(l->cold);
    l->cold = NULL;
}

static void frame_clear(cnk_link *l) {
    for (size_t i = 0; i < l->piece_count; i++)
        if (l->pieces[i].slab) cnk_wal_slab_unref(l->pieces[i].slab);
    cold_free(l->spent);
    l->spent = NULL;
    l->piece_count = 0;
    l->total = l->sent = 0;
    if (l->head.capacity > BUFFER_KEPT_BYTES) cnk_writer_free(&l->head);
    l->head.len = 0;
    l->head.error = 0;
}

void cnk_link_send_nothing(cnk_link *l) {
    cold_leave(l);
    frame_clear(l);
}

int cnk_link_send(cnk_link *l, struct iovec *iov, int max) {
    int count = 0;
    if (l->total == 0 && !l->over) frame_make(l);
    size_t skip = l->sent;
    for (size_t i = 0; i < l->piece_count && count < max; i++) {
        const cnk_piece *p = &l->pieces[i];
        if (skip >= p->len) {
            skip -= p->len;
            continue;
        }
        iov[count++] = (struct iovec){(void *)(uintptr_t)(p->p + skip), p->len - skip};
        skip = 0;
    }
    return count;
}

void cnk_link_sent(cnk_link *l, size_t len) {
    l->sent += len;
    CNK_ASSERT(l->sent <= l->total);
    if (l->sent < l->total) return;
    frame_clear(l);
    l->over |= l->refuses && !l->proof_due && !l->dismisses; /* a dismissed node closes once it has heard so */
}

static bool piece_add(cnk_link *l, const uint8_t *p, size_t len, cnk_wal_slab *slab) {
    cnk_piece *last = l->piece_count > 1 ? &l->pieces[l->piece_count - 1] : NULL;
    if (last && last->slab == slab && last->p + last->len == p) {
        last->len += len;
        return true;
    }
    if (cnk_array_reserve((void **)&l->pieces, &l->piece_capacity, l->piece_count + 1, sizeof *l->pieces) != 0)
        return false;
    if (slab) cnk_wal_slab_ref(slab);
    l->pieces[l->piece_count++] = (cnk_piece){p, len, slab};
    return true;
}

/* The head is complete: it becomes the first piece. */
void cnk_link_frame_seal(cnk_link *l, uint8_t type, uint16_t items, size_t payload) {
    cnk_frame_end(&l->head, type, items, payload);
    if (l->head.error != 0) { /* no memory: the connection begins anew */
        cnk_link_end(l);
        frame_clear(l);
        return;
    }
    l->pieces[0] = (cnk_piece){l->head.data, l->head.len, NULL};
    l->total = l->head.len + payload;
}

bool cnk_link_frame_open(cnk_link *l) {
    cnk_frame_begin(&l->head);
    if (piece_add(l, NULL, 0, NULL)) return true;
    frame_clear(l);
    return false;
}

/* A frame of the greeting. */
static void make(cnk_link *l, uint8_t type, void (*write)(cnk_link *link, cnk_writer *frame)) {
    if (!cnk_link_frame_open(l)) return;
    write(l, &l->head);
    cnk_link_frame_seal(l, type, 1, 0);
}

/* Several in one go. */
static void make_notes(cnk_link *l) {
    cnk_list *notes = &l->peer->notes[l->class_];
    while (!cnk_list_empty(notes) && l->head.len < CNK_LINK_BUFFER_BYTES) {
        cnk_note *n = CNK_CONTAINER(cnk_list_pop_front(notes), cnk_note, node);
        cnk_write_bytes(&l->head, n->bytes, n->len);
        cnk_free(n->bytes);
        cnk_free(n);
    }
    if (l->head.error == 0 && piece_add(l, l->head.data, l->head.len, NULL))
        l->total = l->head.len;
    else
        cnk_link_end(l);
}

/* ---- entries that have left memory ---- */

static int64_t cold_step(chronik_job *job) {
    cnk_cold *k = CNK_CONTAINER(job, cnk_cold, job);
    for (size_t i = 0; i < k->count && k->code == 0; i++) {
        const cold_read *r = &k->reads[i];
        cnk_wal_file *f = cnk_wal_file_pin(k->cluster->options.wal, r->file_seq);
        k->code = f ? cnk_wal_file_read(f, r->pos, r->len, r->crc, k->bytes + r->at, NULL) : CHRONIK_ENOTFOUND;
        if (f) cnk_wal_file_unpin(f);
    }
    return CHRONIK_JOB_DONE;
}

static void cold_done(chronik_job *job) {
    cnk_cold *k = CNK_CONTAINER(job, cnk_cold, job);
    const cnk_cluster_hooks *h = &k->cluster->options.hooks;
    k->done = true;
    if (k->code == CHRONIK_ECORRUPT || k->code == CHRONIK_EIO) h->damaged(h->arg, k->stream);
    if (k->link)
        cnk_link_wake(k->link);
    else
        cold_free(k);
    h->release(h->arg);
}

/* Reads what the message needs from files; the frame is made afterwards. False: no memory, or a stop has begun, which waits for the reads that are
 * under way then, and for no later ones. */
static bool cold_begin(cnk_link *l, const cnk_replica *r, const chronik_raft_message *m) {
    const cnk_cluster_options *o = &l->cluster->options;
    cnk_cold *k = l->cluster->stopping ? NULL : cnk_calloc(1, sizeof *k + m->count * sizeof k->reads[0]);
    size_t bytes = 0;
    if (k == NULL) return false;
    k->stream = cnk_replica_stream_id(r);
    for (uint32_t i = 0; i < m->count; i++) {
        cnk_wal_place place;
        if (cnk_replica_sent(r, m, m->index + 1 + i, &place) != 0 || place.data || place.entry.len == 0) continue;
        k->reads[k->count++] = (cold_read){place.file_seq, place.entry.len, place.crc, place.file_pos, bytes};
        bytes += place.entry.len;
    }
    k->bytes = cnk_malloc(bytes + 1);
    if (k->bytes == NULL) {
        cnk_free(k);
        return false;
    }
    k->cluster = l->cluster;
    k->link = l;
    k->job = (chronik_job){.loop = o->loop, .step = cold_step, .done = cold_done};
    l->cold = k;
    o->hooks.hold(o->hooks.arg);
    o->io->jobs_ops->submit(o->io->jobs, CHRONIK_LANE_READ, &k->job);
    return true;
}

/* ---- messages ---- */

typedef enum filled { FILLED, FILLED_LATER, FILLED_LOST } filled;

/* Where the message's entries are, at this moment. */
static filled look(const cnk_replica *r, const chronik_raft_message *m, size_t *ret_cold) {
    *ret_cold = 0;
    for (uint32_t i = 0; i < m->count; i++) {
        cnk_wal_place place;
        if (r == NULL || cnk_replica_sent(r, m, m->index + 1 + i, &place) != 0) return FILLED_LOST;
        *ret_cold += place.data == NULL && place.entry.len > 0;
    }
    return FILLED;
}

static bool was_read(const cold_read *r, const cnk_wal_place *place) {
    return r->file_seq == place->file_seq && r->pos == place->file_pos && r->len == place->entry.len;
}

static filled fill(cnk_link *l, const cnk_outgoing *o, bool first, size_t *payload) {
    const cnk_cluster_hooks *h = &l->cluster->options.hooks;
    const chronik_raft_message *m = &o->message;
    const cnk_replica *r = m->count > 0 ? h->replica(h->arg, o->stream) : NULL;
    size_t cold_count, used = 0;
    if (look(r, m, &cold_count) == FILLED_LOST) return FILLED_LOST;
    if (cold_count > 0 && l->cold == NULL) return !first || cold_begin(l, r, m) ? FILLED_LATER : FILLED_LOST;
    if (cold_count > 0 && !l->cold->done) return FILLED_LATER;
    if (cold_count > 0 && l->cold->code != 0) return FILLED_LOST;
    cnk_frame_message_write(&l->head, o->stream, m);
    for (uint32_t i = 0; i < m->count; i++) {
        cnk_wal_place place;
        (void)cnk_replica_sent(r, m, m->index + 1 + i, &place);
        cnk_frame_row_write(&l->head, &place);
        if (place.entry.len == 0) continue;
        if (place.data == NULL) { /* what was there when it was read may have left memory since: then once more */
            while (used < l->cold->count && !was_read(&l->cold->reads[used], &place)) used++;
            if (used == l->cold->count) return FILLED_LOST;
            place.data = l->cold->bytes + l->cold->reads[used].at;
            place.slab = NULL;
        }
        if (!piece_add(l, place.data, place.entry.len, place.slab)) return FILLED_LOST;
        *payload += place.entry.len;
    }
    return FILLED;
}

/* A message whose entries are gone leaves no trace in the frame. */
static void make_messages(cnk_link *l) {
    cnk_peer *p = l->peer;
    cnk_list *queue = &p->messages[l->class_];
    size_t payload = 0;
    uint16_t items = 0;
    if (!cnk_link_frame_open(l)) return;
    while (!cnk_list_empty(queue) && payload < CNK_CLUSTER_FRAME_BYTES && items < 1000) {
        cnk_outgoing *o = CNK_CONTAINER(queue->next, cnk_outgoing, node);
        const size_t head = l->head.len, pieces = l->piece_count, before = payload;
        if (pieces > 1 && o->message.count > 0) piece_add(l, NULL, 0, NULL); /* so that it can be taken back */
        const filled what = fill(l, o, items == 0, &payload);
        if (what != FILLED) {
            while (l->piece_count > pieces)
                if (l->pieces[--l->piece_count].slab) cnk_wal_slab_unref(l->pieces[l->piece_count].slab);
            l->head.len = head;
            payload = before;
        }
        if (what == FILLED_LATER) break;
        cnk_list_remove(&o->node);
        p->message_count[l->class_]--;
        cnk_free(o);
        if (what == FILLED_LOST) cnk_peer_lost(p);
        if (what == FILLED) items++;
        if (l->cold) { /* it was for this message */
            if (what == FILLED && l->cold->done) {
                l->spent = l->cold;
                l->cold = NULL;
            }
            cold_leave(l);
            break;
        }
    }
    if (items > 0)
        cnk_link_frame_seal(l, CNK_FRAME_RAFT, items, payload);
    else
        frame_clear(l);
}

static void frame_make(cnk_link *l) {
    if (l->dialled && !l->greeted) {
        l->greeted = true;
        make(l, CNK_FRAME_HELLO, cnk_greet_hello);
    } else if (!l->dialled && l->greeted && !l->welcomed) {
        l->welcomed = true;
        make(l, CNK_FRAME_WELCOME, cnk_greet_welcome);
    } else if (l->answer_due) {
        l->answer_due = false;
        make(l, CNK_FRAME_FOUND, cnk_greet_answer);
    } else if (l->proof_due) {
        l->proof_due = false;
        make(l, CNK_FRAME_PROOF, cnk_greet_proof);
    } else if (l->dialled && l->welcomed) {
        if (!cnk_list_empty(&l->peer->notes[l->class_]))
            make_notes(l);
        else if (!cnk_list_empty(&l->peer->messages[l->class_]))
            make_messages(l);
    }
}
