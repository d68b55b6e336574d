/* A poll, on its consumer's shard.
 *
 *   topics that are missing are made ─► the group's part (consumer_member.c) ─► offsets that the group has committed
 *       ─► offsets that are no numbers ─► fetch ─► an event with records of one partition
 *
 * After each step the poll begins anew, so that each finds the consumer as it is then. A poll that has to wait for something else than
 * records is parked: whoever brings it, or the consumer's timer, goes on with it. A long fetch ends early where partitions or topics may
 * be new.
 *
 * In a cluster the fetch has the partitions that this node leads. They take turns with the others (consumer_remote.c). */

#include <string.h>

#include "node/client/proxy.h"
#include "node/client/queue_calls.h"
#include "platform/base/error.h"
#include "node/client/call.h"
#include "node/client/call_fetch.h"
#include "node/client/client.h"
#include "node/client/consumer.h"
#include "node/client/consumer_events.h"
#include "node/client/consumer_parts.h"
#include "node/client/made_topic.h"
#include "storage/log/batch_reader.h"
#include "node/client/worker.h"
#include "node/runtime/runtime.h"

enum { RECHECK_MS = 5000, AGAIN_MS = 100, UNTIL_END_WAIT_MS = 30000 };
enum { LOOKUP_MS = 2000 }; /* in a cluster: the deadline of a lookup, so that a poll ends near its time */
#define NS_OF_MS UINT64_C(1000000)

enum { LOOK_POSITION, LOOK_INSIDE, LOOK_END };
typedef struct poll_look {
    client_slot *slot;
    int what;
} poll_look;

static client_call *call_of(cnk_service_task *task) { return CNK_CONTAINER(task, chronik_consumer, task)->call; }

/* ---- the end of a poll --------------------------------------------------------------------------------------------- */

/* The consumer may be gone afterwards. */
static void finish(client_call *call, int error, const char *text) {
    chronik_consumer *c = call->consumer;
    const bool is_empty = !error && call->event.type == CHRONIK_EVENT_FETCHED && call->row_count == 0;
    if (is_empty && c->deadline_ns == 0) atomic_store(&c->is_interrupted, false);

    c->call = NULL;
    c->stage = POLL_NONE;
    c->member.polled_ns = cnk_shard_run_ns(c->shard->broker);
    pthread_mutex_lock(&c->mutex);
    c->polling = false;
    pthread_mutex_unlock(&c->mutex);
    cnk_call_answer(call, error, text);
}

void cnk_client_poll_fail(client_call *call, int error, const char *text) { finish(call, error, text); }

void cnk_client_poll_tell(client_call *call, int type, int error) {
    chronik_consumer *c = call->consumer;
    size_t count = 0;
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->slots) count += CNK_CONTAINER(l, client_slot, node)->owned;
    call->rows = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *call->rows);
    CNK_LIST_EACH (l, &c->slots) {
        const client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        if (!slot->owned || !call->rows) continue;
        client_row *row = &call->rows[call->row_count++];
        *row = CLIENT_ROW(slot->topic, slot->partition);
        row->offset = slot->taken >= 0 ? slot->taken : slot->position;
        row->error = error;
    }
    pthread_mutex_unlock(&c->mutex);
    call->event.type = type;
    finish(call, call->rows ? error : CHRONIK_ENOMEM, NULL);
}

static void tell_partition(client_call *call, const char *topic, int32_t partition, int error, const char *text) {
    call->one = CLIENT_ROW(topic, partition);
    call->one.error = error;
    call->rows = &call->one;
    call->row_count = 1;
    finish(call, error, text);
}

/* The route has a slot's topic. */
static void tell_route(client_call *call, const cnk_route *route, int error) {
    char why[CNK_FORWARD_WHY_BYTES];
    tell_partition(call, route->topic.p, route->partition, error, cnk_client_read_why(call, error, route, why));
}

/* Once more, a little later. */
static void again(client_call *call) {
    chronik_consumer *c = call->consumer;
    c->stage = POLL_PARKED;
    c->again_ns = cnk_client_consumer_now(c) + AGAIN_MS * UINT64_C(1000000);
    cnk_client_consumer_schedule(c);
}

/* ---- lookups in a cluster ------------------------------------------------------------------------------------------ */

/* After a timeout the next lookup gets longer: the leader may be reading from a slow store. */
static void lookup_begin(client_call *call) {
    chronik_consumer *c = call->consumer;
    if (!cnk_client_consumer_in_cluster(c)) return;
    const uint64_t now = cnk_client_consumer_now(c);
    client_outage *outage = &c->lookup.outage;
    if (now - c->lookup.asked_ns > CALL_TIMEOUT_MS * NS_OF_MS) outage->error = 0; /* nobody has watched it */
    c->lookup.asked_ns = now;
    call->context.deadline_ns =
        now + LOOKUP_MS * NS_OF_MS + (outage->error == CHRONIK_ETIMEDOUT ? (now - outage->since_ns) / 2 : 0);
}

/* `error`: why nobody has served the lookup, or 0. True: that has lasted so long that the program is told. */
static bool lookup_end(client_call *call, int error) {
    chronik_consumer *c = call->consumer;
    if (!cnk_client_consumer_in_cluster(c)) return false;
    const uint64_t now = cnk_client_consumer_now(c);
    call->context.deadline_ns = 0;
    cnk_client_outage_note(&c->lookup.outage, error, c->lookup.asked_ns);
    if (!cnk_client_outage_is_long(&c->lookup.outage, now)) return false;
    c->lookup.outage.since_ns = now;
    return true;
}

/* ---- topics -------------------------------------------------------------------------------------------------------- */

static void created(cnk_service_task *task) {
    client_call *call = call_of(task);
    const cnk_ensure_topic *op = &call->consumer->create;
    const cnk_create_topic *t = &op->topic;
    const bool told = op->purpose == CNK_FOR_USER || lookup_end(call, t->error ? CHRONIK_ECOORDINATORUNAVAILABLE : 0);
    if (!t->error && t->partitions_made > 0 && op->purpose == CNK_FOR_USER)
        cnk_client_warn_of_made_topic(call->rt, "consumer", t->name);
    if (t->error && !call->canceled && !told)
        again(call);
    else if (t->error && !call->canceled)
        tell_partition(call, cnk_call_text(call, t->name.p, t->name.len), -1, t->error, NULL);
    else
        cnk_client_poll_go_on(call);
}

static void create(client_call *call, const char *topic, cnk_topic_purpose purpose) {
    chronik_consumer *c = call->consumer;
    c->create = (cnk_ensure_topic){.context = &call->context, .purpose = purpose, .topic.name = cnk_text_of(topic)};
    cnk_service_ensure_topic(&c->task, &c->create, created);
}

/* Notes which partitions are older than the subscription. A number waits for its topic. With the mutex. */
static void follow_topic(client_subscription *s, const cnk_meta_topic *topic) {
    if (!s->begun && topic) s->partitions = topic->partition_count;
    if (s->begun && topic && !cnk_uuid_equal(&s->topic_id, &topic->id)) s->partitions = 0;
    if (topic) s->topic_id = topic->id;
    s->begun |= topic || s->offset == CHRONIK_OFFSET_END;
}

/* A position holds only in the topic that it was reached in. A partition that does not exist yet ends at its start.
 * With the mutex. */
static void know_topics(chronik_consumer *c, const cnk_view *view) {
    const cnk_meta_topic *topic = NULL;
    const char *name = "";
    CNK_LIST_EACH (l, &c->slots) {
        client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        if (!slot->owned && !slot->missing) continue;
        if (strcmp(name, slot->topic) != 0)
            topic = cnk_shard_view_topic(view, (cnk_text){slot->topic, strlen(slot->topic)}, NULL);
        name = slot->topic;
        const bool exists = topic && slot->partition < topic->partition_count;
        if (!exists && slot->position == CHRONIK_OFFSET_END) slot->position = CHRONIK_OFFSET_START;
        if (!topic || (slot->missing && !exists)) continue;
        if (slot->missing || cnk_coord_other_topic(&slot->topic_id, &topic->id)) {
            slot->owned = false;
            (void)cnk_client_slot_own(c, name, slot->partition);
        }
        slot->topic_id = topic->id;
    }
}

/* Whole topics: all partitions that they have now are the consumer's, unless a group divides them. False: the poll waits, or is over. */
static bool ensure_topics(client_call *call) {
    chronik_consumer *c = call->consumer;
    const cnk_view view = cnk_shard_view_of(c->shard->broker, &call->context);
    const char *missing = NULL;
    bool memory = true;
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->subscriptions) {
        client_subscription *s = CNK_CONTAINER(l, client_subscription, node);
        const cnk_meta_topic *topic = cnk_shard_view_topic(&view, (cnk_text){s->topic, strlen(s->topic)}, NULL);
        follow_topic(s, topic);
        if (s->partition >= 0) continue;
        if (!topic) missing = s->topic; /* a subscription stays as long as the consumer */
        for (int32_t i = 0; topic && !c->group && memory && i < topic->partition_count; i++)
            memory = cnk_client_slot_own(c, s->topic, i) != NULL;
    }
    know_topics(c, &view);
    pthread_mutex_unlock(&c->mutex);
    if (missing)
        create(call, missing, CNK_FOR_USER);
    else if (!memory)
        finish(call, CHRONIK_ENOMEM, NULL);
    return !missing && memory;
}

/* ---- offsets that the group has committed -------------------------------------------------------------------------- */

static void asked(cnk_service_task *task) {
    client_call *call = call_of(task);
    chronik_consumer *c = call->consumer;
    cnk_group_call *op = &c->ask;
    int error = task->error;
    pthread_mutex_lock(&c->mutex);
    for (size_t i = 0; i < op->call.topic_count && !error && !c->txn.rewound; i++) {
        const cnk_coord_offset *o = op->call.topics[i].offsets;
        client_slot *slot = c->parts[i];
        if (o->error) error = o->error;
        if (error || !slot->ask_group) continue; /* the program has moved it meanwhile */
        slot->ask_group = false;
        if (o->offset >= 0) slot->position = o->offset;
    }
    pthread_mutex_unlock(&c->mutex);
    cnk_broker_group_end(op);
    const bool told = lookup_end(call, cnk_client_group_passes(error) ? error : 0);
    if (call->canceled || !error)
        cnk_client_poll_go_on(call);
    else if (error == CHRONIK_EUNSTABLEOFFSET || (cnk_client_group_passes(error) && !told))
        again(call);
    else
        finish(call, error, NULL);
}

static bool ask_group(client_call *call) {
    chronik_consumer *c = call->consumer;
    size_t count = 0, n = 0;
    const bool none = c->group && cnk_broker_group_partitions(c->shard->broker) == 0; /* there are no groups yet */
    /* Commits need that topic. A node of a cluster may not have heard of it. A single node reads on without it. */
    if (none && (cnk_client_consumer_in_cluster(c) || !c->groups_tried)) {
        c->groups_tried = true;
        c->lookup.asked_ns = cnk_client_consumer_now(c);
        create(call, CNK_COORD_GROUPS_TOPIC, CNK_FOR_INTERNAL);
        return false;
    }
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->slots) {
        client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        slot->ask_group &= !none;
        count += slot->owned && slot->ask_group;
    }
    c->txn.rewound = false;
    cnk_coord_topic *topics = count ? cnk_arena_alloc(&call->arena, count * sizeof *topics) : NULL;
    cnk_coord_offset *offsets = count ? cnk_arena_alloc(&call->arena, count * sizeof *offsets) : NULL;
    c->parts = count ? cnk_arena_alloc(&call->arena, count * sizeof(client_slot *)) : NULL;
    const bool memory = count == 0 || (topics && offsets && c->parts);
    CNK_LIST_EACH (l, &c->slots) {
        client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        if (!slot->owned || !slot->ask_group || !memory) continue;
        offsets[n] = (cnk_coord_offset){.partition = slot->partition, .offset = -1, .leader_epoch = -1};
        topics[n] =
            (cnk_coord_topic){.name = {slot->topic, strlen(slot->topic)}, .offsets = &offsets[n], .offset_count = 1};
        c->parts[n++] = slot;
    }
    pthread_mutex_unlock(&c->mutex);
    if (!memory) finish(call, CHRONIK_ENOMEM, NULL);
    if (count == 0 || !memory) return memory;
    lookup_begin(call);
    c->ask = (cnk_group_call){.context = &call->context, .partition = -1};
    c->ask.call.head.kind = CNK_GROUP_OFFSET_FETCH;
    c->ask.call.head.key = (cnk_text){c->group, strlen(c->group)};
    c->ask.call.version = 7;
    c->ask.call.stable = true;
    c->ask.call.generation = -1;
    c->ask.call.topics = topics;
    c->ask.call.topic_count = count;
    cnk_service_group(&c->task, &c->ask, asked);
    return false;
}

/* ---- offsets that are no numbers ----------------------------------------------------------------------------------- */

static void found(const chronik_consumer *c, client_slot *slot, const cnk_list_offsets_part *p, int what) {
    if (what == LOOK_END) {
        slot->end = p->offset;
    } else if (what == LOOK_INSIDE) {
        if (slot->position < p->start) slot->position = c->reset == RESET_LATEST ? p->offset : p->start;
        if (slot->position > p->offset) slot->position = c->reset == RESET_EARLIEST ? p->start : p->offset;
        slot->outside = false;
    } else if (slot->position < 0) { /* no record of that time or later: the end */
        slot->position = p->offset >= 0 ? p->offset : CHRONIK_OFFSET_END;
    }
}

/* The log has been cut, or the topic deleted: the poll looks again. True: it is something else, which the program is told. With the
 * mutex. */
static bool note_error(const chronik_consumer *c, client_slot *slot, int error) {
    if (error == 0 || error == CHRONIK_ECANCELED || error == CHRONIK_ESHUTDOWN) return false;
    if (error == CHRONIK_EOFFSETRANGE && c->reset == RESET_NONE) return slot->owned;
    if (error == CHRONIK_EOFFSETRANGE) slot->outside = true;
    if (error == CHRONIK_EUNKNOWNTOPIC && c->shares && slot->owned) { /* a new one of its name begins anew */
        slot->owned = false;
        slot->missing = true;
    }
    return error != CHRONIK_EOFFSETRANGE && slot->owned;
}

static void listed(cnk_service_task *task) {
    client_call *call = call_of(task);
    chronik_consumer *c = call->consumer;
    if (task->refused) {
        finish(call, task->error, NULL);
        return;
    }

    const cnk_list_offsets *op = &call->u.fetch.list;
    const cnk_list_offsets_part *wrong = NULL, *unserved = NULL;
    pthread_mutex_lock(&c->mutex);
    for (size_t i = 0; i < op->part_count; i++) {
        const cnk_list_offsets_part *p = &op->parts[i];
        if (cnk_client_consumer_in_cluster(c) && cnk_client_leader_passes(p->error))
            unserved = p;
        else if (note_error(c, c->looks[i].slot, p->error))
            wrong = p;
        if (!p->error) found(c, c->looks[i].slot, p, c->looks[i].what);
    }
    pthread_mutex_unlock(&c->mutex);
    const uint64_t now = cnk_client_consumer_now(c);
    if (lookup_end(call, unserved ? unserved->error : 0)) wrong = unserved;
    if (unserved && now - c->lookup.outage.since_ns >= RECHECK_MS * NS_OF_MS) /* no mere election */
        c->lookup.again_ns = now + RECHECK_MS * NS_OF_MS;
    if (wrong && !call->canceled)
        tell_route(call, &wrong->route, wrong->error);
    else if (unserved && !call->canceled)
        again(call);
    else
        cnk_client_poll_go_on(call);
}

/* What is to be found out of the slot; adds it where there is room for it. */
static size_t looks_of(const chronik_consumer *c, client_slot *slot, poll_look *to, cnk_list_offsets_part *parts) {
    const bool wanted[] = {[LOOK_POSITION] = slot->position < 0,
                           [LOOK_INSIDE] = slot->outside,
                           [LOOK_END] = c->until_end && slot->end < 0};
    size_t n = 0;
    for (int what = LOOK_POSITION; what <= LOOK_END && slot->owned; what++) {
        if (!wanted[what]) continue;
        if (to) {
            int64_t timestamp = what == LOOK_INSIDE ? CNK_OFFSET_BOUNDS : CNK_OFFSET_LATEST;
            if (what == LOOK_POSITION) (void)cnk_client_offset_asked(slot->position, &timestamp);
            to[n].slot = slot;
            to[n].what = what;
            parts[n] = (cnk_list_offsets_part){.route.topic = {slot->topic, strlen(slot->topic)},
                                               .route.partition = slot->partition,
                                               .leader_epoch = -1,
                                               .timestamp = timestamp};
        }
        n++;
    }
    return n;
}

static bool look_up(client_call *call) {
    chronik_consumer *c = call->consumer;
    size_t count = 0, n = 0;
    if (c->lookup.outage.error && !c->until_end && cnk_client_consumer_now(c) < c->lookup.again_ns) return true;
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->slots) count += looks_of(c, CNK_CONTAINER(l, client_slot, node), NULL, NULL);
    cnk_list_offsets_part *parts = count ? cnk_arena_alloc(&call->arena, count * sizeof *parts) : NULL;
    c->looks = count ? cnk_arena_alloc(&call->arena, count * sizeof *c->looks) : NULL;
    const bool memory = count == 0 || (parts && c->looks);
    if (count > 0 && memory)
        CNK_LIST_EACH (l, &c->slots) n += looks_of(c, CNK_CONTAINER(l, client_slot, node), c->looks + n, parts + n);
    pthread_mutex_unlock(&c->mutex);
    if (!memory) finish(call, CHRONIK_ENOMEM, NULL);
    if (count == 0 || !memory) return memory;
    lookup_begin(call);
    call->u.fetch.list = (cnk_list_offsets){.context = &call->context,
                                            .read_committed = !c->uncommitted,
                                            .current = true,
                                            .parts = parts,
                                            .part_count = count};
    cnk_service_list_offsets(&c->task, &call->u.fetch.list, listed);
    return false;
}

/* ---- records ------------------------------------------------------------------------------------------------------- */

/* The program may have moved or paused the partition meanwhile. With the mutex. */
static bool is_there(const client_slot *slot, int64_t offset) {
    return slot->owned && !slot->paused && !slot->ask_group && slot->position == offset;
}

/* The records of call->u.fetch.part go to the program. False: they are not wanted any more, and the poll goes on. */
static bool deliver(client_call *call, client_slot *slot) {
    chronik_consumer *c = call->consumer;
    pthread_mutex_lock(&c->mutex);
    if (!is_there(slot, call->u.fetch.part.offset)) {
        pthread_mutex_unlock(&c->mutex);
        return false;
    }
    call->u.fetch.wanted = call->u.fetch.part.offset;
    call->u.fetch.limit = c->until_end && slot->end >= 0 ? slot->end : INT64_MAX;
    if (slot->first < 0) slot->first = call->u.fetch.wanted;
    cnk_log_batch_reader_set(&call->u.fetch.got, call->u.fetch.part.slices, call->u.fetch.part.slice_count,
                             call->u.fetch.wanted, call->u.fetch.limit);
    cnk_log_batch_reader_set_aborted(&call->u.fetch.got, call->u.fetch.part.aborted, call->u.fetch.part.aborted_count);
    if (c->records_max) cnk_log_batch_reader_cut(&call->u.fetch.got, c->records_max);
    cnk_client_event_deliver(call, slot);
    pthread_mutex_unlock(&c->mutex);
    call->one = CLIENT_ROW(slot->topic, slot->partition);
    call->one.offset = call->u.fetch.wanted;
    call->one.start = call->u.fetch.part.log_start_offset;
    call->one.end = call->u.fetch.part.high_watermark;
    call->event.a = call->one.end;
    call->event.b = call->one.start;
    call->rows = &call->one;
    call->row_count = 1;
    finish(call, 0, NULL);
    return true;
}

static void take_remote(client_call *call) {
    chronik_consumer *c = call->consumer;
    client_slot *slot = cnk_client_remote_take(c, call);
    const cnk_fetch_part *part = &call->u.fetch.part;
    c->local_turn = true;
    if (!part->error && deliver(call, slot)) return;
    cnk_broker_fetch_end(&call->u.fetch.op);
    call->u.fetch.begun = false;
    pthread_mutex_lock(&c->mutex);
    const bool wrong = note_error(c, slot, part->error);
    pthread_mutex_unlock(&c->mutex);
    if (wrong)
        tell_route(call, &part->route, part->error);
    else
        cnk_client_poll_go_on(call);
}

/* In a cluster, a forwarded fetch decides whether such an error of this node's replica is final. */
static bool has_lost_lead(const chronik_consumer *c, int error) {
    return (error == CHRONIK_ENOTLEADER || error == CHRONIK_EUNKNOWNTOPIC || error == CHRONIK_ESTORAGE) &&
           cnk_client_consumer_in_cluster(c);
}

static void fetched(cnk_fetch *op) {
    client_call *call = op->arg;
    chronik_consumer *c = call->consumer;
    const size_t count = op->part_count;
    size_t data = count, wrong = count;
    bool changed = cnk_client_remote_ready(c);
    c->local_turn = false;
    for (size_t i = count; i-- > 0 && !call->canceled;) {
        const size_t n = (op->first + i) % count;
        changed |= op->parts[n].bytes > 0;
        pthread_mutex_lock(&c->mutex);
        if (op->parts[n].bytes > 0 && is_there(c->parts[n], op->parts[n].offset)) data = n;
        c->parts[n]->lead_lost = has_lost_lead(c, op->parts[n].error);
        if (!c->parts[n]->lead_lost && note_error(c, c->parts[n], op->parts[n].error)) wrong = n;
        pthread_mutex_unlock(&c->mutex);
        changed |= op->parts[n].error != 0;
    }
    if (data < count) { /* the records of the other partitions are fetched again */
        call->u.fetch.part = op->parts[data];
        c->turn = data + 1;
        if (deliver(call, c->parts[data])) return;
    }
    const cnk_fetch_part part = wrong < count ? op->parts[wrong] : (cnk_fetch_part){.error = 0};
    cnk_broker_fetch_end(op);
    call->u.fetch.begun = false;
    const bool late = cnk_client_consumer_now(c) >= c->deadline_ns;
    if (part.error)
        tell_route(call, &part.route, part.error);
    else if (late && !changed && !call->canceled)
        finish(call, c->until_end ? CHRONIK_ETIMEDOUT : 0, NULL);
    else
        cnk_client_poll_go_on(call);
}

static void fetch(client_call *call) {
    chronik_consumer *c = call->consumer;
    bool unread = false;
    size_t count = 0, n = 0;
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->slots) count += CNK_CONTAINER(l, client_slot, node)->owned;
    cnk_fetch_part *parts = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *parts);
    c->parts = cnk_arena_alloc(&call->arena, (count + 1) * sizeof(client_slot *));
    CNK_LIST_EACH (l, &c->slots) {
        client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        unread |= slot->owned && !slot->paused && slot->position < slot->end;
        if (!parts || !c->parts || slot->remote || !cnk_client_slot_is_read(c, slot)) continue;
        parts[n] = (cnk_fetch_part){.route.topic = {slot->topic, strlen(slot->topic)},
                                    .route.partition = slot->partition,
                                    .leader_epoch = -1,
                                    .offset = slot->position,
                                    .bytes_max = c->bytes_max};
        c->parts[n++] = slot;
    }
    pthread_mutex_unlock(&c->mutex);
    if (!parts || !c->parts) {
        finish(call, CHRONIK_ENOMEM, NULL);
        return;
    }
    if (c->until_end && !unread) { /* the next one that asks so begins a new series */
        c->until_end = false;
        finish(call, 0, NULL);
        return;
    }
    const uint64_t now = cnk_client_consumer_now(c);
    const uint64_t left_ms =
        now < c->deadline_ns && !cnk_client_remote_ready(c) ? (c->deadline_ns - now + 999999) / 1000000 : 0;
    call->u.fetch.op = (cnk_fetch){.context = &call->context,
                                   .read_committed = !c->uncommitted,
                                   .max_wait_ms = left_ms < RECHECK_MS ? (int32_t)left_ms : RECHECK_MS,
                                   .min_bytes = 1,
                                   .bytes_max = c->bytes_max,
                                   .watching = true,
                                   .local = true,
                                   .first = n ? c->turn % n : 0,
                                   .parts = parts,
                                   .part_count = n,
                                   .done = fetched,
                                   .arg = call};
    c->stage = POLL_FETCHES;
    const int rc = cnk_broker_fetch(c->shard->broker, &call->u.fetch.op);
    if (rc < 0) {
        finish(call, rc, NULL);
        return;
    }
    call->u.fetch.begun = true;
    if (rc == CNK_DONE) fetched(&call->u.fetch.op);
}

/* ---- a poll -------------------------------------------------------------------------------------------------------- */

void cnk_client_poll_go_on(client_call *call) {
    chronik_consumer *c = call->consumer;
    c->stage = POLL_NONE;
    c->again_ns = UINT64_MAX;
    if (call->canceled) {
        finish(call, c->closed ? CHRONIK_ECANCELED : CHRONIK_ESHUTDOWN, NULL);
        return;
    }
    cnk_arena_reset(&call->arena);
    if (!ensure_topics(call) || (c->group && c->shares && !cnk_client_member_prepare(c, call)) || !ask_group(call) ||
        !look_up(call))
        return;
    if (c->member.assigned) {
        c->member.assigned = false;
        cnk_client_member_standing_set(c, STANDING_ASSIGNED);
        cnk_client_poll_tell(call, CHRONIK_EVENT_ASSIGNED, 0);
        return;
    }
    if (cnk_client_remote_update(c) != 0)
        finish(call, CHRONIK_ENOMEM, NULL);
    else if (!c->local_turn && cnk_client_remote_ready(c))
        take_remote(call);
    else
        fetch(call);
}

void cnk_client_poll_cancel(client_call *call) {
    chronik_consumer *c = call->consumer;
    switch (c->stage) {
    case POLL_PARKED: cnk_client_poll_go_on(call); break;
    case POLL_FETCHES: cnk_broker_fetch_cancel(&call->u.fetch.op); break;
    case POLL_NONE: cnk_service_task_cancel(&c->task); break;
    }
}

void cnk_client_poll_unpark(chronik_consumer *c) {
    if (c->call && c->stage == POLL_PARKED) cnk_client_poll_go_on(c->call);
}

void cnk_client_poll_hurry(chronik_consumer *c) {
    if (c->call && c->stage == POLL_FETCHES) cnk_broker_fetch_hurry(&c->call->u.fetch.op);
}

/* A poll until the end waits for no new record, and an empty result would tell it that it has reached that end. */
void cnk_client_poll_heed_interrupt(chronik_consumer *c) {
    if (c->call && !c->until_end && atomic_load(&c->is_interrupted)) c->deadline_ns = 0;
}

static void run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    chronik_consumer *c = call->consumer;
    const chronik_loop *loop = c->shard->loop;
    const int timeout_ms = (int)call->u.fetch.wanted;
    pthread_mutex_lock(&c->mutex);
    const bool gone = c->gone;
    if (timeout_ms == CHRONIK_UNTIL_END && !c->until_end)
        CNK_LIST_EACH (l, &c->slots) CNK_CONTAINER(l, client_slot, node)->end = -1;
    pthread_mutex_unlock(&c->mutex);
    c->call = call;
    if (gone || c->shard->draining) {
        finish(call, CHRONIK_ESHUTDOWN, NULL);
        return;
    }
    cnk_list_push_back(&cnk_client_shard_of(c->shard)->calls, &call->link);
    if (!c->timer && loop->ops->timer_new(loop->self, cnk_client_consumer_timer, c, &c->timer)) {
        finish(call, CHRONIK_ENOMEM, NULL);
        return;
    }
    c->until_end = timeout_ms == CHRONIK_UNTIL_END;
    c->deadline_ns = timeout_ms == -1
                         ? UINT64_MAX
                         : cnk_client_consumer_now(c) +
                               UINT64_C(1000000) * (uint64_t)(c->until_end ? UNTIL_END_WAIT_MS : timeout_ms);
    cnk_client_poll_heed_interrupt(c);
    cnk_client_poll_go_on(call);
}

static void poll_free(client_call *call) { cnk_client_consumer_unref(call->consumer); }

static void release(chronik_event *event) {
    client_call *call = CNK_CONTAINER(event, client_call, event);
    if (call->slot && cnk_client_event_end(call)) cnk_client_consumer_wake(call->consumer);
    cnk_call_give_back(event);
}

int chronik_consumer_poll(chronik_consumer *c, int timeout_ms, chronik_queue *queue, void *opaque) {
    if (!c || !queue || timeout_ms < CHRONIK_UNTIL_END) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(c, CONSUMER_POLL, {.n = timeout_ms});
    if (cnk_forked(c->rt->process)) return CHRONIK_EFORKED;
    if (c->worker) return cnk_client_worker_poll(c->worker, timeout_ms, 0, queue, opaque);
    pthread_mutex_lock(&c->mutex);
    int rc = c->gone || c->closed                ? CHRONIK_ESHUTDOWN
             : cnk_list_empty(&c->subscriptions) ? CHRONIK_EINVAL
             : c->polling                        ? CHRONIK_EBUSY
                                                 : 0;
    if (!rc) c->polling = true;
    pthread_mutex_unlock(&c->mutex);
    if (rc) return rc;
    client_call *call;
    cnk_client_consumer_ref(c); /* another thread may free the consumer while the call waits for room */
    rc = cnk_call_new(cnk_runtime_node(c->rt), CHRONIK_EVENT_FETCHED, NULL, -1, queue, opaque, &call);
    if (!rc) {
        cnk_client_consumer_ref(c);
        call->consumer = c;
        call->shard = c->shard;
        call->waits = true;
        call->cancel = cnk_client_poll_cancel;
        call->free = poll_free;
        call->event.release = release;
        call->event.fetched = &call->u.fetch.got;
        call->u.fetch.wanted = timeout_ms; /* until the poll runs */
        rc = cnk_call_send(call, run);
    }
    if (rc) {
        pthread_mutex_lock(&c->mutex);
        c->polling = false;
        pthread_mutex_unlock(&c->mutex);
    }
    cnk_client_consumer_unref(c);
    return rc;
}

/* ---- time ---------------------------------------------------------------------------------------------------------- */

void cnk_client_consumer_schedule(chronik_consumer *c) {
    uint64_t at = cnk_client_member_due(c);
    if (!c->timer) return;
    const uint64_t remote_ns = cnk_client_remote_due(c);
    if (remote_ns < at) at = remote_ns;
    if (c->stage == POLL_PARKED && c->deadline_ns < at) at = c->deadline_ns;
    if (c->stage == POLL_PARKED && c->again_ns < at) at = c->again_ns;
    c->shard->loop->ops->timer_set(c->shard->loop->self, c->timer, at);
}

static const char *why_parked(const chronik_consumer *c) {
    const client_member *m = &c->member;
    if (m->state != MEMBER_JOINING || !cnk_service_task_is_busy(&m->joining) || m->outage.error) return NULL;
    return "timed out: the group gives out its partitions only when all its members poll. Poll or close its other "
           "consumers. The node's log names those of its own process";
}

void cnk_client_consumer_timer(void *consumer) {
    chronik_consumer *c = consumer;
    const uint64_t now = cnk_client_consumer_now(c);
    cnk_client_consumer_ref(c); /* a poll that ends may be the last that holds it */
    if (c->stage == POLL_PARKED && now >= c->again_ns)
        cnk_client_poll_go_on(c->call);
    else if (c->stage == POLL_PARKED && now >= c->deadline_ns)
        finish(c->call, c->until_end ? CHRONIK_ETIMEDOUT : 0, why_parked(c));
    cnk_client_member_tick(c, now);
    cnk_client_remote_tick(c);
    cnk_client_consumer_schedule(c);
    cnk_client_consumer_unref(c);
}

int cnk_client_poll_jobs(chronik_consumer *c, int timeout_ms, int32_t jobs_max, chronik_queue *queue, void *opaque) {
    if (jobs_max <= 0) return chronik_consumer_poll(c, timeout_ms, queue, opaque);

    CNK_PROXY_CALL(c, CONSUMER_POLL, {.n = (int64_t)jobs_max << 32 | (uint32_t)timeout_ms});
    if (!c || !c->worker || timeout_ms < 0 || jobs_max > CNK_POLL_JOBS_MAX) return CHRONIK_EINVAL;
    return cnk_client_worker_poll(c->worker, timeout_ms, jobs_max, queue, opaque);
}
