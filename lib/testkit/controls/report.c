/* The control report: the faults that have fired, the offsets that chaos had delivered again, and duplicated records.
 *
 *     all nodes' rules ─► the bounds of the partitions ─► a read of each, topic by topic ─► response
 *
 * It reads as a consumer with read_committed does. A topic's distinct records are held in the call's arena, which limits
 * them. */
#include "node/api/types.h"
#include "platform/base/json_writer.h"
#include "testkit/controls/fault_controls.h"

enum { READ_BYTES = 1 << 20, SHOWN_BYTES_MAX = 1024, DUPLICATES_MAX = 1000 };

typedef struct place {
    struct place *next;
    int32_t partition;
    int64_t offset;
} place;

/* The records of a topic that are equal. */
typedef struct content {
    struct content *next_duplicate;
    place first, *last;
    uint8_t identity[]; /* cnk_write_text of the key and the value, or of the header's value */
} content;

typedef struct report {
    testkit_control control;
    cnk_text header;
    bool has_identified; /* a record */
    cnk_service_bounds bounds;
    cnk_service_scan scan;
    size_t at; /* the partition that is being read */
    cnk_writer identity;
    cnk_map contents;                      /* of the current topic */
    content *duplicates, **last_duplicate; /* likewise */
    size_t duplicate_count;                /* of all topics */
} report;

static void read_on(report *r, int64_t offset);

/* ---- faults --------------------------------------------------------------------------------------------------------- */

static const cnk_json_value *first_of(const testkit_control *c, size_t reply, const char *array) {
    const cnk_json_value *found = cnk_json_member(c->relay.replies[reply].response, array);
    return found ? found->first : NULL;
}

static void write_redelivered(cnk_writer *to, const cnk_json_value *first) {
    for (const cnk_json_value *range = first; range; range = range->next) {
        cnk_json_object(to, NULL);
        for (const cnk_json_value *v = range->first; v; v = v->next) {
            if (v->type == CNK_JSON_STRING)
                cnk_json_text(to, v->name.p, v->text);
            else
                cnk_json_raw(to, v->name.p, v->text.p);
        }
        cnk_json_object_end(to);
    }
}

/* Returns the number of rules that have fired. */
static size_t write_faults(testkit_control *c, const testkit_list *list) {
    cnk_writer *to = &c->call.body;
    int64_t seed = -1;
    for (size_t i = 0; i < c->relay.count && seed < 0; i++) seed = cnk_api_number(c->relay.replies[i].response, "seed");

    cnk_json_object(to, NULL);
    cnk_json_int_or_null(to, "seed", seed >= 0, seed);

    size_t fired = 0;
    cnk_json_array(to, "faults");
    for (const testkit_listed *l = list->rules; l < list->rules + list->count; l++) {
        if (l->rule.fired == 0) continue;

        cnk_testkit_rule_write(to, &l->rule);
        fired++;
    }
    cnk_json_array_end(to);

    cnk_json_array(to, "redelivered");
    for (size_t i = 0; i < c->relay.count; i++) write_redelivered(to, first_of(c, i, "redelivered"));
    cnk_json_array_end(to);

    cnk_json_array(to, "spared");
    for (size_t i = 0; i < c->relay.count; i++)
        for (const cnk_json_value *group = first_of(c, i, "spared"); group; group = group->next)
            cnk_json_text(to, NULL, group->text);
    cnk_json_array_end(to);
    return fired;
}

/* Returns a group that chaos has spared, unless it has redelivered records to another. */
static const cnk_json_value *spared_without_redelivery(const testkit_control *c) {
    const cnk_json_value *spared = NULL;

    for (size_t i = 0; i < c->relay.count; i++) {
        if (first_of(c, i, "redelivered")) return NULL;
        if (!spared) spared = first_of(c, i, "spared");
    }
    return spared;
}

/* ---- duplicates ----------------------------------------------------------------------------------------------------- */

static cnk_text text_of(const uint8_t *p, int32_t len) {
    if (len < 0) return (cnk_text){0};
    return (cnk_text){len ? (const char *)p : "", (size_t)len};
}

/* Returns false if the record lacks the header. Of repeated headers the last counts, as for Kafka's clients. */
static bool identify(report *r, const cnk_record *record) {
    r->identity.len = 0;
    if (!r->header.p) {
        cnk_write_text(&r->identity, text_of(record->key, record->key_len));
        cnk_write_text(&r->identity, text_of(record->value, record->value_len));
        return true;
    }

    cnk_reader headers = cnk_record_headers(record);
    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;) {
        if (!cnk_text_equal(text_of(h.key, h.key_len), r->header)) continue;

        r->identity.len = 0;
        cnk_write_text(&r->identity, text_of(h.value, h.value_len));
    }
    return r->identity.len > 0 || r->identity.error;
}

static int add_record(report *r, const cnk_record *record) {
    const place here = {NULL, r->bounds.parts[r->at].route.partition, record->offset};
    if (!identify(r, record)) return 0;
    if (r->identity.error) return r->identity.error;
    r->has_identified = true;

    content *c = cnk_map_get_bytes(&r->contents, r->identity.data, r->identity.len);
    if (!c) {
        c = cnk_api_array(&r->control.call, 1, sizeof *c + r->identity.len);
        if (!c) return CHRONIK_ENOMEM;

        c->first = here;
        c->last = &c->first;
        memcpy(c->identity, r->identity.data, r->identity.len);
        return cnk_map_put_bytes(&r->contents, c->identity, r->identity.len, c);
    }

    if (!c->first.next && r->duplicate_count++ < DUPLICATES_MAX) {
        *r->last_duplicate = c;
        r->last_duplicate = &c->next_duplicate;
    }

    c->last->next = cnk_api_array(&r->control.call, 1, sizeof here);
    if (!c->last->next) return CHRONIK_ENOMEM;
    c->last = c->last->next;
    *c->last = here;
    return 0;
}

/* Writes the next text of an identity, and returns the place behind it. */
static const uint8_t *write_shown(cnk_writer *to, const char *name, const uint8_t *at) {
    const uint32_t len = cnk_load_le32(at);
    if (len == UINT32_MAX) {
        cnk_json_null(to, name);
        return at + 4;
    }

    cnk_json_text(to, name, (cnk_text){(const char *)at + 4, len < SHOWN_BYTES_MAX ? len : SHOWN_BYTES_MAX});
    return at + 4 + len;
}

static void end_topic(report *r, cnk_text topic) {
    cnk_writer *to = &r->control.call.body;

    for (const content *c = r->duplicates; c; c = c->next_duplicate) {
        cnk_json_object(to, NULL);
        cnk_json_text(to, "topic", topic);
        const uint8_t *second = write_shown(to, r->header.p ? "header" : "key", c->identity);
        if (!r->header.p) (void)write_shown(to, "value", second);

        cnk_json_array(to, "records");
        for (const place *p = &c->first; p; p = p->next) {
            cnk_json_object(to, NULL);
            cnk_json_int(to, "partition", p->partition);
            cnk_json_int(to, "offset", p->offset);
            cnk_json_object_end(to);
        }
        cnk_json_array_end(to);
        cnk_json_object_end(to);
    }

    cnk_map_free(&r->contents);
    r->contents = (cnk_map){0};
    r->duplicates = NULL;
    r->last_duplicate = &r->duplicates;
}

static void on_read(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    int rc = r->scan.error;

    cnk_record record;
    while (!rc && (rc = cnk_log_batch_reader_next(&r->scan.batches, &record)) == 1)
        rc = record.offset < r->bounds.parts[r->at].end ? add_record(r, &record) : 0;
    cnk_service_scan_end(&r->scan);

    task->error = rc;
    if (rc == CHRONIK_ENOMEM)
        cnk_api_refuse_for_memory(&r->control.call);
    else if (!cnk_testkit_control_has_failed(&r->control))
        read_on(r, r->scan.next);
}

/* `offset` is -1 at a partition's start. A report on a part of the records would clear an application wrongly, so it fails. */
static void read_on(report *r, int64_t offset) {
    cnk_api_call *call = &r->control.call;

    for (; r->at < r->bounds.part_count; r->at++, offset = -1) {
        const cnk_service_bound *b = &r->bounds.parts[r->at];
        if (b->error || b->unconfirmed) {
            cnk_api_end(call, b->error ? b->error : b->unconfirmed, -1);
            return;
        }

        const int64_t from = offset < 0 ? b->start : offset;
        if (from < b->end) {
            r->scan = (cnk_service_scan){.context = call->caller.context,
                                         .route = b->route,
                                         .offset = from,
                                         .local_end = b->local_end,
                                         .bytes = READ_BYTES,
                                         .wait_ms = CNK_SERVICE_SCAN_WAIT_MS,
                                         .idle = offset < 0 ? 0 : r->scan.idle};
            cnk_service_read(&call->task, &r->scan, on_read);
            return;
        }

        if (r->at + 1 == r->bounds.part_count || b[1].route.partition == 0) end_topic(r, b->route.topic);
    }

    if (r->header.p && !r->has_identified) {
        cnk_api_refuse(call, 409,
                       "no record has the header '%.200s', so a report would prove nothing. Check its name, and that "
                       "the application has written its records",
                       r->header.p);
        return;
    }

    cnk_json_array_end(&call->body);
    cnk_json_finish(&call->body);
    cnk_api_answer(call, 200);
}

static void on_bounds(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    if (!cnk_testkit_control_has_failed(&r->control)) read_on(r, -1);
}

static bool is_read(const cnk_meta_topic *topic, cnk_text wanted) {
    return wanted.p ? cnk_text_is(wanted, topic->name) : !topic->internal && topic->name[0] != '_';
}

static int list_partitions(report *r, cnk_text wanted) {
    cnk_api_call *call = &r->control.call;
    const cnk_view view = cnk_shard_view_of(call->task.shard, &call->caller.context);
    const cnk_meta_topic *topic;

    size_t count = 1;
    for (size_t it = 0; (topic = cnk_shard_view_next(&view, &it)) != NULL;)
        if (is_read(topic, wanted)) count += (size_t)topic->partition_count;

    r->bounds.parts = cnk_api_array(call, count, sizeof *r->bounds.parts);
    if (!r->bounds.parts) return CHRONIK_ENOMEM;

    for (size_t it = 0; (topic = cnk_shard_view_next(&view, &it)) != NULL;) {
        if (!is_read(topic, wanted)) continue;

        char *name = cnk_api_array(call, topic->name_len + 1u, 1);
        if (!name) return CHRONIK_ENOMEM;

        memcpy(name, topic->name, topic->name_len);
        for (int32_t p = 0; p < topic->partition_count; p++)
            r->bounds.parts[r->bounds.part_count++].route = (cnk_route){.topic = cnk_text_of(name), .partition = p};
    }
    return 0;
}

static void on_listed(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    cnk_api_call *call = &r->control.call;
    const cnk_text topic = cnk_api_text(call->asked, "topic");
    testkit_list list;
    if (!cnk_testkit_list_merge(&r->control, &list)) return;

    const cnk_json_value *spared = spared_without_redelivery(&r->control);
    if (write_faults(&r->control, &list) == 0) {
        cnk_api_refuse(call, 409,
                       "no fault has fired, so a report would prove nothing. Call chaos or fault first, and wait "
                       "until the application has sent its requests");
    } else if (spared) {
        cnk_api_refuse(call, 409,
                       "chaos has redelivered nothing, so a report would prove nothing: the group '%.200s' has "
                       "committed with no member to evict. Let its consumer subscribe, or use fault and restart it",
                       spared->text.p);
    } else if (list_partitions(r, topic) != 0) {
        cnk_api_refuse_for_memory(call);
    } else if (topic.p && r->bounds.part_count == 0) {
        cnk_api_refuse(call, 404, "there is no topic '%.250s'. Check its name, and that the application has written it",
                       topic.p);
    } else {
        cnk_json_array(&call->body, "duplicates");
        r->bounds.context = cnk_api_context(call, CNK_API_CHANGE_MS);
        cnk_service_find_bounds(task, &r->bounds, on_bounds);
    }
}

static void begin(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    r->header = cnk_api_text(r->control.call.asked, "header");
    r->last_duplicate = &r->duplicates;
    cnk_writer_growing(&r->identity, 0);
    cnk_testkit_list_ask(&r->control, on_listed);
}

static int run(cnk_api_call *call, cnk_http_request *request) {
    return cnk_testkit_control_begin(call, request, begin);
}

static void free_report(cnk_api_call *call) {
    report *r = (report *)call;
    cnk_map_free(&r->contents);
    cnk_writer_free(&r->identity);
    cnk_testkit_control_free(call);
}

const cnk_api_handler cnk_testkit_report_handler = {.size = sizeof(report), .run = run, .free = free_report};
