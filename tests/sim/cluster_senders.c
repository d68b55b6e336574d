/* Producers that stay on their node, have many batches under way, and never retry (E9 to E13 of lib/broker/request). Each node
 * has one for each of two partitions. Those of the second partition compare and append. Now and then a producer loses its
 * right to write, and a leader hands over or is cut off. Checked:
 *  - an acknowledged batch is in the log once, at its offset; a refused one never; an open one once at most;
 *  - a producer's batches are in its order, and their records are whole;
 *  - a forwarded batch stays open only after a timeout or a lost right;
 *  - a compared batch is at its expected offset, and a conflict names a committed end that is not out of date;
 *  - when nothing is in the way, every node's batches are acknowledged.
 *
 * With keys (K15), the first partition's batches have an idempotency key and no order. Any node sends them again at any time:
 *  - all acknowledged tries have one offset, and at most one of them is not called a duplicate;
 *  - a batch is in the log once at most, and never if all its tries were refused. */
#include "broker/request/state.h"
#include "sim/cluster_world.h"

enum { SENT_MAX = 40000, WINDOW = 12, COMPARED = 1 /* the partition */, CALM_ACKS = 3, STORM_STEPS = 3000 };
#define FIRST_MS INT64_C(1700000000000)

typedef struct sent {
    enum { OUTCOME_OPEN, OUTCOME_ACKED, OUTCOME_REFUSED } outcome;
    int error, node, partition, life;
    int tries;      /* that were not refused */
    bool first;     /* a try was acknowledged as the first */
    int32_t seen;   /* records in the log */
    int64_t offset; /* acknowledged or expected; -1: any */
} sent;

typedef struct slot {
    struct sender *sender;
    bool busy;
    int32_t number;
    uint64_t begun;
    int64_t acked_end; /* of the partition, when it began */
    cnk_produce op;
    cnk_produce_part part;
    cnk_writer bytes;
} slot;

typedef struct sender {
    int node, partition, life; /* life: counts the node's stops */
    int acks;
    uint64_t denied_until;
    int64_t end;       /* of the partition, as it believes */
    int32_t last_read; /* the number of its last batch in the log; -1: none */
    cnk_asker asker;
    cnk_context context;
    slot slots[WINDOW];
} sender;

typedef struct cluster_senders {
    maker maker;
    bool storm, ended, keyed;
    int32_t count;
    int64_t acked_end[PARTITIONS], committed_end; /* committed: of COMPARED, on any node */
    struct {
        int node;
        uint64_t until;
    } isolated;
    sender senders[NODES * PARTITIONS];
    sent sent[SENT_MAX];
} cluster_senders;

static const cnk_text topic = {SENDERS_TOPIC, sizeof SENDERS_TOPIC - 1};

static int32_t records_of(int32_t number) { return 1 + number % 3; }
static int64_t time_of(int32_t number, int32_t record) { return FIRST_MS + number % 7 * INT64_C(1000) - record; }

static bool has_keys(const sim *t, int partition) { return t->senders->keyed && partition != COMPARED; }

void cluster_senders_new(sim *t, bool keyed) {
    t->senders = calloc(1, sizeof *t->senders);
    t->senders->keyed = keyed;
    for (int i = 0; i < NODES * PARTITIONS; i++) {
        sender *s = &t->senders->senders[i];
        *s = (sender){.node = i / PARTITIONS, .partition = i % PARTITIONS, .last_read = -1};
        for (int k = 0; k < WINDOW; k++) s->slots[k].sender = s;
    }
}

void cluster_senders_free(sim *t) {
    for (int i = 0; t->senders && i < NODES * PARTITIONS * WINDOW; i++)
        cnk_writer_free(&t->senders->senders[i / WINDOW].slots[i % WINDOW].bytes);
    free(t->senders);
}

static bool is_troubled(const sim *t) { return !t->calm || t->senders->storm; }

static int busy_count(const sender *s) {
    int count = 0;
    for (int k = 0; k < WINDOW; k++) count += s->slots[k].busy;
    return count;
}

/* ---- answers ---- */

static void note_commits(sim *t) {
    for (const node *n = t->nodes; n < t->nodes + t->count; n++) {
        const cnk_meta_topic *known = n->broker ? cnk_meta_topic_by_name(shard_of(n)->image, topic.p, topic.len) : NULL;
        const cnk_partition *p = known ? partition_on(n, known->partitions[COMPARED].stream) : NULL;
        if (p == NULL || p->replica == NULL || cnk_replica_is_vacant(p->replica)) continue;
        const int64_t end = cnk_log_high_watermark(cnk_replica_log(p->replica));
        if (end > t->senders->committed_end) t->senders->committed_end = end;
    }
}

static void check_conflict(sim *t, const slot *x) {
    const int64_t end = x->part.end_offset;
    note_commits(t);
    if (end == x->part.expected_end || end < x->acked_end || end > t->senders->committed_end)
        violation(t, "batch %d conflicts with the end %lld; %lld was acknowledged, and %lld is committed", x->number,
                  (long long)end, (long long)x->acked_end, (long long)t->senders->committed_end);
}

static bool has_reason_to_be_open(const slot *x) {
    bool timed_out = false;
    for (int k = 0; k < WINDOW; k++) timed_out |= x->sender->slots[k].op.stop_code != 0;
    const bool forwarded = x->part.route.owner == NULL;
    return !forwarded || timed_out || x->sender->denied_until >= x->begun;
}

static void on_produced(cnk_produce *op) {
    sim *t = the_sim;
    slot *x = op->arg;
    sender *s = x->sender;
    sent *b = &t->senders->sent[x->number];
    x->busy = false;
    if (!alive(&t->nodes[s->node])) return;
    b->error = x->part.error;
    if (b->error == 0) {
        if (b->offset >= 0 && b->offset != x->part.base_offset)
            violation(t, "batch %d is appended at another offset than it expects", x->number);
        const int32_t repeated = x->part.duplicate_count;
        if (repeated == 0 ? b->first : repeated != records_of(x->number))
            violation(t, "batch %d is acknowledged as a duplicate of %d records", x->number, repeated);
        b->first |= repeated == 0;
        b->outcome = OUTCOME_ACKED;
        b->offset = x->part.base_offset;
        const int64_t end = b->offset + records_of(x->number);
        if (end > t->senders->acked_end[s->partition]) t->senders->acked_end[s->partition] = end;
        s->acks++;
        return;
    }
    trace(t, "node %d, batch %d: %s", s->node + 1, x->number, chronik_error_name(b->error));
    if (b->error == CHRONIK_ESTORAGE || (b->error == CHRONIK_ETIMEDOUT && !op->certain)) {
        if (!x->part.may_be_stored && --b->tries == 0) b->outcome = OUTCOME_REFUSED;
        if (!has_reason_to_be_open(x)) violation(t, "batch %d stays open before its time is up", x->number);
        return;
    }
    if (--b->tries == 0) b->outcome = OUTCOME_REFUSED;
    if (b->error == CHRONIK_ECONFLICT) {
        check_conflict(t, x);
        s->end = x->part.end_offset;
    } else if (b->error != CHRONIK_ETOPICAUTH && b->error != CHRONIK_ENOTENOUGHREPLICAS && op->stop_code == 0) {
        violation(t, "batch %d is refused before its time is up: %s", x->number, chronik_error_name(b->error));
    }
}

/* ---- writing ---- */

static void on_made(cnk_create_topics *op) {
    maker *m = op->arg;
    m->busy = false;
    const node *n = &the_sim->nodes[m->at]; /* it also says ETOPICEXISTS of a topic that is still being made */
    m->there = alive(n) && cnk_meta_topic_by_name(shard_of(n)->image, topic.p, topic.len) != NULL;
}

static void run_make(void *arg) {
    maker *m = arg;
    m->topic = (cnk_create_topic){.name = topic, .partitions = PARTITIONS, .replication = -1};
    m->op = (cnk_create_topics){.timeout_ms = 1000, .topics = &m->topic, .topic_count = 1, .done = on_made, .arg = m};
    m->busy = cnk_broker_create_topics(shard_of(&the_sim->nodes[m->at]), &m->op) == CNK_PENDING;
}

/* A record's value is its batch's number and its own. */
static void make_batch(slot *x) {
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    for (int32_t i = 0; i < records_of(x->number); i++) {
        const int32_t value[] = {x->number, i};
        const cnk_record_spec r = {.timestamp = time_of(x->number, i), .value = value, .value_len = sizeof value};
        if (i + 1 == records_of(x->number))
            cluster_batch_finish(&b, &r, &x->bytes);
        else if (cnk_batch_builder_add(&b, &r) != 0)
            abort();
    }
}

/* Returns the number of an earlier batch with a key, mostly a recent one. Returns -1 for a new batch. */
static int32_t choose_retry(sim *t, const sender *s) {
    const int32_t count = t->senders->count;
    if (!has_keys(t, s->partition) || count == 0 || chance(t, 1, 2)) return -1;
    const int32_t number = count - 1 - (int32_t)below(t, (uint64_t)(count < 30 || chance(t, 1, 3) ? count : 30));
    return t->senders->sent[number].partition == s->partition ? number : -1;
}

static void produce(sim *t, slot *x) {
    cluster_senders *all = t->senders;
    sender *s = x->sender;
    const bool compares = s->partition == COMPARED;
    const int32_t retry = choose_retry(t, s);
    x->number = retry >= 0 ? retry : all->count++;
    x->begun = t->step;
    x->acked_end = all->acked_end[s->partition];
    if (s->end < x->acked_end) s->end = x->acked_end;
    sent *b = &all->sent[x->number];
    if (retry < 0)
        *b = (sent){.node = s->node, .partition = s->partition, .life = s->life, .offset = compares ? s->end : -1};
    if (b->tries++ == 0) b->outcome = OUTCOME_OPEN;
    make_batch(x);
    x->part = (cnk_produce_part){.route = {.topic = topic, .partition = s->partition},
                                 .data = x->bytes.data,
                                 .len = (uint32_t)x->bytes.len,
                                 .compares = compares,
                                 .expected_end = s->end};
    s->end += records_of(x->number);
    x->op = (cnk_produce){.context = &s->context,
                          .acks = -1,
                          .version = CNK_PRODUCE_VERSION_INTERNAL,
                          .parts = &x->part,
                          .part_count = 1,
                          .done = on_produced,
                          .arg = x};
    x->op.timeout_ms = chance(t, 1, 10) ? CNK_PRODUCE_TIMEOUT_MIN_MS : 5000;
    x->op.certain = chance(t, 1, 2);
    x->op.joinable = chance(t, 1, 2);
    if (has_keys(t, s->partition)) x->op.key = cnk_hash_u64((uint64_t)x->number + 1);
    const int rc = cnk_broker_produce(shard_of(&t->nodes[s->node]), &x->op);
    if (rc < 0 && x->op.key != 0 && --b->tries == 0) b->outcome = OUTCOME_REFUSED;
    x->busy = rc == CNK_PENDING;
    if (rc == CNK_DONE) on_produced(&x->op);
}

static void run_burst(void *arg) {
    sim *t = the_sim;
    sender *s = arg;
    uint64_t count = 1 + below(t, s->partition == COMPARED || chance(t, 3, 4) ? 2 : WINDOW);
    for (slot *x = s->slots; x < s->slots + WINDOW && count > 0 && t->senders->count < SENT_MAX; x++) {
        if (x->busy) continue;
        produce(t, x);
        count--;
    }
}

/* No ACL names the topic, so the sender may write as long as its node takes it for a super user. */
static void set_rights(sim *t, sender *s) {
    static const cnk_authorizer strict = {.enforced = true, .super_users = ""};
    const cnk_text principal = cnk_text_of("User:sender");
    if (s->context.asker == NULL) {
        cnk_shard_asker_init(&s->asker, &strict, shard_of(&t->nodes[s->node]), principal, cnk_text_of("here"));
        s->context = (cnk_context){.principal = principal, .asker = &s->asker, .anywhere = CNK_ANYWHERE_HOST};
    }
    if (is_troubled(t) && chance(t, 1, 700)) s->denied_until = t->step + below(t, 100);
    s->asker.super = t->step >= s->denied_until;
}

static void run_hand_over(void *arg) { (void)cnk_broker_hand_over(((node *)arg)->broker); }

static void trouble_leader(sim *t) {
    static lane l = {.topic = SENDERS};
    cluster_senders *all = t->senders;
    for (int i = 0; i < t->count && t->step <= all->isolated.until; i++)
        t->cut[all->isolated.node][i] = t->step < all->isolated.until;
    if (t->step <= all->isolated.until || !chance(t, 1, all->storm ? 100 : 400)) return;
    l.partition = (int)below(t, PARTITIONS);
    const int at = cluster_leader_of(t, &l);
    if (at < 0 || !awake(t, &t->nodes[at])) return;
    all->isolated.node = at;
    if (chance(t, 1, 2))
        all->isolated.until = t->step + below(t, 300);
    else
        sim_world_on(t->nodes[at].world, 0, run_hand_over, &t->nodes[at]);
}

static bool serves(const sim *t, const node *n) { return awake(t, n) && n->ready && n->broker->nodes; }

void cluster_senders_step(sim *t) {
    cluster_senders *all = t->senders;
    maker *m = &all->maker;
    note_commits(t);
    if (!m->there && !m->busy && chance(t, 1, 20)) {
        m->at = (int)any_node(t);
        if (serves(t, &t->nodes[m->at])) sim_world_on(t->nodes[m->at].world, t->nodes[m->at].home, run_make, m);
    }
    if (!m->there || all->ended) return;
    if (is_troubled(t)) trouble_leader(t);
    if (all->storm && chance(t, 1, 10)) cluster_calls_break(t, (int)any_node(t));
    for (int i = 0; i < t->count * PARTITIONS; i++) {
        sender *s = &all->senders[i];
        if (!serves(t, &t->nodes[s->node])) continue;
        set_rights(t, s);
        if (is_troubled(t) ? t->step < t->quiet_until && !all->storm : s->acks >= CALM_ACKS) continue;
        if (s->partition == COMPARED ? busy_count(s) == 0 && chance(t, 1, 40) : chance(t, 1, 15))
            sim_world_on(t->nodes[s->node].world, t->nodes[s->node].home, run_burst, s);
    }
}

void cluster_senders_stopped(sim *t, const node *n) {
    note_commits(t);
    for (int p = 0; p < PARTITIONS; p++) {
        sender *s = &t->senders->senders[n->index * PARTITIONS + p];
        if (busy_count(s) > 0) violation(t, "node %d has stopped without answering a batch", n->index + 1);
        s->life++;
        s->context.asker = NULL;
    }
}

/* ---- the end ---- */

static void read_record(sim *t, const cnk_record *r) {
    cluster_senders *all = t->senders;
    int32_t value[2] = {-1, -1};
    if (r->value_len == sizeof value) memcpy(value, r->value, sizeof value);
    const int32_t number = value[0], index = value[1];
    if (number < 0 || number >= all->count || r->timestamp != time_of(number, index)) {
        violation(t, "nobody has sent the record at offset %lld", (long long)r->offset);
        return;
    }
    sent *b = &all->sent[number];
    sender *s = &all->senders[b->node * PARTITIONS + b->partition];
    if (b->offset < 0) b->offset = r->offset;
    if (b->outcome == OUTCOME_REFUSED)
        violation(t, "batch %d is in the log, though it was refused: %s", number, chronik_error_name(b->error));
    if (index != b->seen++ || r->offset != b->offset + index)
        violation(t, "batch %d belongs at offset %lld, and is also at %lld", number, (long long)b->offset,
                  (long long)r->offset);
    if (!has_keys(t, b->partition) && number < s->last_read && all->sent[s->last_read].life == b->life)
        violation(t, "node %d: batch %d is behind batch %d", b->node + 1, number, s->last_read);
    s->last_read = number;
}

void cluster_senders_read(sim *t, const cnk_batch *batch) {
    cnk_records records;
    cnk_record r;
    int rc = cnk_batch_crc_valid(batch) ? cnk_records_open(batch, 0, &records) : CHRONIK_ECORRUPTMESSAGE;
    if (rc == 0) {
        while ((rc = cnk_records_next(&records, &r)) == 1) read_record(t, &r);
        cnk_records_close(&records);
    }
    if (rc != 0) violation(t, "the batch at offset %lld is damaged", (long long)batch->base_offset);
}

static void read_partition(sim *t, int partition) {
    static lane l = {.topic = SENDERS};
    const uint64_t until = t->step + HEALING_STEPS;
    reader *r = &t->reader;
    l.partition = partition;
    for (int64_t offset = 0; offset < t->senders->acked_end[partition] && !t->failed; cluster_step(t)) {
        const int at = cluster_leader_of(t, &l);
        if (t->step > until) violation(t, "the senders' partition %d cannot be read", partition);
        if (at < 0) continue;
        cluster_ask(t, r, &l, at, offset);
        while (r->busy && !t->failed) cluster_step(t);
        if (r->busy) break; /* it ends with its node */
        if (r->part.error == 0) cluster_take_batches(t, r, &offset, NULL);
        sim_world_on(t->nodes[at].world, t->nodes[at].home, run_fetch_end, r);
    }
}

void cluster_senders_end(sim *t) {
    cluster_senders *all = t->senders;
    const uint64_t until = t->step + HEALING_STEPS;
    for (int i = 0; i < t->count * PARTITIONS; i++) all->senders[i].acks = 0;
    for (int i = 0; i < t->count * PARTITIONS; i++) {
        const sender *s = &all->senders[i];
        while (!t->failed && (s->acks < CALM_ACKS || busy_count(s) > 0)) {
            cluster_step(t);
            if (t->step > until) violation(t, "node %d cannot produce to partition %d", s->node + 1, s->partition);
        }
    }
    all->ended = true;
    for (int p = 0; p < PARTITIONS; p++) read_partition(t, p);
    for (int32_t i = 0; i < all->count; i++) {
        const sent *b = &all->sent[i];
        if (b->seen != records_of(i) && (b->seen > 0 || b->outcome == OUTCOME_ACKED))
            violation(t, "batch %d has %d records, and the log has %d of them", i, records_of(i), b->seen);
    }
}

void cluster_senders_storm(sim *t) {
    t->calm = true;
    cluster_until_well(t, -1, "before the storm");
    t->quiet_until = UINT64_MAX; /* of the other clients */
    t->senders->storm = true;
    cluster_steps(t, STORM_STEPS);
    t->senders->storm = false;
    memset(t->cut, 0, sizeof t->cut);
    if (!t->failed) cluster_senders_end(t);
}
