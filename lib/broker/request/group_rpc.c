/* Looking at consumer groups, between this node and one of an earlier release, which has no link `calls` (E4). Calls that
 * change nothing go to the node that leads the group's partition, and are carried out there as at home.
 *
 * Question, little-endian: u8 kind · i32 partition (-1: the group's) · text group
 * Answer to LIST:         u32 groups, each: text id · u8 state
 *           DESCRIBE:     u8 state · u32 members, each: text id · text client · text host · text assignment
 *           OFFSET_FETCH: u32 topics, each: text name · 16 id · u32 offsets, each: i32 partition · i64 offset · i64 committed at, ms
 * A text is u32 length (0xffffffff: null) · bytes.
 *
 * Owner: the caller's shard.  */
#include <string.h>

#include "broker/request/group_rpc.h"
#include "broker/request/op_groups.h"
#include "broker/shard/peers.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/mem.h"

/* ---- the answer as bytes ---------------------------------------------------------------------------------------------- */

static void write_answer(cnk_writer *w, const cnk_group_request *from) {
    if (from->head.kind == CNK_GROUP_LIST) {
        cnk_write_le32(w, (uint32_t)from->ret_group_count);
        for (size_t i = 0; i < from->ret_group_count; i++) {
            cnk_write_text(w, from->ret_groups[i].id);
            cnk_write_u8(w, (uint8_t)from->ret_groups[i].state);
        }
    } else if (from->head.kind == CNK_GROUP_DESCRIBE) {
        cnk_write_u8(w, (uint8_t)from->ret_state);
        cnk_write_le32(w, (uint32_t)from->member_count);
        for (size_t i = 0; i < from->member_count; i++) {
            cnk_write_text(w, from->members[i].id);
            cnk_write_text(w, from->members[i].client_id);
            cnk_write_text(w, from->members[i].client_host);
            cnk_write_text(w, from->members[i].assignment);
        }
    } else {
        cnk_write_le32(w, (uint32_t)from->topic_count);
        for (size_t t = 0; t < from->topic_count; t++) {
            const cnk_coord_topic *topic = &from->topics[t];
            cnk_write_text(w, topic->name);
            cnk_write_uuid(w, &topic->id);
            cnk_write_le32(w, (uint32_t)topic->offset_count);
            for (size_t i = 0; i < topic->offset_count; i++) {
                cnk_write_le32(w, (uint32_t)topic->offsets[i].partition);
                cnk_write_le64(w, (uint64_t)topic->offsets[i].offset);
                cnk_write_le64(w, (uint64_t)topic->offsets[i].timestamp_ms);
            }
        }
    }
}

/* Room for as many rows as are announced, if there are bytes for them. */
static void *rows(cnk_reader *r, cnk_arena *arena, size_t wire_bytes, size_t row_bytes, size_t *ret_count) {
    const uint32_t count = cnk_read_le32(r);
    if (r->error != 0 || count > cnk_reader_left(r) / wire_bytes) {
        r->error = CHRONIK_EPROTO;
        return NULL;
    }
    void *p = cnk_arena_alloc(arena, (count + 1u) * row_bytes);
    if (p == NULL) {
        r->error = CHRONIK_ENOMEM;
        return NULL;
    }
    memset(p, 0, (count + 1u) * row_bytes);
    *ret_count = count;
    return p;
}

static void read_offsets(cnk_reader *r, cnk_arena *arena, cnk_coord_topic *topic) {
    size_t count = 0;
    topic->name = cnk_read_text(r);
    topic->id = cnk_read_uuid(r);
    topic->offsets = rows(r, arena, 20, sizeof *topic->offsets, &count);
    topic->offset_count = topic->offsets ? count : 0;
    for (size_t i = 0; i < topic->offset_count; i++) {
        topic->offsets[i].partition = (int32_t)cnk_read_le32(r);
        topic->offsets[i].offset = (int64_t)cnk_read_le64(r);
        topic->offsets[i].timestamp_ms = (int64_t)cnk_read_le64(r);
    }
}

/* Texts stay where the reader has them. */
static int read_answer(cnk_reader *r, cnk_group_request *to) {
    cnk_arena *arena = &to->head.arena;
    size_t count = 0;
    if (to->head.kind == CNK_GROUP_LIST) {
        to->ret_groups = rows(r, arena, 5, sizeof *to->ret_groups, &count);
        for (size_t i = 0; i < count && r->error == 0; i++) {
            to->ret_groups[i].id = cnk_read_text(r);
            to->ret_groups[i].state = cnk_read_u8(r) % CNK_COORD_STATES;
        }
        to->ret_group_count = count;
    } else if (to->head.kind == CNK_GROUP_DESCRIBE) {
        to->ret_state = cnk_read_u8(r) % CNK_COORD_STATES;
        to->members = rows(r, arena, 16, sizeof *to->members, &count);
        for (size_t i = 0; i < count && r->error == 0; i++) {
            to->members[i].id = cnk_read_text(r);
            to->members[i].client_id = cnk_read_text(r);
            to->members[i].client_host = cnk_read_text(r);
            to->members[i].assignment = cnk_read_text(r);
        }
        to->member_count = count;
    } else {
        to->topics = rows(r, arena, 24, sizeof *to->topics, &count);
        for (size_t t = 0; t < count && r->error == 0; t++) read_offsets(r, arena, &to->topics[t]);
        to->topic_count = count;
    }
    return r->error;
}

/* ---- who asks --------------------------------------------------------------------------------------------------------- */

typedef struct far_group {
    cnk_cluster_call call;
    cnk_group_call *op;
    void (*over)(cnk_group_call *op);
} far_group;

static void answered(cnk_cluster_call *call, int code, cnk_reader answer) {
    far_group *f = CNK_CONTAINER(call, far_group, call);
    cnk_group_call *op = f->op;
    cnk_coord_call *head = &op->call.head;
    const size_t len = cnk_reader_left(&answer);
    uint8_t *copy = code == 0 ? cnk_arena_alloc(&head->arena, len + 1) : NULL;
    if (code == 0 && copy == NULL) code = CHRONIK_ENOMEM;
    if (code == 0) {
        if (len > 0) memcpy(copy, answer.p, len);
        cnk_reader r = cnk_reader_of(copy, len);
        code = read_answer(&r, &op->call);
    }
    head->error = code == CHRONIK_ECLOSED ? CHRONIK_ENOTCOORDINATOR : code;
    f->over(op);
    cnk_free(f);
}

bool cnk_request_group_ask(cnk_shard *shard, cnk_group_call *op, void (*over)(cnk_group_call *op)) {
    const int kind = op->call.head.kind;
    const bool known = (kind == CNK_GROUP_LIST && op->call.topic_count == 0) || kind == CNK_GROUP_DESCRIBE ||
                       (kind == CNK_GROUP_OFFSET_FETCH && op->call.all_topics);
    far_group *f = known && !shard->stopping ? cnk_malloc(sizeof *f) : NULL;
    cnk_writer w;
    if (f == NULL) return false;
    *f = (far_group){.call.done = answered, .op = op, .over = over};
    cnk_writer_growing(&w, 0);
    cnk_write_u8(&w, (uint8_t)kind);
    cnk_write_le32(&w, (uint32_t)op->partition);
    cnk_write_text(&w, op->call.head.key.p ? op->call.head.key : cnk_text_of(""));
    const int rc = cnk_cluster_ask(shard->nodes->cluster, op->node, CNK_ASK_GROUP, &w, &f->call);
    cnk_writer_free(&w);
    if (rc != 0) cnk_free(f);
    return rc == 0;
}

/* ---- who is asked ----------------------------------------------------------------------------------------------------- */

typedef struct foreign_group {
    cnk_group_call op;
    cnk_context context;
    cnk_nodes *nodes;
    cnk_asked asked;
    char group[];
} foreign_group;

static void done(cnk_group_call *op) {
    foreign_group *f = CNK_CONTAINER(op, foreign_group, op);
    const int error = op->call.head.error;
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    if (error == 0) write_answer(&w, &op->call);
    cnk_broker_group_end(op);
    cnk_cluster_answer(f->nodes->cluster, &f->asked, error, &w);
    cnk_writer_free(&w);
    cnk_free(f);
}

int cnk_request_group_serve(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    const int kind = cnk_read_u8(&r);
    const int32_t partition = (int32_t)cnk_read_le32(&r);
    const cnk_text group = cnk_read_text(&r);
    if (r.error != 0 || group.p == NULL) return CHRONIK_EPROTO;
    if (kind != CNK_GROUP_LIST && kind != CNK_GROUP_DESCRIBE && kind != CNK_GROUP_OFFSET_FETCH)
        return CHRONIK_EUNSUPPORTED;
    foreign_group *f = cnk_calloc(1, sizeof *f + group.len);
    if (f == NULL) return CHRONIK_ENOMEM;
    if (group.len > 0) memcpy(f->group, group.p, group.len);
    f->nodes = n;
    f->asked = *asked;
    f->op = (cnk_group_call){.context = &f->context,
                             .partition = partition,
                             .call = {.head = {.kind = kind, .key = {f->group, group.len}},
                                      .version = 7,
                                      .generation = -1,
                                      .all_topics = kind == CNK_GROUP_OFFSET_FETCH},
                             .done = done};
    const int rc = cnk_broker_group(cnk_nodes_shard(n), &f->op);
    if (rc == CNK_PENDING) return 0;
    if (rc == CNK_DONE) {
        done(&f->op);
        return 0;
    }
    cnk_free(f);
    return rc;
}
