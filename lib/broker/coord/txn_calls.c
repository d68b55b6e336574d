/* What producers ask of a coordinator of transactions.
 *
 * A call that comes while the transaction before is being completed is held, for as long as that usually takes: the client's own pause
 * before it asks again costs more. After CNK_TXN_PATIENCE_MS it is told ECONCURRENTTXN.
 *
 * The errors are those of Kafka's TransactionCoordinator.
 *
 * Owner: the instance's shard. */
#include <stdio.h>

#include "broker/coord/ids.h"
#include "broker/coord/runtime.h"
#include "broker/coord/txn.h"
#include "broker/coord/txn_local.h"
#include "broker/coord/txn_topics.h"

static int refuse(cnk_txn_request *call, int error, cnk_coord_out *out) {
    out->clean = true;
    cnk_coord_out_answer(out, &call->head, error);
    return 0;
}

/* ---- waiting -------------------------------------------------------------------------------------------------------- */

static int step_impatient(void *machine, void *arg, cnk_coord_out *out) {
    cnk_txn_request *call = arg;
    (void)machine;
    cnk_list_remove(&call->held);
    return refuse(call, CHRONIK_ECONCURRENTTXN, out);
}

static void on_patience(cnk_coord_timer *timer) {
    cnk_txn_request *call = timer->arg;
    cnk_coord_event(call->head.coord, timer, step_impatient, call);
}

static int hold(cnk_txn *t, cnk_txn_request *call, cnk_coord_out *out) {
    out->clean = true;
    if (call->until_ns == 0) call->until_ns = out->now_ns + CNK_TXN_PATIENCE_MS * UINT64_C(1000000);
    if (call->until_ns <= out->now_ns) return refuse(call, CHRONIK_ECONCURRENTTXN, out);
    call->patience.fire = on_patience;
    call->patience.arg = call;
    cnk_list_push_back(&t->held, &call->held);
    cnk_coord_timer_set(t->txns->shard, &call->patience, call->until_ns);
    return 0;
}

void cnk_txn_cancel(void *machine, cnk_coord_call *head) {
    cnk_txn_request *call = CNK_CONTAINER(head, cnk_txn_request, head);
    cnk_list_remove(&call->held);
    cnk_coord_timer_clear(((cnk_txns *)machine)->shard, &call->patience);
}

/* ---- InitProducerId ------------------------------------------------------------------------------------------------- */

static int answer_id(cnk_txn_request *call, int64_t producer_id, int16_t epoch, cnk_coord_out *out) {
    call->ret_producer_id = producer_id;
    call->ret_producer_epoch = epoch;
    cnk_coord_out_answer(out, &call->head, 0);
    return 0;
}

static int ask_for_id(cnk_txn_request *call, cnk_coord_out *out) {
    call->ret_needs_id = true;
    return refuse(call, 0, out);
}

/* The producer goes on with a new id, because the epochs of the old one are used up, or a recovery has fenced it. */
static void rotate(cnk_txn_value *v, int64_t id) {
    v->previous_id = v->producer_id;
    v->producer_id = id;
    v->epoch = 0;
}

/* The call names the previous producer id, and the new one is still in its first epoch. */
static bool is_rotated(const cnk_txn_value *v, const cnk_txn_request *call) {
    return call->producer_id == v->previous_id && call->producer_epoch >= CNK_TXN_EPOCH_LAST && v->epoch == 0;
}

/* The epoch is one that only fences, so no producer may go on with it. */
static bool is_used_up(const cnk_txn_value *v) { return v->epoch > CNK_TXN_EPOCH_LAST; }

/* Is the producer that asks the one that had the id last, or nobody yet? */
static int check_producer(const cnk_txn *t, const cnk_txn_request *call) {
    const cnk_txn_value *v = &t->v;
    if (call->producer_id < 0) return 0;
    const bool known = call->producer_id == v->producer_id || is_rotated(v, call);
    return known && (call->producer_epoch == v->epoch || call->producer_epoch == v->last_epoch)
               ? 0
               : CHRONIK_EPRODUCERFENCED;
}

static int init_new(cnk_txns *m, cnk_txn_request *call, cnk_coord_out *out) {
    if (call->spare_id < 0) return ask_for_id(call, out);
    if (m->by_id.count >= CNK_TXNS_MAX) return refuse(call, CHRONIK_ECOORDINATORUNAVAILABLE, out);
    if (cnk_coord_id_exceeds(m->shard, &call->head)) return refuse(call, CHRONIK_EPOLICY, out);

    m->creator = call->head.holder;
    const cnk_txn_value v = {.producer_id = call->spare_id,
                             .epoch = CNK_COORD_FIRST_EPOCH,
                             .previous_id = -1,
                             .next_id = -1,
                             .last_epoch = -1,
                             .timeout_ms = call->timeout_ms,
                             .local = call->client_version == CNK_TXN_INIT_LOCAL,
                             .update_ms = out->now_ms,
                             .start_ms = -1};
    (void)answer_id(call, v.producer_id, v.epoch, out);
    return cnk_txn_write(call->head.key, &v, out);
}

static int init(cnk_txns *m, cnk_txn_request *call, cnk_coord_out *out) {
    cnk_txn *t = cnk_txns_find(m, call->head.key);
    if (call->timeout_ms <= 0 || call->timeout_ms > m->shard->settings.transaction_max_ms)
        return refuse(call, CHRONIK_ETXNTIMEOUT, out);
    if (cnk_txns_predates_recovery(m, call->spare_id)) return refuse(call, CHRONIK_ECOORDINATORUNAVAILABLE, out);
    if (t == NULL) return init_new(m, call, out);
    if (cnk_txn_ending(t)) return hold(t, call, out);
    int rc = check_producer(t, call);
    if (rc != 0) return refuse(call, rc, out);
    if (t->v.state ==
        CNK_TXN_ONGOING) { /* the producer before has lost the id; this one asks again when all is undone */
        const bool own = call->producer_id >= 0;
        rc = hold(t, call, out);
        if (rc != 0) return rc;
        if (!own) cnk_counter_add(&m->shard->txns_fenced, 1);
        return cnk_txn_prepare(t, false, own ? CNK_TXN_NEXT_EPOCH : CNK_TXN_FENCE, t->v.client_version, -1, out);
    }
    cnk_txn_value v = t->v;
    const bool repeated = call->producer_id >= 0 && call->producer_epoch != v.epoch;
    if (cnk_txns_predates_recovery(m, v.producer_id) || (repeated ? is_used_up(&v) : v.epoch >= CNK_TXN_EPOCH_LAST)) {
        if (call->spare_id < 0) return ask_for_id(call, out);
        v.last_epoch = call->producer_id >= 0 ? call->producer_epoch : -1;
        rotate(&v, call->spare_id);
    } else if (!repeated) {
        v.last_epoch = call->producer_id >= 0 ? v.epoch : -1;
        v.epoch++;
    }
    cnk_txn_move(&v, CNK_TXN_EMPTY);
    v.timeout_ms = call->timeout_ms;
    v.local = call->client_version == CNK_TXN_INIT_LOCAL;
    v.update_ms = out->now_ms;
    v.start_ms = -1;
    v.partition_count = 0;
    out->clean = true;
    (void)answer_id(call, v.producer_id, v.epoch, out);
    return cnk_txn_write(call->head.key, &v, out);
}

/* ---- AddPartitionsToTxn --------------------------------------------------------------------------------------------- */

/* Who speaks: an error of the whole. */
static int check_epoch(const cnk_txn *t, const cnk_txn_request *call) {
    if (t == NULL || t->v.producer_id != call->producer_id) return CHRONIK_EPRODUCERMAPPING;
    return t->v.epoch == call->producer_epoch ? 0 : CHRONIK_EPRODUCERFENCED;
}

/* The partition's shard and this one may disagree for a moment about the topic that has the name. */
static int check_claim(const cnk_txn *t, const cnk_txn_request *call) {
    const int rc = check_epoch(t, call);
    return rc == 0 && !cnk_txn_topics_admit(t, call) ? CHRONIK_ECOORDINATORLOADING : rc;
}

static int verify(cnk_txns *m, cnk_txn_request *call, cnk_coord_out *out) {
    cnk_txn *t = cnk_txns_find(m, call->head.key);
    if (t && cnk_txn_ending(t)) return hold(t, call, out);
    const int rc = check_claim(t, call);
    for (size_t i = 0; i < call->partition_count && rc == 0; i++)
        call->partitions[i].error = cnk_txn_includes(&t->v, &call->partitions[i]) ? 0 : CHRONIK_ECLAIM;
    return refuse(call, rc, out);
}

static int add(cnk_txns *m, cnk_txn_request *call, cnk_coord_out *out) {
    cnk_txn *t = cnk_txns_find(m, call->head.key);
    if (t && cnk_txn_ending(t)) return hold(t, call, out);
    int rc = check_claim(t, call);
    /* A stored transaction may have this epoch. An abort cannot raise it, so the producer may not know of the abort. */
    if (rc == 0 && t->v.state == CNK_TXN_COMPLETE_ABORT && is_used_up(&t->v)) rc = CHRONIK_EPRODUCERFENCED;
    if (rc != 0) return refuse(call, rc, out);
    cnk_txn_value v = t->v;
    cnk_txn_partition *all = cnk_calloc(v.partition_count + call->partition_count + 1, sizeof *all);
    if (all == NULL) return refuse(call, CHRONIK_ECOORDINATORUNAVAILABLE, out);
    size_t count = v.partition_count;
    if (count > 0) memcpy(all, v.partitions, count * sizeof *all);
    for (size_t i = 0; i < call->partition_count; i++)
        if (!cnk_txn_includes(&v, &call->partitions[i])) all[count++] = call->partitions[i];
    count = cnk_txn_sort(all, count);
    out->clean = true;
    if (count > CNK_TXN_PARTITIONS_MAX) {
        rc = refuse(call, CHRONIK_ETOOLARGE, out);
    } else {
        cnk_coord_out_answer(out, &call->head, 0);
        const bool news = v.state != CNK_TXN_ONGOING || count > v.partition_count;
        if (v.state != CNK_TXN_ONGOING) v.start_ms = out->now_ms;
        cnk_txn_move(&v, CNK_TXN_ONGOING);
        v.update_ms = out->now_ms;
        v.client_version = call->client_version;
        v.partitions = all;
        v.partition_count = count;
        if (news) cnk_txn_topics_note(t, &v);
        if (news) rc = cnk_txn_write(call->head.key, &v, out);
    }
    cnk_free(all);
    return rc;
}

/* ---- EndTxn --------------------------------------------------------------------------------------------------------- */

static int ended_as(const cnk_txn *t, bool commit) {
    const bool committed = t->v.state == CNK_TXN_PREPARE_COMMIT || t->v.state == CNK_TXN_COMPLETE_COMMIT;
    return t->v.state != CNK_TXN_EMPTY && committed == commit ? 0 : CHRONIK_ETXNSTATE;
}

static int end_plain(cnk_txn *t, cnk_txn_request *call, cnk_coord_out *out) {
    int rc = check_epoch(t, call);
    if (rc != 0) return refuse(call, rc, out);
    if (t->v.state == CNK_TXN_ONGOING) {
        out->clean = true;
        (void)answer_id(call, t->v.producer_id, t->v.epoch, out);
        return cnk_txn_prepare(t, call->commit, CNK_TXN_SAME_EPOCH, 0, -1, out);
    }
    rc = ended_as(t, call->commit);
    if (rc != 0 || !cnk_txn_ending(t)) return refuse(call, rc, out);
    return hold(t, call, out);
}

/* The transaction has ended as the call asks. An abort by the coordinator may have taken the last epoch (KAFKA-20090). */
static int end_again(const cnk_txn *t, cnk_txn_request *call, cnk_coord_out *out) {
    cnk_txn_value v = t->v;
    out->clean = true;
    if (!is_used_up(&v)) return answer_id(call, v.producer_id, v.epoch, out);
    if (call->spare_id < 0) return ask_for_id(call, out);
    rotate(&v, call->spare_id);
    v.update_ms = out->now_ms;
    (void)answer_id(call, v.producer_id, v.epoch, out);
    return cnk_txn_write(call->head.key, &v, out);
}

/* Each transaction has an epoch of its own (KIP-890), so a call that is repeated is known by it. */
static int end_bumping(cnk_txn *t, cnk_txn_request *call, cnk_coord_out *out) {
    const cnk_txn_value *v = t ? &t->v : NULL;
    if (v == NULL) return refuse(call, CHRONIK_EPRODUCERMAPPING, out);
    const bool rotated = is_rotated(v, call);
    const bool raised = v->producer_id == call->producer_id &&
                        (v->epoch == call->producer_epoch + 1 || (v->next_id >= 0 && v->epoch == call->producer_epoch));
    /* An older client's transaction ends in its own epoch. Who has the one before is fenced, and must not be told the new one. */
    const bool repeated = (rotated || raised) && v->client_version >= CNK_TXN_VERSION_2;
    /* Its next transaction, while the last one's markers are written. Kafka fences a producer that is so fast. */
    const bool next = v->next_id >= 0 ? v->next_id == call->producer_id
                                      : v->producer_id == call->producer_id && v->epoch == call->producer_epoch;
    if (next && cnk_txn_ending(t)) return hold(t, call, out);
    if (v->producer_id != call->producer_id && !rotated) return refuse(call, CHRONIK_EPRODUCERMAPPING, out);
    if (repeated && v->state != CNK_TXN_ONGOING && v->state != CNK_TXN_EMPTY) {
        const int rc = ended_as(t, call->commit);
        if (rc == 0 && cnk_txn_ending(t)) return hold(t, call, out);
        return rc != 0 ? refuse(call, rc, out) : end_again(t, call, out);
    }
    if (v->epoch != call->producer_epoch || cnk_txn_ending(t)) return refuse(call, CHRONIK_EPRODUCERFENCED, out);
    if (v->state != CNK_TXN_ONGOING && call->commit) return refuse(call, CHRONIK_ETXNSTATE, out);
    const bool last = v->epoch >= CNK_TXN_EPOCH_LAST;
    if (last && call->spare_id < 0) return ask_for_id(call, out);
    out->clean = true;
    (void)answer_id(call, last ? call->spare_id : v->producer_id, last ? 0 : (int16_t)(v->epoch + 1), out);
    return cnk_txn_prepare(t, call->commit, CNK_TXN_NEXT_EPOCH, CNK_TXN_VERSION_2, last ? call->spare_id : -1, out);
}

/* Readers would see only the records that the transaction has written since the restore. */
static int check_whole(const cnk_txn *t) {
    enum { SHOWN = 80 };
    const cnk_coord *c = t->txns->instance;
    char text[2 * SHOWN + 150];
    if (!cnk_txn_topics_known(t)) return CHRONIK_ECOORDINATORLOADING;
    const char *name = cnk_txn_topics_replaced(t);
    if (name == NULL) return 0;

    snprintf(text, sizeof text,
             "the transaction of '%.*s' cannot commit, since a restore has replaced its topic %.*s. Its producer must "
             "abort and repeat it",
             t->id_len < SHOWN ? t->id_len : SHOWN, t->id, SHOWN, name);
    c->host.notice(c->host.arg, CHRONIK_ETXNABORTABLE, text);
    return CHRONIK_ETXNABORTABLE;
}

static int end(cnk_txns *m, cnk_txn_request *call, cnk_coord_out *out) {
    cnk_txn *t = cnk_txns_find(m, call->head.key);
    const bool commits = call->commit && check_epoch(t, call) == 0 && t->v.state == CNK_TXN_ONGOING;
    const int rc = commits ? check_whole(t) : 0;
    if (rc != 0) return refuse(call, rc, out);

    return call->client_version >= CNK_TXN_VERSION_2 ? end_bumping(t, call, out) : end_plain(t, call, out);
}

/* ---- looking -------------------------------------------------------------------------------------------------------- */

static bool copy(cnk_txn_request *call, cnk_text from, cnk_text *to) {
    char *p = cnk_arena_alloc(&call->head.arena, from.len + 1);
    if (p) memcpy(p, from.p, from.len);
    *to = (cnk_text){p, from.len};
    return p != NULL;
}

static int describe(cnk_txns *m, cnk_txn_request *call, cnk_coord_out *out) {
    const cnk_txn *t = cnk_txns_find(m, call->head.key);
    if (t == NULL) return refuse(call, CHRONIK_ETXNNOTFOUND, out);
    const size_t count = t->v.partition_count;
    call->partitions = cnk_arena_alloc(&call->head.arena, (count + 1) * sizeof *call->partitions);
    bool whole = call->partitions != NULL;
    for (size_t i = 0; i < count && whole; i++) {
        call->partitions[i] = t->v.partitions[i];
        whole = copy(call, t->v.partitions[i].topic, &call->partitions[i].topic);
    }
    call->partition_count = count;
    call->ret_state = t->v.state;
    call->ret_timeout_ms = t->v.timeout_ms;
    call->ret_start_ms = t->v.start_ms;
    call->ret_producer_id = t->v.producer_id;
    call->ret_producer_epoch = t->v.epoch;
    return refuse(call, whole ? 0 : CHRONIK_ECOORDINATORUNAVAILABLE, out);
}

static int list(cnk_txns *m, cnk_txn_request *call, cnk_coord_out *out) {
    if (call->client_version == CNK_TXN_LIST_SETTLE)
        return refuse(call, cnk_txns_settle(m) ? 0 : CHRONIK_ECONCURRENTTXN, out);
    call->ret_listed = cnk_arena_alloc(&call->head.arena, (m->by_id.count + 1) * sizeof *call->ret_listed);
    bool whole = call->ret_listed != NULL;
    CNK_LIST_EACH (node, &m->order) {
        const cnk_txn *t = CNK_CONTAINER(node, cnk_txn, node);
        if (!whole) break;
        cnk_txn_listed *to = &call->ret_listed[call->ret_listed_count++];
        *to = (cnk_txn_listed){.producer_id = t->v.producer_id, .start_ms = t->v.start_ms, .state = t->v.state};
        whole = copy(call, cnk_txn_id(t), &to->id);
    }
    return refuse(call, whole ? 0 : CHRONIK_ECOORDINATORUNAVAILABLE, out);
}

bool cnk_txns_visit_open(const cnk_coord *coord, cnk_txn_visit *visit, void *arg) {
    cnk_txns *m = coord->machine;
    if (coord->state != ACTIVE) return false;
    CNK_LIST_EACH (node, &m->order) {
        const cnk_txn *t = CNK_CONTAINER(node, cnk_txn, node);
        /* The epoch of its records. Records with the markers' epoch are a later transaction's. */
        const int16_t epoch = (int16_t)(t->v.epoch - (cnk_txn_ending(t) && cnk_txn_bumps(t)));
        for (size_t i = 0; cnk_txn_open(t) && i < t->v.partition_count; i++)
            visit(arg, t->v.producer_id, epoch, &t->v.partitions[i]);
    }
    return true;
}

int cnk_txn_step(void *machine, cnk_coord_call *head, cnk_coord_out *out) {
    static int (*const steps[CNK_TXN_KINDS])(cnk_txns * m, cnk_txn_request * call, cnk_coord_out * out) = {
        [CNK_TXN_INIT] = init, [CNK_TXN_ADD] = add,           [CNK_TXN_VERIFY] = verify,
        [CNK_TXN_END] = end,   [CNK_TXN_DESCRIBE] = describe, [CNK_TXN_LIST] = list};
    cnk_txn_request *call = CNK_CONTAINER(head, cnk_txn_request, head);
    /* In any state: the recovery may have lost the transaction's beginning, too. */
    const bool by_producer = head->kind != CNK_TXN_DESCRIBE && head->kind != CNK_TXN_LIST;
    if (by_producer && cnk_txns_predates_recovery(machine, call->producer_id))
        return refuse(call, CHRONIK_EPRODUCERFENCED, out);
    return steps[head->kind](machine, call, out);
}
