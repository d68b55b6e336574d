/* What comes from another node: frames of every type, and founding records. Two nodes have greeted each other; then one of them gets the input
 * on a connection. Byte 0: bit 0 puts lengths and checksums right first; bits 1 and 2 choose the connection: one that has not said who it is, the
 * fast one, the one for data, one on which a WELCOME is expected; the upper half is how much comes at once. Bit 3 chooses the
 * link `calls` instead: its serving end, or with bit 1 the calling end.
 *
 * The connection ends or goes on, and what it answers is a whole frame. Founding records, messages and rows that are read come out the same when
 * they are written. */
#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "replication/cluster/calls.h"
#include "replication/cluster/frame.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { FRESH, FAST, BULK, DIALLED, SERVING, CALLING };

/* ---- the world ---------------------------------------------------------------------------------------------------- */

static uint64_t l_now_ns(void *loop) {
    (void)loop;
    return 1000000000;
}
static int64_t l_wall_ms(void *loop) { return (void)loop, 0; }
static int l_timer_new(void *loop, void (*fire)(void *), void *arg, chronik_timer **ret) {
    (void)loop, (void)fire, (void)arg;
    *ret = NULL;
    return 0;
}
static void l_timer_set(void *loop, chronik_timer *timer, uint64_t at_ns) { (void)loop, (void)timer, (void)at_ns; }
static void l_timer_free(void *loop, chronik_timer *timer) { (void)loop, (void)timer; }
static void l_defer(void *loop, chronik_post *post) { (void)loop, (void)post; }
static const chronik_loop_ops loop_ops = {.size = sizeof loop_ops,
                                          .now_ns = l_now_ns,
                                          .wall_ms = l_wall_ms,
                                          .timer_new = l_timer_new,
                                          .timer_set = l_timer_set,
                                          .timer_free = l_timer_free,
                                          .defer = l_defer};
static const chronik_loop loop = {.ops = &loop_ops};

static cnk_replica *h_replica(void *arg, uint64_t stream) {
    (void)arg, (void)stream;
    return NULL;
}
static void h_member(void *arg, uint64_t member) { (void)arg, (void)member; }
static size_t sum; /* of all bytes that are handed on, so that a sanitizer sees them read */
static void h_asked(void *arg, const cnk_asked *asked, cnk_reader question) {
    (void)arg;
    CNK_ASSERT(asked->from == 2);
    while (cnk_reader_left(&question) > 0) sum += cnk_read_u8(&question);
}
static void h_led(void *arg, uint64_t stream, cnk_leader leader, const cnk_meta_list *out_of_sync) {
    (void)arg, (void)stream;
    CNK_ASSERT(leader.id == 2 && out_of_sync->count <= CNK_META_REPLICAS_MAX);
}
static void h_silent(void *arg, uint64_t member, bool first) { (void)arg, (void)member, (void)first; }
static void h_met(void *arg, int32_t node) { (void)arg, (void)node; }
static void h_up(void *arg, int32_t node, bool up) { (void)arg, (void)node, (void)up; }
static void h_beat(void *arg, int32_t node, uint64_t version) { (void)arg, (void)node, (void)version; }
static void h_notice(void *arg, int code, const char *text) {
    (void)arg;
    CNK_ASSERT(code != 0 && text[0]);
}
static cnk_founding h_founding(void *arg) {
    (void)arg;
    return (cnk_founding){
        .stage = CNK_FOUND_BEGUN, .number = 1, .cluster_id = {{9}}, .nodes = {2, {{1, {{1}}}, {2, {{2}}}}}};
}
static bool h_knows(void *arg, const cnk_voter *who) {
    (void)arg;
    return who->node == 2 && who->directory.bytes[0] == 2;
}
static bool h_proved(void *arg) {
    (void)arg;
    return true;
}
static void w_entropy(void *self, void *buf, size_t len) {
    (void)self;
    memset(buf, 7, len);
}
static const chronik_io io = {.size = sizeof io, .entropy = w_entropy};
static const char secret[] = "the secret of both";

static void h_says(void *arg, const cnk_stranger *node) {
    (void)arg;
    CNK_ASSERT(node->host[0]);
}
static uint64_t h_synced(void *arg) { return (void)arg, 0; }
static void h_older(void *arg, int32_t who) { (void)arg, (void)who; }
static void on_wake(void *arg) { (void)arg; }

static uint8_t records[CNK_CALLS_COPY_BYTES + 1];
static const struct iovec borrowed = {records, sizeof records};
static size_t unreleased; /* served calls */

static void message_read(cnk_calls_message *m) {
    while (cnk_reader_left(&m->head) > 0) sum += cnk_read_u8(&m->head);
    sum += cnk_crc32c(0, m->payload.iov_base, m->payload.iov_len);
}
static void h_answer(void *arg, cnk_calls_served *call) {
    (void)arg;
    unreleased -= !cnk_calls_answer(call, 0, NULL, &borrowed, call->kind >> 1 & 1);
}
/* Calls of an even kind wait until they are cancelled. */
static void h_serve(void *arg, cnk_calls_served *call, cnk_calls_message *question) {
    CNK_ASSERT(call->from == 2);
    message_read(question);
    unreleased++;
    if (call->kind & 1) h_answer(arg, call);
}
static void h_released(void *arg, cnk_calls_served *call) { (void)arg, (void)call, unreleased--; }

static cnk_cluster *node_new(int32_t id) {
    const cnk_cluster_options o = {.io = &io,
                                   .loop = &loop,
                                   .secrets = {.at = {{secret, sizeof secret - 1}}, .count = 1},
                                   .proofs = true,
                                   .cluster_id = {{9}},
                                   .self = {id, {{(uint8_t)id}}},
                                   .nodes = h_founding(NULL).nodes,
                                   .hooks = {.replica = h_replica,
                                             .unreachable = h_member,
                                             .gone = h_member,
                                             .silent = h_silent,
                                             .back = h_member,
                                             .asked = h_asked,
                                             .led = h_led,
                                             .met = h_met,
                                             .up = h_up,
                                             .beat = h_beat,
                                             .founding = h_founding,
                                             .knows = h_knows,
                                             .names = h_knows,
                                             .proved = h_proved,
                                             .says = h_says,
                                             .synced = h_synced,
                                             .older = h_older,
                                             .notice = h_notice}};
    cnk_cluster *c = NULL;
    CNK_ASSERT(cnk_cluster_new(&o, &c) == 0);
    cnk_calls_offer(c, &(cnk_calls_hooks){h_serve, h_answer, h_released, NULL});
    return c;
}

static void move(cnk_peer_link *from, cnk_peer_link *to) {
    struct iovec iov[4];
    for (int n; (n = cnk_peer_link_send(from, iov, 4)) > 0;)
        for (int i = 0; i < n; i++) {
            void *at;
            size_t room;
            CNK_ASSERT(cnk_peer_link_space(to, &at, &room) && room >= iov[i].iov_len);
            memcpy(at, iov[i].iov_base, iov[i].iov_len);
            cnk_peer_link_added(to, iov[i].iov_len);
            cnk_peer_link_sent(from, iov[i].iov_len);
        }
}

typedef struct pair {
    cnk_peer_link *dialled, *accepted;
} pair;

static pair join(cnk_cluster *from, cnk_cluster *to, int32_t node, cnk_peer_link_class class_) {
    pair p;
    CNK_ASSERT(cnk_peer_link_dialled(from, node, class_, on_wake, NULL, &p.dialled) == 0);
    CNK_ASSERT(cnk_peer_link_accepted(to, on_wake, NULL, &p.accepted) == 0);
    move(p.dialled, p.accepted);
    move(p.accepted, p.dialled);
    move(p.dialled, p.accepted); /* the proofs */
    move(p.accepted, p.dialled);
    move(p.dialled, p.accepted); /* the first beat */
    CNK_ASSERT(cnk_peer_link_known(p.accepted));
    CNK_ASSERT(!cnk_peer_link_over(p.dialled) && !cnk_peer_link_over(p.accepted));
    return p;
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    (void)code;
    CNK_ASSERT(call->id != 0); /* it comes once */
    call->id = 0;
    while (cnk_reader_left(&answer) > 0) sum += cnk_read_u8(&answer);
}

static void on_response(cnk_calls_call *call, int code, cnk_calls_message *answer) {
    CNK_ASSERT(answer ? call->sent : code == CHRONIK_ECLOSED);
    if (answer) message_read(answer);
}

enum { SENT, CANCELLED, HALF_SENT, QUEUED, CALL_STATES };

/* Makes one call in each state. Their ids begin at 1. */
static void calls_begin(cnk_cluster *us, cnk_peer_link *link, cnk_calls_call calls[CALL_STATES]) {
    struct iovec iov;
    for (int i = 0; i < CALL_STATES; i++) {
        calls[i] = (cnk_calls_call){.payload = &borrowed, .payload_count = i >= HALF_SENT, .done = on_response};
        CNK_ASSERT(cnk_calls_send(us, 2, NULL, &calls[i]) == 0);
    }
    CNK_ASSERT(cnk_peer_link_send(link, &iov, 1) == 1);
    cnk_peer_link_sent(link, iov.iov_len);
    cnk_calls_cancel(&calls[CANCELLED]);
}

/* ---- the input ---------------------------------------------------------------------------------------------------- */

static void put_right(uint8_t *p, size_t len) {
    while (len >= CNK_FRAME_HEADER_BYTES) {
        const size_t all = cnk_load_le32(p) % 4096 + CNK_FRAME_HEADER_BYTES, whole = all < len ? all : len;
        const uint32_t most = (uint32_t)(whole - CNK_FRAME_HEADER_BYTES), head = cnk_load_le32(p + 8);
        cnk_store_le32(p, (uint32_t)whole - 4);
        p[5] = 0;
        if (head > most) cnk_store_le32(p + 8, most);
        cnk_store_le32(p + 12, cnk_crc32c(cnk_crc32c(0, p, 12), p + CNK_FRAME_HEADER_BYTES, head > most ? most : head));
        p += whole, len -= whole;
    }
}

/* A waiting node, as one member tells another of it. */
static void check_relayed(cnk_reader r) {
    const uint8_t *from = r.p;
    uint8_t bytes[1024];
    cnk_stranger stranger;
    cnk_writer w;
    if (cnk_stranger_relay_read(&r, &stranger) != 0) return;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_stranger_relay_write(&stranger, &w);
    CNK_ASSERT(w.error == 0 && w.len == (size_t)(r.p - from));
}

static void check_founding(const cnk_frame *f) {
    cnk_found_say say;
    cnk_reader r = f->head;
    uint8_t bytes[1024];
    cnk_writer w;
    check_relayed(r);
    const int rc = cnk_found_read(&r, &say);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_EPROTO);
    if (rc != 0) return;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_found_write(&say, &w);
    const size_t len = (size_t)(r.p - f->head.p); /* earlier releases leave out the end */
    CNK_ASSERT(w.error == 0 && (w.len == len || (w.len > len && say.place == 0 && say.bits == 0)) &&
               memcmp(bytes, f->head.p, len) == 0);
}

/* The same but for the zeros, at `zeros`, that nobody looks at. */
static void check_same(const cnk_writer *w, const uint8_t *p, size_t zeros) {
    CNK_ASSERT(w->error == 0 && memcmp(w->data, p, zeros) == 0);
    CNK_ASSERT(memcmp(w->data + zeros + 2, p + zeros + 2, w->len - zeros - 2) == 0);
}

static void check_messages(const cnk_frame *f) {
    cnk_reader head = f->head, payload = f->payload;
    uint8_t bytes[CNK_FRAME_MESSAGE_BYTES + CNK_FRAME_ROW_BYTES];
    for (uint16_t i = 0; i < f->items; i++) {
        chronik_raft_message m;
        cnk_writer w;
        const uint8_t *p = head.p;
        const uint64_t stream = cnk_frame_message_read(&head, &m);
        if (head.error != 0) return;
        cnk_writer_fixed(&w, bytes, sizeof bytes);
        cnk_frame_message_write(&w, stream, &m);
        CNK_ASSERT(w.len == CNK_FRAME_MESSAGE_BYTES);
        check_same(&w, p, 10);
        for (uint32_t n = 0; n < m.count; n++) {
            cnk_replica_entry e;
            p = head.p;
            if (cnk_frame_row_read(&head, &payload, n, &e) != 0) return;
            const cnk_wal_place place = {.entry = e.entry, .crc = e.payload.crc};
            cnk_writer_fixed(&w, bytes, sizeof bytes);
            cnk_frame_row_write(&w, &place);
            CNK_ASSERT(w.len == CNK_FRAME_ROW_BYTES && e.payload.iov[0].iov_len == e.entry.len);
            check_same(&w, p, 6);
        }
    }
}

static void check_frames(const uint8_t *p, size_t len) {
    cnk_frame f;
    size_t needed;
    while (cnk_frame_read(p, len, &f, &needed) == 0) {
        CNK_ASSERT(f.len <= len && f.len == needed);
        if (f.type == CNK_FRAME_FOUND) check_founding(&f);
        if (f.type == CNK_FRAME_RAFT) check_messages(&f);
        p += f.len, len -= f.len;
    }
}

/* True: it has been welcomed. */
static bool check_answer(cnk_peer_link *link) {
    struct iovec iov[4];
    cnk_frame f;
    size_t needed;
    const int n = cnk_peer_link_send(link, iov, 4);
    if (n == 0) return false;
    CNK_ASSERT(n == 1 && cnk_frame_read(iov[0].iov_base, iov[0].iov_len, &f, &needed) == 0 && f.len == iov[0].iov_len);
    CNK_ASSERT(f.type == CNK_FRAME_WELCOME || f.type == CNK_FRAME_FOUND);
    const bool welcomed = f.type == CNK_FRAME_WELCOME;
    cnk_peer_link_sent(link, f.len);
    return welcomed;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) return 0;
    const int kind = data[0] & 8 ? SERVING + (data[0] >> 1 & 1) : data[0] >> 1 & 3;
    const size_t len = size - 1, step = data[0] >> 4 ? (size_t)1 << (data[0] >> 4) : len;
    uint8_t *input = malloc(len + 1);
    CNK_ASSERT(input != NULL);
    memcpy(input, data + 1, len);
    if (data[0] & 1) put_right(input, len);
    check_frames(input, len);

    cnk_cluster *us = node_new(1), *other = node_new(2);
    const pair out = join(us, other, 2, CNK_PEER_LINK_FAST), in = join(other, us, 1, CNK_PEER_LINK_FAST);
    pair own = in; /* the connection that gets the input */
    if (kind == BULK) own = join(other, us, 1, CNK_PEER_LINK_BULK);
    if (kind == FRESH) CNK_ASSERT(cnk_peer_link_accepted(us, on_wake, NULL, &own.accepted) == 0);
    if (kind == DIALLED)
        CNK_ASSERT(cnk_peer_link_dialled(us, 2, CNK_PEER_LINK_BULK, on_wake, NULL, &own.accepted) == 0);
    if (kind == SERVING) own = join(other, us, 1, CNK_PEER_LINK_CALLS);
    if (kind == CALLING) own = join(us, other, 2, CNK_PEER_LINK_CALLS);
    cnk_peer_link *const link = kind == CALLING ? own.dialled : own.accepted;
    cnk_calls_call calls[CALL_STATES] = {{0}};
    if (kind == CALLING) calls_begin(us, link, calls);
    cnk_cluster_call call = {.done = on_answer};
    cnk_writer question = {.error = 0};
    CNK_ASSERT(cnk_cluster_up(us, 2) && cnk_cluster_ask(us, 2, 1, &question, &call) == 0);
    bool known = kind != FRESH && kind != DIALLED;
    for (size_t at = 0; at < len;) {
        void *to;
        size_t room;
        if (!cnk_peer_link_space(link, &to, &room)) break;
        CNK_ASSERT(known || room <= 64u << 10); /* more is set aside only for those who have said who they are */
        if (room > len - at) room = len - at;
        if (room > step) room = step;
        memcpy(to, input + at, room);
        cnk_peer_link_added(link, room);
        at += room;
        if (kind == FRESH && check_answer(link)) known = true;
    }
    if (link != in.accepted) cnk_peer_link_close(link);
    if (kind == BULK || kind == SERVING) cnk_peer_link_close(own.dialled);
    if (kind == CALLING) cnk_peer_link_close(own.accepted);
    for (int i = 0; i < CALL_STATES; i++) CNK_ASSERT(calls[i].request == NULL);
    CNK_ASSERT(unreleased == 0);
    cnk_peer_link_close(in.accepted), cnk_peer_link_close(in.dialled);
    cnk_peer_link_close(out.accepted), cnk_peer_link_close(out.dialled);
    cnk_cluster_free(us);
    cnk_cluster_free(other);
    CNK_ASSERT(call.id == 0); /* somebody has told the caller */
    free(input);
    return 0;
}
