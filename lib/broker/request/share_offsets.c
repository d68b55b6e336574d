/* Asks the group's coordinator for its partitions, then their coordinators for the state, then their leaders for the end.
 *
 * Owner: the caller's shard. */
#include "broker/request/op_groups.h"
#include "broker/request/op_offsets.h"
#include "broker/request/op_share_offsets.h"
#include "broker/request/op_share_state.h"
#include "broker/shard/rights.h"
#include "broker/shard/shard.h"

enum { READERS = 16, TIMEOUT_MS = 15000, PAUSE_MS = 5 };

typedef struct reader {
    cnk_share_state_call call;
    cnk_share_offset *part; /* NULL: idle */
} reader;

typedef struct cnk_share_offsets_state {
    cnk_share_offsets *op;
    cnk_shard *shard;
    enum { TOPICS, STATES, ENDS, OVER } phase;
    int stopped; /* the error for parts that are not read yet */
    cnk_deadline deadline;
    cnk_deadline pause;   /* before the states are read again */
    cnk_group_call group; /* its arena has the parts, too */
    reader readers[READERS];
    size_t next, reading;
    cnk_context as_broker;
    cnk_list_offsets ends;
} state;

static void finish(state *s, int error) {
    cnk_shard_deadline_clear(s->shard, &s->deadline);
    s->phase = OVER;
    s->op->error = error;
    s->op->done(s->op);
}

static void *alloc(state *s, size_t count, size_t size) {
    return cnk_arena_alloc(&s->group.call.head.arena, (count + 1) * size);
}

/* ---- ends ------------------------------------------------------------------------------------------------------- */

static void on_ends(cnk_list_offsets *ends) {
    state *s = ends->arg;
    for (size_t i = 0, n = 0; i < s->op->part_count; i++) {
        cnk_share_offset *part = &s->op->parts[i];
        if (part->stored.start < 0) continue;
        const cnk_list_offsets_part *end = &ends->parts[n++];
        if ((part->error = end->error) != 0) continue;
        const int64_t behind = end->offset - part->stored.start;
        part->end = end->offset;
        part->lag = behind > part->stored.finished ? behind - part->stored.finished : 0;
        /* The stored start follows the log's start only at the group's next fetch. */
        const int64_t most = end->offset - end->start + part->stored.archiving + part->stored.delayed;
        if (part->lag > most) part->lag = most;
    }
    finish(s, 0);
}

static void ask_ends(state *s) {
    cnk_list_offsets *ends = &s->ends;
    s->phase = ENDS;
    s->as_broker = (cnk_context){.anywhere = CNK_ANYWHERE_BROKER, .deadline_ns = s->deadline.at_ns};
    cnk_shard_deadline_clear(s->shard, &s->deadline);
    *ends = (cnk_list_offsets){.context = &s->as_broker, .current = true, .done = on_ends, .arg = s};
    ends->parts = alloc(s, s->op->part_count, sizeof *ends->parts);
    for (size_t i = 0; ends->parts && i < s->op->part_count; i++) {
        const cnk_share_offset *part = &s->op->parts[i];
        if (part->stored.start < 0) continue;
        ends->parts[ends->part_count++] =
            (cnk_list_offsets_part){.route = {.topic_id = part->topic_id, .partition = part->partition},
                                    .leader_epoch = -1,
                                    .timestamp = CNK_OFFSET_BOUNDS};
    }
    const int rc = ends->parts ? cnk_broker_list_offsets(s->shard, ends) : CHRONIK_ENOMEM;
    if (rc == CNK_DONE) on_ends(ends);
    if (rc < 0) finish(s, rc);
}

/* ---- states ----------------------------------------------------------------------------------------------------- */

static void on_state(cnk_share_state_call *call);

static void read_next(state *s, reader *r) {
    const bool has_states =
        cnk_meta_topic_by_name(s->shard->image, CNK_COORD_SHARE_TOPIC, strlen(CNK_COORD_SHARE_TOPIC));
    for (r->part = NULL; has_states && r->part == NULL && s->next < s->op->part_count;) {
        cnk_share_offset *part = &s->op->parts[s->next++];
        const bool is_unread =
            part->error == CHRONIK_ECOORDINATORLOADING || (part->error == 0 && part->stored.start < 0);
        if (!is_unread || cnk_uuid_is_zero(&part->topic_id)) continue;
        r->call = (cnk_share_state_call){.call = {.head = {.kind = CNK_SHARE_STATE_READ, .key = s->op->group},
                                                  .topic_id = part->topic_id,
                                                  .partition = part->partition},
                                         .done = on_state,
                                         .arg = s};
        const int rc = s->stopped != 0 ? s->stopped : cnk_broker_share_state(s->shard, &r->call);
        part->error = rc == CNK_DONE ? r->call.call.head.error : rc;
        if (rc == CNK_PENDING) r->part = part;
    }
    s->reading += r->part != NULL;
}

static bool has_loading(const cnk_share_offsets *op) {
    for (size_t i = 0; i < op->part_count; i++)
        if (op->parts[i].error == CHRONIK_ECOORDINATORLOADING) return true;
    return false;
}

static void after_reads(state *s) {
    if (s->reading > 0) return;

    const uint64_t again_ns = cnk_shard_now_ns(s->shard) + PAUSE_MS * UINT64_C(1000000);
    if (has_loading(s->op) && s->stopped == 0 && cnk_shard_deadline_set(s->shard, &s->pause, again_ns) == 0) return;

    for (size_t i = 0; i < s->op->part_count; i++)
        if (s->op->parts[i].error == CHRONIK_ECOORDINATORLOADING)
            s->op->parts[i].error = CHRONIK_ECOORDINATORUNAVAILABLE;
    if (s->stopped == CHRONIK_ECANCELED)
        finish(s, s->stopped);
    else
        ask_ends(s);
}

static void on_state(cnk_share_state_call *call) {
    reader *r = CNK_CONTAINER(call, reader, call);
    state *s = call->arg;
    const int error = call->call.head.error;
    if (error == 0) r->part->stored = call->call.ret;
    if (error != 0 && error != CHRONIK_ENOTFOUND) r->part->error = CHRONIK_ECOORDINATORUNAVAILABLE;
    if (error == CHRONIK_ECOORDINATORLOADING) r->part->error = error;
    r->part->stored.ranges = NULL;
    cnk_broker_share_state_end(call);
    s->reading--;
    read_next(s, r);
    after_reads(s);
}

static void read_states(state *s) {
    s->next = 0;
    for (size_t i = 0; i < READERS; i++) read_next(s, &s->readers[i]);
    after_reads(s);
}

/* A single node is ready before it has loaded the states. */
static void on_pause(cnk_deadline *pause) { read_states(CNK_CONTAINER(pause, state, pause)); }

static void stop_reads(state *s, int error) {
    s->stopped = error;
    for (size_t i = 0; i < READERS; i++)
        if (s->readers[i].part) cnk_broker_share_state_cancel(&s->readers[i].call);
}

static void on_deadline(cnk_deadline *deadline) {
    stop_reads(CNK_CONTAINER(deadline, state, deadline), CHRONIK_ECOORDINATORUNAVAILABLE);
}

/* ---- topics ----------------------------------------------------------------------------------------------------- */

static void clear_answers(cnk_share_offsets *op) {
    for (size_t i = 0; i < op->part_count; i++) {
        op->parts[i].stored = (cnk_share_stored){.start = -1};
        op->parts[i].end = op->parts[i].lag = -1;
    }
}

static int take_topics(state *s) {
    const cnk_group_request *call = &s->group.call;
    cnk_share_offsets *op = s->op;
    size_t count = 0;
    for (size_t t = 0; t < call->topic_count; t++) count += call->topics[t].offset_count;
    if ((op->parts = alloc(s, count, sizeof *op->parts)) == NULL) return CHRONIK_ENOMEM;
    for (size_t t = 0; t < call->topic_count; t++) {
        const cnk_coord_topic *topic = &call->topics[t];
        if (cnk_meta_topic_by_id(s->shard->image, &topic->id) == NULL) continue;
        if (!cnk_shard_may_use(op->context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, topic->name)) continue;
        for (size_t i = 0; i < topic->offset_count; i++)
            op->parts[op->part_count++] = (cnk_share_offset){
                .topic = topic->name, .topic_id = topic->id, .partition = topic->offsets[i].partition};
    }
    clear_answers(op);
    return 0;
}

static void on_topics(cnk_group_call *group) {
    state *s = group->arg;
    uint64_t until_ns = s->op->context->deadline_ns;
    if (until_ns == 0) until_ns = cnk_shard_now_ns(s->shard) + TIMEOUT_MS * UINT64_C(1000000);
    int rc = group->call.head.error;
    if (rc == 0 && s->op->all) rc = take_topics(s);
    if (rc == 0) rc = cnk_shard_deadline_set(s->shard, &s->deadline, until_ns);
    if (rc != 0) {
        finish(s, rc);
        return;
    }
    s->phase = STATES;
    read_states(s);
}

int cnk_broker_share_offsets(cnk_shard *shard, cnk_share_offsets *op) {
    if (op->all) op->part_count = 0;
    clear_answers(op);
    state *s = op->state = cnk_calloc(1, sizeof *s);
    if (s == NULL) return CHRONIK_ENOMEM;
    s->op = op;
    s->shard = shard;
    s->deadline.fire = on_deadline;
    s->pause.fire = on_pause;
    s->group = (cnk_group_call){.context = op->context,
                                .call = {.head = {.kind = CNK_GROUP_SHARE_TOPICS, .key = op->group},
                                         .type = CNK_GROUP_SHARE,
                                         .all_topics = true},
                                .partition = -1,
                                .done = on_topics,
                                .arg = s};
    const int rc = cnk_broker_group(shard, &s->group);
    if (rc == CNK_DONE) op->error = s->group.call.head.error;
    if (rc != CNK_PENDING) cnk_broker_share_offsets_end(op);
    return rc;
}

void cnk_broker_share_offsets_cancel(cnk_share_offsets *op) {
    state *s = op->state;
    if (s == NULL) return;
    stop_reads(s, CHRONIK_ECANCELED);
    if (s->phase == TOPICS)
        cnk_broker_group_cancel(&s->group);
    else if (s->phase == ENDS)
        cnk_broker_list_offsets_cancel(&s->ends);
}

void cnk_broker_share_offsets_end(cnk_share_offsets *op) {
    if (op->state) cnk_broker_group_end(&op->state->group);
    cnk_free(op->state);
    op->state = NULL;
}
