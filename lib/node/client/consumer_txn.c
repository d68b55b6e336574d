/* See consumer_parts.h. A transaction must commit an offset behind each record that the program has taken. If a rebalance
 * or a skipped record has made that impossible, the transaction must fail, since those records are read again. */

#include "node/client/consumer_parts.h"
#include "node/client/consumer_events.h"

bool cnk_client_consumer_bind(chronik_consumer *c, const struct chronik_producer *producer) {
    pthread_mutex_lock(&c->mutex);
    const bool unbound = !c->txn.producer;
    if (unbound) c->txn.producer = producer;
    pthread_mutex_unlock(&c->mutex);
    return unbound;
}

void cnk_client_consumer_unbind(chronik_consumer *c) {
    pthread_mutex_lock(&c->mutex);
    c->txn.producer = NULL;
    pthread_mutex_unlock(&c->mutex);
}

/* Moves the marks of the partitions that the transaction has read into the call. With the mutex. */
static int note_read_topics(chronik_consumer *c, client_call *call) {
    size_t count = 0;
    CNK_LIST_EACH (l, &c->slots) count += CNK_CONTAINER(l, client_slot, node)->is_in_txn;

    cnk_coord_topic *read = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *read);
    if (read == NULL) return CHRONIK_ENOMEM;
    call->u.txn.read = read;
    call->u.txn.read_count = count;

    CNK_LIST_EACH (l, &c->slots) {
        client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        if (slot->is_in_txn) *read++ = (cnk_coord_topic){.name = cnk_text_of(slot->topic), .id = slot->topic_id};
        slot->is_in_txn = false;
    }
    return 0;
}

int cnk_client_consumer_txn_offsets(chronik_consumer *c, client_call *call) {
    cnk_group_request *offsets = &call->u.txn.offsets;
    pthread_mutex_lock(&c->mutex);
    int rc = cnk_client_commit_fill(c, call, offsets);
    if (!rc) rc = note_read_topics(c, call);
    /* The coordinator would accept offsets without a generation, as it does from old clients. */
    const bool expelled = c->shares && offsets->topic_count > 0 && offsets->generation < 0;
    call->u.txn.revoked = c->txn.revoked || expelled;
    CNK_LIST_EACH (l, &c->slots) call->u.txn.revoked |= cnk_client_slot_has_gap(CNK_CONTAINER(l, client_slot, node));
    if (!rc) c->txn.taken = false;
    pthread_mutex_unlock(&c->mutex);
    call->row_count = 0; /* the rows borrow from the consumer, which the event may outlive */
    return rc;
}

void cnk_client_consumer_rewind(chronik_consumer *c, const struct chronik_producer *producer) {
    pthread_mutex_lock(&c->mutex);
    if (c->txn.producer == producer) {
        c->txn.taken = c->txn.revoked = false;
        c->txn.rewound = true;
        CNK_LIST_EACH (l, &c->slots) {
            client_slot *slot = CNK_CONTAINER(l, client_slot, node);
            if (slot->first >= 0) slot->position = slot->first;
            slot->ask_group = true;
            slot->is_in_txn = false;
            slot->taken = -1;
            slot->epoch++;
        }
    }
    pthread_mutex_unlock(&c->mutex);
    cnk_client_consumer_wake(c);
}
