/* Node 1 or 2 of a cluster without a broker. The test moves its bytes, and fires its timer. */
#ifndef TESTS_CLUSTER_NODE_H
#define TESTS_CLUSTER_NODE_H

#include <check.h>
#include <stdio.h>

#include "replication/cluster/cluster.h"

typedef struct node {
    cnk_cluster *cluster;
    chronik_loop loop;
    void (*fire)(void *arg);
    void *fire_arg;
    uint64_t now_ns;
    int64_t wall_ms;
    int32_t id;
    bool unsure;                    /* it does not know all that is committed: it believes who shows the cluster's id */
    int met, proved, twin, resumed; /* calls */
    char told[1024];
    cnk_asked asked; /* the last question */
} node;

static uint64_t l_now_ns(void *self) { return ((node *)self)->now_ns; }
static int64_t l_wall_ms(void *self) { return ((node *)self)->wall_ms; }
static int l_timer_new(void *self, void (*fire)(void *), void *arg, chronik_timer **ret) {
    node *n = self;
    n->fire = fire;
    n->fire_arg = arg;
    *ret = self;
    return 0;
}
static void l_timer_set(void *self, chronik_timer *timer, uint64_t at_ns) { (void)self, (void)timer, (void)at_ns; }
static void l_timer_free(void *self, chronik_timer *timer) { (void)self, (void)timer; }
static void l_defer(void *self, chronik_post *post) { (void)self, (void)post; }
static const chronik_loop_ops loop_ops = {.size = sizeof loop_ops,
                                          .now_ns = l_now_ns,
                                          .wall_ms = l_wall_ms,
                                          .timer_new = l_timer_new,
                                          .timer_set = l_timer_set,
                                          .timer_free = l_timer_free,
                                          .defer = l_defer};

static uint8_t next_random;
static void w_entropy(void *self, void *buf, size_t len) {
    (void)self;
    memset(buf, ++next_random, len);
}
static const chronik_io io = {.size = sizeof io, .entropy = w_entropy};

static void h_member(void *arg, uint64_t member) { (void)arg, (void)member; }
static void h_silent(void *arg, uint64_t member, bool since_now) { (void)arg, (void)member, (void)since_now; }
static void h_met(void *arg, int32_t other) {
    (void)other;
    ((node *)arg)->met++;
}
static void h_up(void *arg, int32_t other, bool up) { (void)arg, (void)other, (void)up; }
static void h_beat(void *arg, int32_t other, uint64_t version) { (void)arg, (void)other, (void)version; }
static cnk_uuid directory_of(int32_t id) {
    const cnk_uuid key = {{(uint8_t)id}};
    return cnk_directory_of_key(&key);
}
static cnk_founding h_founding(void *arg) {
    (void)arg;
    return (cnk_founding){.stage = CNK_FOUND_BEGUN,
                          .number = 1,
                          .cluster_id = {{9}},
                          .nodes = {2, {{1, directory_of(1)}, {2, directory_of(2)}}}};
}
static bool h_names(void *arg, const cnk_voter *who) {
    const cnk_uuid directory = directory_of(who->node);
    (void)arg;
    return who->node <= 3 && cnk_uuid_equal(&who->directory, &directory); /* 3 has been let in */
}
static bool h_knows(void *arg, const cnk_voter *who) { return ((const node *)arg)->unsure || h_names(arg, who); }
static bool h_proved(void *arg) {
    ((node *)arg)->proved++;
    return true;
}
static void h_says(void *arg, const cnk_stranger *other) { (void)arg, (void)other; }
static void h_notice(void *arg, int code, const char *text) {
    node *n = arg;
    ck_assert_int_eq(code, CHRONIK_EPROTO);
    snprintf(n->told + strlen(n->told), sizeof n->told - strlen(n->told), "%s\n", text);
}
static uint64_t h_synced(void *arg) { return (void)arg, 0; }
static void h_older(void *arg, int32_t who) { (void)arg, (void)who; }
static void h_asked(void *arg, const cnk_asked *asked, cnk_reader question) {
    (void)question;
    ((node *)arg)->asked = *asked;
}
static void h_twin(void *arg, int32_t other) { (void)other, ((node *)arg)->twin++; }
static void h_resumed(void *arg) { ((node *)arg)->resumed++; }
static void on_wake(void *arg) { (void)arg; }

static void node_begin(node *n, int32_t id, cnk_secrets secrets, bool proofs) {
    *n = (node){.loop = {&loop_ops, n}, .now_ns = UINT64_C(100000000000), .id = id};
    const cnk_cluster_options o = {.io = &io,
                                   .loop = &n->loop,
                                   .secrets = secrets,
                                   .proofs = proofs,
                                   .cluster_id = {{9}},
                                   .self = {id, directory_of(id)},
                                   .nodes = h_founding(NULL).nodes,
                                   .hooks = {.unreachable = h_member,
                                             .gone = h_member,
                                             .silent = h_silent,
                                             .back = h_member,
                                             .met = h_met,
                                             .up = h_up,
                                             .beat = h_beat,
                                             .founding = h_founding,
                                             .knows = h_knows,
                                             .names = h_names,
                                             .proved = h_proved,
                                             .says = h_says,
                                             .synced = h_synced,
                                             .older = h_older,
                                             .asked = h_asked,
                                             .notice = h_notice,
                                             .twin = h_twin,
                                             .resumed = h_resumed,
                                             .arg = n}};
    ck_assert_int_eq(cnk_cluster_new(&o, &n->cluster), 0);
}

#endif
