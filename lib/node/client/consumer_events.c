/* See consumer_events.h. */
#include "node/client/consumer_events.h"

static client_call *call_of(cnk_list *link) { return CNK_CONTAINER(link, client_call, reading.link); }

/* NULL: the slot has none. Events from before a seek or a revocation do not count, and leave the list here. */
static const client_call *first_unfinished(client_slot *slot) {
    CNK_LIST_EACH (l, &slot->events) {
        if (call_of(l)->slot_epoch == slot->epoch) return call_of(l);
        cnk_list_remove(l);
    }
    return NULL;
}

bool cnk_client_slot_has_gap(client_slot *slot) {
    const client_call *first = first_unfinished(slot);
    return first && first->reading.next < slot->reached;
}

int64_t cnk_client_slot_untaken(client_slot *slot) {
    const client_call *first = first_unfinished(slot);
    return first ? first->reading.next : slot->position;
}

void cnk_client_event_deliver(client_call *call, client_slot *slot) {
    call->slot = slot;
    call->slot_epoch = slot->epoch;
    call->reading.next = slot->position;
    call->reading.end = cnk_log_batch_reader_next_offset(call->event.fetched);
    if (slot->reached > slot->position) slot->reached = slot->position;
    slot->position = call->reading.end;
    cnk_list_push_back(&slot->events, &call->reading.link);
}

/* ---- taking records --------------------------------------------------------------------------------------------- */

/* With the mutex. */
static bool is_unfinished(const client_call *call) {
    return call->slot_epoch == call->slot->epoch && cnk_list_linked(&call->reading.link);
}

static void advance(client_call *call, int64_t offset) {
    client_slot *slot = call->slot;
    call->reading.next = offset;
    if (offset >= call->reading.end) cnk_list_remove(&call->reading.link);
    if (offset > slot->reached) slot->reached = offset;
    slot->taken = cnk_client_slot_has_gap(slot) ? first_unfinished(slot)->reading.next : slot->reached;
}

bool cnk_client_event_gives(const client_call *call) {
    return !call->reading.withdrawn && (call->slot_epoch == call->slot->epoch || !call->consumer->txn.producer);
}

bool cnk_client_event_take(client_call *call, int64_t offset, bool records) {
    chronik_consumer *c = call->consumer;
    if (cnk_forked(c->rt->process)) return true;
    pthread_mutex_lock(&c->mutex);
    const bool current = call->slot_epoch == call->slot->epoch;
    const bool allowed = cnk_client_event_gives(call);
    if (is_unfinished(call)) advance(call, offset);
    if (allowed && current && records) c->txn.taken = call->slot->is_in_txn = true;
    pthread_mutex_unlock(&c->mutex);
    return allowed;
}

int cnk_client_event_record(client_call *call, chronik_record *ret_record) {
    int64_t offset = -1;
    if (call->reading.error == CHRONIK_ENOMEM) return 0; /* the reader may have passed that record */
    const int rc = cnk_log_batch_reader_record(call->event.fetched, ret_record, &offset);
    call->reading.error = rc < 0 ? rc : 0;
    return offset < 0 || cnk_client_event_take(call, offset, rc == 1) ? rc : 0;
}

bool cnk_client_event_take_all(client_call *call) { return cnk_client_event_take(call, call->reading.end, true); }

/* ---- giving records back ---------------------------------------------------------------------------------------- */

/* Offsets may be left without a record, such as a transaction's marker. */
static bool has_records_left(const client_call *call) {
    chronik_record record = CHRONIK_RECORD_INIT;
    int64_t offset;
    if (call->reading.error != 0) return true;
    return call->reading.next < call->reading.end &&
           cnk_log_batch_reader_record(call->event.fetched, &record, &offset) != 0;
}

static void move_back(client_call *call) {
    client_slot *slot = call->slot;
    while (call->reading.link.next != &slot->events) {
        client_call *later = call_of(call->reading.link.next);
        later->reading.withdrawn = true;
        cnk_list_remove(&later->reading.link);
    }
    slot->position = call->reading.next;
    if (slot->reached <= slot->position) return;
    slot->reached = slot->position;
    if (call->consumer->txn.producer) call->consumer->txn.revoked = true; /* it would take the later records twice */
}

/* Later events that the program has finished are in no list. Reading them again takes nothing, so they need no mark. */
bool cnk_client_event_end(client_call *call) {
    chronik_consumer *c = call->consumer;
    const bool left = has_records_left(call);
    pthread_mutex_lock(&c->mutex);
    const bool moves = left && is_unfinished(call);
    if (moves)
        move_back(call);
    else if (is_unfinished(call))
        advance(call, call->reading.end);
    cnk_list_remove(&call->reading.link);
    const bool wakes = moves && c->polling;
    pthread_mutex_unlock(&c->mutex);
    return wakes;
}
