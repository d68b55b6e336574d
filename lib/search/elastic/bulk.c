/* Elasticsearch's _bulk. It stores each document as elastic/write.c does, and answers for each item.
 *
 *     reserve memory ─► parse ─► for each index: check it ─► (make it) ─► append its items ─► write the answer
 *
 * Nothing is stored before the whole body is parsed. The items of an index keep their order in each partition.
 *
 * Owner: the call's shard. A job parses a large body, and writes its answer. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/broker.h"
#include "node/dispatch/api.h"
#include "node/dispatch/append.h"
#include "node/runtime/state.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "replication/meta/index_topic.h"
#include "search/elastic/bulk_parse.h"
#include "search/elastic/routes.h"
#include "search/elastic/write.h"
#include "search/query/hits.h"
#include "search/query/names.h"

#define NO_MEMORY "the node is out of memory; try again"

enum { PARSED_HERE_BYTES_MAX = 64 << 10, TOPIC_PAUSE_MS = 20, LOG_PAUSE_MS = 10000 };
enum { CALL_BYTES = 16 << 10, ITEM_BYTES = 512 }; /* an item has its structs, and its part of the response */

/* What makes a client send items again. */
typedef enum client_kind {
    READS_BOTH,   /* the request's status, or an item's */
    READS_STATUS, /* only the request's status */
    READS_ITEMS   /* only an item's status: it gives up after any other status than 200 */
} client_kind;

/* An item of the body, and what has become of it. */
typedef struct result {
    cnk_elastic_bulk_item *item;
    int status;                   /* 0: it is not decided yet */
    const char *why;              /* NULL: it is stored */
    const cnk_api_record *record; /* of a stored one */
    bool id_made;
} result;

typedef struct bulk {
    cnk_api_call call;
    bool creates;      /* missing topics */
    bool of_documents; /* the path is below /_documents, so a new topic is compacted */
    client_kind client;
    int status; /* of the answer */
    uint64_t begun_ns, took_ms;
    chronik_error error;
    cnk_elastic_bulk_items items;
    result *results;  /* one for each item */
    result **storing; /* those that the parser has not refused, by index and then in the body's order */
    size_t storing_count;
    /* the index that has its turn */
    size_t first, end; /* in `storing` */
    bool create_asked;
    int64_t waited_ms;
    cnk_topic_setting settings[3];
    char mappings[sizeof CNK_META_SHARDS_MEMBER + 16];
    cnk_ensure_topic create;
    cnk_api_append append;
} bulk;

static void next_index(bulk *b);

static uint64_t now_ns(const bulk *b) {
    const chronik_loop *loop = cnk_shard_loop(b->call.task.shard);
    return loop->ops->now_ns(loop->self);
}

/* Runs `work`, and then `next` with its result as the task's error. */
static void compute(bulk *b, int (*work)(cnk_service_task *), cnk_service_step *next) {
    if (b->call.content.len > PARSED_HERE_BYTES_MAX) {
        cnk_service_compute(&b->call.task, b->call.rt->io, work, next);
        return;
    }
    b->call.task.error = work(&b->call.task);
    next(&b->call.task);
}

/* ---- the answer ------------------------------------------------------------------------------------------------------- */

static const char *error_type(const result *r) {
    if (r->item->bad_document) return "mapper_parsing_exception";
    if (r->status == 403) return "security_exception";
    if (r->status == 429) return "es_rejected_execution_exception";
    if (r->status == 404) return "index_not_found_exception";
    return r->status >= 500 ? "unavailable_shards_exception" : "illegal_argument_exception";
}

static void put_error(cnk_writer *to, const result *r) {
    cnk_json_object(to, "error");
    cnk_json_string(to, "type", error_type(r));
    cnk_json_string(to, "reason", r->why);
    cnk_json_object_end(to);
}

static void put_result(cnk_writer *to, const result *r, bool of_documents) {
    cnk_json_object(to, NULL);
    cnk_json_object(to, r->item->action);
    cnk_json_string(to, "_index", r->item->index);
    if (of_documents) cnk_json_string(to, "_type", "_doc");
    if (r->item->id.p)
        cnk_json_text(to, "_id", r->item->id);
    else if (r->why)
        cnk_json_null(to, "_id");
    else
        cnk_json_stringf(to, "_id", "%" PRId32 "-%" PRId64, r->record->outcome->partition, r->record->offset);
    cnk_json_int(to, "status", r->status);
    if (r->why)
        put_error(to, r);
    else
        cnk_elastic_put_stored(to, "created", r->record->offset, of_documents);
    cnk_json_object_end(to);
    cnk_json_object_end(to);
}

/* Returns the item whose status the whole request gets, so that the client repeats it; or NULL for status 200. A repeat
 * doubles the stored items, so it is asked for beside them only if the client would lose the others. */
static const result *cause_of_repeat(const bulk *b) {
    const result *cause = NULL;
    for (const result *r = b->results; r < b->results + b->items.count; r++) {
        if (!r->why && b->client != READS_STATUS) return NULL;
        if (cnk_http_may_pass(r->status) && (!cause || r->status > cause->status)) cause = r;
    }
    return b->client == READS_ITEMS ? NULL : cause;
}

/* The answer has no limit of its own: the documents are stored by now, and the body's limits bound it. */
static int put_answer(cnk_service_task *task) {
    bulk *b = cnk_api_call_of(task);
    cnk_writer *to = &b->call.body;
    const result *cause = cause_of_repeat(b);
    bool errors = false;
    b->status = cause ? cause->status : 200;
    for (size_t i = 0; i < b->items.count; i++) errors |= b->results[i].why != NULL;
    cnk_writer_free(to);
    cnk_writer_growing(to, 0);
    cnk_json_object(to, NULL);
    if (cause) put_error(to, cause);
    if (cause) cnk_json_int(to, "status", cause->status);
    cnk_json_uint(to, "took", b->took_ms);
    cnk_json_bool(to, "errors", errors);
    cnk_json_array(to, "items");
    for (size_t i = 0; i < b->items.count; i++) put_result(to, &b->results[i], b->of_documents);
    cnk_json_array_end(to);
    cnk_json_finish(to);
    return 0;
}

/* Many shippers drop refused items in silence. An index's name may have any bytes, so only a valid one is logged. */
static void log_dropped(const bulk *b) {
    const result *first = NULL;
    size_t count = 0;
    for (const result *r = b->results; r < b->results + b->items.count; r++)
        if (r->why && !cnk_http_may_pass(r->status) && count++ == 0) first = r;
    _Atomic uint64_t *quiet = &b->call.rest->bulk_quiet_until_ns;
    if (!first || now_ns(b) < atomic_load(quiet)) return;
    atomic_store(quiet, now_ns(b) + LOG_PAUSE_MS * UINT64_C(1000000));
    const char *index = first->item->index;
    cnk_runtime_log(b->call.rt, CHRONIK_LOG_WARN,
                    "_bulk has refused %zu of %zu items from %s, and a repeat will not help. The first is for the "
                    "index '%s', and has status %d (%s); the answer says why",
                    count, b->items.count, b->call.caller.peer.host,
                    cnk_topic_name_check(index, strlen(index), NULL) == 0 ? index : "?", first->status,
                    error_type(first));
}

static void send_answer(cnk_service_task *task) {
    bulk *b = cnk_api_call_of(task);
    log_dropped(b);
    cnk_api_answer(&b->call, b->status);
}

/* ---- one index -------------------------------------------------------------------------------------------------------- */

static const char *index_of(const bulk *b) { return b->storing[b->first]->item->index; }

/* Elasticsearch's clients send an item again only after 429. */
static int item_status(int status) { return status == 503 ? 429 : status; }

static void refuse_index(bulk *b, int status, const char *why) {
    const size_t size = strlen(why) + 1;
    char *copy = cnk_api_array(&b->call, size, 1);
    if (copy) memcpy(copy, why, size);
    for (size_t i = b->first; i < b->end; i++) {
        b->storing[i]->status = item_status(status);
        b->storing[i]->why = copy ? copy : NO_MEMORY;
    }
}

static void on_appended(cnk_service_task *task) {
    bulk *b = cnk_api_call_of(task);
    const cnk_meta_topic *topic = cnk_api_topic(&b->call, index_of(b));
    for (size_t i = 0; i < b->append.count; i++) {
        result *r = b->storing[b->first + i];
        r->record = &b->append.records[i];
        r->why = r->record->outcome->why;
        r->status = r->why ? item_status(r->record->outcome->status) : 201;
        const bool is_plain = topic && !topic->settings.compact; /* the _id of its hits is their place */
        if (r->id_made ? !topic || is_plain : is_plain && b->of_documents && !r->why) r->item->id.p = NULL;
    }
    next_index(b);
}

/* A compacted topic needs keys. Returns false without memory. */
static bool give_ids(bulk *b) {
    size_t count = 0;
    for (size_t i = b->first; i < b->end; i++) count += b->storing[i]->item->id.p == NULL;
    if (count == 0) return true;
    char *ids = cnk_api_array(&b->call, count, CNK_ELASTIC_MADE_ID_BYTES);
    if (!ids) return false;
    cnk_elastic_make_ids(b->call.rt->io, count, ids);
    for (size_t i = b->first; i < b->end; i++) {
        if (b->storing[i]->item->id.p) continue;
        b->storing[i]->item->id = (cnk_text){ids, CNK_ELASTIC_MADE_ID_BYTES};
        b->storing[i]->id_made = true;
        ids += CNK_ELASTIC_MADE_ID_BYTES;
    }
    return true;
}

/* `topic` is NULL if this node does not know it. It may exist all the same, and be compacted. Returns false without memory. */
static bool append(bulk *b, const cnk_meta_topic *topic) {
    const size_t count = b->end - b->first;
    cnk_api_record *records = cnk_api_array(&b->call, count, sizeof *records);
    size_t bytes = 0;
    if (!records || ((!topic || topic->settings.compact) && !give_ids(b))) return false;
    for (size_t i = 0; i < count; i++) {
        const cnk_elastic_bulk_item *item = b->storing[b->first + i]->item;
        records[i].partition = cnk_elastic_partition_of(topic, item->id);
        records[i].spec = (cnk_record_spec){.timestamp = -1,
                                            .key = item->id.p,
                                            .key_len = item->id.len,
                                            .value = item->document.p,
                                            .value_len = item->document.len};
        bytes += item->id.len + item->document.len;
    }
    (void)cnk_api_charge(&b->call, CNK_QUOTA_PRODUCE, bytes);
    b->append = (cnk_api_append){.topic = index_of(b),
                                 .records = records,
                                 .count = count,
                                 .keyless = true,
                                 .creates = b->creates && !topic,
                                 .each_alone = true};
    cnk_api_append_run(&b->call, &b->append, on_appended);
    return true;
}

static bool begin_index(bulk *b);

static void look_again(cnk_service_task *task) {
    bulk *b = cnk_api_call_of(task);
    if (!begin_index(b)) next_index(b);
}

/* Another client may have made the index first. */
static void on_created(cnk_service_task *task) {
    bulk *b = cnk_api_call_of(task);
    if (task->error == 0 || task->error == CHRONIK_ETOPICEXISTS) {
        look_again(task);
        return;
    }
    const bool lacks_nodes = task->error == CHRONIK_EINVALIDREPLICATION;
    refuse_index(b, lacks_nodes ? 503 : cnk_api_status_of(task->error),
                 task->text && task->text[0] ? task->text : chronik_strerror(task->error));
    next_index(b);
}

/* Makes the topic as a producer does; below /_documents, as PUT /INDEX does without a body. */
static void create(bulk *b) {
    const int32_t shards = (int32_t)cnk_conf_int(b->call.rt->conf, CNK_CONF_NUM_PARTITIONS);
    snprintf(b->mappings, sizeof b->mappings, CNK_META_SHARDS_MEMBER "%" PRId32 "}", shards);
    b->settings[0] = (cnk_topic_setting){cnk_text_of("searchable"), cnk_text_of("true")};
    b->settings[1] = (cnk_topic_setting){cnk_text_of("cleanup.policy"), cnk_text_of("compact")};
    b->settings[2] = (cnk_topic_setting){cnk_text_of(CNK_TOPIC_MAPPINGS), cnk_text_of(b->mappings)};
    b->create_asked = true;
    cnk_api_sign(&b->call);
    b->create = (cnk_ensure_topic){.context = cnk_api_context(&b->call, CNK_API_APPEND_MS),
                                   .topic.name = cnk_text_of(index_of(b)),
                                   .timeout_ms = CNK_API_APPEND_MS};
    if (b->of_documents) {
        b->create.purpose = CNK_FOR_INDEX;
        b->create.topic.partitions = shards;
        b->create.topic.settings = b->settings;
        b->create.topic.setting_count = sizeof b->settings / sizeof b->settings[0];
    }
    if (b->call.waiter) cnk_http_wait(b->call.waiter, 2 * (int64_t)CNK_API_APPEND_MS);
    cnk_service_ensure_topic(&b->call.task, &b->create, on_created);
}

static bool may_create(const bulk *b) {
    const cnk_context *user = &b->call.caller.context;
    const cnk_text name = cnk_text_of(index_of(b));
    return cnk_shard_may_use(user, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, name) && cnk_shard_may_create_topic(user, name);
}

/* Returns whether a new topic would take one of the index's items. */
static bool fits_new_topic(const bulk *b) {
    static const char made_id[CNK_ELASTIC_MADE_ID_BYTES] = {0};
    const cnk_meta_topic planned = cnk_api_planned_topic(&b->call, index_of(b));
    if (planned.internal) return false;

    for (size_t i = b->first; i < b->end; i++) {
        const cnk_text document = b->storing[i]->item->document;
        cnk_text id = b->storing[i]->item->id;
        if (!id.p && (b->of_documents || planned.settings.compact)) id = (cnk_text){made_id, sizeof made_id};

        const cnk_record_spec record = {.key = id.p, .key_len = id.len, .value = document.p, .value_len = document.len};
        if (CNK_BATCH_HEADER_BYTES + cnk_api_record_bytes(&record) <= planned.settings.max_message_bytes) return true;
    }
    return false;
}

/* Returns true if an operation has begun. Otherwise the index's items are refused. If no topic is to be created, the
 * append finds out whether it is really missing. */
static bool begin_index(bulk *b) {
    chronik_error err = CHRONIK_ERROR_INIT;
    const cnk_meta_topic *topic = cnk_api_topic(&b->call, index_of(b));
    if (!topic && cnk_topic_name_check(index_of(b), strlen(index_of(b)), &err) != 0) {
        refuse_index(b, 400, index_of(b)[0] == '<' ? "date math is not offered; put the date into the name" : err.text);
    } else if (topic || !b->creates || !may_create(b) || !fits_new_topic(b)) {
        if (append(b, topic)) return true;
        refuse_index(b, 503, NO_MEMORY);
    } else if (!b->create_asked) {
        create(b);
        return true;
    } else if (b->waited_ms < CNK_API_APPEND_MS && b->call.waiter) {
        b->waited_ms += TOPIC_PAUSE_MS;
        cnk_service_sleep(&b->call.task, TOPIC_PAUSE_MS, look_again);
        return true;
    } else {
        refuse_index(b, 503, "the index is still being made; try again");
    }
    return false;
}

static void next_index(bulk *b) {
    while (b->call.waiter && b->end < b->storing_count) {
        b->first = b->end;
        while (b->end < b->storing_count && strcmp(b->storing[b->end]->item->index, index_of(b)) == 0) b->end++;
        b->create_asked = false;
        b->waited_ms = 0;
        if (begin_index(b)) return;
    }
    b->took_ms = (now_ns(b) - b->begun_ns) / 1000000;
    if (b->call.waiter)
        compute(b, put_answer, send_answer);
    else
        cnk_api_close(&b->call);
}

/* ---- the request ------------------------------------------------------------------------------------------------------ */

static int by_index(const void *left, const void *right) {
    const result *a = *(const result *const *)left, *b = *(const result *const *)right;
    const int order = strcmp(a->item->index, b->item->index);
    return order != 0 ? order : (a > b) - (a < b);
}

static int parse(cnk_service_task *task) {
    bulk *b = cnk_api_call_of(task);
    cnk_api_call *call = &b->call;
    const int rc =
        cnk_elastic_bulk_parse(call->content, call->name, CNK_API_RECORDS_MAX, &call->arena, &b->error, &b->items);
    if (rc) return rc;
    b->results = cnk_api_array(call, b->items.count, sizeof *b->results);
    b->storing = cnk_api_array(call, b->items.count, sizeof(result *));
    if (!b->results || !b->storing) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < b->items.count; i++) {
        cnk_elastic_bulk_item *item = &b->items.at[i];
        b->results[i] = (result){.item = item, .status = item->refusal ? 400 : 0, .why = item->refusal};
        if (!item->refusal) b->storing[b->storing_count++] = &b->results[i];
    }
    qsort(b->storing, b->storing_count, sizeof(result *), by_index);
    return 0;
}

static void on_parsed(cnk_service_task *task) {
    bulk *b = cnk_api_call_of(task);
    if (task->error == 0)
        next_index(b);
    else if (task->error == CHRONIK_ENOMEM)
        cnk_api_refuse_for_memory(&b->call);
    else
        cnk_api_refuse(&b->call, task->error == CHRONIK_ETOOLARGE ? 413 : 400, "%s", b->error.text);
}

static void on_reserved(cnk_service_task *task) {
    bulk *b = cnk_api_call_of(task);
    cnk_http_wait(b->call.waiter, CNK_API_APPEND_MS);
    compute(b, parse, on_parsed);
}

/* Batches copy the documents, and the response repeats ids and names. A refused item names its index twice. */
static uint64_t bytes_needed(const cnk_api_call *call) {
    const char *at = call->content.p, *end = at + call->content.len;
    uint64_t lines = 1;
    for (; lines / 2 < CNK_API_RECORDS_MAX && (at = memchr(at, '\n', (size_t)(end - at))) != NULL; at++) lines++;

    return CALL_BYTES + 2 * (uint64_t)call->content.len + lines / 2 * (ITEM_BYTES + 2 * strlen(call->name));
}

/* rsyslog and syslog-ng do not read the items. Node's helper does not repeat a request. */
static client_kind client_of(const cnk_http_request *r) {
    const cnk_text agent = cnk_api_header(r, "User-Agent");
    if (cnk_http_ignores_status(r) || cnk_http_text_has(agent, cnk_text_of("syslog-ng"))) return READS_STATUS;
    const bool is_node = cnk_http_text_has(agent, cnk_text_of("search-js/")) ||
                         cnk_http_text_has(agent, cnk_text_of("elastic-transport-js/"));
    return is_node ? READS_ITEMS : READS_BOTH;
}

/* Returns true, or has ended the call with a refusal. */
static bool require_no_effect(cnk_api_call *call) {
    for (size_t i = 0; i < call->arguments.count; i++) {
        const cnk_http_argument *a = &call->arguments.at[i];
        if (cnk_elastic_bulk_option_of(cnk_text_of(a->name), a->text) != CNK_ELASTIC_BULK_NOT_OFFERED) continue;
        cnk_api_refuse(call, 400, "the parameter '%s' is not offered with this value; leave it out", a->name);
        return false;
    }
    return true;
}

static void begin(cnk_api_call *call, const cnk_http_request *r) {
    bulk *b = (bulk *)call;
    if (cnk_api_header(r, "Idempotency-Key").p) {
        cnk_api_refuse(call, 400, "_bulk takes no Idempotency-Key; use /_topics/TOPIC/records");
        return;
    }
    if (!require_no_effect(call)) return;
    b->of_documents = r->variant || strcmp(call->name, "_documents") == 0;
    if (b->of_documents && strcmp(call->name, "_documents") == 0) call->name[0] = '\0';
    b->creates = cnk_conf_bool(call->rt->conf, CNK_CONF_AUTO_CREATE);
    b->client = client_of(r);
    b->begun_ns = now_ns(b);
    b->error = (chronik_error)CHRONIK_ERROR_INIT;
    cnk_api_reserve(call, bytes_needed(call), on_reserved);
}

static void cancel(cnk_api_call *call) {
    if (call->append)
        cnk_api_append_cancel(call);
    else
        cnk_service_task_cancel(&call->task);
}

/* The row's variant says whether the path is below /_documents. */
const cnk_api_handler cnk_elastic_bulk_handler = {
    .size = sizeof(bulk), .begin = begin, .cancel = cancel, .reserves = true};
