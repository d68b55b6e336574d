/* See sync_look.h. A ready group stays so if it still has no members, and if its commits are those that the round has read.
 *
 * A look runs beside the rounds, which may take long, and sends all its requests at once. A coordinator answers them in
 * order, so a group's state is read before its commits, as in a round.
 *
 *     verdict  id · state · reason, the last two with their NUL · le32 node · u8 flags · u8 version · le64 digest */
#include "links/link/sync_look.h"

#include "links/link/sync_round.h"
#include "platform/base/assert.h"
#include "platform/base/json_writer.h"

#define LOOK_NS UINT64_C(3000000000) /* a survey waits five seconds for a node */

enum { SHARE = 1, LACKS_STATE = 2, ID_SHOWN_BYTES = 1024 };

typedef enum finding { UNANSWERED, SAME, CHANGED } finding;

typedef struct verdict {
    cnk_sync_look *look;
    cnk_text id;
    const char *state, *reason;
    int32_t node;
    uint8_t flags, version;
    uint64_t digest;
    finding members, commits;
    cnk_kclient_call members_call, commits_call;
} verdict;

struct cnk_sync_look {
    const cnk_link *link;
    void (*done)(void *arg);
    void *arg;
    chronik_timer *timer; /* A call's own timeout would end the connection that it shares with the rounds. */
    size_t open, count;   /* calls; verdicts */
    void *bytes;          /* has the texts */
    cnk_map ready;        /* by id */
    verdict verdicts[];
};

/* ---- the rounds' part ----------------------------------------------------------------------------------------------- */

static uint64_t hash_commit(cnk_kafka_string topic, int32_t partition, int16_t code, int64_t offset,
                            cnk_text metadata) {
    const cnk_text name = cnk_sync_text(topic);
    uint64_t hash = cnk_hash_u64(cnk_hash_bytes(name.p, name.len) + (uint32_t)partition);
    hash = cnk_hash_u64(hash + (uint64_t)offset);
    return cnk_hash_u64(hash + (uint16_t)code + cnk_hash_bytes(metadata.p, metadata.len));
}

static uint64_t digest_of_commits(const cnk_offset_fetch_response *response) {
    uint64_t sum = (uint16_t)response->error_code;
    for (int32_t i = 0; i < response->topics.count; i++) {
        const cnk_offset_fetch_response_offset_fetch_response_topic *t = &response->topics.items[i];
        for (int32_t j = 0; j < t->partitions.count; j++) {
            const cnk_offset_fetch_response_offset_fetch_response_partition *p = &t->partitions.items[j];
            sum += hash_commit(t->name, p->partition_index, p->error_code, p->committed_offset,
                               cnk_sync_text(p->metadata));
        }
    }
    return sum;
}

static uint64_t digest_of_starts(const cnk_sync_share_group *group) {
    uint64_t sum = (uint16_t)group->error_code;
    for (int32_t i = 0; i < group->topics.count; i++) {
        const cnk_sync_share_topic *t = &group->topics.items[i];
        for (int32_t j = 0; j < t->partitions.count; j++) {
            const cnk_sync_share_partition *p = &t->partitions.items[j];
            sum += hash_commit(t->topic_name, p->partition_index, p->error_code, p->start_offset, cnk_text_of(""));
        }
    }
    return sum;
}

uint64_t cnk_sync_look_digest(bool share, const void *response) {
    if (!share) return digest_of_commits(response);

    const cnk_describe_share_group_offsets_response *starts = response;
    return starts->groups.count == 1 ? digest_of_starts(starts->groups.items) : 0;
}

void cnk_sync_look_add(cnk_writer *verdicts, const cnk_sync_group *g, const char *state, const char *reason) {
    cnk_write_text(verdicts, g->id);
    cnk_write_text(verdicts, (cnk_text){state, strlen(state) + 1});
    cnk_write_text(verdicts, (cnk_text){reason, strlen(reason) + 1});
    cnk_write_le32(verdicts, (uint32_t)g->node);
    cnk_write_u8(verdicts, (uint8_t)((g->share ? SHARE : 0) | (g->lacks_state ? LACKS_STATE : 0)));
    cnk_write_u8(verdicts, (uint8_t)g->fetch_version);
    cnk_write_le64(verdicts, g->digest);
}

static bool read_verdict(cnk_reader *r, verdict *ret) {
    ret->id = cnk_read_text(r);
    ret->state = cnk_read_text(r).p;
    ret->reason = cnk_read_text(r).p;
    ret->node = (int32_t)cnk_read_le32(r);
    ret->flags = cnk_read_u8(r);
    ret->version = cnk_read_u8(r);
    ret->digest = cnk_read_le64(r);
    return r->error == 0;
}

static bool is_ready(const verdict *v) { return strcmp(v->state, CNK_SYNC_READY) == 0; }

/* ---- responses ------------------------------------------------------------------------------------------------------ */

static void end_look(void *arg) {
    cnk_sync_look *look = arg;
    const cnk_link *link = look->link;
    for (verdict *v = look->verdicts; v < look->verdicts + look->count; v++) {
        cnk_kclient_cancel(link->client, &v->members_call);
        cnk_kclient_cancel(link->client, &v->commits_call);
    }
    link->loop->ops->timer_free(link->loop->self, look->timer);

    look->done(look->arg);
    cnk_link_client_release(link);
}

static void end_call(cnk_sync_look *look) {
    CNK_ASSERT(look->open > 0);
    if (--look->open == 0) end_look(look);
}

static void take_state(verdict *v, cnk_kafka_string state) {
    if (cnk_text_is(cnk_sync_text(state), "Empty"))
        v->members = SAME;
    else if (!cnk_text_is(cnk_sync_text(state), "Dead"))
        v->members = CHANGED;
}

static void on_listed(cnk_kclient_call *call) {
    cnk_sync_look *look = ((verdict *)call->arg)->look;
    const cnk_list_groups_response *response = call->status == 0 ? call->response : NULL;

    for (int32_t i = 0; response && response->error_code == 0 && i < response->groups.count; i++) {
        const cnk_text id = cnk_sync_text(response->groups.items[i].group_id);
        verdict *v = cnk_map_get_bytes(&look->ready, id.p, id.len);
        if (v && v->node == call->node) take_state(v, response->groups.items[i].group_state);
    }
    end_call(look);
}

static void on_described(cnk_kclient_call *call) {
    verdict *v = call->arg;
    const cnk_describe_groups_response *response = call->status == 0 ? call->response : NULL;

    if (response && response->groups.count == 1 && response->groups.items->error_code == 0)
        take_state(v, response->groups.items->group_state);
    end_call(v->look);
}

static void on_commits(cnk_kclient_call *call) {
    verdict *v = call->arg;
    if (call->status == 0)
        v->commits = cnk_sync_look_digest(v->flags & SHARE, call->response) == v->digest ? SAME : CHANGED;
    end_call(v->look);
}

/* ---- requests ------------------------------------------------------------------------------------------------------- */

static void ask(verdict *v, cnk_kclient_call *call, const cnk_kafka_message *message, const void *request) {
    call->node = v->node;
    call->arg = v;
    v->look->open++;
    cnk_kclient_send(v->look->link->client, call, message, request);
}

/* One list serves all groups of a coordinator. */
static void ask_for_members(verdict *v) {
    if (v->flags & LACKS_STATE) {
        cnk_kafka_string id = {v->id.p, (int32_t)v->id.len};
        v->members_call.done = on_described;
        ask(v, &v->members_call, &cnk_describe_groups_request_message,
            &(cnk_describe_groups_request){.groups = {&id, 1}});
        return;
    }

    for (const verdict *earlier = v->look->verdicts; earlier < v; earlier++)
        if (earlier->node == v->node && earlier->members_call.done == on_listed) return;

    v->members_call = (cnk_kclient_call){.version_min = CNK_SYNC_LIST_GROUPS_STATES, .done = on_listed};
    ask(v, &v->members_call, &cnk_list_groups_request_message, &(cnk_list_groups_request){0});
}

static void ask_for_commits(verdict *v) {
    const cnk_kafka_string id = {v->id.p, (int32_t)v->id.len};
    v->commits_call = (cnk_kclient_call){.version_min = v->version, .version_max = v->version, .done = on_commits};

    if (v->flags & SHARE) {
        cnk_sync_share_question all = {.group_id = id, .topics.count = -1};
        const cnk_describe_share_group_offsets_request request = {.groups = {&all, 1}};
        ask(v, &v->commits_call, &cnk_describe_share_group_offsets_request_message, &request);
    } else {
        const cnk_offset_fetch_request request = {
            .group_id = id, .topics.count = -1, .require_stable = v->version >= CNK_SYNC_OFFSET_FETCH_STABLE};
        ask(v, &v->commits_call, &cnk_offset_fetch_request_message, &request);
    }
}

/* ---- a look --------------------------------------------------------------------------------------------------------- */

/* A round's call to a silent source fails only at its timeout, and the groups may run meanwhile. */
static size_t valid_len(const cnk_sync *s) {
    const bool is_silent = cnk_kclient_busy(&s->call) && cnk_sync_now_ms(s) - s->called_ms >= CNK_SYNC_QUIET_MS;
    return is_silent || s->groups.error ? 0 : s->groups.len;
}

static cnk_sync_look *copy_verdicts(const cnk_sync *s) {
    const size_t len = valid_len(s);
    size_t count = 0;
    for (cnk_reader r = cnk_reader_of(s->groups.data, len); read_verdict(&r, &(verdict){0});) count++;

    cnk_sync_look *look = cnk_calloc(1, sizeof *look + count * sizeof *look->verdicts);
    if (look == NULL || count == 0) return look;

    look->bytes = cnk_memdup(s->groups.data, len);
    cnk_reader r = cnk_reader_of(look->bytes, look->bytes ? len : 0);
    for (; look->count < count; look->count++) {
        verdict *v = &look->verdicts[look->count];
        v->look = look;
        if (read_verdict(&r, v) && (!is_ready(v) || cnk_map_put_bytes(&look->ready, v->id.p, v->id.len, v) == 0))
            continue;

        cnk_sync_look_free(look);
        return NULL;
    }
    return look;
}

int cnk_sync_look_begin(const cnk_link_duty *duty, void (*done)(void *arg), void *arg, cnk_sync_look **ret_look) {
    const cnk_link *link = duty->link;
    const chronik_loop *loop = link->loop;
    cnk_sync_look *look = copy_verdicts(duty->own);
    const bool asks = look && look->ready.count > 0;
    if (look == NULL || (asks && loop->ops->timer_new(loop->self, end_look, look, &look->timer) != 0)) {
        cnk_sync_look_free(look);
        return CHRONIK_ENOMEM;
    }

    *ret_look = look;
    if (!asks) return CNK_DONE;

    look->link = link;
    look->done = done;
    look->arg = arg;
    cnk_link_client_hold(link);
    loop->ops->timer_set(loop->self, look->timer, cnk_shard_now_ns(link->shard) + LOOK_NS);

    for (verdict *v = look->verdicts; v < look->verdicts + look->count; v++) {
        if (!is_ready(v)) continue;
        ask_for_members(v);
        ask_for_commits(v);
    }
    return CNK_PENDING;
}

static void put_verdict(const verdict *v, cnk_writer *json) {
    const char *state = v->state, *reason = v->reason;
    if (v->members == CHANGED) {
        state = "active";
        reason = "It has members at the source.";
    } else if (v->commits == CHANGED) {
        state = "waiting";
        reason = "Its commits have just changed at the source.";
    } else if (is_ready(v) && (v->members != SAME || v->commits != SAME)) {
        state = "waiting";
        reason = "The source has not confirmed that its last commits are here.";
    }

    cnk_json_object(json, NULL);
    cnk_json_text(json, "group", (cnk_text){v->id.p, v->id.len < ID_SHOWN_BYTES ? v->id.len : ID_SHOWN_BYTES});
    cnk_json_string(json, "state", state);
    cnk_json_string(json, "reason", reason);
    cnk_json_object_end(json);
}

void cnk_sync_look_put(const cnk_sync_look *look, cnk_writer *json) {
    cnk_json_array(json, "groups");
    for (size_t i = 0; look && i < look->count; i++) put_verdict(&look->verdicts[i], json);
    cnk_json_array_end(json);
}

void cnk_sync_look_free(cnk_sync_look *look) {
    if (look == NULL) return;
    cnk_map_free(&look->ready);
    cnk_free(look->bytes);
    cnk_free(look);
}
