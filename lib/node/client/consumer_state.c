/* See consumer_state.h. */
#include "node/client/consumer_state.h"

#include "node/client/consumer_events.h"
#include "node/client/worker_lease.h"
#include "platform/io/system.h"

enum { SLOT_OWNED = 1, SLOT_PAUSED = 2, SLOT_MISSING = 4, SLOT_ASKS_GROUP = 8, SLOT_HAS_TAKEN = 16 };

/* ---- export ------------------------------------------------------------------------------------------------------- */

/* A poll may find the end just before its server dies. The next server's end would skip the records in between. */
static int64_t pin_end(int64_t offset) {
    return offset == CHRONIK_OFFSET_END ? CHRONIK_OFFSET_SINCE(cnk_wall_ms()) : offset;
}

static void write_subscription(cnk_writer *to, const char *topic, const client_subscription *s) {
    cnk_write_u8(to, 1);
    cnk_write_text(to, cnk_text_of(topic));
    cnk_write_varint(to, s->partition);
    cnk_write_varint(to, s->offset);
    cnk_write_u8(to, s->begun);
    cnk_write_uuid(to, &s->topic_id);
    cnk_write_varint(to, s->partitions);
}

static void export_worker(client_worker *w, cnk_writer *to) {
    pthread_mutex_lock(&w->mutex);
    const client_subscription s = {
        .partition = -1, .begun = w->has_stored, .offset = w->from_start ? CHRONIK_OFFSET_START : CHRONIK_OFFSET_END};
    CNK_LIST_EACH (l, &w->topics) {
        const worker_topic *topic = CNK_CONTAINER(l, worker_topic, node);
        write_subscription(to, topic->name, &s);
        cnk_write_text(to, (cnk_text){(const char *)topic->paused, topic->paused_count});
    }
    pthread_mutex_unlock(&w->mutex);
}

static void export_slots(chronik_consumer *c, cnk_writer *to) {
    cnk_write_le32(to, (uint32_t)c->slot_of.count);

    CNK_LIST_EACH (l, &c->slots) {
        client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        const cnk_consumer_place place = {pin_end(cnk_client_slot_untaken(slot)), slot->epoch, false};
        cnk_write_bytes(to, &place, sizeof place);
    }

    CNK_LIST_EACH (l, &c->slots) {
        const client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        cnk_write_text(to, cnk_text_of(slot->topic));
        cnk_write_varint(to, slot->partition);
        cnk_write_uuid(to, &slot->topic_id);
        cnk_write_varint(to, slot->first);
        cnk_write_u8(to,
                     (uint8_t)(slot->owned * SLOT_OWNED | slot->paused * SLOT_PAUSED | slot->missing * SLOT_MISSING |
                               slot->ask_group * SLOT_ASKS_GROUP | (slot->taken >= 0) * SLOT_HAS_TAKEN));
    }
}

void cnk_client_consumer_export(chronik_consumer *c, cnk_writer *to) {
    pthread_mutex_lock(&c->mutex);
    export_slots(c, to);
    CNK_LIST_EACH (l, &c->subscriptions) {
        const client_subscription *s = CNK_CONTAINER(l, client_subscription, node);
        client_subscription pinned = *s;
        if (!s->begun) pinned.offset = pin_end(s->offset);
        write_subscription(to, s->topic, &pinned);
    }
    pthread_mutex_unlock(&c->mutex);

    if (c->worker) export_worker(c->worker, to);
    cnk_write_u8(to, 0);
}

/* ---- import ------------------------------------------------------------------------------------------------------- */

static bool read_topic(cnk_reader *from, char topic[CNK_TOPIC_NAME_MAX + 1]) {
    const cnk_text name = cnk_read_text(from);
    if (!name.p || name.len > CNK_TOPIC_NAME_MAX || cnk_topic_name_check(name.p, name.len, NULL)) return false;

    memcpy(topic, name.p, name.len);
    topic[name.len] = 0;
    return true;
}

/* With the mutex. */
static int import_slot(chronik_consumer *c, const cnk_consumer_place *place, cnk_reader *from) {
    char topic[CNK_TOPIC_NAME_MAX + 1];
    if (!read_topic(from, topic)) return CHRONIK_EPROTO;

    const int32_t partition = (int32_t)cnk_read_varint(from);
    const bool is_offset = place->offset >= 0 || cnk_client_offset_asked(place->offset, &(int64_t){0});
    if (partition < 0 || !is_offset) return CHRONIK_EPROTO;

    client_slot *slot = cnk_client_slot_own(c, topic, partition);
    if (!slot) return CHRONIK_ENOMEM;
    slot->topic_id = cnk_read_uuid(from);
    slot->first = cnk_read_varint(from);

    const uint8_t flags = cnk_read_u8(from);
    slot->owned = flags & SLOT_OWNED;
    slot->paused = flags & SLOT_PAUSED;
    slot->missing = flags & SLOT_MISSING;
    slot->ask_group = (flags & SLOT_ASKS_GROUP) && c->group;
    slot->epoch = place->epoch;
    slot->position = place->offset;
    if (place->offset >= 0 && (place->is_moved || (flags & SLOT_HAS_TAKEN))) slot->taken = place->offset;
    return 0;
}

/* For the topic that was subscribed last. The worker's shard may have made its sources already. */
static int import_pauses(client_worker *w, cnk_text flags) {
    pthread_mutex_lock(&w->mutex);
    worker_topic *topic = CNK_CONTAINER(w->topics.prev, worker_topic, node);
    int rc = cnk_array_reserve((void **)&topic->paused, &topic->paused_capacity, flags.len, 1);
    while (!rc && topic->paused_count < flags.len) topic->paused[topic->paused_count++] = false;
    pthread_mutex_unlock(&w->mutex);

    for (size_t i = 0; !rc && i < flags.len; i++)
        if (flags.p[i]) (void)cnk_client_worker_pause(w, topic->name, (int32_t)i, true, NULL);
    return rc;
}

static int import_subscription(chronik_consumer *c, cnk_reader *from) {
    char topic[CNK_TOPIC_NAME_MAX + 1];
    if (!read_topic(from, topic)) return CHRONIK_EPROTO;

    const int32_t partition = (int32_t)cnk_read_varint(from);
    const int64_t offset = cnk_read_varint(from);
    const bool begun = cnk_read_u8(from);
    const cnk_uuid topic_id = cnk_read_uuid(from);
    const int32_t partitions = (int32_t)cnk_read_varint(from);
    const int rc = chronik_consumer_subscribe(c, topic, partition, offset, NULL);
    if (rc) return rc;
    if (c->worker) {
        c->worker->has_stored = begun;
        return import_pauses(c->worker, cnk_read_text(from));
    }

    pthread_mutex_lock(&c->mutex);
    client_subscription *s = CNK_CONTAINER(c->subscriptions.prev, client_subscription, node);
    s->begun = begun;
    s->topic_id = topic_id;
    s->partitions = partitions;
    pthread_mutex_unlock(&c->mutex);
    return 0;
}

/* An empty group accepts a commit without a generation, although another member may have gone further meanwhile. */
static void lose_membership(chronik_consumer *c) {
    pthread_mutex_lock(&c->mutex);
    c->member.lost = CHRONIK_EUNKNOWNMEMBER; /* the shard reads it at the first poll */
    c->member.generation = 0;
    pthread_mutex_unlock(&c->mutex);
}

int cnk_client_consumer_import(chronik_consumer *c, cnk_reader *from) {
    cnk_consumer_place place;
    const size_t count = cnk_read_le32(from);
    const uint8_t *places = cnk_read_bytes(from, count * sizeof place);
    int rc = from->error;

    pthread_mutex_lock(&c->mutex);
    for (size_t i = 0; !rc && i < count; i++) {
        memcpy(&place, places + i * sizeof place, sizeof place);
        rc = import_slot(c, &place, from);
    }
    pthread_mutex_unlock(&c->mutex);

    while (!rc && cnk_read_u8(from)) rc = import_subscription(c, from);
    if (c->group && c->shares) lose_membership(c);
    return rc ? rc : from->error;
}

/* ---- events ------------------------------------------------------------------------------------------------------- */

cnk_event_tie cnk_client_event_tie(const chronik_event *event) {
    const client_call *call = cnk_call_of(event);
    if (cnk_client_lease_of(event)) return (cnk_event_tie){.hold = CNK_EVENT_HAS_JOBS};
    if (!call || !call->slot) return (cnk_event_tie){.hold = CNK_EVENT_LOOSE};

    chronik_consumer *c = call->consumer;
    cnk_event_tie tie = {CNK_EVENT_HAS_RECORDS, 0, call->slot_epoch, call->reading.next};
    pthread_mutex_lock(&c->mutex);
    for (const cnk_list *l = c->slots.next; l != &call->slot->node; l = l->next) tie.place++;
    pthread_mutex_unlock(&c->mutex);
    return tie;
}

bool cnk_client_event_is_withdrawn(const chronik_event *event) {
    const client_call *call = cnk_call_of(event);
    if (!call || !call->slot) return false;

    pthread_mutex_lock(&call->consumer->mutex);
    const bool gives = cnk_client_event_gives(call);
    pthread_mutex_unlock(&call->consumer->mutex);
    return !gives;
}

void cnk_client_event_was_taken(chronik_event *event, int64_t offset, bool has_records) {
    client_call *call = cnk_call_of(event);
    if (!call || !call->slot || offset <= call->reading.next || offset > call->reading.end) return;

    event->fetched->wanted = offset;
    if (cnk_client_event_take(call, offset, has_records) || !has_records) return;

    chronik_consumer *c = call->consumer;
    pthread_mutex_lock(&c->mutex);
    c->txn.revoked |= c->txn.producer != NULL;
    pthread_mutex_unlock(&c->mutex);
}
