/* See order_model.h. */
#include "sim/order_model.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/admin/op_configs.h"
#include "broker/delivery/queue.h"
#include "sim/bugs.h"

enum { KEYS_MAX = 200, NO_KEY = -1 };

typedef struct job {
    uint32_t id;     /* 0: not known yet */
    bool accepted;   /* a member has sent that */
    bool is_skipped; /* the operator has asked for it */
} job;

typedef struct run { /* of one job by one member, which has sent no answer */
    uint64_t holder; /* 0: none */
    order_moment begun;
} run;

typedef struct key_state {
    int64_t highest; /* of the offsets that were delivered in order */
    uint64_t highest_at;
} key_state;

struct order_model {
    queue_host host;
    cnk_rng rng;
    uint32_t keys, hot_part, keyless_part; /* a part: one job in so many; 0: none */
    bool switches;
    uint64_t tick;
    unsigned period;
    bool is_ordered, may_be_off;
    int64_t unordered_end; /* jobs below it may have been finished in any order */
    struct place_clock {
        int64_t ms, base_ms;
        bool runs;
    } clocks[ORDER_PLACES_MAX];
    job jobs[QUEUE_PARTITIONS][QUEUE_OFFSETS];
    run runs[QUEUE_PARTITIONS][QUEUE_OFFSETS];
    int64_t end;
    key_state states[QUEUE_PARTITIONS][KEYS_MAX];
    struct {
        int place; /* -1: idle */
        bool busy, calm;
        cnk_shard *shard;
        cnk_share_op op;
        cnk_share_part part;
        int64_t stopped[QUEUE_PARTITIONS]; /* an offset of the last list; -1: none */
        uint8_t key[ORDER_KEY_BYTES];
        cnk_alter_configs alter;
        cnk_alter_topic group;
        cnk_topic_setting setting;
    } admin;
};

static bool one_in(order_model *m, uint64_t n) { return cnk_rng_below(&m->rng, n) == 0; }

static void check(order_model *m, bool good, const char *what, int partition, int64_t offset) {
    char text[200];
    if (good) return;

    snprintf(text, sizeof text, "ordered queue %d, offset %lld: %s", partition, (long long)offset, what);
    m->host.wrong(m->host.self, text);
}

order_model *order_model_new(const queue_host *host, uint64_t seed) {
    static const uint32_t keys[] = {1, 3, 20, KEYS_MAX};
    order_model *m = calloc(1, sizeof *m);
    if (m == NULL || host->places > ORDER_PLACES_MAX) abort();

    m->host = *host;
    cnk_rng_seed(&m->rng, seed * 79 + 3);
    m->keys = keys[cnk_rng_below(&m->rng, sizeof keys / sizeof *keys)];
    m->hot_part = one_in(m, 2) ? 2 : 0;
    m->keyless_part = one_in(m, 2) ? 7 : 0;
    m->switches = !host->cluster && one_in(m, 3);
#ifdef CNK_TEST_HOOKS
    cnk_delivery_index_is_small = seed % 4 == 3;
#endif
    m->is_ordered = true;
    m->admin.place = -1;
    order_model_reset(m);
    return m;
}

void order_model_free(order_model *m) { free(m); }

/* ---- keys and time ---------------------------------------------------------------------------------------------- */

static int key_of(const order_model *m, uint32_t id) {
    const uint64_t hash = cnk_hash_u64(id);
    if (m->keyless_part && hash % m->keyless_part == 0) return NO_KEY;
    return m->hot_part && (hash >> 8) % m->hot_part == 0 ? 0 : (int)((hash >> 16) % m->keys);
}

/* Key 0 is the empty one. */
int order_model_key(const order_model *m, uint32_t id, uint8_t ret_key[ORDER_KEY_BYTES]) {
    const int key = key_of(m, id);
    cnk_store_be32(ret_key, (uint32_t)key);
    return key == NO_KEY ? -1 : key == 0 ? 0 : ORDER_KEY_BYTES;
}

/* A place's clock begins anew at each start, which takes no time here. */
static int64_t now_ms(order_model *m, int place) {
    struct place_clock *c = &m->clocks[place];
    const int64_t host_ms = m->host.now_ms(m->host.self, place);
    if (host_ms < 0) return c->ms;

    if (!c->runs) c->base_ms = c->ms - host_ms;
    c->runs = true;
    return c->ms = c->base_ms + host_ms;
}

void order_model_read_clocks(order_model *m) {
    for (int place = 0; place < m->host.places; place++) (void)now_ms(m, place);
}

/* Clocks differ in speed, and the leader may have the fastest one. */
static bool is_within_lock_time(order_model *m, const order_moment *begun) {
    for (int place = 0; place < m->host.places; place++)
        if (now_ms(m, place) >= begun->ms[place] + QUEUE_LOCK_MS) return false;
    return true;
}

static uint64_t doubts(const order_model *m) {
    const cnk_shard *shard = m->host.cluster ? NULL : m->host.shard(m->host.self, 0);
    uint64_t sum = 0;
    for (size_t i = 0; shard && i < shard->broker->shard_count; i++)
        sum += cnk_counter_get(&shard->broker->shards[i].delivery->stats[CNK_QUEUE_DOUBTS]);
    return sum;
}

order_moment order_model_moment(order_model *m) {
    order_moment now = {.tick = ++m->tick, .doubts = doubts(m), .period = m->period, .is_ordered = m->is_ordered};
    for (int place = 0; place < m->host.places; place++) now.ms[place] = now_ms(m, place);
    return now;
}

/* ---- the members ------------------------------------------------------------------------------------------------ */

void order_model_produced(order_model *m, int partition, int64_t offset, uint32_t id) {
    m->jobs[partition][offset].id = id;
    if (offset >= m->end) m->end = offset + 1;
}

static void judge_overlap(order_model *m, int p, int64_t offset, run *other) {
    if (other->holder == 0) return;

    check(m, !is_within_lock_time(m, &other->begun), "another run of its key is under way", p, offset);

    const bool is_counted = !m->host.cluster && other->begun.period == m->period;
    check(m, !is_counted || doubts(m) > other->begun.doubts, "a slow run is overlapped without a doubt", p, offset);
    other->holder = 0;
}

static void judge_order(order_model *m, order_moment begun, bool is_running, int p, int64_t offset, int64_t first) {
    const int key = key_of(m, m->jobs[p][offset].id);
    if (key == NO_KEY) return;

    for (int64_t other = first; other < m->end; other++) {
        const job *j = &m->jobs[p][other];
        if (j->id == 0 || key_of(m, j->id) != key) continue;

        if (other < offset && other >= m->unordered_end)
            check(m, j->accepted || j->is_skipped, "an earlier job of its key is unfinished", p, offset);
        if (is_running) judge_overlap(m, p, offset, &m->runs[p][other]);
    }

    key_state *s = &m->states[p][key];
    check(m, offset >= s->highest || s->highest_at > begun.tick, "it comes after a later job of its key", p, offset);
    if (offset > s->highest) *s = (key_state){offset, ++m->tick};
}

void order_model_delivered(order_model *m, const cnk_share_op *op, order_moment begun, int partition, int64_t offset,
                           int64_t first) {
    if (!begun.is_ordered || begun.period != m->period) return;

    /* A response may arrive after its own lock's end, and after a later run has begun. */
    const bool is_running = is_within_lock_time(m, &begun);
    judge_order(m, begun, is_running, partition, offset, first);
    if (is_running) m->runs[partition][offset] = (run){op->holder, begun};
}

void order_model_acknowledges(order_model *m, uint64_t holder, int partition, const cnk_share_ack *ack) {
    run *r = &m->runs[partition][ack->first];
    m->jobs[partition][ack->first].accepted |= ack->type == CNK_ACK_ACCEPT;
    if (ack->type != CNK_ACK_RENEW && r->holder == holder) r->holder = 0;
}

void order_model_closes(order_model *m, uint64_t holder) {
    for (int p = 0; p < QUEUE_PARTITIONS; p++)
        for (run *r = m->runs[p]; r < m->runs[p] + m->end; r++)
            if (r->holder == holder) r->holder = 0;
}

void order_model_lettered(order_model *m, int partition, int64_t offset) {
    const job *j = &m->jobs[partition][offset];
    check(m, j->is_skipped || key_of(m, j->id) == NO_KEY || m->may_be_off, "a stopped job has a dead letter", partition,
          offset);
}

static void forget_runs(order_model *m) {
    memset(m->runs, 0, sizeof m->runs);
    memset(m->states, 0, sizeof m->states);
    m->period++;
}

/* A letter may be read after the reset, so the skips stay. */
void order_model_reset(order_model *m) {
    forget_runs(m);
    m->unordered_end = 0;
    for (int p = 0; p < QUEUE_PARTITIONS; p++) {
        m->admin.stopped[p] = -1;
        for (job *j = m->jobs[p]; j < m->jobs[p] + QUEUE_OFFSETS; j++) j->accepted = false;
    }
}

/* ---- the index -------------------------------------------------------------------------------------------------- */

static void check_heads(order_model *m, const cnk_share_queue *q, const cnk_order_heads *heads, int64_t *expected) {
    const int p = q->p->number;
    for (const cnk_order_head *head = heads->at; head < heads->at + heads->count; head++) {
        const int key = key_of(m, m->jobs[p][head->offset].id);
        check(m, (key == NO_KEY) == (head->key->kind == CNK_ORDER_KEYLESS), "the index has another key", p,
              head->offset);
        if (key == NO_KEY) continue;

        check(m, expected[key] == head->offset, "the index has another head", p, head->offset);
        expected[key] = -1;
    }
}

static void check_index(order_model *m, const cnk_share_queue *q) {
    const int p = q->p->number;
    int64_t heads[KEYS_MAX], jobs = 0;
    for (int key = 0; key < KEYS_MAX; key++) heads[key] = -1;

    for (int64_t offset = q->order.end - 1; offset >= q->window.start; offset--) {
        if (cnk_delivery_window_is_finished(&q->window, offset)) continue;
        if (m->jobs[p][offset].id == 0) return; /* its producer has got no answer */

        const int key = key_of(m, m->jobs[p][offset].id);
        if (key != NO_KEY) heads[key] = offset;
        jobs++;
    }

    /* A lock from before the order may end behind its key's head. */
    const bool is_counted = m->may_be_off ? jobs <= q->order.jobs : jobs == q->order.jobs;
    check(m, is_counted, "the index has another number of jobs", p, q->order.end);
    check_heads(m, q, &q->order.free, heads);
    check_heads(m, q, &q->order.held, heads);
    for (int key = 0; key < KEYS_MAX; key++) check(m, heads[key] < 0, "the index lacks a head", p, heads[key]);
}

/* ---- the operator ----------------------------------------------------------------------------------------------- */

static void judge_list(order_model *m, const cnk_share_part *part) {
    const int p = part->route.partition;
    m->admin.stopped[p] = -1;

    for (const cnk_share_key *listed = part->keys; listed < part->keys + part->key_count; listed++) {
        const uint32_t id = m->jobs[p][listed->offset].id;
        if (id == 0) continue;

        uint8_t key[ORDER_KEY_BYTES];
        const int len = order_model_key(m, id, key);
        const bool is_right =
            len >= 0 &&
            (listed->key.p == NULL || (listed->key.len == (size_t)len && memcmp(listed->key.p, key, (size_t)len) == 0));
        check(m, is_right, "the list has another key", p, listed->offset);
        if (listed->state == CNK_KEY_STOPPED) m->admin.stopped[p] = listed->offset;
    }
}

static void on_keys(cnk_share_op *op) {
    order_model *m = op->arg;
    m->admin.busy = false;
    if (op->parts->error != 0 || !m->host.alive(m->host.self, m->admin.place)) return;

    if (op->keys.action == CNK_KEYS_LIST) judge_list(m, op->parts);
    if (op->keys.action == CNK_KEYS_RETRY) queue_totals.retried += (uint64_t)op->parts->keys_found;
    if (op->keys.action == CNK_KEYS_SKIP) queue_totals.skipped += (uint64_t)op->parts->keys_found;
}

static cnk_share_keys choose_action(order_model *m, int p) {
    const int64_t offset = m->admin.stopped[p];
    m->admin.stopped[p] = -1;
    if (offset < 0) return (cnk_share_keys){.action = m->admin.calm && one_in(m, 2) ? CNK_KEYS_RETRY : CNK_KEYS_LIST};

    const int len = order_model_key(m, m->jobs[p][offset].id, m->admin.key);
    const cnk_text key = {(const char *)m->admin.key, (size_t)len};
    if (one_in(m, 2)) return (cnk_share_keys){.action = CNK_KEYS_RETRY, .key = key};

    m->jobs[p][offset].is_skipped = true;
    return (cnk_share_keys){CNK_KEYS_SKIP, one_in(m, 2) ? key : (cnk_text){0}, true, offset};
}

static void ask_for_keys(order_model *m) {
    static const cnk_context anywhere = {.anywhere = CNK_ANYWHERE_HOST};
    const int p = (int)cnk_rng_below(&m->rng, QUEUE_PARTITIONS);
    m->admin.part = (cnk_share_part){.route = {.topic = cnk_text_of(QUEUE_TOPIC), .partition = p}};
    m->admin.op = (cnk_share_op){.context = &anywhere,
                                 .group = cnk_text_of(QUEUE_GROUP),
                                 .max_wait_ms = 50,
                                 .keys = choose_action(m, p),
                                 .parts = &m->admin.part,
                                 .part_count = 1,
                                 .done = on_keys,
                                 .arg = m};

    const int rc = cnk_broker_share(m->admin.shard, &m->admin.op);
    m->admin.busy = rc == CNK_PENDING;
    if (rc == CNK_DONE) on_keys(&m->admin.op);
}

static void on_switched(cnk_alter_configs *op) {
    order_model *m = op->arg;
    m->admin.busy = false;
    if (op->topics->error != 0 || !m->host.alive(m->host.self, m->admin.place)) return;
    if (!cnk_text_is(m->admin.setting.value, "key")) return;

    /* A producer without an answer may have added some. */
    m->unordered_end = m->end + 500;
    m->is_ordered = true;
    m->period++;
}

static void switch_order(order_model *m, const char *value) {
    static const uint8_t set = CNK_CHANGE_SET;
    forget_runs(m);
    m->is_ordered = false;
    m->may_be_off = true;

    m->admin.op = (cnk_share_op){0};
    m->admin.setting = (cnk_topic_setting){cnk_text_of("share.order"), cnk_text_of(value)};
    m->admin.group = (cnk_alter_topic){.group = true,
                                       .name = cnk_text_of(QUEUE_GROUP),
                                       .settings = &m->admin.setting,
                                       .changes = &set,
                                       .setting_count = 1};
    m->admin.alter = (cnk_alter_configs){
        .timeout_ms = 1000, .topics = &m->admin.group, .topic_count = 1, .done = on_switched, .arg = m};

    const int rc = cnk_broker_alter_configs(m->admin.shard, &m->admin.alter);
    m->admin.busy = rc == CNK_PENDING;
    if (rc == CNK_DONE) on_switched(&m->admin.alter);
}

static void run_begin(void *arg) {
    order_model *m = arg;
    CNK_LIST_EACH (node, &m->admin.shard->delivery->queues) {
        const cnk_share_queue *q = CNK_CONTAINER(node, cnk_share_queue, node);
        if (q->ready && q->window.rules.ordered) check_index(m, q);
    }

    if (!m->is_ordered && (m->admin.calm || one_in(m, 4)))
        switch_order(m, "key");
    else if (m->switches && !m->admin.calm && one_in(m, 30))
        switch_order(m, "none");
    else
        ask_for_keys(m);
}

static void run_end(void *arg) {
    order_model *m = arg;
    cnk_broker_share_end(&m->admin.op);
    m->admin.place = -1;
}

void order_model_step(order_model *m, bool calm, bool rests) {
    const bool begins = m->admin.place < 0;
    order_model_read_clocks(m);
    if (m->admin.busy || (begins && (rests || !one_in(m, 8)))) return;

    const int place = begins ? (int)cnk_rng_below(&m->rng, (uint64_t)m->host.places) : m->admin.place;
    m->admin.shard = m->host.shard(m->host.self, place);
    if (m->admin.shard == NULL) return;

    m->admin.place = place;
    m->admin.calm = calm;
    m->host.on(m->host.self, place, begins ? run_begin : run_end, m);
}

bool order_model_is_quiet(const order_model *m) { return m->admin.place < 0; }

void order_model_lost(order_model *m, int place) {
    if (m->admin.place == place) {
        check(m, !m->admin.busy, "a broker has stopped without answering the operator", -1, -1);
        run_end(m);
    }
    m->clocks[place].runs = false;
    m->period += !m->host.cluster;
}
