/* What a link receives. Where the WAL has no room for a message it stays, and nothing more is read from the connection: TCP holds the sender
 * back.
 *
 * The WAL may be full of entries that can leave it only when this node hears that they are committed, and that news may stand behind the waiting
 * message. So after PATIENCE_NS the link skims for SKIM_NS: it takes messages without the entries for which there is no room. Raft sends these
 * again. A node that is full skims soon: only what was on its way before it said so is left. */
#include <stdio.h>

#include "platform/base/mem.h"
#include "replication/cluster/internal.h"

#define BUFFER_KEPT_BYTES (4u << 20)
#define PATIENCE_NS UINT64_C(2000000000)
#define FULL_PATIENCE_NS UINT64_C(100000000)
#define SKIM_NS UINT64_C(100000000)

static void take_frames(cnk_peer_link *l);

/* The buffer is empty. */
static void shrink(cnk_peer_link *l) {
    uint8_t *smaller = cnk_malloc(CNK_PEER_LINK_BUFFER_BYTES);
    if (smaller == NULL) return;
    cnk_free(l->buffer);
    l->buffer = smaller;
    l->capacity = CNK_PEER_LINK_BUFFER_BYTES;
    l->begin = l->end = 0;
}

void cnk_peer_link_rest(cnk_peer_link *l) {
    if (l == NULL) return;
    if (!l->received && l->begin == l->end && l->capacity > CNK_PEER_LINK_BUFFER_BYTES) shrink(l);
    l->received = false;
}

bool cnk_peer_link_space(cnk_peer_link *l, void **ret_to, size_t *ret_len) {
    if (l->waits || l->over || l->pair.moves) return false;
    if (l->begin == l->end) l->begin = l->end = 0;
    if (l->end == 0 && l->capacity > BUFFER_KEPT_BYTES && l->needed <= CNK_PEER_LINK_BUFFER_BYTES) shrink(l);
    const size_t room = l->needed * 2 < BUFFER_KEPT_BYTES && !l->calls ? l->needed * 2 : l->needed;
    if (l->needed > l->capacity) {
        uint8_t *larger = cnk_malloc(room);
        if (larger == NULL) {
            cnk_peer_link_end(l);
            return false;
        }
        memcpy(larger, l->buffer + l->begin, l->end - l->begin);
        cnk_free(l->buffer);
        l->buffer = larger;
        l->capacity = room;
        l->end -= l->begin;
        l->begin = 0;
    } else if (l->begin + l->needed > l->capacity || l->end == l->capacity) {
        memmove(l->buffer, l->buffer + l->begin, l->end - l->begin);
        l->end -= l->begin;
        l->begin = 0;
    }
    *ret_to = l->buffer + l->end;
    *ret_len = l->capacity - l->end;
    return *ret_len > 0;
}

void cnk_peer_link_added(cnk_peer_link *l, size_t len) {
    l->end += len;
    l->received = true;
    if (l->calls) l->calls->silent_ms = 0; /* a beat may wait behind a large frame */
    take_frames(l);
    cnk_peer_link_heard(l);
}

void cnk_peer_link_go_on(cnk_peer_link *l) {
    l->waits = false;
    take_frames(l);
    if (!l->waits) l->wake(l->arg);
}

static bool has_no_room(int code) { return code == CHRONIK_EAGAIN || code == CHRONIK_ENOSPC; }

/* A message has found no room. */
static bool decide_skimming(cnk_peer_link *l) {
    const chronik_loop *loop = l->cluster->options.loop;
    const uint64_t now = loop->ops->now_ns(loop->self);
    if (now < l->skims_until_ns) return true;
    if (l->waits_until_ns == 0) l->waits_until_ns = now + PATIENCE_NS;
    if (l->cluster->condition.disk == CNK_DISK_FULL && l->waits_until_ns > now + FULL_PATIENCE_NS)
        l->waits_until_ns = now + FULL_PATIENCE_NS;
    if (now < l->waits_until_ns) return false;
    l->skims_until_ns = now + SKIM_NS;
    return true;
}

static void tell_loss(cnk_peer_link *l) {
    const cnk_cluster_hooks *h = &l->cluster->options.hooks;
    char text[200];
    if (l->loss_told) return;
    l->loss_told = true;
    snprintf(text, sizeof text,
             "node %d has lost entries that it had synced, and gets them again: was it started on an older copy of its "
             "data?",
             (int)l->peer->who.node);
    h->notice(h->arg, CHRONIK_ECORRUPT, text);
}

/* `withholds`: messages that could lead to a commit are lost, and Raft sends them again.
 * One message: 0; EAGAIN: there is no room for it; EPROTO. */
static int take_message(cnk_peer_link *l, cnk_reader *head, cnk_reader *payload, bool skip, bool withholds) {
    cnk_cluster *c = l->cluster;
    const cnk_cluster_hooks *h = &c->options.hooks;
    chronik_raft_message m;
    const uint64_t stream = cnk_frame_message_read(head, &m);
    if (head->error != 0 || m.count > cnk_reader_left(head) / CNK_FRAME_ROW_BYTES) return CHRONIK_EPROTO;
    if (cnk_array_reserve((void **)&c->entries, &c->entry_capacity, m.count + 1, sizeof *c->entries) != 0 ||
        cnk_array_reserve((void **)&c->rows, &c->row_capacity, m.count + 1, sizeof *c->rows) != 0)
        return CHRONIK_ENOMEM;
    for (uint32_t i = 0; i < m.count; i++) {
        if (cnk_frame_row_read(head, payload, m.index + 1 + i, &c->rows[i]) != 0) return CHRONIK_EPROTO;
        c->entries[i] =
            (chronik_raft_entry){.term = c->rows[i].entry.term, .bytes = c->rows[i].entry.len, .data = &c->rows[i]};
    }
    if (withholds && (m.type == CHRONIK_RAFT_APPEND || m.type == CHRONIK_RAFT_APPEND_REPLY)) return 0;
    cnk_replica *r = skip ? NULL : h->replica(h->arg, stream);
    if (r == NULL && !cnk_range_has(c->options.range, stream)) return CHRONIK_EPROTO;
    if (r == NULL) return 0; /* not here any more, or not yet */
    m.from = l->peer->member;
    m.to = cnk_replica_member(&c->options.self);
    m.entries = c->entries;
    int rc = cnk_replica_receive(r, &m);
    if (has_no_room(rc) && decide_skimming(l)) {
        m.count = 0;
        rc = cnk_replica_receive(r, &m);
    }
    if (has_no_room(rc)) return CHRONIK_EAGAIN;
    l->waits_until_ns = 0;
    if (rc == CHRONIK_ECORRUPT)
        h->notice(h->arg, rc, "what another node says contradicts what is committed here: one of the logs is damaged");
    if (rc == CHRONIK_ENOTFOUND) tell_loss(l);
    if (m.type == CHRONIK_RAFT_APPEND_REPLY && h->acknowledged) h->acknowledged(h->arg, stream);
    return 0;
}

static int take_messages(cnk_peer_link *l, const cnk_frame *f) {
    cnk_reader head = f->head, payload = f->payload;
    const bool withholds = cnk_cluster_withhold(l->cluster);
    for (uint16_t i = 0; i < f->items; i++) {
        const int rc = take_message(l, &head, &payload, i < l->taken, withholds);
        if (rc != 0) return rc;
        if (i >= l->taken) l->taken = (uint16_t)(i + 1);
    }
    l->taken = 0;
    return 0;
}

/* Takes the next frame out of the buffer, and returns its memory, or NULL. A large frame has a buffer of exactly its
 * size, which is given away. A small one is copied, so that keeping it costs little. */
static uint8_t *frame_detach(cnk_peer_link *l, size_t len) {
    uint8_t *frame = l->buffer + l->begin;
    if (len < l->capacity) {
        l->begin += len;
        return cnk_memdup(frame, len);
    }
    uint8_t *next = cnk_malloc(CNK_PEER_LINK_BUFFER_BYTES);
    if (next == NULL) return NULL;
    l->buffer = next;
    l->capacity = CNK_PEER_LINK_BUFFER_BYTES;
    l->end = 0;
    return frame;
}

static int take_call(cnk_peer_link *l, uint8_t type, cnk_calls_message *m) {
    const uint64_t id = cnk_read_le64(&m->head);
    const uint32_t number = cnk_read_le32(&m->head);
    if (m->head.error != 0 || l->cluster->stopping) return CHRONIK_EPROTO;
    if (type == CNK_FRAME_ALIVE) return 0;
    if (l->dialled != (type == CNK_FRAME_RESPONSE)) return CHRONIK_EPROTO;
    if (type == CNK_FRAME_RESPONSE) return cnk_calls_caller_response(&l->peer->caller, id, (int)number, m);
    if (type == CNK_FRAME_REQUEST) return cnk_calls_server_request(&l->peer->server, id, (uint16_t)number, m);
    if (type != CNK_FRAME_CANCEL) return CHRONIK_EPROTO;
    cnk_calls_server_cancel(&l->peer->server, id);
    return 0;
}

/* The link `calls` never waits: its sender keeps the limits. */
static void take_calls_frame(cnk_peer_link *l, const cnk_frame *f) {
    const size_t head_len = cnk_reader_left(&f->head), payload_len = cnk_reader_left(&f->payload);
    uint8_t *memory = frame_detach(l, f->len);
    if (memory == NULL) {
        cnk_peer_link_end(l);
        return;
    }
    uint8_t *head = memory + CNK_FRAME_HEADER_BYTES;
    cnk_calls_message m = {cnk_reader_of(head, head_len), {head + head_len, payload_len}, memory};
    if (take_call(l, f->type, &m) != 0) cnk_peer_link_end(l);
    cnk_free(m.memory);
}

static int take_frame(cnk_peer_link *l, const cnk_frame *f) {
    if (l->dialled && l->welcomed) return CHRONIK_EPROTO; /* everything comes on the other node's connections */
    if (l->dialled || l->peer == NULL) return cnk_greet_take(l, f);
    if (l->peer->outdated && f->type != CNK_FRAME_BEAT) return 0;
    return f->type == CNK_FRAME_RAFT ? take_messages(l, f) : cnk_peer_frame(l->peer, f);
}

static void take_frames(cnk_peer_link *l) {
    while (!l->over && !l->pair.moves) {
        cnk_frame f;
        int rc = cnk_frame_read(l->buffer + l->begin, l->end - l->begin, &f, &l->needed);
        if (rc == CHRONIK_EAGAIN) { /* for whoever has not said who he is, no more is set aside than a greeting needs */
            if ((l->dialled || l->peer == NULL) && !l->calls && l->needed > CNK_PEER_LINK_BUFFER_BYTES)
                cnk_peer_link_end(l);
            return;
        }
        if (rc == 0 && l->calls) {
            take_calls_frame(l, &f);
            continue;
        }
        if (rc == 0) rc = take_frame(l, &f);
        if (rc == CHRONIK_EAGAIN) {
            l->waits = true;
            cnk_list_push_back(&l->cluster->blocked, &l->blocked);
            return;
        }
        if (rc != 0) {
            cnk_peer_link_end(l);
            return;
        }
        l->begin += f.len;
    }
}
