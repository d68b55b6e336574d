/* See progress.h. The group's offsets are the first ones that the view still needs. The checkpoint is cut into pieces,
 * which are the metadata of the first topic's partitions. If they have too little room, the rest is lost; the CRC then
 * fails, and a load goes by the last batch. */
#include "view/progress.h"

#include "base/error.h"
#include "view/checkpoint.h"

enum { PIECE_BYTES = 4096, LOOK_BACK_FACTOR = 16 };

static void finish(view_runner *r, int error) {
    cnk_view_task_release(&r->task);
    cnk_view_task_continue(&r->task, error, r->after);
}

static cnk_text text_of(const cnk_writer *w) { return (cnk_text){(const char *)w->data, w->len}; }

static void clear_checkpoint(view_runner *r) {
    cnk_writer_free(&r->checkpoint);
    cnk_writer_growing(&r->checkpoint, 0);
}

static bool is_listed(const cnk_group_request *request, const cnk_uuid *id) {
    for (size_t i = 0; i < request->topic_count; i++)
        if (cnk_uuid_equal(&request->topics[i].id, id)) return true;
    return false;
}

static int list_offsets(view_runner *r, cnk_group_request *request) {
    const view_definition *d = &r->definition;
    cnk_arena_reset(&r->offsets);
    request->topics = cnk_arena_alloc(&r->offsets, (d->table_count + 1) * sizeof *request->topics);
    if (!request->topics) return CHRONIK_ENOMEM;
    for (uint32_t t = 0; t < d->table_count; t++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(r->task.shard), &d->tables[t].id);
        if (!topic || !d->tables[t].followed || is_listed(request, &topic->id)) continue;
        cnk_coord_offset *offsets = cnk_arena_alloc(&r->offsets, (size_t)topic->partition_count * sizeof *offsets);
        if (!offsets) return CHRONIK_ENOMEM;
        for (int32_t p = 0; p < topic->partition_count; p++) {
            const view_input *in = cnk_view_input_find(&r->state, t, p);
            offsets[p] = (cnk_coord_offset){.partition = p,
                                            .leader_epoch = -1,
                                            .offset = in ? in->first : 0,
                                            .timestamp_ms = -1,
                                            .metadata = {"", 0}};
        }
        request->topics[request->topic_count++] =
            (cnk_coord_topic){cnk_text_of(d->tables[t].topic), topic->id, offsets, (size_t)topic->partition_count};
    }
    return request->topic_count > 0 ? 0 : CHRONIK_EUNKNOWNTOPIC;
}

static void ask_group(view_runner *r, cnk_group_kind kind, view_step *next) {
    cnk_group_request request = {.head = {.kind = (int)kind, .key = cnk_text_of(r->group)},
                                 .member_id = {"", 0},
                                 .generation = -1,
                                 .retention_ms = INT64_MAX};
    const int rc = kind == CNK_GROUP_DELETE ? 0 : list_offsets(r, &request);
    if (rc != 0) {
        cnk_view_task_continue(&r->task, rc, next);
        return;
    }
    cnk_text rest = kind == CNK_GROUP_OFFSET_COMMIT ? text_of(&r->checkpoint) : (cnk_text){0};
    for (size_t i = 0; rest.len > 0 && i < request.topics->offset_count; i++) {
        const size_t len = rest.len < PIECE_BYTES ? rest.len : PIECE_BYTES;
        request.topics->offsets[i].metadata = (cnk_text){rest.p, len};
        rest = (cnk_text){rest.p + len, rest.len - len};
    }
    cnk_view_task_group(&r->task, &request, next);
}

/* ---- loading: the topic's end, its last record, the group ------------------------------------------------------------ */

static int choose(view_runner *r, cnk_text of_group) {
    const cnk_service_bound *output = r->task.bounds.parts;
    int rc = cnk_view_checkpoint_load(&r->state, text_of(&r->checkpoint), of_group, output->end);
    if (rc == CHRONIK_ENOTFOUND && output->start == 0)
        rc = cnk_view_checkpoint_load(&r->state, cnk_text_of(r->definition.start), (cnk_text){0}, output->end);
    if (rc == 0 || rc == CHRONIK_ENOMEM) return rc;
    return cnk_error(&r->task.err, CHRONIK_EINVAL, 0,
                     "its checkpoint cannot be read (%s). Drop the view, and create it again", chronik_strerror(rc));
}

static void on_group_read(view_task *t) {
    const cnk_coord_topic *topic = t->group.call.topics;
    cnk_writer text;
    cnk_writer_growing(&text, 0);
    int rc = t->err.code;
    for (size_t i = 0; rc == 0 && i < topic->offset_count; i++) {
        cnk_write_bytes(&text, topic->offsets[i].metadata.p, topic->offsets[i].metadata.len);
        rc = text.error;
    }
    if (rc == 0) rc = choose(cnk_view_runner_of(t), text_of(&text));
    cnk_writer_free(&text);
    finish(cnk_view_runner_of(t), rc);
}

static int take_header(view_task *t, const cnk_record *record) {
    cnk_writer *checkpoint = &cnk_view_runner_of(t)->checkpoint;
    cnk_reader headers = cnk_record_headers(record);
    for (cnk_record_header h; cnk_record_header_next(&headers, &h) > 0;) {
        if (!h.value || !cnk_text_is((cnk_text){(const char *)h.key, (size_t)h.key_len}, VIEW_CHECKPOINT_HEADER))
            continue;
        checkpoint->len = 0;
        cnk_write_bytes(checkpoint, h.value, (size_t)h.value_len);
    }
    return checkpoint->error;
}

static int take_headers(view_task *t) { return cnk_view_task_records(t, t->bounds.parts->end, take_header); }

static void on_fetched(view_task *t);

/* The last record lies just before the end, unless a recovery has left offsets out. */
static void look_back(view_runner *r) {
    const cnk_service_bound *output = r->task.bounds.parts;
    const int64_t all = output->end - output->start;
    if (r->checkpoint.len == 0 && r->look_back < all) {
        r->look_back = r->look_back > (all - 1) / LOOK_BACK_FACTOR ? all : r->look_back * LOOK_BACK_FACTOR + 1;
        cnk_view_task_fetch(&r->task, output, output->end - r->look_back, on_fetched);
    } else if (cnk_broker_group_partitions(r->task.shard) > 0) {
        ask_group(r, CNK_GROUP_OFFSET_FETCH, on_group_read);
    } else {
        finish(r, choose(r, (cnk_text){0}));
    }
}

static void on_headers(view_task *t) {
    if (t->err.code != 0)
        finish(cnk_view_runner_of(t), t->err.code);
    else if (t->fetch.next < t->bounds.parts->end)
        cnk_view_task_fetch(t, t->bounds.parts, t->fetch.next, on_fetched);
    else
        look_back(cnk_view_runner_of(t));
}

static void on_fetched(view_task *t) {
    if (t->err.code != 0)
        finish(cnk_view_runner_of(t), t->err.code);
    else
        cnk_view_task_compute(t, take_headers, on_headers);
}

static void on_output_bounds(view_task *t) {
    const cnk_service_bound *output = t->bounds.parts;
    if (output->error || output->unconfirmed)
        finish(cnk_view_runner_of(t), output->error ? output->error : output->unconfirmed);
    else
        look_back(cnk_view_runner_of(t));
}

void cnk_view_progress_load(view_runner *r, view_step *next) {
    view_task *t = &r->task;
    r->after = next;
    r->look_back = 0;
    clear_checkpoint(r);
    cnk_free(t->bounds.parts);
    t->bounds =
        (cnk_service_bounds){.context = &t->context, .parts = cnk_calloc(1, sizeof *t->bounds.parts), .part_count = 1};
    if (!t->bounds.parts) {
        finish(r, CHRONIK_ENOMEM);
        return;
    }
    t->bounds.parts->route.topic_id = r->id;
    cnk_view_task_bounds(t, on_output_bounds);
}

/* ---- committing ----------------------------------------------------------------------------------------------------- */

static void on_committed(view_task *t) {
    finish(cnk_view_runner_of(t), t->err.code ? t->err.code : t->group.call.topics->offsets->error);
}

static int write_checkpoint(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    clear_checkpoint(r);
    cnk_view_checkpoint_write(&r->state, &r->checkpoint);
    return r->checkpoint.error;
}

static void commit(view_task *t) {
    const cnk_create_topic groups = {.name = cnk_text_of(CNK_COORD_GROUPS_TOPIC), .partitions = -1, .replication = -1};
    if (t->err.code != 0)
        finish(cnk_view_runner_of(t), t->err.code);
    else if (cnk_broker_group_partitions(t->shard) == 0)
        cnk_view_task_create(t, NULL, &groups, commit);
    else
        ask_group(cnk_view_runner_of(t), CNK_GROUP_OFFSET_COMMIT, on_committed);
}

void cnk_view_progress_commit(view_runner *r, view_step *next) {
    r->after = next;
    cnk_view_task_compute(&r->task, write_checkpoint, commit);
}

void cnk_view_progress_delete(view_runner *r, view_step *next) { ask_group(r, CNK_GROUP_DELETE, next); }
