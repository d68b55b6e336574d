/* Changes over HTTP, as clients of Elasticsearch ask for them. They need the key, or a login with the right that Kafka's protocol asks for.
 *
 *     PUT /{index}                    makes a searchable, compacted topic, and marks it with the option search.mappings
 *     DELETE /{index}                 deletes a topic with that mark; any other keeps its records, and is not searchable any more
 *     POST /{index}/_doc              appends a record; PUT or POST /{index}/_doc/{id}: with this key
 *     DELETE /{index}/_doc/{id}       appends a tombstone
 *     PUT /{index}/_mapping           below /_documents: accepts the mappings that the index has
 *
 * Below /_documents the first document makes its index, if auto.create.topics.enable allows it. A delete that would leave
 * its documents in place is refused there.
 *
 * search.mappings begins with the number of partitions that the index is made with. Ids stay in these when partitions are added.
 *
 * Owner: shard 0's thread. */
#include "search/elastic/write.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/dispatch/access.h"
#include "node/dispatch/api.h"
#include "node/dispatch/append.h"
#include "node/dispatch/events.h"
#include "node/dispatch/record_json.h"
#include "node/client/call_topics.h"
#include "node/runtime/caller.h"
#include "node/runtime/runtime.h"
#include "platform/base/error.h"
#include "platform/base/json_unique.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "replication/meta/index_topic.h"
#include "search/elastic/routes.h"
#include "search/elastic/shape.h"
#include "search/query/hits.h"
#include "search/query/names.h"
#include "search/query/no_effect.h"
#include "search/query/query.h"
#include "storage/record/key_hash.h"

enum { ID_BYTES_MAX = 512, PROPERTIES_DEPTH_MAX = 20, BODY_MEMORY_MAX = 16 << 20, IGNORE_ABOVE_MIN = 256 };

typedef struct change {
    cnk_api_call call;
    const char *index;
    cnk_text id; /* empty: the record has no key */
    char made_id[CNK_ELASTIC_MADE_ID_BYTES];
    bool deletes;      /* a document */
    bool keeps;        /* the topic of a deleted index */
    bool of_documents; /* the path is below /_documents */
    bool by_place;     /* the document's _id is not its key */
    chronik_queue *queue;
    cnk_api_record record;
    cnk_api_append append;
} change;

/* ---- answers ------------------------------------------------------------------------------------------------------------ */

static void fail(change *c, int error, const char *why) {
    if (error != CHRONIK_ETOPICEXISTS) {
        cnk_api_fail(&c->call, error, why);
        return;
    }

    cnk_query_error_put_as(&c->call.body, 400, "resource_already_exists_exception", why);
    cnk_api_answer(&c->call, 400);
}

static void finish(change *c, int status) {
    cnk_json_finish(&c->call.body);
    cnk_elastic_shape(cnk_http_query_of(c->call.request->waiter), status, &c->call.body);
    cnk_api_answer(&c->call, status);
}

static void put_index(cnk_service_task *task) {
    change *c = cnk_api_call_of(task);
    cnk_writer *body = &c->call.body;
    if (task->error) {
        fail(c, task->error, task->text);
        return;
    }

    cnk_json_object(body, NULL);
    cnk_json_bool(body, "acknowledged", true);
    cnk_json_bool(body, "shards_acknowledged", true);
    cnk_json_string(body, "index", c->index);
    if (c->keeps) cnk_json_raw(body, "_chronik", "{\"topic_kept\":true}");
    finish(c, 200);
}

void cnk_elastic_put_stored(cnk_writer *to, const char *result, int64_t offset, bool of_documents) {
    if (of_documents) { /* a version grows with each change of its document, as the offset does */
        cnk_json_int(to, "_version", offset + 1);
        cnk_json_int(to, "_primary_term", 1);
    }
    cnk_json_string(to, "result", result);
    cnk_json_int(to, "_seq_no", offset);
    cnk_json_raw(to, "_shards", "{\"total\":1,\"successful\":1,\"failed\":0}");
}

/* The log is not searched for an older record of the key: so every document is "created". */
static void put_document(cnk_service_task *task) {
    change *c = cnk_api_call_of(task);
    const cnk_api_outcome *o = c->record.outcome;
    cnk_writer *body = &c->call.body;
    if (o->error) {
        fail(c, o->error, o->why);
        return;
    }

    cnk_json_object(body, NULL);
    cnk_json_string(body, "_index", c->index);
    if (c->of_documents) cnk_json_string(body, "_type", SEARCH_DOCUMENT_TYPE);
    if (c->id.len > 0 && !c->by_place)
        cnk_json_text(body, "_id", c->id);
    else
        cnk_json_stringf(body, "_id", "%" PRId32 "-%" PRId64, o->partition, o->offset);
    cnk_elastic_put_stored(body, c->deletes ? "deleted" : "created", o->offset, c->of_documents);
    finish(c, c->deletes ? 200 : 201);
}

/* ---- making an index ---------------------------------------------------------------------------------------------------- */

static int not_offered(chronik_error *err, const char *where, cnk_text name) {
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s '%.60s' is not offered", where, name.p);
}

static bool is_plain_type(cnk_text name) {
    static const char *const types[] = {"text",  "keyword", "long",    "integer", "short",  "byte",
                                        "float", "double",  "boolean", "date",    "object", "ip"};
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        if (cnk_text_is(name, types[i])) return true;
    return false;
}

static int read_count(const cnk_json_value *v, long least, long most, chronik_error *err, long *ret) {
    char *end = NULL;
    *ret = v->text.len > 0 ? strtol(v->text.p, &end, 10) : 0;
    if (end && !*end && *ret >= least && *ret <= most) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "%.40s must be a whole number from %ld to %ld", v->name.p, least, most);
}

static int copy_field(const cnk_json_value *field, int depth, cnk_writer *to, chronik_error *err);

static int copy_fields(const cnk_json_value *fields, int depth, cnk_writer *to, chronik_error *err) {
    int rc = fields->type == CNK_JSON_OBJECT ? 0 : cnk_error(err, CHRONIK_EINVAL, 0, "properties must be an object");
    cnk_json_object(to, NULL);
    for (const cnk_json_value *f = fields->first; f && !rc; f = f->next) {
        cnk_json_key_text(to, f->name);
        rc = copy_field(f, depth + 1, to, err);
    }
    cnk_json_object_end(to);
    return rc;
}

/* Takes a plain type, and fields in it. All records are analysed in the same way. ignore_above is taken where it only guards
 * Elasticsearch against long texts, as in its default mapping. */
static int copy_field(const cnk_json_value *field, int depth, cnk_writer *to, chronik_error *err) {
    int rc = 0;
    if (field->type != CNK_JSON_OBJECT || depth > PROPERTIES_DEPTH_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "mappings must be objects, nested up to %d deep",
                         PROPERTIES_DEPTH_MAX);
    cnk_json_object(to, NULL);
    for (const cnk_json_value *m = field->first; m && !rc; m = m->next) {
        const bool is_type = cnk_text_is(m->name, "type") && m->type == CNK_JSON_STRING;
        if (cnk_text_is(m->name, "ignore_above")) {
            long most;
            rc = read_count(m, IGNORE_ABOVE_MIN, INT32_MAX, err, &most);
            cnk_json_int(to, "ignore_above", most);
            continue;
        }
        if (!is_type && !cnk_text_is(m->name, "properties") && !cnk_text_is(m->name, "fields"))
            return not_offered(err, "in mappings", m->name);
        if (is_type && !is_plain_type(m->text)) return not_offered(err, "the type", m->text);
        cnk_json_key_text(to, m->name);
        if (is_type)
            cnk_json_text(to, NULL, m->text);
        else
            rc = copy_fields(m, depth, to, err);
    }
    cnk_json_object_end(to);
    return rc;
}

/* Shards are partitions. Elasticsearch does not count the first replica. */
static int read_settings(const cnk_json_value *settings, chronik_topic_options *o, chronik_error *err) {
    int rc = settings->type == CNK_JSON_OBJECT ? 0 : cnk_error(err, CHRONIK_EINVAL, 0, "settings must be an object");
    for (const cnk_json_value *m = settings->first; m && !rc; m = m->next) {
        const char *name = m->name.p + (strncmp(m->name.p, "index.", 6) == 0 ? 6 : 0);
        long n = 0;
        if (cnk_text_is(m->name, "index") && cnk_text_is(settings->name, "settings")) {
            rc = read_settings(m, o, err);
        } else if (strcmp(name, "number_of_shards") == 0) {
            rc = read_count(m, 1, INT32_MAX, err, &n);
            o->partitions = (int32_t)n;
        } else if (strcmp(name, "number_of_replicas") == 0) {
            rc = read_count(m, 0, INT16_MAX - 1, err, &n);
            o->replication = (int16_t)(rc ? -1 : n + 1);
        } else {
            rc = not_offered(err, "the setting", m->name);
        }
    }
    return rc;
}

/* `mappings` gets a text that ends with a NUL. */
static int read_index(cnk_text content, chronik_topic_options *o, cnk_writer *mappings, chronik_error *err) {
    const cnk_json_value *body = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, BODY_MEMORY_MAX);
    int rc = content.len > 0 ? cnk_json_tree_unique(content.p, content.len, &arena, err, &body) : 0;
    if (!rc && body && body->type != CNK_JSON_OBJECT)
        rc = cnk_error(err, CHRONIK_EINVAL, 0, "the body must be an object");
    for (const cnk_json_value *m = !rc && body ? body->first : NULL; m && !rc; m = m->next)
        rc = cnk_text_is(m->name, "settings")                         ? read_settings(m, o, err)
             : cnk_text_is(m->name, "mappings") && mappings->len == 0 ? copy_field(m, 0, mappings, err)
             : cnk_query_member_has_no_effect(m)                      ? 0
                                                                      : not_offered(err, "in an index", m->name);
    cnk_arena_free(&arena);
    if (mappings->len == 0) cnk_put(mappings, "{}");
    cnk_write_u8(mappings, 0);
    if (!rc && mappings->error == CHRONIK_ETOOLARGE)
        return cnk_error(err, CHRONIK_EINVAL, 0, "mappings may have at most %d bytes", CNK_META_CONFIG_VALUE_MAX);
    return rc ? rc : mappings->error;
}

/* Puts the number of partitions before the other members, unless they leave no room for it. */
static void add_shards(cnk_writer *mappings, int32_t shards) {
    cnk_writer all;
    const char *rest = (const char *)mappings->data + 1;
    cnk_writer_growing(&all, CNK_META_CONFIG_VALUE_MAX + 1);
    cnk_putf(&all, CNK_META_SHARDS_MEMBER "%" PRId32 "%s", shards, rest[0] == '}' ? "" : ",");
    cnk_write_bytes(&all, rest, mappings->len - 1);
    const bool fits = !all.error;
    cnk_writer_free(fits ? mappings : &all);
    if (fits) *mappings = all;
}

static int index_create(cnk_http_request *r, change *c, cnk_text body, cnk_service_step *next) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_writer mappings;
    if (!cnk_shard_may_create_topic(&c->call.caller.context, cnk_text_of(c->index)) &&
        !cnk_api_authorize(r, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC, c->index))
        return 403;
    cnk_writer_growing(&mappings, CNK_META_CONFIG_VALUE_MAX + 1);
    o.partitions = (int32_t)cnk_conf_int(cnk_api_of(r)->rt->conf, CNK_CONF_NUM_PARTITIONS);
    int rc = read_index(body, &o, &mappings, &err);
    if (!rc) add_shards(&mappings, o.partitions);
    const char *const settings[] = {
        "searchable", "true", "cleanup.policy", "compact", CNK_TOPIC_MAPPINGS, (const char *)mappings.data, NULL};
    o.settings = settings;
    if (!rc)
        rc = cnk_client_topic_create_as_index(cnk_runtime_node(cnk_api_of(r)->rt), &c->call.caller.context, c->index,
                                              &o, c->queue, c);
    cnk_writer_free(&mappings);
    if (rc) return cnk_http_refuse(r, cnk_api_admin_status_of(rc), err.code ? err.text : chronik_strerror(rc));
    return cnk_api_events_await(&c->call, 0, next);
}

/* ---- what needs a topic ------------------------------------------------------------------------------------------------- */

static int started(change *c, int rc) { return cnk_api_events_await(&c->call, rc, put_index); }

static int refuse_topic(const cnk_http_request *r, const change *c, const cnk_meta_topic *topic) {
    char why[CNK_TOPIC_NAME_MAX + 60];
    snprintf(why, sizeof why,
             topic ? "the topic '%s' is internal to the broker" : "there is no topic '%s'; create it with PUT",
             c->index);
    return cnk_http_refuse(r, topic ? 400 : 404, why);
}

/* By its id: another topic may have the name by the time that the metadata's leader hears of it. */
static int index_delete(cnk_http_request *r, change *c) {
    static const char *const off[] = {"searchable", "false", "searchable.enabled", "default", NULL};
    const cnk_context *user = &c->call.caller.context;
    const cnk_meta_topic *topic = cnk_api_topic(&c->call, c->index);
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    if (!topic || topic->internal) return refuse_topic(r, c, topic);
    c->keeps = cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS) == NULL;
    if (!c->keeps)
        return started(c, cnk_client_topic_delete_for(cnk_runtime_node(cnk_api_of(r)->rt), user, c->index, &topic->id,
                                                      false, c->queue, c));
    if (c->of_documents)
        return cnk_http_refuse(
            r, 400,
            "this topic was not made as an index, so its records would stay. Delete it with 'chronik-ctl "
            "topic delete', or drop only its search index with DELETE /TOPIC outside /_documents");
    if (!cnk_api_authorize(r, CNK_RIGHT_ALTER_CONFIGS, CNK_RESOURCE_TOPIC, c->index)) return 403;
    o.settings = off;
    return started(
        c, cnk_client_topic_alter_for(cnk_runtime_node(cnk_api_of(r)->rt), user, c->index, NULL, &o, c->queue, c));
}

/* Applications send their mappings again at each start. */
static int mapping_put(cnk_http_request *r, change *c) {
    const cnk_meta_topic *topic = cnk_api_topic(&c->call, c->index);
    chronik_error err = CHRONIK_ERROR_INIT;
    const cnk_json_value *body;
    const char *has;
    cnk_writer given;
    cnk_arena arena;
    if (!topic) return refuse_topic(r, c, topic);
    (void)cnk_meta_mapped_shards(cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS), &has);
    cnk_writer_growing(&given, CNK_META_CONFIG_VALUE_MAX);
    cnk_arena_init(&arena, 4096, BODY_MEMORY_MAX);
    const bool same = r->content.len > 0 && !cnk_json_tree_unique(r->content.p, r->content.len, &arena, &err, &body) &&
                      !copy_field(body, 0, &given, &err) && !given.error &&
                      cnk_text_is((cnk_text){(const char *)given.data + 1, given.len - 1}, has);
    cnk_arena_free(&arena);
    cnk_writer_free(&given);
    if (!same)
        return cnk_http_refuse(r, 400,
                               err.code ? err.text : "a change of mappings is not offered; make a new index with them");
    cnk_put(r->body, "{\"acknowledged\":true}\n");
    return 200;
}

int32_t cnk_elastic_partition_of(const cnk_meta_topic *topic, cnk_text id) {
    if (!topic || id.len == 0) return -1;
    const int32_t shards = cnk_meta_key_partitions(topic);
    if (shards == topic->partition_count) return -1;
    return (int32_t)(cnk_record_key_hash((const uint8_t *)id.p, id.len) % (uint32_t)shards);
}

bool cnk_elastic_is_document(cnk_text text, char ret_why[CNK_ELASTIC_WHY_BYTES]) {
    enum { SHOWN_BYTES = 10 }; /* on each side of a fault */
    cnk_json json;
    cnk_json_open(&json, text.p, text.len);
    cnk_json_type type = text.len > 0 ? cnk_json_next(&json) : CNK_JSON_ERROR;
    const bool is_object = type == CNK_JSON_OBJECT;
    while (is_object && type != CNK_JSON_END && type != CNK_JSON_ERROR) type = cnk_json_next(&json);
    if (is_object && type == CNK_JSON_END) return true;
    const size_t at = is_object ? (size_t)((const char *)json.p - text.p) : 0;
    const size_t from = at > SHOWN_BYTES ? at - SHOWN_BYTES : 0;
    const size_t end = text.len - at > SHOWN_BYTES ? at + SHOWN_BYTES : text.len;
    if (!is_object)
        snprintf(ret_why, CNK_ELASTIC_WHY_BYTES, "a document must be a JSON object, so it must begin with {");
    else if (json.depth == CNK_JSON_DEPTH_MAX)
        snprintf(ret_why, CNK_ELASTIC_WHY_BYTES, "the document is nested too deep; the limit is %d levels",
                 CNK_JSON_DEPTH_MAX);
    else
        snprintf(ret_why, CNK_ELASTIC_WHY_BYTES,
                 "a document must be a JSON object; its JSON breaks at byte %zu, near: %.*s", at, (int)(end - from),
                 text.p + from);
    return false;
}

const char *cnk_elastic_why_no_id(cnk_text id) {
    int32_t partition;
    int64_t offset;
    _Static_assert(ID_BYTES_MAX == 512, "the sentence names the limit");
    if (id.len > ID_BYTES_MAX) return "an id may have at most 512 bytes";
    if (!cnk_query_id_is_place(id, &partition, &offset)) return NULL;
    return "an id like 3-1201 names an offset, which cannot be changed; put a letter in front of such ids";
}

void cnk_elastic_make_ids(const chronik_io *io, size_t count, char *ret_ids) {
    io->entropy(io->entropy_self, ret_ids, count * CNK_ELASTIC_MADE_ID_BYTES);
    for (size_t i = 0; i < count * CNK_ELASTIC_MADE_ID_BYTES; i++) ret_ids[i] = "0123456789abcdef"[ret_ids[i] & 15];
}

/* Another client may have made the index first. */
static void index_created(cnk_service_task *task) {
    change *c = cnk_api_call_of(task);
    if (!task->error) cnk_api_audit_call(&c->call, 201);
    if (task->error && task->error != CHRONIK_ETOPICEXISTS)
        fail(c, task->error, task->text);
    else
        cnk_api_append_run(&c->call, &c->append, put_document);
}

static int document_write(cnk_http_request *r, change *c) {
    const cnk_meta_topic *topic = cnk_api_topic(&c->call, c->index);
    const bool creates = !c->deletes && c->of_documents && cnk_conf_bool(cnk_api_of(r)->rt->conf, CNK_CONF_AUTO_CREATE);
    if (topic ? topic->internal : !creates) return refuse_topic(r, c, topic);
    c->by_place = c->of_documents && topic && !topic->settings.compact;
    if (c->by_place && c->deletes)
        return cnk_http_refuse(
            r, 400,
            "each record of this topic is a document, and cannot be deleted by its id. For ids that "
            "replace and delete, use an index that PUT has made, or a topic with cleanup.policy=compact");
    char why[CNK_ELASTIC_WHY_BYTES];
    if (!c->deletes && !cnk_elastic_is_document(r->content, why)) return cnk_http_refuse(r, 400, why);

    (void)cnk_api_charge(&c->call, CNK_QUOTA_PRODUCE, c->id.len + r->content.len);
    if (c->id.len == 0 && (!topic || topic->settings.compact)) { /* it needs keys */
        cnk_elastic_make_ids(c->call.rt->io, 1, c->made_id);
        c->id = (cnk_text){c->made_id, sizeof c->made_id};
    }

    const cnk_text value = c->deletes ? (cnk_text){NULL, 0} : r->content;
    c->record.partition = -1;
    c->record.spec = (cnk_record_spec){.timestamp = -1,
                                       .key = c->id.len > 0 ? c->id.p : NULL,
                                       .key_len = c->id.len,
                                       .value = value.p,
                                       .value_len = value.len};
    c->append = (cnk_api_append){.topic = c->index, .records = &c->record, .count = 1, .keyless = true};
    if (topic) {
        cnk_api_append_run(&c->call, &c->append, put_document);
        return CNK_HTTP_LATER;
    }

    const size_t bytes = CNK_BATCH_HEADER_BYTES + cnk_api_record_bytes(&c->record.spec);
    if (bytes > cnk_api_planned_topic(&c->call, c->index).settings.max_message_bytes)
        return cnk_http_refuse(r, 413, "the document exceeds message.max.bytes, so its index is not created");

    cnk_api_sign(&c->call);
    return index_create(r, c, cnk_text_of(""), index_created);
}

/* ---- requests ----------------------------------------------------------------------------------------------------------- */

static int run(cnk_api_call *call, cnk_http_request *r) {
    change *c = (change *)call;
    const cnk_text index = r->arguments->names[0];
    c->index = index.p;
    c->id = r->arguments->names[1];
    c->of_documents = cnk_elastic_is_of_documents(r);
    c->deletes = r->variant == ELASTIC_DOCUMENT_DELETE;
    c->queue = cnk_api_events_queue(call);

    const char *why = cnk_elastic_why_no_id(c->id);
    if (index.len > CNK_TOPIC_NAME_MAX || strcspn(index.p, "*,") < index.len)
        why = "a change must name one index, without a pattern";
    if (why) return cnk_http_refuse(r, 400, why);
    if (!c->queue) return cnk_http_refuse(r, 503, "out of memory");

    switch (r->variant) {
    case ELASTIC_INDEX_PUT: return index_create(r, c, r->content, put_index);
    case ELASTIC_INDEX_DELETE: return index_delete(r, c);
    case ELASTIC_MAPPING_PUT: return mapping_put(r, c);
    default: return document_write(r, c);
    }
}

const cnk_api_handler cnk_elastic_write_handler = {.size = sizeof(change), .run = run, .cancel = cnk_api_append_cancel};
