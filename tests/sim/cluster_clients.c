/* The clients of sim_cluster while nodes fail. They make and delete topics, write, delete old records, and ask for what comes last. */
#include "sim/cluster_world.h"

const char *const cluster_topics[] = {
    CUT_TOPIC, "two", [TOPICS] = TXN_TOPIC, CNK_COORD_TXN_TOPIC, [KEYS] = KEYS_TOPIC, [SENDERS] = SENDERS_TOPIC};

static void on_made(cnk_create_topics *op) {
    maker *m = op->arg;
    m->busy = false;
    if (!m->lost && (op->topics[0].error == 0 || op->topics[0].error == CHRONIK_ETOPICEXISTS)) m->there = true;
    m->lost = false;
}

static void run_make(void *arg) {
    maker *m = arg;
    sim *t = the_sim;
    const int i = (int)(m - t->makers);
    /* One topic is compacted all the time. Each record has a key of its own, so nothing of it may go. */
    static const cnk_topic_setting compacted[] = {{{"cleanup.policy", 14}, {"compact", 7}},
                                                  {{"min.cleanable.dirty.ratio", 25}, {"0", 1}}};
    m->topic = (cnk_create_topic){.name = {cluster_topics[i], strlen(cluster_topics[i])},
                                  .partitions = PARTITIONS,
                                  .replication = -1,
                                  .settings = compacted,
                                  .setting_count = i == 1 ? 2 : 0};
    m->op = (cnk_create_topics){.timeout_ms = 1000, .topics = &m->topic, .topic_count = 1, .done = on_made, .arg = m};
    m->busy = cnk_broker_create_topics(shard_of(&t->nodes[m->at]), &m->op) == CNK_PENDING;
}

static void on_churned(churn *c, bool there) {
    c->busy = false;
    c->there = there;
}
static void on_churn_made(cnk_create_topics *op) { on_churned(op->arg, true); }
static void on_churn_dropped(cnk_delete_topics *op) {
    on_churned(op->arg, op->topics[0].error != 0 && op->topics[0].error != CHRONIK_EUNKNOWNTOPIC);
}

static void run_churn(void *arg) {
    churn *c = arg;
    cnk_shard *shard = shard_of(&the_sim->nodes[c->at]);
    const cnk_text name = {CHURN_TOPIC, sizeof CHURN_TOPIC - 1};
    c->made = (cnk_create_topic){.name = name, .partitions = PARTITIONS, .replication = -1};
    c->make =
        (cnk_create_topics){.timeout_ms = 300, .topics = &c->made, .topic_count = 1, .done = on_churn_made, .arg = c};
    c->dropped = (cnk_delete_topic){.name = name};
    c->drop = (cnk_delete_topics){
        .timeout_ms = 300, .topics = &c->dropped, .topic_count = 1, .done = on_churn_dropped, .arg = c};
    c->busy = (c->there ? cnk_broker_delete_topics(shard, &c->drop) : cnk_broker_create_topics(shard, &c->make)) ==
              CNK_PENDING;
}

static void on_produced(cnk_produce *op) {
    lane *l = op->arg;
    sim *t = the_sim;
    const cnk_produce_part *p = &l->part;
    l->busy = false;
    if (l->lost) {
        l->lost = false;
        return;
    }
    if (p->error == 0) {
        if (p->base_offset < l->used_to) violation(t, "offset %lld is given out again", (long long)p->base_offset);
        l->acked[l->sequence++] = p->base_offset;
        cluster_totals.acked++;
    } else if (p->error == CHRONIK_EOUTOFORDER || p->error == CHRONIK_EUNKNOWNPRODUCER) {
        violation(t, "topic %s, partition %d, batch %d at node %d: %s: an acknowledged one is not there",
                  cluster_topics[l->topic], l->partition, l->sequence, l->at + 1, chronik_error_name(p->error));
    } else {
        cluster_totals.repeated++;
        l->at = p->error == CHRONIK_ENOTLEADER && p->route.leader.id > 0 ? p->route.leader.id - 1 : (int)any_node(t);
    }
}

static void make_batch(lane *l) {
    cnk_batch_builder b;
    char value[400];
    const int len =
        snprintf(value, sizeof value, "%s/%d/%d %300d", cluster_topics[l->topic], l->partition, l->sequence, 7);
    const cnk_record_spec r = {.timestamp = 1700000000000 + l->sequence,
                               .key = value,
                               .key_len = (size_t)len - 300,
                               .value = value,
                               .value_len = (size_t)len};
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, lane_producer(l), 0, l->sequence);
    cluster_batch_finish(&b, &r, &l->bytes);
}

static void run_produce(void *arg) {
    lane *l = arg;
    make_batch(l);
    l->part = (cnk_produce_part){
        .route = {.topic = {cluster_topics[l->topic], strlen(cluster_topics[l->topic])}, .partition = l->partition},
        .data = l->bytes.data,
        .len = (uint32_t)l->bytes.len};
    l->op = (cnk_produce){.acks = -1,
                          .timeout_ms = ANSWER_MS,
                          .version = CNK_PRODUCE_VERSION_INTERNAL,
                          .parts = &l->part,
                          .part_count = 1,
                          .done = on_produced,
                          .arg = l};
    l->busy = true;
    const int rc = cnk_broker_produce(shard_of(&the_sim->nodes[l->at]), &l->op);
    if (rc == CNK_DONE) on_produced(&l->op);
    if (rc < 0) l->busy = false;
}

static void on_cut(cnk_delete_records *op) {
    sim *t = op->arg;
    t->cutting.busy = false;
    if (op->parts[0].error == 0 && alive(&t->nodes[t->cutting.at])) t->cutting.lane->cut_acked = t->cutting.batches;
}

static void run_cut(void *arg) {
    sim *t = arg;
    lane *l = t->cutting.lane;
    t->cutting.batches = l->cut = l->cut + (int32_t)below(t, (uint64_t)(l->sequence - l->cut));
    t->cutting.part = (cnk_delete_records_part){
        .route = {.topic = {cluster_topics[0], strlen(cluster_topics[0])}, .partition = l->partition},
        .offset = l->acked[l->cut]};
    t->cutting.op = (cnk_delete_records){.parts = &t->cutting.part, .part_count = 1, .done = on_cut, .arg = t};
    t->cutting.busy = cnk_broker_delete_records(shard_of(&t->nodes[t->cutting.at]), &t->cutting.op) == CNK_PENDING;
}

/* At a node that may have lost the lead without knowing it. */
void cluster_cut(sim *t) {
    lane *l = &t->lanes[below(t, PARTITIONS)];
    node *n = &t->nodes[l->at];
    if (t->cutting.busy || l->sequence <= l->cut || !awake(t, n) || !n->ready) return;
    t->cutting.lane = l;
    t->cutting.at = l->at;
    sim_world_on(n->world, n->home, run_cut, t);
}

static void on_fetched(cnk_fetch *op) { ((reader *)op->arg)->busy = false; }

static void run_fetch(void *arg) {
    reader *r = arg;
    r->op = (cnk_fetch){.max_wait_ms = 100,
                        .min_bytes = 1,
                        .any_replica = r->any_replica,
                        .bytes_max = 1 << 20,
                        .parts = &r->part,
                        .part_count = 1,
                        .done = on_fetched,
                        .arg = r};
    r->busy = cnk_broker_fetch(shard_of(&the_sim->nodes[r->at]), &r->op) == CNK_PENDING;
}

void cluster_ask(sim *t, reader *r, const lane *l, int at, int64_t offset) {
    r->at = at;
    r->lane = l;
    r->part = (cnk_fetch_part){
        .route = {.topic = {cluster_topics[l->topic], strlen(cluster_topics[l->topic])}, .partition = l->partition},
        .leader_epoch = -1,
        .offset = offset,
        .bytes_max = 1 << 20};
    sim_world_on(t->nodes[at].world, t->nodes[at].home, run_fetch, r);
}

/* Nobody says that an acknowledged batch is not there, a node least of all that has stood still while others were elected. */
static void judge(sim *t, reader *r) {
    if (r->busy || r->lane == NULL || !alive(&t->nodes[r->at])) return; /* the dead one's end gives it back */
    if (r->part.error == CHRONIK_EOFFSETRANGE && r->part.offset >= r->lane->acked[r->lane->cut])
        violation(t,
                  "node %d, topic %s, partition %d: offset %lld is out of range, though what is before it was "
                  "acknowledged",
                  r->at + 1, cluster_topics[r->lane->topic], r->lane->partition, (long long)r->part.offset);
    sim_world_on(t->nodes[r->at].world, t->nodes[r->at].home, run_fetch_end, r);
    r->lane = NULL;
}

static void tail(sim *t, reader *r, const lane *l, int at) {
    judge(t, r);
    if (r->lane == NULL && l->sequence > 0 && awake(t, &t->nodes[at]) && t->nodes[at].ready)
        cluster_ask(t, r, l, at, l->acked[l->sequence - 1] + 1);
}

static void on_listed(cnk_list_offsets *op) {
    lister *x = op->arg;
    x->busy = false;
    if (x->part.error == 0 && x->part.offset < x->acked_end && alive(&the_sim->nodes[x->at]))
        violation(the_sim, "node %d says that a partition ends at %lld, before a batch that was acknowledged",
                  x->at + 1, (long long)x->part.offset);
}

static void run_list(void *arg) {
    lister *x = arg;
    x->op = (cnk_list_offsets){.current = true, .parts = &x->part, .part_count = 1, .done = on_listed, .arg = x};
    x->busy = true;
    const int rc = cnk_broker_list_offsets(shard_of(&the_sim->nodes[x->at]), &x->op);
    if (rc == CNK_DONE) on_listed(&x->op);
    if (rc < 0) x->busy = false;
}

static void list_end(sim *t, lane *l, int at) {
    lister *x = &l->lister;
    if (x->busy || l->sequence == 0 || !awake(t, &t->nodes[at]) || !t->nodes[at].ready) return;
    x->at = at;
    x->acked_end = l->acked[l->sequence - 1] + 1;
    x->part = (cnk_list_offsets_part){
        .route = {.topic = {cluster_topics[l->topic], strlen(cluster_topics[l->topic])}, .partition = l->partition},
        .leader_epoch = -1,
        .timestamp = CNK_OFFSET_LATEST};
    sim_world_on(t->nodes[at].world, t->nodes[at].home, run_list, x);
}

void cluster_clients(sim *t) {
    if (t->consumers && t->step % 3 == 0) sim_consumers_step(t->consumers);
    if (t->senders) cluster_senders_step(t);
    if (t->readers) cluster_readers_step(t);
    if (t->racks) cluster_racks_step(t);
    if (t->step < t->quiet_until) return;
    for (int i = 0; i < TOPICS; i++) {
        maker *m = &t->makers[i];
        if (m->busy || m->there || !chance(t, 1, 20)) continue;
        m->at = (int)any_node(t);
        if (awake(t, &t->nodes[m->at]) && t->nodes[m->at].ready)
            sim_world_on(t->nodes[m->at].world, t->nodes[m->at].home, run_make, m);
    }
    if (!t->churn.busy && !t->filling && chance(t, 1, 20)) {
        t->churn.at = (int)any_node(t);
        if (awake(t, &t->nodes[t->churn.at]) && t->nodes[t->churn.at].ready)
            sim_world_on(t->nodes[t->churn.at].world, t->nodes[t->churn.at].home, run_churn, &t->churn);
    }
    for (int i = 0; i < LANES; i++) {
        lane *l = &t->lanes[i];
        if (l->busy || l->sequence + 1 >= BATCHES_MAX || !t->makers[l->topic].there) continue;
        node *n = &t->nodes[l->at];
        if (awake(t, n) && n->ready)
            sim_world_on(n->world, n->home, run_produce, l);
        else if (chance(t, 1, 10))
            l->at = (int)any_node(t);
    }
    if (t->txns && !t->unclean) cluster_txns_step(t);
    if (t->groups && !t->unclean && !t->filling) cluster_groups_step(t);
    if (t->keys && !t->unclean) cluster_keys_step(t);
    if (t->cutting.so && !t->calm && chance(t, 1, 200)) cluster_cut(t);
    tail(t, &t->tail, &t->lanes[below(t, LANES)], (int)any_node(t));
    for (int i = 0; i < LANES; i++) judge(t, &t->woken[i]);
    if (t->step % 5 == 0) list_end(t, &t->lanes[t->step / 5 % LANES], (int)(t->step / 20 % (uint64_t)t->count));
}

void cluster_clients_woken(sim *t, node *n) {
    if (t->consumers) sim_consumers_ask_at(t->consumers, (unsigned)n->index);
    for (int l = 0; l < LANES; l++) tail(t, &t->woken[l], &t->lanes[l], n->index);
    for (int l = 0; l < LANES; l++) list_end(t, &t->lanes[l], n->index);
    if (t->txns) cluster_txns_woken(t, n);
}
