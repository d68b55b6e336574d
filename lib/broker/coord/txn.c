/* The machine of transactions: an id's state is what its last record says.
 *
 *      EMPTY ──add partitions──► ONGOING ──end, timeout, a new producer──► PREPARE_COMMIT, PREPARE_ABORT
 *        ▲                          ▲                                           │ every partition has its marker
 *        └──── a new producer ──────┴──────────── COMPLETE_COMMIT, COMPLETE_ABORT ◄──┘
 *
 * Invariants
 *  - No marker leaves before the record with the decision is committed (`send`). After that the decision stands: after a crash the markers
 *    are written again, which does no harm (log/transactions.c).
 *  - A transaction that nobody ends is aborted when its time is over, counted from its start, also across restarts.
 *  - Nobody gets an epoch that another producer of the id has had. INT16_MAX is given to nobody: it only fences.
 *  - A producer id from before a recovery commits nothing: its open transaction is aborted, and its calls are refused.
 *
 * Owner: the instance's shard. */
#include "broker/coord/txn.h"

#include <stdio.h>

#include "broker/coord/ids.h"
#include "broker/coord/restored.h"
#include "broker/coord/runtime.h"
#include "broker/coord/txn_topics.h"
#include "platform/base/assert.h"
#include "replication/meta/producer_floor.h"

#define MS UINT64_C(1000000)

enum { ID_SHOWN = 100 };

const char *const cnk_txn_state_names[CNK_TXN_STATES] = {"Empty",        "Ongoing",        "PrepareCommit",
                                                         "PrepareAbort", "CompleteCommit", "CompleteAbort"};

static void on_timer(cnk_coord_timer *timer);
static void on_expiry(cnk_coord_timer *timer);
static void send_markers(cnk_coord_order *order);
static void release_held(cnk_coord_order *order);

static uint64_t now_ns(const cnk_txns *m) { return cnk_coord_now_ns(m->shard); }
static int64_t now_ms(const cnk_txns *m) { return m->shard->loop->ops->wall_ms(m->shard->loop->self); }

cnk_txn *cnk_txns_find(const cnk_txns *m, cnk_text id) { return cnk_map_get_bytes(&m->by_id, id.p, id.len); }

void cnk_coord_shard_restored(cnk_coord_shard *shard, int64_t least_id) { shard->restored_id = least_id; }

/* Only the restored node knows of the restore. It takes a block of ids before others join it. */
bool cnk_txns_predates_recovery(const cnk_txns *m, int64_t producer_id) {
    const cnk_meta_image *image = cnk_coord_image(m->instance);
    const int64_t restored = image->nodes && image->nodes->count > 1 ? 0 : m->shard->restored_id;
    const int64_t next = cnk_meta_producer_next(image->next_producer_id, restored);
    return producer_id >= 0 && producer_id < cnk_meta_producer_floor(next);
}

/* ---- records to state ----------------------------------------------------------------------------------------------- */

static void count_open(const cnk_txn *t, int by) {
    if (cnk_txn_open(t)) cnk_counter_add(&t->txns->shard->txns_open, (uint64_t)by);
}

static void txn_free(cnk_txn *t) {
    count_open(t, -1);
    cnk_coord_timer_clear(t->txns->shard, &t->timer);
    cnk_coord_unmark(t->txns->instance, t->marks);
    while (!cnk_list_empty(&t->held)) { /* their calls are the runtime's business */
        cnk_txn_request *r = CNK_CONTAINER(cnk_list_pop_front(&t->held), cnk_txn_request, held);
        cnk_coord_timer_clear(t->txns->shard, &r->patience);
    }
    cnk_coord_id_count(t->txns->shard, t->holder, t->id_len, -1);
    cnk_list_remove(&t->node);
    cnk_free(t->record);
    cnk_free(t->memory);
    cnk_free(t);
}

static int txn_make(cnk_txns *m, cnk_text id, cnk_txn **ret_txn) {
    cnk_txn *t = cnk_calloc(1, sizeof *t + id.len);
    if (t == NULL) return CHRONIK_ENOMEM;
    t->txns = m;
    t->id_len = (uint16_t)id.len;
    memcpy(t->id, id.p, id.len);
    t->timer = (cnk_coord_timer){.fire = on_timer, .arg = t};
    t->send.run = send_markers;
    t->release.run = release_held;
    cnk_list_init(&t->node);
    cnk_list_init(&t->held);
    cnk_list_init(&t->send.node);
    cnk_list_init(&t->release.node);
    if (cnk_map_put_bytes(&m->by_id, t->id, t->id_len, t) != 0) {
        cnk_free(t);
        return CHRONIK_ENOMEM;
    }
    t->holder = m->creator;
    cnk_coord_id_count(m->shard, t->holder, t->id_len, 1);
    *ret_txn = t;
    return 0;
}

/* The end of a transaction that is open: its timeout, from its start, or a recovery. */
static void timer_set(cnk_txn *t) {
    cnk_txns *m = t->txns;
    if (t->v.state != CNK_TXN_ONGOING) return;
    int64_t left_ms = t->v.start_ms + t->v.timeout_ms - now_ms(m);
    if (left_ms > CNK_TXN_LOOK_MS) left_ms = CNK_TXN_LOOK_MS;
    if (cnk_txns_predates_recovery(m, t->v.producer_id)) left_ms = 0;
    cnk_coord_timer_set(m->shard, &t->timer, now_ns(m) + (left_ms > 0 ? (uint64_t)left_ms * MS : 0));
}

static int apply(void *machine, const cnk_record *record, int64_t producer_id) {
    cnk_txns *m = machine;
    cnk_text id;
    cnk_txn_value v;
    void *memory;
    (void)producer_id;
    if (record->key == NULL || cnk_txn_key_read(record->key, (size_t)record->key_len, &id) != 0)
        return CHRONIK_ECORRUPT;
    cnk_txn *t = cnk_txns_find(m, id);
    if (record->value == NULL) {
        if (t) cnk_map_remove_bytes(&m->by_id, t->id, t->id_len);
        if (t) txn_free(t);
        return 0;
    }
    uint8_t *copy = cnk_memdup(record->value, (size_t)record->value_len);
    if (copy == NULL) return CHRONIK_ENOMEM;
    int rc = cnk_txn_value_read(copy, (size_t)record->value_len, &v, &memory);
    if (rc == 0 && t == NULL) {
        rc = txn_make(m, id, &t);
        if (rc != 0) cnk_free(memory);
    }
    if (rc != 0) {
        cnk_free(copy);
        return rc;
    }
    cnk_free(t->record);
    cnk_free(t->memory);
    t->record = copy;
    t->record_len = (size_t)record->value_len;
    t->memory = memory;
    count_open(t, -1);
    t->v = v;
    count_open(t, 1);
    t->marked = t->orphaned = false;
    cnk_list_remove(&t->node);
    cnk_list_push_back(&m->order, &t->node);
    cnk_coord_timer_clear(m->shard, &t->timer);
    if (m->serving) timer_set(t);
    return 0;
}

int cnk_txn_write(cnk_text id, const cnk_txn_value *v, cnk_coord_out *out) {
    cnk_writer key, value;
    cnk_writer_growing(&key, 0);
    cnk_writer_growing(&value, 0);
    cnk_txn_key_write(&key, id);
    cnk_txn_value_write(&value, v);
    int rc = cnk_coord_out_record(out, &key, &value);
    cnk_writer_free(&key);
    cnk_writer_free(&value);
    return rc;
}

/* Only new records pass here. A record from the log may have any state, since compaction drops those before it. */
void cnk_txn_move(cnk_txn_value *v, cnk_txn_state to) {
    enum { CLOSED = 1 << CNK_TXN_EMPTY | 1 << CNK_TXN_COMPLETE_COMMIT | 1 << CNK_TXN_COMPLETE_ABORT };
    static const unsigned from[CNK_TXN_STATES] = {
        [CNK_TXN_EMPTY] = CLOSED,
        [CNK_TXN_ONGOING] = CLOSED | 1u << CNK_TXN_ONGOING,
        [CNK_TXN_PREPARE_COMMIT] = 1u << CNK_TXN_ONGOING,
        [CNK_TXN_PREPARE_ABORT] = CLOSED | 1u << CNK_TXN_ONGOING, /* KIP-890 allows an abort of nothing */
        [CNK_TXN_COMPLETE_COMMIT] = 1u << CNK_TXN_PREPARE_COMMIT,
        [CNK_TXN_COMPLETE_ABORT] = 1u << CNK_TXN_PREPARE_ABORT,
    };
    CNK_ASSERT(from[to] >> v->state & 1);
    v->state = to;
}

/* ---- how a transaction ends ----------------------------------------------------------------------------------------- */

int cnk_txn_prepare(cnk_txn *t, bool commit, cnk_txn_bump bump, int client_version, int64_t next_id,
                    cnk_coord_out *out) {
    cnk_txn_value v = t->v;
    cnk_txn_move(&v, commit ? CNK_TXN_PREPARE_COMMIT : CNK_TXN_PREPARE_ABORT);
    v.update_ms = out->now_ms;
    if (v.start_ms < 0) v.start_ms = out->now_ms;
    v.client_version = client_version;
    v.next_id = next_id;
    v.floor_unseen = 0;
    if (bump != CNK_TXN_SAME_EPOCH) {
        v.last_epoch = bump == CNK_TXN_FENCE ? -1 : v.epoch;
        if (v.epoch < INT16_MAX) v.epoch++;
    }
    cnk_coord_out_order(out, &t->send);
    return cnk_txn_write(cnk_txn_id(t), &v, out);
}

/* Nobody has called, and so nobody calls again where the step fails. The record's application clears the timer. */
static void again_later(cnk_txn *t, cnk_coord_out *out) {
    cnk_coord_timer_set(t->txns->shard, &t->timer, out->now_ns + CNK_TXN_RETRY_MS * MS);
    out->clean = true;
}

static int step_complete(void *machine, void *arg, cnk_coord_out *out) {
    cnk_txn *t = arg;
    cnk_txn_value v = t->v;
    (void)machine;
    CNK_ASSERT(t->marked);
    again_later(t, out);
    t->committed = v.state == CNK_TXN_PREPARE_COMMIT;
    cnk_txn_move(&v, t->committed ? CNK_TXN_COMPLETE_COMMIT : CNK_TXN_COMPLETE_ABORT);
    v.update_ms = out->now_ms;
    v.partition_count = 0;
    if (v.next_id >= 0) { /* the epochs of the old one are used up */
        v.previous_id = v.producer_id;
        v.producer_id = v.next_id;
        v.next_id = -1;
        v.epoch = 0;
    }
    cnk_coord_out_order(out, &t->release);
    return cnk_txn_write(cnk_txn_id(t), &v, out);
}

/* The producer hears only that it is fenced, so the log has to name the cause. */
static void log_timeout(const cnk_txn *t) {
    const cnk_coord *c = t->txns->instance;
    char text[ID_SHOWN + 200];
    snprintf(text, sizeof text,
             "the transaction of '%.*s' is aborted, since it was open for %d ms. If its producer needs longer, raise "
             "the producer's transaction.timeout.ms",
             t->id_len < ID_SHOWN ? t->id_len : ID_SHOWN, t->id, (int)t->v.timeout_ms);
    c->host.notice(c->host.arg, CHRONIK_ETIMEDOUT, text);
}

static void log_orphan(const cnk_txn *t) {
    const cnk_coord *c = t->txns->instance;
    char text[ID_SHOWN + 100];
    snprintf(text, sizeof text, "the transaction of '%.*s' is aborted, since its producer ended with the node",
             t->id_len < ID_SHOWN ? t->id_len : ID_SHOWN, t->id);
    c->host.notice(c->host.arg, 0, text);
}

/* Readers take the start of an open transaction for the end, so the log has to say why they get no more. */
static void log_open(const cnk_txn *t) {
    cnk_txns *m = t->txns;
    const cnk_coord *c = m->instance;
    const int64_t left_ms = t->v.start_ms + t->v.timeout_ms - now_ms(m);
    char text[ID_SHOWN + 300];
    if (left_ms <= 0 || now_ns(m) < m->quiet_until_ns) return;
    m->quiet_until_ns = now_ns(m) + CNK_TXN_WARN_EVERY_MS * MS;
    snprintf(text, sizeof text,
             "the open transaction of '%.*s' hides all later records of its partitions from readers, SQL and searches. "
             "It times out in %lld s. To end it sooner, commit or abort it, or start a producer with that id",
             t->id_len < ID_SHOWN ? t->id_len : ID_SHOWN, t->id, (long long)(left_ms + 999) / 1000);
    c->host.notice(c->host.arg, CHRONIK_ECONCURRENTTXN, text);
}

bool cnk_txns_settle(cnk_txns *m) {
    bool settled = true;
    CNK_LIST_EACH (node, &m->order) {
        cnk_txn *t = CNK_CONTAINER(node, cnk_txn, node);
        if (t->v.state == CNK_TXN_ONGOING && !t->v.local) log_open(t);
        if (t->v.state == CNK_TXN_ONGOING && t->v.local && !t->orphaned) {
            t->orphaned = true;
            cnk_coord_timer_set(m->shard, &t->timer, now_ns(m));
        }
        if (t->orphaned || cnk_txn_ending(t)) settled = false;
    }
    return settled;
}

static int step_timeout(void *machine, void *arg, cnk_coord_out *out) {
    cnk_txn *t = arg;
    const bool late = !t->orphaned && out->now_ms >= t->v.start_ms + t->v.timeout_ms;
    if (!late && !t->orphaned && !cnk_txns_predates_recovery(machine, t->v.producer_id)) {
        if (out->now_ms - t->v.start_ms >= CNK_TXN_LONG_MS) log_open(t);
        timer_set(t);
        return 0;
    }
    again_later(t, out);
    cnk_counter_add(late ? &t->txns->shard->txns_timed_out : &t->txns->shard->txns_fenced, 1);
    const int rc = cnk_txn_prepare(t, false, CNK_TXN_FENCE, t->v.client_version, -1, out);
    if (rc == 0 && late) log_timeout(t);
    if (rc == 0 && t->orphaned) log_orphan(t);
    return rc;
}

static void marked(void *arg, int code) {
    cnk_txn *t = arg;
    t->marks = NULL;
    t->marked = code == 0;
    cnk_coord_timer_set(t->txns->shard, &t->timer, now_ns(t->txns) + (code ? CNK_TXN_RETRY_MS * MS : 0));
}

bool cnk_txn_bumps(const cnk_txn *t) {
    /* INT16_MAX cannot be raised, and no later transaction has it: a partition must not take its marker for a late one. */
    const bool last = t->v.epoch == INT16_MAX;
    return t->v.client_version >= CNK_TXN_VERSION_2 && !last;
}

static void send_markers(cnk_coord_order *order) {
    cnk_txn *t = CNK_CONTAINER(order, cnk_txn, send);
    const cnk_marker marker = {.producer_id = t->v.producer_id,
                               .producer_epoch = t->v.epoch,
                               .coordinator_epoch = cnk_coord_epoch(t->txns->instance),
                               .commit = t->v.state == CNK_TXN_PREPARE_COMMIT,
                               .bumped = cnk_txn_bumps(t)};
    int rc = CHRONIK_EAGAIN;
    if (cnk_txn_topics_known(t)) {
        t->inherited = false;
        cnk_txn_topics_narrow(t);
        rc = cnk_coord_mark(t->txns->instance, &marker, t->v.partitions, t->v.partition_count, marked, t, &t->marks);
    }
    if (rc != 0) cnk_coord_timer_set(t->txns->shard, &t->timer, now_ns(t->txns) + CNK_TXN_RETRY_MS * MS);
}

static void on_timer(cnk_coord_timer *timer) {
    cnk_txn *t = timer->arg;
    if (t->v.state == CNK_TXN_ONGOING)
        cnk_coord_event(t->txns->instance, timer, step_timeout, t);
    else if (cnk_txn_ending(t) && t->marked)
        cnk_coord_event(t->txns->instance, timer, step_complete, t);
    else if (cnk_txn_ending(t) && t->marks == NULL)
        send_markers(&t->send);
}

/* Each goes on as if it had come now. */
static void release_held(cnk_coord_order *order) {
    cnk_txn *t = CNK_CONTAINER(order, cnk_txn, release);
    void *instance = t->txns->instance;
    cnk_coord_shard *shard = t->txns->shard;
    cnk_counter_add(t->committed ? &shard->txns_committed : &shard->txns_aborted, 1);
    cnk_list
        due; /* each once, also where it is held again. No call of another id is among them, and none takes this one away */
    cnk_list_init(&due);
    while (!cnk_list_empty(&t->held)) {
        cnk_list *node = cnk_list_pop_front(&t->held);
        cnk_coord_timer_clear(t->txns->shard, &CNK_CONTAINER(node, cnk_txn_request, held)->patience);
        cnk_list_push_back(&due, node);
    }
    while (!cnk_list_empty(&due)) {
        cnk_txn_request *r = CNK_CONTAINER(cnk_list_pop_front(&due), cnk_txn_request, held);
        if (!r->head.answered)
            cnk_coord_again(instance, &r->head); /* one before may have cost the instance its state */
    }
}

/* ---- ids that are not used any more --------------------------------------------------------------------------------- */

static int step_expire(void *machine, void *arg, cnk_coord_out *out) {
    cnk_txns *m = machine;
    const cnk_limit_verdict v =
        cnk_coord_judge(m->shard, CNK_LIMIT_TXN_IDS, m->shard->settings.transaction_idle_ms, out->now_ms);
    const int64_t due_ms = cnk_limit_cutoff_ms(v.rule, out->now_ms),
                  allowed_ms = cnk_limit_cutoff_ms(v.limit, v.now_ms);
    size_t looked = 0;
    int rc = 0;
    (void)arg;
    out->clean = true;
    CNK_LIST_EACH (node, &m->order) {
        const cnk_txn *t = CNK_CONTAINER(node, cnk_txn, node);
        const bool is_held = t->v.update_ms > allowed_ms;
        looked += !is_held;
        if (looked > CNK_TXN_EXPIRE_MAX || t->v.update_ms > due_ms || rc != 0) break;
        if (t->v.state == CNK_TXN_ONGOING || cnk_txn_ending(t)) continue;

        cnk_coord_report(m->shard, CNK_LIMIT_TXN_IDS, cnk_txn_id(t), is_held ? &v : NULL);
        if (is_held) continue;

        cnk_writer key;
        cnk_writer_growing(&key, 0);
        cnk_txn_key_write(&key, cnk_txn_id(t));
        rc = cnk_coord_out_record(out, &key, NULL);
        cnk_writer_free(&key);
    }
    const uint64_t wait_ms = looked > CNK_TXN_EXPIRE_MAX ? 1 : (uint64_t)m->shard->settings.transaction_check_ms;
    cnk_coord_timer_set(m->shard, &m->expiry, out->now_ns + wait_ms * MS);
    return rc;
}

static void on_expiry(cnk_coord_timer *timer) {
    cnk_txns *m = timer->arg;
    cnk_coord_event(m->instance, timer, step_expire, NULL);
}

/* ---- the machine ---------------------------------------------------------------------------------------------------- */

static int new_(cnk_coord_shard *shard, void *instance, void **ret_machine) {
    cnk_txns *m = cnk_calloc(1, sizeof *m);
    if (m == NULL) return CHRONIK_ENOMEM;
    m->shard = shard;
    m->instance = instance;
    m->expiry = (cnk_coord_timer){.fire = on_expiry, .arg = m};
    cnk_list_init(&m->order);
    *ret_machine = m;
    return 0;
}

static void free_(void *machine) {
    cnk_txns *m = machine;
    cnk_coord_timer_clear(m->shard, &m->expiry);
    while (!cnk_list_empty(&m->order)) txn_free(CNK_CONTAINER(m->order.next, cnk_txn, node));
    cnk_map_free(&m->by_id);
    cnk_free(m);
}

static int loaded(void *machine, cnk_coord_out *out) {
    cnk_txns *m = machine;
    m->serving = true;
    cnk_coord_timer_set(m->shard, &m->expiry, out->now_ns + (uint64_t)m->shard->settings.transaction_check_ms * MS);
    CNK_LIST_EACH (node, &m->order) {
        cnk_txn *t = CNK_CONTAINER(node, cnk_txn, node);
        timer_set(t);
        t->inherited = cnk_txn_open(t);
        if (cnk_txn_ending(t)) cnk_coord_out_order(out, &t->send);
    }
    return 0;
}

static int save(void *machine, cnk_coord_saver *saver) {
    cnk_txns *m = machine;
    cnk_writer key;
    cnk_writer_growing(&key, 0);
    CNK_LIST_EACH (node, &m->order) {
        const cnk_txn *t = CNK_CONTAINER(node, cnk_txn, node);
        key.len = 0;
        cnk_txn_key_write(&key, cnk_txn_id(t));
        cnk_coord_save(saver, &key, t->record, t->record_len, -1, -1);
        if (saver->out.error) break;
    }
    cnk_writer_free(&key);
    return 0;
}

static int topic_deleted(void *machine, cnk_text name, const cnk_uuid *id, cnk_coord_out *out) {
    (void)machine, (void)name, (void)id, (void)out;
    return 0; /* whoever writes the markers finds it gone */
}

const cnk_coord_machine cnk_txns_machine = {.topic = CNK_COORD_TXN_TOPIC,
                                            .new_ = new_,
                                            .free = free_,
                                            .apply = apply,
                                            .loaded = loaded,
                                            .save = save,
                                            .step = cnk_txn_step,
                                            .cancel = cnk_txn_cancel,
                                            .topic_deleted = topic_deleted};
