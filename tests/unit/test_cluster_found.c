/* Founding a cluster, in any order of events: nodes start, ask, hear late answers or none, die, get other disks, and have addresses that lead
 * elsewhere.
 *
 * A cluster is in force from the moment when a majority of the places has begun it. As long as one disk that has begun it is in its place, no
 * other one comes into force. */
#include <check.h>

#include "mutations/switches.h"
#include "platform/base/rng.h"
#include "replication/cluster/found.h"

enum { PLACES_MAX = 7, DISKS_MAX = 80, EVENTS = 600, CALM_ROUNDS = 4, SCHEDULES = 400 };

typedef struct disk {
    size_t place;
    cnk_found_say holds;
} disk;

typedef struct node { /* a place, and the process that runs there */
    bool up;
    size_t disk;
    size_t leads_to[PLACES_MAX]; /* its addresses; PLACES_MAX: to a node of another cluster */
    cnk_found_place places[PLACES_MAX];
    bool asked[PLACES_MAX]; /* the answer is under way */
    cnk_found_say answer[PLACES_MAX];
    cnk_found_why why; /* of the last step */
    size_t which;
} node;

static cnk_rng rng;
static size_t count, disk_count;
static disk disks[DISKS_MAX];
static node nodes[PLACES_MAX];
static cnk_found_say stranger;
static bool in_force;
static cnk_uuid cluster; /* the one in force */

static size_t below(size_t bound) { return (size_t)cnk_rng_below(&rng, bound); }
static cnk_uuid fresh_id(void) {
    uint8_t entropy[16];
    cnk_uuid id;
    cnk_rng_fill(&rng, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &id);
    return id;
}
static cnk_found_say *holds(size_t place) { return &disks[nodes[place].disk].holds; }
static bool has_begun(size_t place, const cnk_uuid *id) {
    const cnk_founding *f = &holds(place)->founding;
    return f->stage == CNK_FOUND_BEGUN && cnk_uuid_equal(&f->cluster_id, id);
}
static size_t begun_count(const cnk_uuid *id) {
    size_t n = 0;
    for (size_t i = 0; i < count; i++) n += has_begun(i, id);
    return n;
}

/* What a process has heard ends with it. */
static void restart(size_t place, bool up) {
    node *n = &nodes[place];
    n->up = up;
    for (size_t i = 0; i < count; i++) n->asked[i] = n->places[i].heard = false;
}

static void put_fresh_disk(size_t place) {
    disks[disk_count] = (disk){place, {.directory = fresh_id()}};
    nodes[place].disk = disk_count++;
}

static void begin(uint64_t seed, size_t places) {
    cnk_rng_seed(&rng, seed);
    count = places;
    disk_count = 0;
    in_force = false;
    for (size_t i = 0; i < count; i++) {
        put_fresh_disk(i);
        restart(i, true);
        for (size_t j = 0; j < count; j++) {
            nodes[i].leads_to[j] = j;
            nodes[i].places[j].id = (int32_t)j + 1;
        }
    }
    stranger = (cnk_found_say){
        .directory = fresh_id(),
        .founding = {.stage = CNK_FOUND_BEGUN, .number = 9, .cluster_id = fresh_id(), .nodes = {.count = 1}}};
    stranger.founding.nodes.voter[0] = (cnk_voter){1, stranger.directory};
}

static void ask(size_t from, size_t place) {
    const size_t to = nodes[from].leads_to[place];
    if (to < count && !nodes[to].up) return;
    nodes[from].answer[place] = to < count ? *holds(to) : stranger;
    nodes[from].asked[place] = true;
}

static void hear(size_t at, size_t place) {
    node *n = &nodes[at];
    if (!n->asked[place]) return;
    n->places[place].says = n->answer[place];
    n->places[place].heard = true;
    n->asked[place] = false;
}

static void hear_all(size_t i) {
    for (size_t j = 0; j < count; j++) ask(i, j), hear(i, j);
}

/* What must hold of each change that a node writes down. While a cluster is in force, nobody begins another one. */
static void check_change(size_t place, const cnk_founding *before, const cnk_founding *after) {
    int32_t id;
    bool first = after->stage == CNK_FOUND_BEGUN;
    for (size_t i = 0; i < disk_count; i++)
        first &= disks[i].holds.founding.stage != CNK_FOUND_BEGUN ||
                 !cnk_uuid_equal(&disks[i].holds.founding.cluster_id, &after->cluster_id);
    if (first && in_force) ck_abort_msg("another cluster begins");
    if (before->stage == CNK_FOUND_BEGUN || after->stage < before->stage || after->nodes.count != count ||
        !cnk_founding_has(after, &holds(place)->directory, &id) ||
        (after->stage == CNK_FOUND_AGREED && after->number <= before->number))
        ck_abort_msg("a change that must not be");
}

static void check_clusters(void) {
    for (size_t i = 0; i < count; i++) {
        const cnk_founding *f = &holds(i)->founding;
        if (f->stage != CNK_FOUND_BEGUN || begun_count(&f->cluster_id) <= count / 2) continue;
        if (in_force && !cnk_uuid_equal(&cluster, &f->cluster_id)) ck_abort_msg("two clusters have been in force");
        in_force = true;
        cluster = f->cluster_id;
    }
}

static void step(size_t place, bool dies_before_it_is_written) {
    node *n = &nodes[place];
    cnk_founding next, *now = &holds(place)->founding;
    const cnk_uuid spare = fresh_id();
    if (!n->up) return;
    const bool changes =
        cnk_found_step(&holds(place)->directory, now, n->places, count, &spare, &next, &n->why, &n->which);
    if (!changes || dies_before_it_is_written) return;
    check_change(place, now, &next);
    *now = next;
    check_clusters();
}

/* The place gets a fresh disk, or one that it has had. The last one that has begun the cluster in force stays. */
static void change_disk(size_t place) {
    size_t old = disk_count;
    if (in_force && has_begun(place, &cluster) && begun_count(&cluster) == 1) return;
    for (size_t i = 0; i < count; i++) /* that takes longer than an answer counts */
        for (size_t j = 0; j < count; j++) nodes[i].asked[j] = nodes[i].places[j].heard = false;
    restart(place, true);
    for (size_t d = 0; d < disk_count; d++)
        if (disks[d].place == place && d != nodes[place].disk && below(2) == 0) old = d;
    if (old < disk_count && below(2) == 0)
        nodes[place].disk = old;
    else if (disk_count < DISKS_MAX)
        put_fresh_disk(place);
    check_clusters();
}

static void goes_well(size_t i, size_t j) {
    switch (below(5)) {
    case 0: ask(i, j); break;
    case 1: hear(i, j); break;
    case 2:
        for (size_t k = 0; k < count; k++) ask(i, k);
        break;
    case 3:
        for (size_t k = 0; k < count; k++) hear(i, k);
        break;
    default: step(i, false);
    }
}

static void goes_wrong(size_t i, size_t j) {
    switch (below(8)) {
    case 0: nodes[i].asked[j] = false; break;        /* the answer is lost */
    case 1: nodes[i].places[j].heard = false; break; /* it was long ago */
    case 2: step(i, true), restart(i, below(2) == 0); break;
    case 3: step(i, false), restart(i, below(2) == 0); break; /* written down, and not said */
    case 4: change_disk(i); break;
    case 5: nodes[i].leads_to[j] = below(20) == 0 ? PLACES_MAX : below(count); break;
    case 6:
        for (size_t k = 0; k < count; k++) nodes[i].leads_to[k] = k;
        break;
    default: restart(i, true);
    }
}

/* All are up, and hear each other at once. */
static void calm(int rounds) {
    for (size_t i = 0; i < count; i++) {
        nodes[i].up = true;
        for (size_t j = 0; j < count; j++) nodes[i].leads_to[j] = j, nodes[i].asked[j] = false;
    }
    for (int r = 0; r < rounds; r++)
        for (size_t i = 0; i < count; i++) {
            hear_all(i);
            step(i, false);
        }
}

START_TEST(any_order_of_events) {
    int begun = 0;
    for (uint64_t s = 0; s < SCHEDULES; s++) {
        const uint64_t seed = (uint64_t)_i * SCHEDULES + s;
        begin(seed, 3 + seed % (PLACES_MAX - 2));
        const size_t trouble = 4 * (1 + below(60));
        for (int e = 0; e < EVENTS; e++) {
            const size_t i = below(count), j = below(count);
            if (below(trouble) == 0)
                goes_wrong(i, j);
            else
                goes_well(i, j);
        }
        bool any = false;
        for (size_t i = 0; i < count; i++) any |= holds(i)->founding.stage == CNK_FOUND_BEGUN;
        begun += any;
        calm(CALM_ROUNDS);
        for (size_t i = 0; i < count; i++) {
            const bool has = holds(i)->founding.stage == CNK_FOUND_BEGUN;
            if (any ? !has && nodes[i].why != CNK_FOUND_ELSEWHERE : !has_begun(i, &holds(0)->founding.cluster_id))
                ck_abort_msg("seed %d: node %d is left over", (int)seed, (int)i);
        }
    }
    ck_assert_int_gt(begun, SCHEDULES / 4); /* both kinds come often enough */
    ck_assert_int_lt(begun, SCHEDULES * 9 / 10);
}
END_TEST

/* Until all have agreed to the same, and none has begun it. */
static void agree(void) {
    for (int rounds = 0;; rounds++) {
        bool same = true;
        for (size_t i = 0; i < count; i++)
            same &=
                holds(i)->founding.stage == CNK_FOUND_AGREED && holds(i)->founding.number == holds(0)->founding.number;
        if (same) return;
        ck_assert_int_lt(rounds, 5);
        for (size_t i = 0; i < count; i++) hear_all(i);
        for (size_t i = 0; i < count; i++) step(i, false);
    }
}

/* A cluster that one disk alone has begun does not come back with it, once another one has begun in its place. */
START_TEST(an_old_disk_is_put_back) {
    for (uint64_t seed = 0; seed < 50; seed++) {
        begin(seed, 3);
        agree();
        hear_all(2), step(2, false);
        ck_assert_int_eq(holds(2)->founding.stage, CNK_FOUND_BEGUN);
        const size_t old = nodes[2].disk;
        put_fresh_disk(2);
        restart(2, true);
        agree();
        ck_assert_int_eq(holds(1)->founding.stage, CNK_FOUND_AGREED);
        hear_all(0), step(0, false);
        hear_all(2), step(2, false);
        ck_assert(in_force);
        nodes[2].disk = old;
        restart(1, true), restart(2, true);
        ask(1, 2), hear(1, 2), step(1, false);
        ask(1, 0), hear(1, 0), step(1, false);
        ck_assert(has_begun(1, &cluster));
    }
}
END_TEST

/* What a node is told while it cannot go on. */
START_TEST(reasons_to_wait) {
    begin(1, 4);
    count = 3; /* the list has three of the four */
    hear_all(0);
    nodes[0].places[1].heard = false;
    step(0, false);
    ck_assert_int_eq(nodes[0].why, CNK_FOUND_WAITS);
    ck_assert_uint_eq(nodes[0].which, 1);
    nodes[0].leads_to[2] = 1;
    hear_all(0), step(0, false);
    ck_assert_int_eq(nodes[0].why, CNK_FOUND_TWICE);
    ck_assert_uint_eq(nodes[0].which, 2);
    nodes[0].leads_to[2] = 2, nodes[0].leads_to[0] = 3;
    count = 4;
    ask(0, 0), hear(0, 0);
    count = 3;
    ask(0, 2), hear(0, 2), step(0, false);
    ck_assert_int_eq(nodes[0].why, CNK_FOUND_NOT_LISTED);
    nodes[0].leads_to[0] = PLACES_MAX;
    hear_all(0), step(0, false);
    ck_assert_int_eq(nodes[0].why, CNK_FOUND_ELSEWHERE);
    ck_assert_int_eq(holds(0)->founding.stage, CNK_FOUND_FRESH);
}
END_TEST

/* With --by-majority that mistake is put back, and the test must fail. */
int main(int argc, char **argv) {
    cnk_found_by_majority = argc == 2 && strcmp(argv[1], "--by-majority") == 0;
    Suite *s = suite_create("cluster_found");
    TCase *t = tcase_create("cluster_found");
    tcase_set_timeout(t, 0);
    tcase_add_test(t, reasons_to_wait);
    tcase_add_test(t, an_old_disk_is_put_back);
    tcase_add_loop_test(t, any_order_of_events, 0, 10);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
