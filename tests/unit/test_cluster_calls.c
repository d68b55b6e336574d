/* The link `calls` (E3, E5). Node 1 calls, and node 2 serves. A call's kind is its number in the test. */
#include <stdlib.h>

#include "platform/base/mem.h"
#include "replication/cluster/calls.h"
#include "unit/cluster_node.h"

enum { CALLS = 16, LARGE = 100000 };
#define MIB ((size_t)1 << 20)

typedef struct pair {
    cnk_peer_link *out, *in;
} pair;

static struct world {
    node caller, server;
    pair there, back, link;
    cnk_calls_call calls[CALLS];
    struct iovec pieces[CALLS][3];
    cnk_calls_served *served[CALLS];
    void (*after_done)(void);
    char trace[1024];
} w;
static uint8_t records[9 * MIB]; /* each payload is a prefix of them */
static const cnk_secrets secret = {.at = {{"the secret of both", 18}}, .count = 1};

static void note(const char *event, int number) {
    const size_t len = strlen(w.trace);
    snprintf(w.trace + len, sizeof w.trace - len, "%s%s %d", len ? ", " : "", event, number);
}

#define HAPPENED(events)                                                                                               \
    do {                                                                                                               \
        ck_assert_str_eq(w.trace, events);                                                                             \
        w.trace[0] = 0;                                                                                                \
    } while (0)

/* The head holds the payload's length. */
static void message_check(cnk_calls_message *m) {
    ck_assert_uint_eq(cnk_read_le64(&m->head), m->payload.iov_len);
    ck_assert(m->head.error == 0 && cnk_reader_left(&m->head) == 0);
    ck_assert(memcmp(m->payload.iov_base, records, m->payload.iov_len) == 0);
}

static cnk_writer message_make(int n, uint8_t *bytes, size_t len) {
    static uint8_t buffer[8];
    cnk_writer head;
    cnk_writer_fixed(&head, buffer, sizeof buffer);
    cnk_write_le64(&head, len);
    w.pieces[n][0] = (struct iovec){bytes, len / 3}; /* the second piece stays empty */
    w.pieces[n][2] = (struct iovec){bytes + len / 3, len - len / 3};
    return head;
}

static void h_serve(void *arg, cnk_calls_served *call, cnk_calls_message *question) {
    (void)arg;
    ck_assert_int_eq(call->from, 1);
    message_check(question);
    w.served[call->kind] = call;
    call->user = question->memory; /* kept until the answer */
    question->memory = NULL;
    note("serve", call->kind);
}
static void h_cancelled(void *arg, cnk_calls_served *call) { (void)arg, note("cancelled", call->kind); }
static void h_released(void *arg, cnk_calls_served *call) { (void)arg, note("released", call->kind); }
static void on_dial(void *arg, int32_t id) { (void)arg, note("dial", id); }

static void on_done(cnk_calls_call *call, int code, cnk_calls_message *answer) {
    ck_assert_int_eq(code, answer ? -call->kind : CHRONIK_ECLOSED);
    if (answer) message_check(answer);
    note(answer ? "done" : call->sent ? "lost" : "unsent", call->kind);
    if (w.after_done) w.after_done();
}

static int try_call(int n, uint8_t *bytes, size_t len, uint64_t stream, uint64_t tenant) {
    const cnk_writer head = message_make(n, bytes, len);
    w.calls[n] = (cnk_calls_call){.kind = (uint16_t)n,
                                  .payload = w.pieces[n],
                                  .payload_count = 3,
                                  .stream = stream,
                                  .tenant = tenant,
                                  .done = on_done};
    return cnk_calls_send(w.caller.cluster, 2, &head, &w.calls[n]);
}

static void call_for(int n, size_t len, uint64_t stream, uint64_t tenant) {
    ck_assert_int_eq(try_call(n, records, len, stream, tenant), 0);
}

static void call(int n, size_t len) { call_for(n, len, 1, 0); }

static bool answer(int n, size_t len) {
    const cnk_writer head = message_make(n, records, len);
    cnk_calls_served *served = w.served[n];
    w.served[n] = NULL;
    cnk_free(served->user);
    return cnk_calls_answer(served, -n, &head, w.pieces[n], 3);
}

/* Returns how many bytes it has moved. */
static size_t move(cnk_peer_link *from, cnk_peer_link *to, size_t bytes_max) {
    struct iovec iov;
    void *at;
    size_t moved = 0, len;
    while (moved < bytes_max && cnk_peer_link_send(from, &iov, 1) > 0 && cnk_peer_link_space(to, &at, &len)) {
        if (len > iov.iov_len) len = iov.iov_len;
        if (len > bytes_max - moved) len = bytes_max - moved;
        memcpy(at, iov.iov_base, len);
        cnk_peer_link_sent(from, len);
        cnk_peer_link_added(to, len);
        moved += len;
    }
    return moved;
}

static void flow_by(pair p, size_t step) {
    while (move(p.out, p.in, step) > 0 || move(p.in, p.out, step) > 0) continue;
}

static void flow(void) { flow_by(w.link, SIZE_MAX); }

static pair join(const node *from, const node *to, cnk_peer_link_class class_) {
    pair p;
    ck_assert_int_eq(cnk_peer_link_dialled(from->cluster, to->id, class_, on_wake, NULL, &p.out), 0);
    ck_assert_int_eq(cnk_peer_link_accepted(to->cluster, on_wake, NULL, &p.in), 0);
    flow_by(p, SIZE_MAX);
    return p;
}

static void dial(void) { w.link = join(&w.caller, &w.server, CNK_PEER_LINK_CALLS); }

static void part(pair *p) {
    if (p->out) cnk_peer_link_close(p->out);
    if (p->in) cnk_peer_link_close(p->in);
    *p = (pair){0};
}

/* `step`: the bytes that the link `calls` moves in each direction at each tick. */
static void pass(uint32_t ms, size_t step) {
    for (; ms > 0; ms -= CNK_CLUSTER_BEAT_MS) {
        w.caller.fire(w.caller.fire_arg);
        w.server.fire(w.server.fire_arg);
        flow_by(w.there, SIZE_MAX);
        flow_by(w.back, SIZE_MAX);
        move(w.link.out, w.link.in, step);
        move(w.link.in, w.link.out, step);
    }
}

static void begin(void) {
    w = (struct world){0};
    node_begin(&w.caller, 1, secret, true);
    node_begin(&w.server, 2, secret, true);
    cnk_calls_offer(w.server.cluster, &(cnk_calls_hooks){h_serve, h_cancelled, h_released, NULL});
    cnk_calls_dialler_set(w.caller.cluster, on_dial, NULL);
    w.there = join(&w.caller, &w.server, CNK_PEER_LINK_FAST);
    w.back = join(&w.server, &w.caller, CNK_PEER_LINK_FAST);
    dial();
}

static void end(void) {
    part(&w.link), part(&w.there), part(&w.back);
    for (int n = 0; n < CALLS; n++) {
        ck_assert_ptr_null(w.calls[n].request);
        if (w.served[n]) ck_assert(!answer(n, LARGE));
    }
    cnk_cluster_free(w.caller.cluster);
    cnk_cluster_free(w.server.cluster);
}

/* ---- messages --------------------------------------------------------------------------------------------------- */

/* With 65,500 bytes the frame just fills the receive buffer. */
static const size_t sizes[] = {0, 1, CNK_CALLS_COPY_BYTES, CNK_CALLS_COPY_BYTES + 1, 65499, 65500, 65501, 9 * MIB};

START_TEST(payloads_arrive_whole_in_both_directions) {
    const size_t len = sizes[_i], steps[] = {1 + len / 5000, SIZE_MAX};
    const bool borrowed = len > CNK_CALLS_COPY_BYTES;
    for (size_t i = 0; i < 2; i++) {
        call(1, len);
        flow_by(w.link, steps[i]);
        HAPPENED("serve 1");
        ck_assert(answer(1, len) == borrowed);
        flow_by(w.link, steps[i]);
        HAPPENED(borrowed ? "released 1, done 1" : "done 1");
    }
}
END_TEST

START_TEST(small_frames_share_a_send_and_large_ones_are_not_copied) {
    struct iovec iov[8];
    call(1, 100), call(2, LARGE), call(3, 100), call(4, 0), call(5, 0);
    ck_assert_int_eq(cnk_peer_link_send(w.link.out, iov, 8), 3);
    ck_assert_ptr_eq(iov[1].iov_base, records);
    move(w.link.out, w.link.in, iov[0].iov_len);
    HAPPENED("serve 4, serve 5, serve 1");
    flow();
    HAPPENED("serve 2, serve 3");
    answer(5, LARGE), answer(3, 0), answer(1, 0);
    ck_assert_int_eq(cnk_peer_link_send(w.link.in, iov, 8), 3);
    ck_assert_ptr_eq(iov[1].iov_base, records);
    flow();
    HAPPENED("done 3, done 1, released 5, done 5");
}
END_TEST

static const size_t sent_before_cancel[] = {1, 36, 36 + LARGE / 3, 36 + LARGE - 1, SIZE_MAX};

START_TEST(a_cancel_frees_the_payload_at_once) {
    static uint8_t own[LARGE];
    memcpy(own, records, LARGE);
    ck_assert_int_eq(try_call(1, own, LARGE, 1, 0), 0);
    move(w.link.out, w.link.in, sent_before_cancel[_i]);
    call(2, LARGE), call(3, LARGE);
    cnk_calls_cancel(&w.calls[1]);
    cnk_calls_cancel(&w.calls[2]);
    memset(own, 0, LARGE);
    ck_assert(w.calls[1].sent && !w.calls[2].sent);
    flow();
    HAPPENED("serve 1, cancelled 1, serve 3");
    ck_assert(!answer(1, LARGE));
    answer(3, 0);
    flow();
    HAPPENED("done 3");
}
END_TEST

START_TEST(a_cancel_may_cross_the_answer) {
    call(1, 0);
    flow();
    answer(1, LARGE);
    cnk_calls_cancel(&w.calls[1]);
    flow();
    call(2, 0);
    flow();
    HAPPENED("serve 1, released 1, serve 2");
}
END_TEST

/* ---- limits ----------------------------------------------------------------------------------------------------- */

START_TEST(a_stream_or_a_tenant_gets_half_of_the_window) {
    const uint64_t tenant = (uint64_t)_i;
    call_for(1, 3 * MIB, 1, tenant);
    call_for(2, 2 * MIB, tenant ? 2 : 1, tenant);
    call_for(3, 1, tenant ? 3 : 1, tenant);
    call_for(4, 3 * MIB, 4, 0);
    flow();
    HAPPENED("serve 1, serve 4");
    cnk_calls_cancel(&w.calls[1]);
    flow();
    HAPPENED("cancelled 1");
    answer(1, 0);
    flow();
    HAPPENED("serve 2, serve 3");
}
END_TEST

START_TEST(a_payload_larger_than_the_window_goes_alone) {
    call_for(1, 1, 1, 0), call_for(2, 9 * MIB, 2, 0), call_for(3, 1, 3, 0), call(4, 0);
    flow();
    HAPPENED("serve 4, serve 1");
    answer(1, 0);
    flow();
    HAPPENED("done 1, serve 2");
    answer(2, 0);
    call_for(5, 9 * MIB, 5, 0), call_for(6, 1, 6, 0);
    flow();
    HAPPENED("done 2, serve 3");
    cnk_calls_cancel(&w.calls[5]);
    flow();
    HAPPENED("serve 6");
}
END_TEST

START_TEST(the_last_calls_are_for_coordinators) {
    static cnk_calls_call many[CNK_CALLS_OPEN_MAX + 1];
    size_t open = 0;
    while (cnk_calls_send(w.caller.cluster, 2, NULL, &many[open]) == 0) open++;
    ck_assert_uint_eq(open, 49152);
    for (size_t i = open; i <= CNK_CALLS_OPEN_MAX; i++) many[i].coordinator = true;
    while (cnk_calls_send(w.caller.cluster, 2, NULL, &many[open]) == 0) open++;
    ck_assert_uint_eq(open, 65536);
    ck_assert_int_eq(try_call(1, records, 0, 0, 0), CHRONIK_EAGAIN);
    while (open > 0) cnk_calls_cancel(&many[--open]);
    call(1, 0);
    flow();
    HAPPENED("serve 1");
}
END_TEST

/* ---- the connection --------------------------------------------------------------------------------------------- */

START_TEST(the_first_call_dials) {
    part(&w.link);
    ck_assert(!cnk_calls_wanted(w.caller.cluster, 2));
    call(1, 0), call(2, LARGE);
    ck_assert(cnk_calls_wanted(w.caller.cluster, 2));
    cnk_calls_dial_failed(w.caller.cluster, 2);
    HAPPENED("dial 2, unsent 1, unsent 2");
    call(3, 0);
    pass(CNK_CALLS_DIAL_MS, 0);
    HAPPENED("dial 2, unsent 3");
    call(4, LARGE);
    dial();
    HAPPENED("dial 2, serve 4");
}
END_TEST

START_TEST(a_node_that_is_down_is_not_called) {
    pair refused = join(&w.server, &w.caller, CNK_PEER_LINK_CALLS);
    ck_assert(cnk_peer_link_over(refused.in));
    part(&refused), part(&w.back);
    ck_assert_int_eq(cnk_calls_send(w.server.cluster, 1, NULL, &w.calls[1]), CHRONIK_ECLOSED);
    ck_assert_int_eq(cnk_calls_send(w.server.cluster, 7, NULL, &w.calls[1]), CHRONIK_ECLOSED);
}
END_TEST

START_TEST(a_link_without_a_proof_replaces_nothing) {
    node stranger;
    call(1, 0);
    flow();
    node_begin(&stranger, 1, (cnk_secrets){0}, false);
    pair refused = join(&stranger, &w.server, CNK_PEER_LINK_CALLS);
    ck_assert(cnk_peer_link_over(refused.in) && !cnk_peer_link_over(w.link.in));
    part(&refused);
    cnk_cluster_free(stranger.cluster);
    HAPPENED("serve 1");
}
END_TEST

START_TEST(a_new_link_ends_the_old_one_first) {
    void *at;
    size_t room;
    call(1, 0), call(2, 0), call(3, LARGE), call(4, LARGE), call(5, 9 * MIB);
    move(w.link.out, w.link.in, 1000);
    answer(2, LARGE);
    cnk_peer_link *old = w.link.in;
    cnk_peer_link_close(w.link.out);
    HAPPENED("serve 1, serve 2, lost 1, lost 2, lost 3, unsent 4, unsent 5");
    call(6, 9 * MIB);
    dial();
    HAPPENED("dial 2, cancelled 1, released 2, serve 6");
    ck_assert(!cnk_peer_link_space(old, &at, &room));
    cnk_peer_link_close(old);
    answer(1, 0), answer(6, 0);
    flow();
    HAPPENED("done 6");
}
END_TEST

static void cancel_and_repeat(void) {
    w.after_done = NULL;
    cnk_calls_cancel(&w.calls[2]);
    call(1, LARGE);
}

START_TEST(a_callback_may_cancel_and_send) {
    call(1, LARGE), call(2, LARGE), call(3, LARGE);
    w.after_done = cancel_and_repeat;
    part(&w.link);
    dial();
    HAPPENED("unsent 1, dial 2, unsent 3, serve 1");
}
END_TEST

START_TEST(silence_ends_the_link_but_a_slow_frame_does_not) {
    call(1, LARGE);
    pass(20000, 100);
    pass(2000, 0);
    ck_assert(!cnk_peer_link_over(w.link.out) && !cnk_peer_link_over(w.link.in));
    pass(1500, 0);
    ck_assert(cnk_peer_link_over(w.link.out) && cnk_peer_link_over(w.link.in));
    part(&w.link);
    HAPPENED("lost 1");
    ck_assert(cnk_cluster_up(w.caller.cluster, 2));
}
END_TEST

START_TEST(only_an_idle_link_closes) {
    call(1, 0);
    pass(2 * CNK_CALLS_IDLE_MS, SIZE_MAX);
    answer(1, 0);
    pass(CNK_CALLS_IDLE_MS - 1000, SIZE_MAX);
    HAPPENED("serve 1, done 1");
    ck_assert(!cnk_peer_link_over(w.link.out));
    pass(2000, SIZE_MAX);
    ck_assert(cnk_peer_link_over(w.link.out));
}
END_TEST

START_TEST(a_stop_ends_all_calls) {
    call(1, 0), call(2, 0);
    flow();
    answer(2, LARGE);
    move(w.link.in, w.link.out, 1000);
    cnk_cluster_stop(w.server.cluster);
    cnk_cluster_stop(w.caller.cluster);
    HAPPENED("serve 1, serve 2, cancelled 1, released 2, lost 1, lost 2");
    ck_assert_int_eq(try_call(3, records, 0, 0, 0), CHRONIK_ECLOSED);
}
END_TEST

/* A call is refused or answered, or its link ends. It is never left waiting. */
START_TEST(each_allocation_fails_in_turn) {
    for (long n = 0, used = 1; n <= used; n++) {
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        (void)try_call(1, records, LARGE, 1, 1);
        move(w.link.out, w.link.in, 1000);
        cnk_calls_cancel(&w.calls[1]);
        const int rc = try_call(2, records, LARGE, 2, 2);
        flow();
        if (w.served[2]) answer(2, LARGE);
        flow();
        used = cnk_mem_count() - before;
        cnk_mem_fail_at(-1);
        ck_assert(rc == CHRONIK_ENOMEM || strstr(w.trace, "done 2") || cnk_peer_link_over(w.link.out) ||
                  cnk_peer_link_over(w.link.in));
        end();
        begin();
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("cluster_calls");
    TCase *t = tcase_create("cluster_calls");
    for (size_t i = 0; i < sizeof records; i++) records[i] = (uint8_t)(1 + i % 251);
    tcase_add_checked_fixture(t, begin, end);
    tcase_add_loop_test(t, payloads_arrive_whole_in_both_directions, 0, sizeof sizes / sizeof sizes[0]);
    tcase_add_loop_test(t, a_cancel_frees_the_payload_at_once, 0,
                        sizeof sent_before_cancel / sizeof sent_before_cancel[0]);
    tcase_add_loop_test(t, a_stream_or_a_tenant_gets_half_of_the_window, 0, 2);
    tcase_add_test(t, small_frames_share_a_send_and_large_ones_are_not_copied);
    tcase_add_test(t, a_cancel_may_cross_the_answer);
    tcase_add_test(t, a_payload_larger_than_the_window_goes_alone);
    tcase_add_test(t, the_last_calls_are_for_coordinators);
    tcase_add_test(t, the_first_call_dials);
    tcase_add_test(t, a_node_that_is_down_is_not_called);
    tcase_add_test(t, a_link_without_a_proof_replaces_nothing);
    tcase_add_test(t, a_new_link_ends_the_old_one_first);
    tcase_add_test(t, a_callback_may_cancel_and_send);
    tcase_add_test(t, silence_ends_the_link_but_a_slow_frame_does_not);
    tcase_add_test(t, only_an_idle_link_closes);
    tcase_add_test(t, a_stop_ends_all_calls);
    tcase_add_test(t, each_allocation_fails_in_turn);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
