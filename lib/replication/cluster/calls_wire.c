/* One end of the link `calls`; see calls_wire.h. */
#include "replication/cluster/calls_wire.h"

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/internal.h"

#define BURST_KEPT_BYTES (256u << 10)

int cnk_calls_frame_new(const cnk_calls_content *c, cnk_calls_frame **ret) {
    if (c->head && c->head->error != 0) return c->head->error;
    const size_t head_bytes = CNK_FRAME_HEADER_BYTES + CNK_FRAME_CALL_BYTES + (c->head ? c->head->len : 0);
    size_t payload_bytes = 0;
    for (size_t i = 0; i < c->payload_count; i++) payload_bytes += c->payload[i].iov_len;
    if (head_bytes + payload_bytes > CNK_CLUSTER_FRAME_BYTES_MAX) return CHRONIK_ETOOLARGE;
    const bool copies = payload_bytes <= CNK_CALLS_COPY_BYTES;
    const size_t len = head_bytes + (copies ? payload_bytes : 0);
    cnk_calls_frame *f = cnk_malloc(sizeof *f + len);
    if (f == NULL) return CHRONIK_ENOMEM;
    *f = (cnk_calls_frame){.borrowed = copies ? NULL : c->payload, .payload_bytes = payload_bytes, .len = len};
    cnk_writer w;
    cnk_writer_fixed(&w, f->bytes, len);
    cnk_frame_begin(&w);
    cnk_write_le64(&w, c->id);
    cnk_write_le32(&w, c->number);
    if (c->head) cnk_write_bytes(&w, c->head->data, c->head->len);
    cnk_frame_end(&w, c->type, 1, payload_bytes);
    for (size_t i = 0; copies && i < c->payload_count; i++)
        cnk_write_bytes(&w, c->payload[i].iov_base, c->payload[i].iov_len);
    *ret = f;
    return 0;
}

void cnk_calls_wire_init(cnk_calls_wire *w) {
    *w = (cnk_calls_wire){0};
    cnk_list_init(&w->plain);
    cnk_list_init(&w->records);
    cnk_writer_growing(&w->burst, 0);
}

void cnk_calls_wire_attach(cnk_calls_wire *w, cnk_peer_link *link) {
    CNK_ASSERT(w->link == NULL);
    w->link = link;
    link->calls = w;
}

void cnk_calls_wire_reset(cnk_calls_wire *w) {
    if (w->link) {
        w->link->calls = NULL;
        w->link->over = true;
    }
    CNK_LIST_EACH (node, &w->plain) cnk_free(CNK_CONTAINER(node, cnk_calls_frame, node));
    CNK_LIST_EACH (node, &w->records) cnk_free(CNK_CONTAINER(node, cnk_calls_frame, node));
    cnk_free(w->last);
    cnk_writer_free(&w->burst);
    cnk_calls_wire_init(w);
}

void cnk_calls_wire_queue(cnk_calls_wire *w, cnk_calls_frame *f) {
    cnk_list_push_back(f->payload_bytes > 0 ? &w->records : &w->plain, &f->node);
    cnk_peer_link_wake(w->link);
}

void cnk_calls_wire_signal(cnk_calls_wire *w, uint8_t type, uint64_t id) {
    cnk_calls_frame *f = NULL;
    if (cnk_calls_frame_new(&(cnk_calls_content){.type = type, .id = id}, &f) == 0)
        cnk_calls_wire_queue(w, f);
    else
        cnk_peer_link_end(w->link);
}

/* Beats are counted, not timed, so a node that has stood still itself keeps its links. */
void cnk_calls_wire_tick(cnk_calls_wire *w) {
    if (w->link == NULL) return;
    w->silent_ms += CNK_CLUSTER_BEAT_MS;
    w->since_beat_ms += CNK_CLUSTER_BEAT_MS;
    if (w->silent_ms >= CNK_CALLS_SILENCE_MS) cnk_peer_link_end(w->link);
    if (w->since_beat_ms < CNK_CALLS_BEAT_MS) return;
    w->since_beat_ms = 0;
    if (cnk_list_empty(&w->plain)) cnk_calls_wire_signal(w, CNK_FRAME_ALIVE, 0);
}

/* ---- bursts ----------------------------------------------------------------------------------------------------- */

static void frame_gone(cnk_calls_frame *f) {
    void (*gone)(void *arg) = f->gone;
    void *arg = f->arg;
    cnk_free(f);
    if (gone) gone(arg);
}

static void burst_fill(cnk_calls_wire *w, cnk_list *queue) {
    const size_t end = w->burst.len + CNK_CALLS_BURST_BYTES;
    CNK_LIST_EACH (node, queue) {
        cnk_calls_frame *f = CNK_CONTAINER(node, cnk_calls_frame, node);
        cnk_write_bytes(&w->burst, f->bytes, f->len);
        if (w->burst.error != 0) return;
        cnk_list_remove(node);
        if (f->borrowed) {
            w->last = f;
            w->piece = f->borrowed;
            w->payload_left = f->payload_bytes;
            return;
        }
        frame_gone(f);
        if (w->burst.len >= end) return;
    }
}

static void burst_begin(cnk_calls_wire *w) {
    if (w->burst.capacity > BURST_KEPT_BYTES) cnk_writer_free(&w->burst);
    w->burst.len = w->burst_sent = w->piece_sent = 0;
    burst_fill(w, &w->plain);
    burst_fill(w, &w->records);
    if (w->burst.error != 0) cnk_peer_link_end(w->link);
}

/* Lists the unsent pieces of the borrowed payload. Returns how many. */
static int payload_rest(const cnk_calls_wire *w, struct iovec *iov, int max) {
    size_t skip = w->piece_sent, left = w->payload_left;
    int count = 0;
    for (const struct iovec *piece = w->piece; left > 0 && count < max; piece++, skip = 0) {
        const size_t len = piece->iov_len - skip;
        if (len > 0) iov[count++] = (struct iovec){(uint8_t *)piece->iov_base + skip, len};
        left -= len;
    }
    return count;
}

static void payload_advance(cnk_calls_wire *w, size_t len) {
    CNK_ASSERT(len <= w->payload_left);
    w->payload_left -= len;
    for (w->piece_sent += len; w->piece_sent > w->piece->iov_len; w->piece++) w->piece_sent -= w->piece->iov_len;
}

int cnk_calls_wire_send(cnk_calls_wire *w, struct iovec *iov, int max) {
    int count = 0;
    if (!w->link->over && w->burst_sent == w->burst.len && w->last == NULL) burst_begin(w);
    if (w->link->over) return 0;
    if (w->burst_sent < w->burst.len)
        iov[count++] = (struct iovec){w->burst.data + w->burst_sent, w->burst.len - w->burst_sent};
    return count + payload_rest(w, iov + count, max - count);
}

void cnk_calls_wire_sent(cnk_calls_wire *w, size_t len) {
    const size_t buffered = w->burst.len - w->burst_sent;
    w->burst_sent += len < buffered ? len : buffered;
    if (len <= buffered) return;
    payload_advance(w, len - buffered);
    if (w->payload_left > 0) return;
    cnk_calls_frame *f = w->last;
    w->last = NULL;
    frame_gone(f);
}

bool cnk_calls_wire_withdraw(cnk_calls_wire *w, cnk_calls_frame *f) {
    const bool begun = f == w->last;
    cnk_list_remove(&f->node);
    cnk_free(f);
    if (!begun) return false;
    for (struct iovec piece; payload_rest(w, &piece, 1) > 0; payload_advance(w, piece.iov_len))
        if (!w->link->over) cnk_write_bytes(&w->burst, piece.iov_base, piece.iov_len);
    w->last = NULL;
    if (w->burst.error != 0 && !w->link->over) cnk_peer_link_end(w->link);
    return true;
}
