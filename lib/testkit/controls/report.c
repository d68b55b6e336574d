/* The control report: the faults that have fired, the offsets that chaos had delivered again, and duplicated records.
 *
 *     all nodes' rules ─► the groups ─► the partitions' bounds ─► a read of each, topic by topic ─► response
 *            ▲                 │              ▲           │
 *            └─ no proof yet ◄─┘              └───────────┘ a transaction is open
 *
 * It reads as a consumer with read_committed does. A topic's distinct records are held in the call's arena, which limits
 * them. */
#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/text.h"
#include "testkit/controls/chaos.h"
#include "testkit/controls/fault_controls.h"
#include "testkit/controls/proof.h"

enum { READ_BYTES = 1 << 20, SHOWN_BYTES_MAX = 1024, DUPLICATES_MAX = 1000, READING_MS = 60000 };
enum { OUTPUT_MS_MAX = 30000 }; /* for the output of the last delivery */
enum { REREAD_MS = 50 };        /* between two reads of a topic without records */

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
    testkit_survey survey;
    int64_t timeout_ms;
    uint64_t writes_until_ns;
    bool lacks_timing; /* no output had been observed at the wait for output */
    bool is_reread;
    int64_t *ends;  /* the high watermarks of `bounds` at the first look */
    cnk_writer why; /* of a refusal */
    cnk_text header;
    bool has_read, has_identified; /* a record */
    bool topic_has_header;         /* in any record of the current topic */
    place headless;                /* that topic's first record without it; offset -1: none */
    cnk_service_bounds bounds;
    cnk_service_scan scan;
    size_t at; /* the partition that is being read */
    cnk_writer identity;
    cnk_map contents;                      /* of the current topic */
    content *duplicates, **last_duplicate; /* likewise */
    size_t duplicate_count;                /* of all topics */
} report;

static void look(cnk_service_task *task);
static void read_on(report *r, int64_t offset);

/* ---- faults --------------------------------------------------------------------------------------------------------- */

/* Returns whether any fault has fired. */
static bool write_faults(testkit_control *c, const testkit_list *list) {
    const testkit_facts *evidence = &c->kit->faults.evidence;
    const int64_t seed = cnk_api_number(c->relay.replies[0].response, "seed");
    cnk_writer *to = &c->call.body;
    bool has_fired = false;

    to->len = 0;
    cnk_json_object(to, NULL);
    cnk_json_int_or_null(to, "seed", seed >= 0, seed);

    cnk_json_array(to, "faults");
    for (size_t i = 0; i < list->count; i++) {
        const testkit_rule *rule = &list->rules[i];
        if (rule->fired > 0) cnk_testkit_rule_write(to, rule);
        has_fired |=
            cnk_testkit_is_fault(rule->effect) &&
            cnk_testkit_facts_find(evidence, &(testkit_fact){.kind = TESTKIT_FIRED, .number = rule->id}) != NULL;
    }
    cnk_json_array_end(to);
    return has_fired || cnk_testkit_facts_find(evidence, &(testkit_fact){.kind = TESTKIT_FIRED});
}

/* Returns whether no other range of its partition touches this one from below. Of equal beginnings, the oldest counts. */
static bool begins_range(const testkit_facts *evidence, const testkit_fact *refusal) {
    bool is_older = true;

    TESTKIT_FACTS_EACH (f, evidence) {
        is_older &= f != refusal;
        if (!cnk_testkit_proof_is_refusal_at(f, refusal) || f->number < refusal->value - 1) continue;
        if (f->value < refusal->value || (f->value == refusal->value && is_older)) return false;
    }
    return true;
}

/* A group that chaos has spared fails the report. The fixtures still read the array. */
static void write_redelivered(cnk_writer *to, const testkit_facts *evidence) {
    cnk_json_array(to, "redelivered");
    TESTKIT_FACTS_EACH (f, evidence) {
        if (f->kind != TESTKIT_REFUSED || !begins_range(evidence, f)) continue;

        cnk_json_object(to, NULL);
        cnk_json_text(to, "group", f->group);
        cnk_json_text(to, "topic", f->topic);
        cnk_json_int(to, "partition", f->partition);
        cnk_json_int(to, "first_offset", f->value);
        cnk_json_int(to, "last_offset", cnk_testkit_proof_first_unrefused(evidence, f, f->value) - 1);
        cnk_json_object_end(to);
    }
    cnk_json_array_end(to);

    cnk_json_array(to, "spared");
    cnk_json_array_end(to);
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

    r->has_read = true;
    if (!identify(r, record)) {
        if (r->headless.offset < 0) r->headless = here;
        return 0;
    }
    if (r->identity.error) return r->identity.error;
    r->has_identified = r->topic_has_header = true;

    content *c = cnk_map_get_bytes(&r->contents, r->identity.data, r->identity.len);
    if (!c) {
        c = cnk_api_array(&r->survey.control.call, 1, sizeof *c + r->identity.len);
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

    c->last->next = cnk_api_array(&r->survey.control.call, 1, sizeof here);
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

/* A record without the header may be a duplicate. Only a topic that never has it, and that is no output, may be left out. */
static void check_headers(report *r, cnk_text topic) {
    const bool is_compared =
        r->topic_has_header || cnk_testkit_proof_is_output(&r->survey.control.kit->faults.evidence, topic);

    if (is_compared && r->headless.offset >= 0 && r->why.len == 0)
        cnk_putf(&r->why, "offset %lld of %.*s-%d", (long long)r->headless.offset, (int)topic.len, topic.p,
                 (int)r->headless.partition);
    r->topic_has_header = false;
    r->headless.offset = -1;
}

static void end_topic(report *r, cnk_text topic) {
    cnk_writer *to = &r->survey.control.call.body;

    check_headers(r, topic);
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
        cnk_api_refuse_for_memory(&r->survey.control.call);
    else if (!cnk_testkit_control_has_failed(&r->survey.control))
        read_on(r, r->scan.next);
}

/* All partitions have been read. */
static void conclude(report *r) {
    cnk_api_call *call = &r->survey.control.call;
    const cnk_text topic = cnk_api_text(call->asked, "topic");
    const bool is_empty = topic.p && !r->has_read;

    if (is_empty && cnk_testkit_control_has_time(&r->survey.control, r->timeout_ms)) {
        cnk_service_sleep(&call->task, REREAD_MS, look);
    } else if (!is_empty && r->lacks_timing && !r->is_reread) { /* the first output may have come since the wait */
        r->is_reread = true;
        cnk_service_sleep(&call->task, TESTKIT_POLL_MS, look);
    } else if (is_empty) {
        cnk_api_refuse(call, 409,
                       "the topic '%.250s' has no records, so a report would prove nothing. Check that the application "
                       "runs, and that it writes to this topic",
                       topic.p);
    } else if (r->header.p && !r->has_identified) {
        cnk_api_refuse(call, 409,
                       "no record has the header '%.200s', so a report would prove nothing. Check its name, and that "
                       "the application has written its records",
                       r->header.p);
    } else if (r->why.error) {
        cnk_api_refuse_for_memory(call);
    } else if (r->why.len > 0) {
        cnk_api_refuse(call, 409,
                       "the record at %.*s lacks the header '%.100s', so a report could miss its duplicates. Give each "
                       "record that header, or name another 'topic'",
                       (int)r->why.len, (const char *)r->why.data, r->header.p);
    } else {
        cnk_json_array_end(&call->body);
        cnk_json_finish(&call->body);
        cnk_api_answer(call, 200);
    }
}

/* `offset` is -1 at a partition's start. A report on a part of the records would clear an application wrongly, so it fails. */
static void read_on(report *r, int64_t offset) {
    cnk_api_call *call = &r->survey.control.call;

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

    conclude(r);
}

/* ---- open transactions, which hide the records behind them ---------------------------------------------------------- */

static void on_bounds(cnk_service_task *task);

static void find_bounds(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    cnk_service_bound *parts = r->bounds.parts;
    const size_t count = r->bounds.part_count;
    if (cnk_testkit_control_has_failed(&r->survey.control)) return;

    for (size_t i = 0; i < count; i++)
        parts[i] = (cnk_service_bound){.route = {.topic = parts[i].route.topic, .partition = parts[i].route.partition}};
    r->bounds = (cnk_service_bounds){
        .context = cnk_api_context(&r->survey.control.call, CNK_API_CHANGE_MS), .parts = parts, .part_count = count};
    cnk_service_find_bounds(task, &r->bounds, on_bounds);
}

static void on_open_txns(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    const cnk_writer *ids = &r->survey.open_txns;
    const cnk_service_bound *b = &r->bounds.parts[r->at];
    if (cnk_testkit_control_has_failed(&r->survey.control)) return;

    for (size_t at = 0; at < ids->len; at += strlen((const char *)ids->data + at) + 1)
        cnk_putf(&r->why, " '%s'", (const char *)ids->data + at);
    cnk_write_u8(&r->why, 0);

    cnk_api_refuse(
        &r->survey.control.call, 409,
        "an open transaction hides the records of %s-%d from offset %lld on. Commit or abort it first. These "
        "are open:%.200s",
        b->route.topic.p, (int)b->route.partition, (long long)b->end, r->why.error ? "" : (const char *)r->why.data);
}

/* Only the transactions that were open at the first look count, so a busy application does not hold the report up. */
static void on_bounds(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    const size_t count = r->bounds.part_count;
    size_t hidden = count;
    if (cnk_testkit_control_has_failed(&r->survey.control)) return;

    for (size_t i = 0; i < count; i++) {
        const cnk_service_bound *b = &r->bounds.parts[i];
        if (b->error || b->unconfirmed) continue; /* the read reports it */

        if (r->ends[i] < 0) r->ends[i] = b->high_watermark;
        if (b->end < r->ends[i] && hidden == count) hidden = i;
    }

    if (hidden == count) {
        read_on(r, -1);
    } else if (cnk_testkit_control_has_time(&r->survey.control, r->timeout_ms)) {
        cnk_service_sleep(task, TESTKIT_POLL_MS, find_bounds);
    } else {
        r->at = hidden;
        cnk_testkit_survey_txns(&r->survey, on_open_txns);
    }
}

/* ---- the beginning -------------------------------------------------------------------------------------------------- */

static bool is_read(const cnk_meta_topic *topic, cnk_text wanted) {
    return wanted.p ? cnk_text_is(wanted, topic->name) : !topic->internal && topic->name[0] != '_';
}

static int list_partitions(report *r, cnk_text wanted) {
    cnk_api_call *call = &r->survey.control.call;
    const cnk_view view = cnk_shard_view_of(call->task.shard, &call->caller.context);
    const cnk_meta_topic *topic;

    size_t count = 1;
    for (size_t it = 0; (topic = cnk_shard_view_next(&view, &it)) != NULL;)
        if (is_read(topic, wanted)) count += (size_t)topic->partition_count;

    r->bounds.parts = cnk_api_array(call, count, sizeof *r->bounds.parts);
    r->ends = cnk_api_array(call, count, sizeof *r->ends);
    if (!r->bounds.parts || !r->ends) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++) r->ends[i] = -1;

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

static void find_duplicates(report *r) {
    cnk_api_call *call = &r->survey.control.call;
    const cnk_text topic = cnk_api_text(call->asked, "topic");

    r->at = r->bounds.part_count = r->duplicate_count = r->why.len = 0;
    r->headless.offset = -1;
    if (list_partitions(r, topic) != 0) {
        cnk_api_refuse_for_memory(call);
    } else if (topic.p && r->bounds.part_count == 0) {
        cnk_api_refuse(call, 404, "there is no topic '%.250s'. Check its name, and that the application has written it",
                       topic.p);
    } else {
        write_redelivered(&call->body, &r->survey.control.kit->faults.evidence);
        cnk_json_array(&call->body, "duplicates");
        find_bounds(&call->task);
    }
}

static void ask_for_writes(cnk_service_task *task);

static void on_writes(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    testkit_control *c = &r->survey.control;
    if (cnk_testkit_control_has_failed(c)) return;

    if (r->survey.is_writing && cnk_testkit_now_ns(c->kit) < r->writes_until_ns)
        cnk_service_sleep(task, TESTKIT_POLL_MS, ask_for_writes);
    else
        find_duplicates(r);
}

static void ask_for_writes(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    if (!cnk_testkit_control_has_failed(&r->survey.control)) cnk_testkit_survey_facts(&r->survey, on_writes);
}

/* A consumer may commit while a fault holds its output back, and that output may be the duplicate. */
static void await_writes(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);

    r->writes_until_ns = cnk_testkit_now_ns(r->survey.control.kit) + TESTKIT_WRITES_MS * TESTKIT_MS_NS;
    ask_for_writes(task);
}

/* A consumer may also commit while its handler still runs, or while its producer lingers. */
static void await_output(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    testkit_control *c = &r->survey.control;
    if (cnk_testkit_control_has_failed(c)) return;

    const int64_t due_ns = cnk_testkit_proof_output_due_ns(
        &r->survey.facts, &c->kit->faults.evidence, cnk_testkit_chaos_id(c->kit), cnk_api_text(c->call.asked, "topic"));
    const int64_t left_ms = (due_ns - (int64_t)cnk_testkit_now_ns(c->kit)) / (int64_t)TESTKIT_MS_NS;

    r->lacks_timing = due_ns == 0;
    if (left_ms > 0)
        cnk_service_sleep(task, (uint32_t)(left_ms < OUTPUT_MS_MAX ? left_ms : OUTPUT_MS_MAX), await_writes);
    else
        await_writes(task);
}

static void on_surveyed(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    testkit_control *c = &r->survey.control;

    r->why.len = 0;
    if (!task->error)
        cnk_testkit_proof_write_missing(&r->survey, &c->kit->faults.evidence, cnk_testkit_chaos_id(c->kit),
                                        cnk_api_text(c->call.asked, "topic"), &r->why);
    if (!task->error) task->error = r->why.error;

    if ((task->error || r->why.len > 0) && cnk_testkit_control_has_time(c, r->timeout_ms))
        cnk_service_sleep(task, TESTKIT_POLL_MS, look);
    else if (cnk_testkit_control_has_failed(c))
        return;
    else if (r->why.len > 0)
        cnk_api_refuse(&c->call, 409, "a report would prove nothing: %.*s", (int)r->why.len, (const char *)r->why.data);
    else
        cnk_testkit_survey_facts(&r->survey, await_output); /* they must be newer than the commits */
}

static const testkit_fact *find_unacknowledged(const cnk_testkit *kit) {
    TESTKIT_FACTS_EACH (f, &kit->faults.evidence)
        if (f->kind == TESTKIT_UNACKNOWLEDGED) return f;
    return NULL;
}

static void on_listed(cnk_service_task *task) {
    report *r = cnk_api_call_of(task);
    testkit_control *c = &r->survey.control;
    testkit_list list;
    if (!cnk_testkit_list_merge(c, &list)) return;

    const testkit_fact *unacknowledged = find_unacknowledged(c->kit);
    if (unacknowledged)
        cnk_api_refuse(&c->call, 409,
                       "a report would prove nothing: the client '%.*s' produces with acks=0, so it never learns of a "
                       "fault, and loses its records. Give it acks=all",
                       (int)unacknowledged->client_id.len, unacknowledged->client_id.p);
    else if (!write_faults(c, &list))
        cnk_api_refuse(&c->call, 409,
                       "no fault has fired, so a report would prove nothing. Call chaos first, or add a rule with "
                       "error, drop or delay_ms. Then wait until the application has sent its requests");
    else if (cnk_testkit_chaos_id(c->kit))
        cnk_testkit_survey(&r->survey, (cnk_text){0}, true, on_surveyed);
    else
        await_writes(task);
}

static void look(cnk_service_task *task) {
    testkit_control *c = cnk_api_call_of(task);
    if (!cnk_testkit_control_has_failed(c) && cnk_testkit_control_is_current(c, look))
        cnk_testkit_list_ask(c, on_listed);
}

static int run(cnk_api_call *call, cnk_http_request *request) {
    report *r = (report *)call;
    const int64_t timeout_ms = cnk_api_number(call->asked, "timeout_ms");

    r->timeout_ms = timeout_ms < 0 ? TESTKIT_PATIENCE_MS : timeout_ms;
    r->header = cnk_api_text(call->asked, "header");
    r->last_duplicate = &r->duplicates;
    cnk_writer_growing(&r->identity, 0);
    cnk_writer_growing(&r->why, 0);
    if (timeout_ms > TESTKIT_TIMEOUT_MAX_MS)
        return cnk_http_refuse(request, 400, "give a 'timeout_ms' of 300000 at most");

    cnk_http_poll(call->waiter, r->timeout_ms + OUTPUT_MS_MAX + READING_MS);
    return cnk_testkit_control_begin(call, request, look);
}

static void free_report(cnk_api_call *call) {
    report *r = (report *)call;
    cnk_map_free(&r->contents);
    cnk_writer_free(&r->identity);
    cnk_writer_free(&r->why);
    cnk_testkit_survey_free(call);
}

const cnk_api_handler cnk_testkit_report_handler = {.size = sizeof(report), .run = run, .free = free_report};
