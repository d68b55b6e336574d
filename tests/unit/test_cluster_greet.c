/* How two nodes get to know each other: with the same secret, another one, and none. Each case has a line on either
 * side that says what is wrong. And what becomes of answers when a node has started again,
 * of a second process on a copy of its directory, and of a node that has stood still. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "replication/cluster/frame.h"
#include "replication/cluster/level.h"
#include "replication/meta/features.h"
#include "unit/cluster_node.h"

#define OTHER_SECRET                                                                                                   \
    "node 2 refuses this one: they have not the same cluster.secret. To set or change it, see 'The first contact' "    \
    "in chronik-cluster(7)\n"

static const char one[] = "the first secret of all", two[] = "another secret, the 2nd";
static const cnk_secrets none, first = {.at = {{one, sizeof one - 1}}, .count = 1},
                               second = {.at = {{two, sizeof two - 1}}, .count = 1},
                               both = {.at = {{two, sizeof two - 1}, {one, sizeof one - 1}}, .count = 2};

/* Moves what one side has to say. `old`: its greetings lack the incarnation, like those of 0.1.2. */
static size_t move(cnk_peer_link *from, cnk_peer_link *to, bool old) {
    struct iovec iov[8];
    uint8_t bytes[4096];
    size_t len = 0;
    for (int n; !cnk_peer_link_over(from) && (n = cnk_peer_link_send(from, iov, 8)) > 0;)
        for (int i = 0; i < n; i++) {
            ck_assert_uint_lt(len + iov[i].iov_len, sizeof bytes);
            memcpy(bytes + len, iov[i].iov_base, iov[i].iov_len);
            len += iov[i].iov_len;
            cnk_peer_link_sent(from, iov[i].iov_len);
        }
    if (len > 0 && old && (bytes[4] == CNK_FRAME_HELLO || bytes[4] == CNK_FRAME_WELCOME)) {
        cnk_writer w;
        cnk_writer_fixed(&w, bytes, sizeof bytes);
        w.len = len - 8;
        cnk_frame_end(&w, bytes[4], 1, 0);
        len = w.len;
    }
    void *at;
    size_t room;
    if (len == 0 || cnk_peer_link_over(to) || !cnk_peer_link_space(to, &at, &room)) return 0;
    ck_assert_uint_ge(room, len);
    memcpy(at, bytes, len);
    cnk_peer_link_added(to, len);
    return len;
}

typedef struct pair {
    cnk_peer_link *out, *in;
} pair;

static pair join(const node *from, const node *to, bool old_from, bool old_to) {
    pair p;
    ck_assert_int_eq(cnk_peer_link_dialled(from->cluster, to->id, CNK_PEER_LINK_FAST, on_wake, NULL, &p.out), 0);
    ck_assert_int_eq(cnk_peer_link_accepted(to->cluster, on_wake, NULL, &p.in), 0);
    for (size_t moved = 1; moved > 0;) {
        moved = move(p.out, p.in, old_from);
        moved += move(p.in, p.out, old_to);
    }
    return p;
}

static void part(pair p) {
    cnk_peer_link_close(p.out);
    cnk_peer_link_close(p.in);
}

static void node_end(const node *n) { cnk_cluster_free(n->cluster); }

/* ---- tests -------------------------------------------------------------------------------------------------------- */

static const struct {
    const cnk_secrets *from, *to;
    bool wanted_from, wanted_to;
    const char *told_from, *told_to; /* NULL: they get to know each other */
} cases[] = {
    {&first, &first, true, true, NULL, NULL},
    {&none, &none, false, false, NULL, NULL},
    {&first, &both, true, true, NULL, NULL}, /* while it changes */
    {&both, &second, true, true, NULL, NULL},
    {&first, &none, false, false, NULL, NULL}, /* a cluster that gets its first one */
    {&none, &first, false, false, NULL, NULL},
    {&first, &second, true, true, OTHER_SECRET, "node 1 was refused: it has another cluster.secret than this one\n"},
    {&first, &second, false, false, OTHER_SECRET, "node 1 was refused: it has another cluster.secret than this one\n"},
    {&none, &first, false, true,
     "node 2 refuses this one, which has no cluster.secret: give it the one of the others\n",
     "node 1 was refused: it has no cluster.secret\n"},
    {&first, &none, true, false, "node 2 is not spoken to: it has no cluster.secret\n", ""},
};

START_TEST(who_knows_what) {
    node a, b;
    node_begin(&a, 1, *cases[_i].from, cases[_i].wanted_from);
    node_begin(&b, 2, *cases[_i].to, cases[_i].wanted_to);
    const pair p = join(&a, &b, false, false);
    const bool good = cases[_i].told_from == NULL;
    ck_assert_str_eq(a.told, good ? "" : cases[_i].told_from);
    ck_assert_str_eq(b.told, good ? "" : cases[_i].told_to);
    ck_assert_int_eq(a.met, good);
    ck_assert_int_eq(cnk_peer_link_over(p.out), !good);
    if (good) ck_assert(cnk_peer_link_known(p.in) && !cnk_peer_link_over(p.in));
    part(p);
    node_end(&a), node_end(&b);
}
END_TEST

/* The link must get as far as the beat, which shows that the node is outdated. */
START_TEST(a_greeting_without_an_incarnation_is_read) {
    for (int dials = 0; dials < 2; dials++) {
        node a, b;
        node_begin(&a, 1, none, false);
        node_begin(&b, 2, none, false);
        const pair p = join(&a, &b, dials, !dials);
        ck_assert(a.met && cnk_peer_link_known(p.in) && !cnk_peer_link_over(p.in));
        part(p);
        node_end(&a), node_end(&b);
    }
}
END_TEST

/* From the moment on when all have shown that they have the secret, it is wanted of all. */
START_TEST(the_last_node_gets_the_secret) {
    node a, b;
    for (int has = 0; has < 2; has++) {
        node_begin(&a, 1, first, false);
        node_begin(&b, 2, has ? first : none, false);
        const pair there = join(&a, &b, false, false), back = join(&b, &a, false, false);
        a.fire(a.fire_arg), b.fire(b.fire_arg);
        (void)move(there.out, there.in, false), (void)move(back.out, back.in, false); /* beats: they are up */
        a.fire(a.fire_arg), b.fire(b.fire_arg);
        a.fire(a.fire_arg), b.fire(b.fire_arg);
        ck_assert_int_eq(a.proved, has);
        ck_assert_int_eq(b.proved, has);
        part(there), part(back);
        node_end(&a), node_end(&b);
    }
}
END_TEST

/* A node that does not know everything yet believes nobody before the proof, and forgets what he has said. */
START_TEST(nothing_is_believed_before_the_proof) {
    node a, b;
    node_begin(&a, 1, second, true);
    node_begin(&b, 2, first, true);
    b.unsure = true;
    const pair p = join(&a, &b, false, false);
    ck_assert(!cnk_peer_link_known(p.in));
    ck_assert(cnk_peer_link_over(p.in)); /* once it has told why */
    part(p);
    node_end(&a), node_end(&b);
}
END_TEST

/* A proof fits one connection: what was recorded on another one is wrong. */
START_TEST(a_recorded_proof_is_wrong) {
    node a, b;
    struct iovec iov[8];
    uint8_t frames[2][512];
    size_t len[2] = {0, 0};
    cnk_peer_link *out, *in;
    node_begin(&a, 1, first, true);
    node_begin(&b, 2, first, true);
    for (int replays = 0; replays < 2; replays++) {
        ck_assert_int_eq(cnk_peer_link_dialled(a.cluster, 2, CNK_PEER_LINK_FAST, on_wake, NULL, &out), 0);
        ck_assert_int_eq(cnk_peer_link_accepted(b.cluster, on_wake, NULL, &in), 0);
        for (int i = 0; i < 2; i++) {
            void *at;
            size_t room;
            for (int n; !replays && (n = cnk_peer_link_send(out, iov, 8)) > 0;)
                for (int k = 0; k < n; k++) {
                    memcpy(frames[i] + len[i], iov[k].iov_base, iov[k].iov_len);
                    len[i] += iov[k].iov_len;
                    cnk_peer_link_sent(out, iov[k].iov_len);
                }
            ck_assert(cnk_peer_link_space(in, &at, &room));
            memcpy(at, frames[i], len[i]);
            cnk_peer_link_added(in, len[i]);
            (void)move(in, out, false); /* the replayed one does not hear it */
        }
        ck_assert_int_eq(cnk_peer_link_known(in), !replays);
        cnk_peer_link_close(out), cnk_peer_link_close(in);
    }
    ck_assert_ptr_nonnull(strstr(b.told, "another cluster.secret"));
    node_end(&a), node_end(&b);
}
END_TEST

/* What a node answers to one that looks for its cluster. */
static cnk_found_say ask(const node *n, cnk_found_say asks) {
    cnk_peer_link *in;
    cnk_writer w;
    uint8_t bytes[1024];
    struct iovec iov[4];
    void *at;
    size_t room, needed;
    cnk_frame f;
    cnk_found_say answer;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_frame_begin(&w);
    cnk_found_write(&asks, &w);
    cnk_frame_end(&w, CNK_FRAME_FOUND, 1, 0);
    ck_assert_int_eq(cnk_peer_link_accepted(n->cluster, on_wake, NULL, &in), 0);
    ck_assert(cnk_peer_link_space(in, &at, &room));
    memcpy(at, bytes, w.len);
    cnk_peer_link_added(in, w.len);
    ck_assert_int_eq(cnk_peer_link_send(in, iov, 4), 1);
    ck_assert_int_eq(cnk_frame_read(iov[0].iov_base, iov[0].iov_len, &f, &needed), 0);
    ck_assert_int_eq(cnk_found_read(&f.head, &answer), 0);
    cnk_peer_link_close(in);
    return answer;
}

static cnk_found_say question_of(int32_t id, uint8_t key) {
    return (cnk_found_say){.directory = directory_of(id),
                           .founding = {.stage = CNK_FOUND_FRESH},
                           .place = (uint32_t)id + 1,
                           .stranger = {.host = "new"},
                           .bits = CNK_FOUND_ALWAYS,
                           .nonce = {{77}},
                           .key = {{key}}};
}

/* The secret that the founding has drawn is for who has been let in, and shows the key of his directory: others know its id, too. */
START_TEST(who_is_told_the_secret) {
    node n;
    cnk_stranger s;
    cnk_secrets drawn = first;
    drawn.drawn = (cnk_uuid){{55}};
    node_begin(&n, 1, drawn, true);
    for (int32_t id = 2; id < 5; id++)
        for (int key = 0; key < 5; key++) {
            const cnk_found_say answer = ask(&n, question_of(id, (uint8_t)key));
            const bool may = id < 4 && key == id;
            ck_assert_int_eq(cnk_uuid_equal(&answer.founding.secret, &drawn.drawn), may);
            ck_assert_int_eq(cnk_uuid_is_zero(&answer.founding.secret), !may);
            ck_assert(answer.founding.proofs && !(answer.bits & CNK_FOUND_REFUSES));
        }
    ck_assert(cnk_cluster_stranger(n.cluster, 4, &s)); /* waits to be let in */
    node_end(&n);
}
END_TEST

/* Where somebody gives the secret to the nodes, only who has it may wait, and only he is shown that this node has it. */
START_TEST(who_may_wait) {
    static const cnk_secrets *const theirs[] = {&none, &second, &first};
    for (int i = 0; i < 3; i++) {
        node n;
        cnk_stranger s;
        cnk_found_say asks = question_of(4, 4);
        const bool right = i == 2;
        node_begin(&n, 1, first, true);
        cnk_found_prove(&asks, theirs[i], true, &asks.nonce);
        const cnk_found_say answer = ask(&n, asks);
        ck_assert_int_eq(!(answer.bits & CNK_FOUND_REFUSES), right);
        ck_assert_int_eq(cnk_found_proves(&answer, &first, false, &asks.nonce), right);
        ck_assert_int_eq(answer.proofs.count, right);
        ck_assert_int_eq(cnk_cluster_stranger(n.cluster, 4, &s), right);
        ck_assert_int_eq(n.told[0] == 0, right);
        ck_assert(cnk_uuid_is_zero(&answer.founding.secret));
        node_end(&n);
    }
}
END_TEST

/* The other end may be gone, and its reset lost. */
START_TEST(nobody_waits_for_a_greeting_for_ever) {
    node n;
    cnk_peer_link *out;
    node_begin(&n, 1, first, true);
    ck_assert_int_eq(cnk_peer_link_dialled(n.cluster, 2, CNK_PEER_LINK_FAST, on_wake, NULL, &out), 0);
    for (unsigned i = 0; i < CNK_CLUSTER_REDIAL_BEATS; i++) {
        ck_assert(!cnk_peer_link_over(out));
        n.fire(n.fire_arg);
    }
    ck_assert(cnk_peer_link_over(out));
    cnk_peer_link_close(out);
    n.fire(n.fire_arg);
    cnk_cluster_free(n.cluster);
}
END_TEST

static int answer_code;
static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    (void)call, (void)answer;
    answer_code = code;
}

/* A new process of node 1 gets to know node 2, and asks it. */
static void begin_and_ask(node *caller, node *asked, pair ret_pairs[2], cnk_cluster_call *call) {
    node_begin(caller, 1, first, true);
    ret_pairs[0] = join(caller, asked, false, false);
    ret_pairs[1] = join(asked, caller, false, false);
    asked->fire(asked->fire_arg);
    move(ret_pairs[1].out, ret_pairs[1].in, false);
    *call = (cnk_cluster_call){.done = on_answer};
    ck_assert_int_eq(cnk_cluster_ask(caller->cluster, 2, 1, &(cnk_writer){0}, call), 0);
    move(ret_pairs[0].out, ret_pairs[0].in, false);
    answer_code = 1;
}

/* The second time, node 2 sends it all the same. */
START_TEST(an_answer_to_the_process_before_is_not_taken) {
    node caller, asked;
    pair pairs[2];
    cnk_cluster_call call;
    node_begin(&asked, 2, first, true);
    begin_and_ask(&caller, &asked, pairs, &call);
    cnk_asked old = asked.asked;
    for (int i = 0; i < 2; i++) part(pairs[i]);
    node_end(&caller);

    begin_and_ask(&caller, &asked, pairs, &call);
    if (_i == 0)
        old.id = asked.asked.id; /* by chance */
    else
        old.link = asked.asked.link;
    cnk_cluster_answer(asked.cluster, &old, 0, NULL);
    cnk_cluster_answer(asked.cluster, &asked.asked, CHRONIK_ENOTLEADER, NULL);
    move(pairs[1].out, pairs[1].in, false);
    ck_assert_int_eq(answer_code, CHRONIK_ENOTLEADER);
    for (int i = 0; i < 2; i++) part(pairs[i]);
    node_end(&caller);
    node_end(&asked);
}
END_TEST

/* Its place goes to the next node, which must not inherit a connection. */
START_TEST(a_node_that_has_left_is_not_dialled) {
    node a;
    cnk_peer_link *before, *after = NULL;
    node_begin(&a, 1, first, true);
    ck_assert_int_eq(cnk_peer_link_dialled(a.cluster, 2, CNK_PEER_LINK_FAST, on_wake, NULL, &before), 0);
    ck_assert_int_eq(cnk_cluster_node_set(a.cluster, &(cnk_voter){.node = 2}), 0);
    ck_assert(cnk_peer_link_over(before));
    for (int32_t id = 20; id < 60; id++) { /* more ids than there are places */
        ck_assert_int_eq(cnk_peer_link_dialled(a.cluster, 2, CNK_PEER_LINK_FAST, on_wake, NULL, &after),
                         CHRONIK_ENOTFOUND);
        ck_assert_int_eq(cnk_cluster_node_set(a.cluster, &(cnk_voter){id, {{(uint8_t)id}}}), 0);
        ck_assert(cnk_cluster_has(a.cluster, id) && !cnk_cluster_has(a.cluster, 2));
        ck_assert_int_eq(cnk_cluster_node_set(a.cluster, &(cnk_voter){.node = id}), 0);
    }
    ck_assert_ptr_null(after);
    cnk_peer_link_close(before);
    node_end(&a);
}
END_TEST

/* ---- probes ---- */

typedef struct couple {
    node one, two;
    pair there, back;
} couple;

static void exchange(couple *c) {
    move(c->there.out, c->there.in, false);
    move(c->back.out, c->back.in, false);
}

static void couple_begin(couple *c) {
    node_begin(&c->one, 1, first, true);
    node_begin(&c->two, 2, first, true);
    c->there = join(&c->one, &c->two, false, false);
    c->back = join(&c->two, &c->one, false, false);
    c->one.fire(c->one.fire_arg);
    exchange(c);
    ck_assert(cnk_cluster_up(c->one.cluster, 2));
}

static void couple_end(couple *c) {
    part(c->there), part(c->back);
    node_end(&c->one), node_end(&c->two);
}

/* Node 2 gets node 1's calls, and answers the last one. The answer is still on its way. */
static void answer_probe(couple *c) {
    move(c->there.out, c->there.in, false);
    cnk_cluster_answer(c->two.cluster, &c->two.asked, CHRONIK_EUNSUPPORTED, NULL);
}

static bool is_let_in(const node *newcomer, const node *by) {
    const int before = newcomer->met;
    part(join(newcomer, by, false, false));
    return newcomer->met > before;
}

START_TEST(a_twin_ends_once_the_known_process_has_answered) {
    couple c;
    node twin;
    couple_begin(&c);
    node_begin(&twin, 2, first, true);
    ck_assert(!is_let_in(&twin, &c.one) && twin.twin == 0);
    answer_probe(&c);
    exchange(&c);
    ck_assert(!is_let_in(&twin, &c.one) && twin.twin == 1);
    ck_assert_ptr_nonnull(strstr(c.one.told, "two nodes have the id 2"));
    ck_assert(cnk_cluster_up(c.one.cluster, 2) && !cnk_peer_link_over(c.back.in));
    node_end(&twin);
    couple_end(&c);
}
END_TEST

/* The old process's last beat and last answer arrive after the new one has come. */
START_TEST(a_new_process_is_no_twin_of_a_dead_one) {
    couple c;
    node next;
    cnk_cluster_call call = {.done = on_answer};
    couple_begin(&c);
    ck_assert_int_eq(cnk_cluster_ask(c.one.cluster, 2, 1, &(cnk_writer){0}, &call), 0);
    answer_probe(&c);
    c.two.fire(c.two.fire_arg);
    node_begin(&next, 2, first, true);
    ck_assert(!is_let_in(&next, &c.one));
    move(c.back.out, c.back.in, false);
    ck_assert(!is_let_in(&next, &c.one));
    if (_i == 0) { /* the old one is missed */
        c.one.now_ns += CNK_CLUSTER_SILENCE_MS * UINT64_C(1000000);
        c.one.fire(c.one.fire_arg);
    } else { /* the new one answers at the node's address */
        part(c.there);
        c.there = join(&c.one, &next, false, false);
    }
    ck_assert(is_let_in(&next, &c.one) && next.twin == 0);
    couple_end(&c);
    node_end(&next);
}
END_TEST

/* Either clock may show it. Node 2 answers, or refuses a connection, or stays silent. */
START_TEST(a_node_that_has_stood_still_asks_the_others_first) {
    enum { ANSWERS, REFUSES, SILENT, TICKS_MAX = 50 };
    const int other = _i / 2;
    couple c;
    int ticks = 0;
    couple_begin(&c);
    ck_assert(!cnk_cluster_withhold(c.one.cluster));
    for (int freezes = 0; freezes < 2; freezes++) { /* an answer from before the second one does not count */
        c.one.now_ns += _i % 2 ? CNK_CLUSTER_SILENCE_MS * UINT64_C(1000000) : 0;
        c.one.wall_ms += _i % 2 ? 0 : CNK_CLUSTER_SILENCE_MS;
        ck_assert(cnk_cluster_withhold(c.one.cluster));
        c.one.fire(c.one.fire_arg);
        if (freezes == 0) answer_probe(&c);
    }
    move(c.back.out, c.back.in, false);
    c.one.fire(c.one.fire_arg);
    ck_assert(cnk_cluster_withhold(c.one.cluster) && c.one.resumed == 0);
    if (other == ANSWERS) answer_probe(&c);
    if (other == REFUSES) cnk_cluster_refused(c.one.cluster, 2);
    move(c.back.out, c.back.in, false);
    for (; ticks < TICKS_MAX && cnk_cluster_withhold(c.one.cluster); ticks++) c.one.fire(c.one.fire_arg);
    ck_assert_int_eq(ticks, other == SILENT ? 39 : 1);
    ck_assert_int_eq(c.one.resumed, 1);
    couple_end(&c);
}
END_TEST

/* Returns the ticks for which node 1 withholds after the pause, but no more than `ticks_max`. */
static int ticks_in_doubt(couple *c, uint64_t pause_ms, int ticks_max) {
    int ticks = 0;
    c->one.now_ns += pause_ms * 1000000;
    c->one.fire(c->one.fire_arg);
    ck_assert_int_eq(cnk_cluster_awaited(c->one.cluster), 2);
    for (; ticks < ticks_max && cnk_cluster_withhold(c->one.cluster); ticks++) c->one.fire(c->one.fire_arg);
    return ticks;
}

START_TEST(the_wait_for_a_silent_node_ends) {
    couple c;
    couple_begin(&c);
    ck_assert_int_eq(ticks_in_doubt(&c, 2500, 100), 40);
    ck_assert_int_eq(ticks_in_doubt(&c, 2500, 100), 6);

    ck_assert_int_eq(ticks_in_doubt(&c, 20000, 30), 30);
    ck_assert_int_eq(ticks_in_doubt(&c, 20000, 100), 10); /* a similar pause does not extend it */

    ck_assert_int_eq(ticks_in_doubt(&c, 2500, 5), 5);
    ck_assert_int_eq(ticks_in_doubt(&c, 60000, 100), 40); /* a long one does */
    ck_assert_int_eq(cnk_cluster_awaited(c.one.cluster), -1);
    couple_end(&c);
}
END_TEST

START_TEST(a_node_below_the_level_is_ignored) {
    couple c;
    cnk_cluster_call calls[2] = {{.done = on_answer}, {.done = on_answer}};
    couple_begin(&c);
    for (int below = 1; below >= 0; below--) {
        c.one.now_ns += CNK_CLUSTER_SILENCE_MS * UINT64_C(1000000);
        c.one.fire(c.one.fire_arg);
        cnk_cluster_condition_set(c.two.cluster, (cnk_condition){.level = (uint16_t)(CNK_META_BASE_LEVEL - below)});
        c.two.fire(c.two.fire_arg);
        ck_assert_int_eq(cnk_cluster_ask(c.two.cluster, 1, 7, &(cnk_writer){0}, &calls[below]), 0);
        exchange(&c);
        ck_assert_int_eq(cnk_cluster_up(c.one.cluster, 2), !below);
        ck_assert_int_eq(cnk_cluster_is_outdated(c.one.cluster, 2), below);
        ck_assert_int_eq(c.one.asked.kind == 7, !below);
        ck_assert_ptr_nonnull(strstr(c.one.told, "node 2 " CNK_CLUSTER_OUTDATED_TEXT));
    }
    couple_end(&c);
}
END_TEST

int main(void) {
    Suite *s = suite_create("cluster_greet");
    TCase *t = tcase_create("cluster_greet");
    tcase_add_loop_test(t, who_knows_what, 0, sizeof cases / sizeof cases[0]);
    tcase_add_test(t, a_greeting_without_an_incarnation_is_read);
    tcase_add_test(t, the_last_node_gets_the_secret);
    tcase_add_test(t, nothing_is_believed_before_the_proof);
    tcase_add_test(t, a_recorded_proof_is_wrong);
    tcase_add_test(t, who_is_told_the_secret);
    tcase_add_test(t, who_may_wait);
    tcase_add_test(t, a_node_that_has_left_is_not_dialled);
    tcase_add_test(t, nobody_waits_for_a_greeting_for_ever);
    tcase_add_loop_test(t, an_answer_to_the_process_before_is_not_taken, 0, 2);
    tcase_add_test(t, a_twin_ends_once_the_known_process_has_answered);
    tcase_add_loop_test(t, a_new_process_is_no_twin_of_a_dead_one, 0, 2);
    tcase_add_loop_test(t, a_node_that_has_stood_still_asks_the_others_first, 0, 6);
    tcase_add_test(t, the_wait_for_a_silent_node_ends);
    tcase_add_test(t, a_node_below_the_level_is_ignored);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
