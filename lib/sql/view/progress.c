/* The group's offsets are the first ones that the view still needs. The checkpoint is cut into pieces, which are the
 * metadata of the first topic's partitions. If they have too little room, the rest is lost; the CRC then fails, and a load
 * goes by the last batch. The offsets of a deleted topic vanish. So without any source, the view's own topic has the piece. */
#include "sql/view/progress.h"

#include <stdio.h>

#include "platform/base/error.h"
#include "sql/view/checkpoint.h"

enum { PIECE_BYTES = 4096, LOOK_BACK_FACTOR = 16 };

void cnk_view_progress_init(view_progress *p, view_task *task, const cnk_uuid *id, const view_definition *definition,
                            view_state *state) {
    char text[CNK_UUID_TEXT_SIZE];
    *p = (view_progress){.task = task, .context = &task->context, .id = *id, .definition = definition, .state = state};
    task->progress = p;
    cnk_uuid_format(id, text);
    snprintf(p->group, sizeof p->group, CNK_COORD_VIEW_GROUP "%s", text);
    cnk_arena_init(&p->offsets, 4096, 0);
}

void cnk_view_progress_free(view_progress *p) {
    cnk_writer_free(&p->checkpoint);
    cnk_arena_free(&p->offsets);
}

static void finish(view_progress *p, int error) {
    cnk_view_task_release(p->task);
    cnk_view_task_continue(p->task, error, p->after);
}

static cnk_text text_of(const cnk_writer *w) { return (cnk_text){(const char *)w->data, w->len}; }

static void clear_checkpoint(view_progress *p) {
    cnk_writer_free(&p->checkpoint);
    cnk_writer_growing(&p->checkpoint, 0);
}

static bool is_listed(const cnk_group_request *request, const cnk_uuid *id) {
    for (size_t i = 0; i < request->topic_count; i++)
        if (cnk_uuid_equal(&request->topics[i].id, id)) return true;
    return false;
}

/* `source` is NULL for the view's own topic. */
static int list_topic(view_progress *p, cnk_group_request *request, const view_table *source) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(p->task->shard), source ? &source->id : &p->id);
    if (!topic || is_listed(request, &topic->id)) return 0;
    cnk_coord_offset *offsets = cnk_arena_alloc(&p->offsets, (size_t)topic->partition_count * sizeof *offsets);
    char *name = cnk_arena_alloc(&p->offsets, topic->name_len + 1);
    if (!offsets || !name) return CHRONIK_ENOMEM;
    memcpy(name, topic->name, topic->name_len + 1);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const view_input *in = source ? cnk_view_input_find(p->state, source->slot, i) : NULL;
        offsets[i] = (cnk_coord_offset){.partition = i,
                                        .leader_epoch = -1,
                                        .offset = in       ? in->first
                                                  : source ? 0
                                                           : p->state->output_end,
                                        .timestamp_ms = -1,
                                        .metadata = {"", 0}};
    }
    request->topics[request->topic_count++] =
        (cnk_coord_topic){cnk_text_of(name), topic->id, offsets, (size_t)topic->partition_count};
    return 0;
}

static int list_offsets(view_progress *p, cnk_group_request *request) {
    const view_definition *d = p->definition;
    int rc = 0;
    cnk_arena_reset(&p->offsets);
    request->topics = cnk_arena_alloc(&p->offsets, (d->table_count + 1) * sizeof *request->topics);
    if (!request->topics) return CHRONIK_ENOMEM;
    for (const view_table *t = d->tables; t < d->tables + d->table_count && rc == 0; t++)
        if (t->followed) rc = list_topic(p, request, t);
    if (rc == 0 && (request->topic_count == 0 || request->head.kind == CNK_GROUP_OFFSET_FETCH))
        rc = list_topic(p, request, NULL);
    return rc != 0 || request->topic_count > 0 ? rc : CHRONIK_EUNKNOWNTOPIC;
}

static void ask_group(view_progress *p, cnk_group_kind kind, view_step *next) {
    cnk_group_request request = {.head = {.kind = (int)kind, .key = cnk_text_of(p->group)},
                                 .member_id = {"", 0},
                                 .generation = -1,
                                 .retention_ms = INT64_MAX};
    const int rc = kind == CNK_GROUP_DELETE ? 0 : list_offsets(p, &request);
    if (rc != 0) {
        cnk_view_task_continue(p->task, rc, next);
        return;
    }
    cnk_text rest = kind == CNK_GROUP_OFFSET_COMMIT ? text_of(&p->checkpoint) : (cnk_text){0};
    for (size_t i = 0; rest.len > 0 && i < request.topics->offset_count; i++) {
        const size_t len = rest.len < PIECE_BYTES ? rest.len : PIECE_BYTES;
        request.topics->offsets[i].metadata = (cnk_text){rest.p, len};
        rest = (cnk_text){rest.p + len, rest.len - len};
    }
    cnk_view_task_group(p->task, &request, next);
}

/* ---- loading: the topic's end, its last record, the group ------------------------------------------------------------ */

static int choose(view_progress *p, cnk_text of_group) {
    const cnk_service_bound *output = p->task->bounds.parts;
    int rc = cnk_view_checkpoint_load(p->state, text_of(&p->checkpoint), of_group, output->end);
    if (rc == CHRONIK_ENOTFOUND && output->start == 0)
        rc = cnk_view_checkpoint_load(p->state, cnk_text_of(p->definition->lineage.start), (cnk_text){0}, output->end);
    p->has_old_offsets = p->definition->lineage.number > (of_group.len > 0 ? p->state->number : 0);
    if (rc == 0 || rc == CHRONIK_ENOMEM) return rc;
    return cnk_error(&p->task->err, CHRONIK_EINVAL, 0,
                     "its checkpoint cannot be read (%s). Drop the view, and create it again. That deletes its rows, "
                     "so copy them first",
                     chronik_strerror(rc));
}

/* Joins the pieces of the first topic that has some. */
static int join_pieces(const view_task *t, cnk_writer *text) {
    cnk_writer_growing(text, 0);
    for (size_t n = 0; t->err.code == 0 && n < t->group.call.topic_count && text->len == 0; n++) {
        const cnk_coord_topic *topic = &t->group.call.topics[n];
        for (size_t i = 0; i < topic->offset_count; i++)
            cnk_write_bytes(text, topic->offsets[i].metadata.p, topic->offsets[i].metadata.len);
    }
    return t->err.code ? t->err.code : text->error;
}

static void on_group_read(view_task *t) {
    cnk_writer text;
    int rc = join_pieces(t, &text);
    if (rc == 0) rc = choose(t->progress, text_of(&text));
    cnk_writer_free(&text);
    finish(t->progress, rc);
}

static void on_peeked(view_task *t) {
    cnk_writer text;
    int rc = join_pieces(t, &text);
    if (rc == 0) rc = text.len > 0 ? cnk_view_checkpoint_read(t->progress->state, text_of(&text)) : CHRONIK_ENOTFOUND;
    cnk_writer_free(&text);
    finish(t->progress, rc);
}

void cnk_view_progress_peek(view_progress *p, view_step *next) {
    p->after = next;
    if (cnk_broker_group_partitions(p->task->shard) > 0)
        ask_group(p, CNK_GROUP_OFFSET_FETCH, on_peeked);
    else
        finish(p, CHRONIK_ENOTFOUND);
}

static int take_header(view_task *t, const cnk_record *record) {
    cnk_writer *checkpoint = &t->progress->checkpoint;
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
static void look_back(view_progress *p) {
    const cnk_service_bound *output = p->task->bounds.parts;
    const int64_t all = output->end - output->start;
    if (p->checkpoint.len == 0 && p->look_back < all) {
        p->look_back = p->look_back > (all - 1) / LOOK_BACK_FACTOR ? all : p->look_back * LOOK_BACK_FACTOR + 1;
        cnk_view_task_fetch(p->task, output, output->end - p->look_back, on_fetched);
    } else if (cnk_broker_group_partitions(p->task->shard) > 0) {
        ask_group(p, CNK_GROUP_OFFSET_FETCH, on_group_read);
    } else {
        finish(p, choose(p, (cnk_text){0}));
    }
}

static void on_headers(view_task *t) {
    if (t->err.code != 0)
        finish(t->progress, t->err.code);
    else if (t->fetch.next < t->bounds.parts->end)
        cnk_view_task_fetch(t, t->bounds.parts, t->fetch.next, on_fetched);
    else
        look_back(t->progress);
}

static void on_fetched(view_task *t) {
    if (t->err.code != 0)
        finish(t->progress, t->err.code);
    else
        cnk_view_task_compute(t, take_headers, on_headers);
}

static void on_output_bounds(view_task *t) {
    const cnk_service_bound *output = t->bounds.parts;
    if (output->error || output->unconfirmed)
        finish(t->progress, output->error ? output->error : output->unconfirmed);
    else
        look_back(t->progress);
}

void cnk_view_progress_load(view_progress *p, view_step *next) {
    view_task *t = p->task;
    p->after = next;
    p->look_back = 0;
    clear_checkpoint(p);
    cnk_free(t->bounds.parts);
    t->bounds =
        (cnk_service_bounds){.context = p->context, .parts = cnk_calloc(1, sizeof *t->bounds.parts), .part_count = 1};
    if (!t->bounds.parts) {
        finish(p, CHRONIK_ENOMEM);
        return;
    }
    t->bounds.parts->route.topic_id = p->id;
    cnk_view_task_bounds(t, on_output_bounds);
}

/* ---- committing ----------------------------------------------------------------------------------------------------- */

static void on_committed(view_task *t) {
    const int rc = t->err.code ? t->err.code : t->group.call.topics->offsets->error;
    if (rc == 0) t->progress->holder = t->group.call.topics->id;
    finish(t->progress, rc);
}

bool cnk_view_progress_is_lost(const view_progress *p) {
    return !cnk_meta_topic_by_id(cnk_shard_image(p->task->shard), &p->holder);
}

/* Without the group a load goes by the last batch, so a crash at this point does no harm. */
static void on_cleared(view_task *t) {
    t->progress->has_old_offsets = false;
    ask_group(t->progress, CNK_GROUP_OFFSET_COMMIT, on_committed);
}

static int write_checkpoint(view_task *t) {
    view_progress *p = t->progress;
    clear_checkpoint(p);
    cnk_view_checkpoint_write(p->state, &p->checkpoint);
    return p->checkpoint.error;
}

static void commit(view_task *t) {
    if (t->err.code != 0)
        finish(t->progress, t->err.code);
    else if (cnk_broker_group_partitions(t->shard) == 0)
        cnk_view_task_ensure_groups(t, commit);
    else if (t->progress->has_old_offsets)
        ask_group(t->progress, CNK_GROUP_DELETE, on_cleared);
    else
        ask_group(t->progress, CNK_GROUP_OFFSET_COMMIT, on_committed);
}

void cnk_view_progress_commit(view_progress *p, view_step *next) {
    p->after = next;
    cnk_view_task_compute(p->task, write_checkpoint, commit);
}

void cnk_view_progress_delete(view_progress *p, view_step *next) { ask_group(p, CNK_GROUP_DELETE, next); }
