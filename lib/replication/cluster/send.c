/* What a link sends. A frame is a head of our own and, behind it, the entries' bytes. These are in the log's memory, to which the frame holds
 * references until it is sent, or in the buffers of the backlog (backlog.h). An APPEND's entries are looked up when the frame is made. If they are
 * gone, or may have been replaced, the message is dropped and the member is reported as unreachable (replica/README.md). */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/backlog.h"
#include "replication/cluster/internal.h"
#include "replication/cluster/memory.h"

#define BUFFER_KEPT_BYTES (4u << 20)
#define FRAME_ITEMS_MAX 1000u

static void frame_make(cnk_peer_link *l);

static void frame_clear(cnk_peer_link *l) {
    for (size_t i = 0; i < l->piece_count; i++)
        if (l->pieces[i].slab) cnk_wal_slab_unref(l->pieces[i].slab);
    l->piece_count = 0;
    l->total = l->sent = 0;
    if (l->head.capacity > BUFFER_KEPT_BYTES) cnk_writer_free(&l->head);
    l->head.len = 0;
    l->head.error = 0;
}

void cnk_peer_link_send_nothing(cnk_peer_link *l) {
    frame_clear(l);
    cnk_backlog_free(l->backlog);
    l->backlog = NULL;
}

int cnk_peer_link_send(cnk_peer_link *l, struct iovec *iov, int max) {
    int count = 0;
    if (l->total == 0 && !l->over && !l->pair.moves) frame_make(l);
    if (l->total == 0 && l->calls) return cnk_calls_wire_send(l->calls, iov, max);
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

void cnk_peer_link_sent(cnk_peer_link *l, size_t len) {
    if (l->total == 0 && l->calls) {
        cnk_calls_wire_sent(l->calls, len);
        return;
    }
    l->sent += len;
    CNK_ASSERT(l->sent <= l->total);
    if (l->sent < l->total) return;
    frame_clear(l);
    l->over |= l->refuses && !l->proof_due && !l->ends; /* a node that has to end closes once it has heard so */
}

static bool piece_add(cnk_peer_link *l, const uint8_t *p, size_t len, cnk_wal_slab *slab) {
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
void cnk_peer_link_frame_seal(cnk_peer_link *l, uint8_t type, uint16_t items, size_t payload) {
    cnk_frame_end(&l->head, type, items, payload);
    if (l->head.error != 0) { /* no memory: the connection begins anew */
        cnk_peer_link_end(l);
        frame_clear(l);
        return;
    }
    l->pieces[0] = (cnk_piece){l->head.data, l->head.len, NULL};
    l->total = l->head.len + payload;
}

bool cnk_peer_link_frame_open(cnk_peer_link *l) {
    cnk_frame_begin(&l->head);
    if (piece_add(l, NULL, 0, NULL)) return true;
    frame_clear(l);
    return false;
}

/* A frame of the greeting. */
static void make(cnk_peer_link *l, uint8_t type, void (*write)(cnk_peer_link *link, cnk_writer *frame)) {
    if (!cnk_peer_link_frame_open(l)) return;
    write(l, &l->head);
    cnk_peer_link_frame_seal(l, type, 1, 0);
}

/* Several in one go. */
static void make_notes(cnk_peer_link *l) {
    cnk_list *notes = &l->peer->notes[l->class_];
    while (!cnk_list_empty(notes) && l->head.len < CNK_PEER_LINK_BUFFER_BYTES) {
        cnk_note *n = CNK_CONTAINER(cnk_list_pop_front(notes), cnk_note, node);
        cnk_write_bytes(&l->head, n->bytes, n->len);
        cnk_free(n->bytes);
        cnk_free(n);
    }
    if (l->head.error == 0 && piece_add(l, l->head.data, l->head.len, NULL))
        l->total = l->head.len;
    else
        cnk_peer_link_end(l);
}

/* ---- messages ---- */

typedef struct load { /* of the frame that is being made */
    uint16_t items;
    size_t payload;
} load;

/* `payloads`: see cnk_backlog_part. EAGAIN: an entry has left the cache; ENOTFOUND: it is gone; ENOMEM. */
static int write_entries(cnk_peer_link *l, const cnk_replica *r, const chronik_raft_message *m, const uint8_t *payloads,
                         size_t *bytes) {
    for (uint32_t i = 0; i < m->count; i++) {
        cnk_wal_place place;
        if (r == NULL || cnk_replica_sent(r, m, m->index + 1 + i, &place) != 0) return CHRONIK_ENOTFOUND;
        cnk_frame_row_write(&l->head, &place);
        if (place.entry.len == 0) continue;
        const uint8_t *data = payloads ? payloads + *bytes : place.data;
        if (data == NULL) return CHRONIK_EAGAIN;
        if (!piece_add(l, data, place.entry.len, payloads ? NULL : place.slab)) return CHRONIK_ENOMEM;
        *bytes += place.entry.len;
    }
    return 0;
}

/* Adds a message to the frame. If its entries fail, it leaves no trace there. */
static int fill(cnk_peer_link *l, uint64_t stream, const chronik_raft_message *m, const uint8_t *payloads, load *all) {
    const size_t head = l->head.len, pieces = l->piece_count, last_len = l->pieces[pieces - 1].len;
    size_t bytes = 0;
    const cnk_cluster_hooks *h = &l->cluster->options.hooks;
    const cnk_replica *r = m->count > 0 ? h->replica(h->arg, stream) : NULL;
    chronik_raft_message stamped = *m;
    if (r) cnk_replica_stamp(r, &stamped); /* the backlog may have cut it behind an entry of another term */
    cnk_frame_message_write(&l->head, stream, &stamped);
    const int rc = m->count > 0 ? write_entries(l, r, m, payloads, &bytes) : 0;
    if (rc == 0) {
        all->items++;
        all->payload += bytes;
        return 0;
    }
    while (l->piece_count > pieces)
        if (l->pieces[--l->piece_count].slab) cnk_wal_slab_unref(l->pieces[l->piece_count].slab);
    l->pieces[pieces - 1].len = last_len;
    l->head.len = head;
    return rc;
}

static void messages_end(cnk_peer_link *l, load all) {
    if (all.items > 0)
        cnk_peer_link_frame_seal(l, CNK_FRAME_RAFT, all.items, all.payload);
    else
        frame_clear(l);
}

static int on_find(void *arg, uint64_t stream, const chronik_raft_message *m, uint64_t index, cnk_wal_place *ret) {
    const cnk_cluster_hooks *h = &((const cnk_peer_link *)arg)->cluster->options.hooks;
    const cnk_replica *r = h->replica(h->arg, stream);
    return r ? cnk_replica_sent(r, m, index, ret) : CHRONIK_ENOTFOUND;
}

static void on_read(void *arg) { cnk_peer_link_wake(arg); }

static int postpone(cnk_peer_link *l, const cnk_outgoing *o) {
    if (l->backlog == NULL)
        l->backlog = cnk_backlog_new(&(cnk_backlog_options){&l->cluster->options, on_find, on_read, l});
    return l->backlog ? cnk_backlog_add(l->backlog, o->stream, &o->message) : CHRONIK_ENOMEM;
}

/* Entries that cannot go into this frame move to the backlog, so other streams pass them. */
static void make_from_queue(cnk_peer_link *l) {
    cnk_peer *p = l->peer;
    cnk_list *queue = &p->messages[l->class_];
    load all = {0};
    if (!cnk_peer_link_frame_open(l)) return;
    while (!cnk_list_empty(queue) && all.items < FRAME_ITEMS_MAX) {
        cnk_outgoing *o = CNK_CONTAINER(cnk_list_pop_front(queue), cnk_outgoing, node);
        const bool has_backlog = l->backlog && cnk_backlog_has(l->backlog, o->stream);
        const bool waits = o->message.count > 0 && (all.payload >= CNK_CLUSTER_FRAME_BYTES || has_backlog);
        /* On `bulk` an empty APPEND asks whether the entries before it have arrived, so it must not pass them. */
        const bool overtakes = o->message.count == 0 && has_backlog && l->class_ == CNK_PEER_LINK_BULK;
        int rc = waits ? CHRONIK_EAGAIN : overtakes ? 0 : fill(l, o->stream, &o->message, NULL, &all);
        if (rc == CHRONIK_EAGAIN) rc = postpone(l, o);
        if (rc != 0) cnk_peer_lost(p);
        p->message_count[l->class_]--;
        cnk_free(o);
    }
    messages_end(l, all);
}

/* Returns true if the entries of a stream were dropped. */
static bool fill_from_backlog(cnk_peer_link *l, load *all) {
    bool dropped = false;
    while (all->payload < CNK_CLUSTER_FRAME_BYTES && all->items < FRAME_ITEMS_MAX) {
        cnk_backlog_part part;
        const int rc = cnk_backlog_next(l->backlog, &part);
        if (rc == CHRONIK_EAGAIN) break;
        dropped |= rc != 0 || fill(l, part.stream, &part.append, part.payloads, all) != 0;
    }
    return dropped;
}

/* Reads reuse the backlog's buffers, so they begin only while the frame is empty. Dropped entries may free a buffer for the next read. */
static void make_from_backlog(cnk_peer_link *l) {
    const uint64_t memory_bytes = cnk_cluster_catch_up_peer_bytes(l->cluster) / 2; /* packs get the other half */
    load all = {0};
    if (!cnk_peer_link_frame_open(l)) return;
    while (all.items == 0) {
        if (!l->cluster->stopping) cnk_backlog_read(l->backlog, memory_bytes); /* a stop would not wait for it */
        if (!fill_from_backlog(l, &all)) break;
        cnk_peer_lost(l->peer);
    }
    messages_end(l, all);
}

enum { FROM_NOTES, FROM_QUEUE, FROM_BACKLOG };

/* Tries the sources from this one on, until one gives a frame. */
static void make_from(cnk_peer_link *l, unsigned source) {
    for (; source <= FROM_BACKLOG && l->total == 0 && !l->over; source++) {
        if (source == FROM_NOTES && !cnk_list_empty(&l->peer->notes[l->class_])) make_notes(l);
        if (source == FROM_QUEUE && !cnk_list_empty(&l->peer->messages[l->class_])) make_from_queue(l);
        if (source == FROM_BACKLOG && l->backlog) make_from_backlog(l);
        l->next_source = source + 1;
    }
}

static void frame_make(cnk_peer_link *l) {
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
        /* On `bulk` the sources take turns. On `fast` a beat must be ahead of the votes that were queued after it. */
        if (l->class_ == CNK_PEER_LINK_BULK) make_from(l, l->next_source);
        make_from(l, FROM_NOTES);
    }
}
