/* Reading a partition, and finding offsets in it. */
#include "node/client/call_fetch.h"

#include <stdio.h>
#include <string.h>

#include "node/client/call.h"
#include "node/client/client.h"
#include "node/client/proxy.h"
#include "node/client/warnings.h"
#include "node/runtime/queue.h"
#include "node/runtime/runtime.h"
#include "platform/base/warnings.h"
#include "storage/log/batch_reader.h"

const char *cnk_client_read_why(const client_call *call, int error, const cnk_route *route,
                                char ret_why[CNK_FORWARD_WHY_BYTES]) {
    if (cnk_shard_route_is_halted(call->shard->broker, route, error)) return CNK_HALTED_WHY;
    const bool unserved = error == CHRONIK_ENOTLEADER || error == CHRONIK_ELEADERUNAVAILABLE ||
                          (error == CHRONIK_ETIMEDOUT && route->leader.id >= 0);
    return unserved ? cnk_broker_forward_why(error, route->leader.id, ret_why) : NULL;
}

/* Only a stop cancels these calls. */
static void answer(client_call *call, int error, const cnk_route *route) {
    char why[CNK_FORWARD_WHY_BYTES];
    cnk_call_answer(call, error == CHRONIK_ECANCELED ? CHRONIK_ESHUTDOWN : error,
                    cnk_client_read_why(call, error, route, why));
}

/* ---- fetch --------------------------------------------------------------------------------------------------------- */

static void fetch_end_here(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    cnk_runtime *rt = call->rt;
    cnk_broker_fetch_end(&call->u.fetch.op);
    cnk_call_free(call);
    atomic_fetch_sub(&rt->calls_open, 1);
}

/* The data belongs to the shard, and goes home by message, as long as the shard runs. */
void cnk_call_give_back(chronik_event *event) {
    client_call *call = CNK_CONTAINER(event, client_call, event);
    cnk_runtime *rt = call->rt;
    cnk_log_batch_reader_free(&call->u.fetch.got);
    bool mine = !call->lends, goes_home = false;
    if (call->lends) {
        pthread_mutex_lock(&rt->mutex);
        if (rt->client->lent == CLIENT_LENT_SHARDS) {
            atomic_fetch_add(&rt->calls_open, 1);
            goes_home = true;
        } else if (rt->client->lent == CLIENT_LENT_RETURNS) {
            cnk_list_push_back(&rt->client->returned, &call->link);
        } else { /* events may share memory */
            cnk_broker_fetch_end(&call->u.fetch.op);
            mine = true;
        }
        pthread_mutex_unlock(&rt->mutex);
    }
    if (goes_home) cnk_call_post(call, fetch_end_here);
    if (mine) cnk_call_free(call);
}

bool cnk_client_lent_wait(cnk_runtime *rt) {
    pthread_mutex_lock(&rt->mutex);
    const bool none = atomic_load(&rt->calls_open) == 0;
    if (none) rt->client->lent = CLIENT_LENT_RETURNS;
    pthread_mutex_unlock(&rt->mutex);
    return none;
}

void cnk_client_lent_stay(cnk_runtime *rt) {
    cnk_list returned;
    cnk_list_init(&returned);
    pthread_mutex_lock(&rt->mutex);
    rt->client->lent = CLIENT_LENT_STAYS;
    for (cnk_list *l; (l = cnk_list_pop_front(&rt->client->returned));) {
        cnk_broker_fetch_end(&CNK_CONTAINER(l, client_call, link)->u.fetch.op);
        cnk_list_push_back(&returned, l);
    }
    pthread_mutex_unlock(&rt->mutex);
    for (cnk_list *l; (l = cnk_list_pop_front(&returned));) cnk_call_free(CNK_CONTAINER(l, client_call, link));
}

/* The name may belong to another topic by now, but the stream that was read does not. */
static void note_topic_id(client_call *call, uint64_t stream) {
    int32_t partition;
    const cnk_meta_topic *topic =
        cnk_meta_topic_any_by_stream(cnk_shard_image(call->shard->broker), stream, &partition);
    cnk_uuid_format(topic ? &topic->id : &(cnk_uuid){{0}}, call->topic_id);
}

static void fetch_done(cnk_fetch *op) {
    client_call *call = op->arg;
    const cnk_fetch_part *p = &call->u.fetch.part;
    cnk_log_batch_reader_set(&call->u.fetch.got, p->slices, p->slice_count, call->u.fetch.wanted, call->u.fetch.limit);
    cnk_log_batch_reader_set_aborted(&call->u.fetch.got, p->aborted, p->aborted_count);
    call->event.a = p->high_watermark;
    call->event.b = p->log_start_offset;
    call->one.offset = call->u.fetch.wanted;
    call->one.start = p->log_start_offset;
    call->one.end = p->high_watermark;
    call->rows = &call->one;
    call->row_count = 1;
    if (!p->error) note_topic_id(call, p->route.stream);

    if (!p->error && p->last_stable_offset < p->high_watermark) {
        char text[CNK_TOPIC_NAME_MAX + sizeof CNK_HELD_WARNING_FORMAT];
        snprintf(text, sizeof text, CNK_HELD_WARNING_FORMAT, call->topic);
        cnk_call_warn(call, text);
    }
    answer(call, p->error, &p->route);
}

static void fetch_cancel(client_call *call) { cnk_broker_fetch_cancel(&call->u.fetch.op); }

static void fetch_start(client_call *call, int64_t offset) {
    call->cancel = fetch_cancel;
    call->u.fetch.part.offset = call->u.fetch.wanted = offset;
    cnk_log_batch_reader_set(&call->u.fetch.got, NULL, 0, offset, call->u.fetch.limit); /* until there is an answer */
    int rc = cnk_broker_fetch(call->shard->broker, &call->u.fetch.op);
    if (rc < 0) {
        cnk_call_answer(call, rc, NULL);
        return;
    }
    call->u.fetch.begun = true;
    if (rc == CNK_DONE) fetch_done(&call->u.fetch.op);
}

/* The start, the end, or a time's offset is known now. Without a record of that time or later it is the end. */
static void list_done(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    cnk_list_offsets_part *p = call->u.fetch.list.parts;
    if (p->error || call->canceled) {
        answer(call, p->error ? p->error : CHRONIK_ESHUTDOWN, &p->route);
    } else if (p->offset < 0 && p->timestamp != CNK_OFFSET_LATEST) {
        p->timestamp = CNK_OFFSET_LATEST;
        cnk_service_list_offsets(task, &call->u.fetch.list, list_done);
    } else {
        fetch_start(call, p->offset);
    }
}

static void list_start(cnk_service_task *task) {
    cnk_service_list_offsets(task, &cnk_call_of_task(task)->u.fetch.list, list_done);
}

static void fetch_run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (cnk_call_begin(call)) fetch_start(call, call->u.fetch.part.offset);
}

int chronik_fetch(chronik_node *node, const char *topic, int32_t partition, int64_t offset,
                  const chronik_fetch_options *given, chronik_queue *queue, void *opaque) {
    chronik_fetch_options o = CHRONIK_FETCH_OPTIONS_INIT;
    int64_t timestamp;
    const bool listing = cnk_client_offset_asked(offset, &timestamp);
    if (!topic || (offset < 0 && !listing) ||
        (given && !cnk_sized_read(&o, sizeof o, given, CNK_SIZED_FIRST(chronik_fetch_options, max_bytes))))
        return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, FETCH, {topic}, {.n = partition}, {.n = offset}, {&o});
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_FETCHED, topic, partition, queue, opaque, &call);
    if (rc) return rc;
    call->waits = true;
    call->borrows = cnk_queue_kind_of(queue) == CNK_QUEUE_WAITER;
    cnk_text name = {call->topic, strlen(call->topic)};
    call->event.release = cnk_call_give_back;
    call->event.fetched = &call->u.fetch.got;
    call->u.fetch.limit = INT64_MAX;
    call->u.fetch.part = (cnk_fetch_part){.route.topic = name,
                                          .route.partition = partition,
                                          .leader_epoch = -1,
                                          .offset = offset,
                                          .bytes_max = o.max_bytes};
    call->u.fetch.op = (cnk_fetch){.context = &call->context,
                                   .read_committed = true,
                                   .max_wait_ms = o.max_wait_ms,
                                   .min_bytes = o.min_bytes,
                                   .bytes_max = o.max_bytes,
                                   .parts = &call->u.fetch.part,
                                   .part_count = 1,
                                   .done = fetch_done,
                                   .arg = call};
    if (!listing) return cnk_call_send(call, fetch_run);

    cnk_list_offsets_part *part = cnk_arena_alloc(&call->arena, sizeof *part);
    if (!part) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }
    *part = (cnk_list_offsets_part){
        .route.topic = name, .route.partition = partition, .leader_epoch = -1, .timestamp = timestamp};
    call->u.fetch.list = (cnk_list_offsets){
        .context = &call->context, .read_committed = true, .current = true, .parts = part, .part_count = 1};
    return cnk_call_start(call, list_start);
}

/* ---- which number an offset is ------------------------------------------------------------------------------------- */

/* The bounds come first, and say whether there is such a partition; then a time is looked up. */
static void find_done(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    cnk_list_offsets_part *p = &call->u.find.part;
    const int64_t wanted = call->u.find.wanted;
    if (p->error || call->canceled) {
        answer(call, p->error ? p->error : CHRONIK_ESHUTDOWN, &p->route);
        return;
    }
    if (p->timestamp == CNK_OFFSET_BOUNDS) {
        call->one.start = p->start;
        call->one.end = p->offset;
        call->one.offset = wanted == CHRONIK_OFFSET_START ? p->start
                           : wanted == CHRONIK_OFFSET_END ? p->offset
                                                          : wanted;
        if (wanted < CHRONIK_OFFSET_START) {
            (void)cnk_client_offset_asked(wanted, &p->timestamp);
            cnk_service_list_offsets(task, &call->u.find.op, find_done);
            return;
        }
    } else {
        call->one.offset = p->offset < 0 ? call->one.end : p->offset;
        call->one.time_ms = p->record_timestamp;
    }
    call->event.a = call->one.offset;
    call->rows = &call->one;
    call->row_count = 1;
    cnk_call_answer(call, 0, NULL);
}

static void find_start(cnk_service_task *task) {
    cnk_service_list_offsets(task, &cnk_call_of_task(task)->u.find.op, find_done);
}

int chronik_offset_find(chronik_node *node, const char *topic, int32_t partition, int64_t offset, chronik_queue *queue,
                        void *opaque) {
    int64_t timestamp;
    if (!topic || (offset < 0 && !cnk_client_offset_asked(offset, &timestamp))) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, OFFSET_FIND, {topic}, {.n = partition}, {.n = offset});
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_OFFSET, topic, partition, queue, opaque, &call);
    if (rc) return rc;
    call->borrows = cnk_queue_kind_of(queue) == CNK_QUEUE_WAITER;
    call->u.find.wanted = offset;
    call->u.find.part = (cnk_list_offsets_part){.route.topic = {call->topic, strlen(call->topic)},
                                                .route.partition = partition,
                                                .leader_epoch = -1,
                                                .timestamp = CNK_OFFSET_BOUNDS};
    call->u.find.op =
        (cnk_list_offsets){.context = &call->context, .current = true, .parts = &call->u.find.part, .part_count = 1};
    return cnk_call_start(call, find_start);
}
