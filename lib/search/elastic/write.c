/* Changes over HTTP, as clients of Elasticsearch ask for them. They need the key, or a login with the right that Kafka's protocol asks for.
 *
 *     PUT /{index}                    makes a searchable, compacted topic, and marks it with the option search.mappings
 *     DELETE /{index}                 deletes a topic with that mark; any other keeps its records, and is not searchable any more
 *     POST /{index}/_doc              appends a record; PUT or POST /{index}/_doc/{id}: with this key
 *     DELETE /{index}/_doc/{id}       appends a tombstone
 *     PUT /{index}/_mapping           below /_documents: accepts the mappings that the index has
 *     POST /{index}/_refresh          does nothing: what is acknowledged is found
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

#include "http/rest/admin_records.h"
#include "http/rest/routes.h"
#include "node/api/access.h"
#include "node/api/api.h"
#include "node/api/events.h"
#include "node/api/quota.h"
#include "node/client/call_keyed.h"
#include "node/client/call_topics.h"
#include "node/runtime/caller.h"
#include "node/runtime/runtime.h"
#include "platform/base/error.h"
#include "platform/base/json_unique.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "search/elastic/shape.h"
#include "search/query/hits.h"
#include "search/query/names.h"
#include "search/query/no_effect.h"
#include "search/query/query.h"
#include "storage/record/key_hash.h"

enum { ID_BYTES_MAX = 512, PROPERTIES_DEPTH_MAX = 20, BODY_MEMORY_MAX = 16 << 20, IGNORE_ABOVE_MIN = 256 };

typedef struct change {
    rest_call call;
    char index[CNK_TOPIC_NAME_MAX + 1];
    char id[ID_BYTES_MAX];
    size_t id_len;     /* 0: the record has no key */
    bool deletes;      /* a document */
    bool keeps;        /* the topic of a deleted index */
    bool of_documents; /* the path is below /_documents */
    bool by_place;     /* the document's _id is not its key */
    bool keyed;        /* the request has an Idempotency-Key */
    int32_t partition; /* -1: the key chooses it */
    chronik_node *node;
    size_t document_len;
    char document[]; /* a copy, since the client may close while its index is made */
} change;

static int refuse(const cnk_http_request *r, int status, const char *why) {
    cnk_query_error_put(r->body, status, why);
    return status;
}

static bool may(const cnk_http_request *r, const change *c, cnk_right right) {
    char why[CNK_RUNTIME_WHY_BYTES];
    if (cnk_runtime_caller_may(&c->call.caller, right, CNK_RESOURCE_TOPIC, c->index, why)) return true;
    (void)refuse(r, 403, why);
    return false;
}

static const cnk_meta_topic *topic_of(const cnk_http_request *r, const change *c) {
    const cnk_view view = cnk_shard_view_of(cnk_api_of(r)->rt->shards[0].broker, &c->call.caller.context);
    return cnk_shard_view_topic(&view, cnk_text_of(c->index), NULL);
}

/* ---- answers ------------------------------------------------------------------------------------------------------------ */

static int put_failure(int error, const char *why, cnk_writer *body) {
    const int status = error == CHRONIK_ETOPICEXISTS ? 400 : cnk_rest_status_of(error);
    if (error == CHRONIK_ETOPICEXISTS)
        cnk_query_error_put_as(body, status, "resource_already_exists_exception", why);
    else
        cnk_query_error_put(body, status, why);
    return status;
}

static int finish(const rest_call *call, int status, cnk_writer *body) {
    cnk_json_finish(body);
    if (call->waiter) cnk_elastic_shape(cnk_http_query_of(call->waiter), status, body);
    return status;
}

static int put_index(const rest_call *call, chronik_event *event, int error, const char *why, cnk_writer *body) {
    const change *c = (const change *)call;
    (void)event;
    if (error) return put_failure(error, why, body);
    cnk_json_object(body, NULL);
    cnk_json_bool(body, "acknowledged", true);
    cnk_json_bool(body, "shards_acknowledged", true);
    cnk_json_string(body, "index", c->index);
    if (c->keeps) cnk_json_raw(body, "_chronik", "{\"topic_kept\":true}");
    return finish(call, 200, body);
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
static int put_document(const rest_call *call, chronik_event *event, int error, const char *why, cnk_writer *body) {
    const change *c = (const change *)call;
    if (error) return put_failure(error, why, body);
    (void)chronik_event_next_partition(event);
    const int64_t offset = chronik_event_offset(event);
    cnk_json_object(body, NULL);
    cnk_json_string(body, "_index", c->index);
    if (c->of_documents) cnk_json_string(body, "_type", SEARCH_DOCUMENT_TYPE);
    if (c->id_len > 0 && !c->by_place)
        cnk_json_text(body, "_id", (cnk_text){c->id, c->id_len});
    else
        cnk_json_stringf(body, "_id", "%" PRId32 "-%" PRId64, chronik_event_partition(event), offset);
    cnk_elastic_put_stored(body, c->deletes ? "deleted" : "created", offset, c->of_documents);
    if (c->keyed) cnk_json_raw(body, "_chronik", "{\"warning\":\"" CNK_REST_KEY_IGNORED "\"}");
    return finish(call, c->deletes ? 200 : 201, body);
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
    cnk_putf(&all, SEARCH_SHARDS_MEMBER "%" PRId32 "%s", shards, rest[0] == '}' ? "" : ",");
    cnk_write_bytes(&all, rest, mappings->len - 1);
    const bool fits = !all.error;
    cnk_writer_free(fits ? mappings : &all);
    if (fits) *mappings = all;
}

static int index_create(cnk_http_request *r, change *c, cnk_text body) {
    const cnk_text cluster = cnk_text_of(CNK_CLUSTER_NAME);
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_writer mappings;
    if (!cnk_shard_may_use(&c->call.caller.context, CNK_RIGHT_CREATE, CNK_RESOURCE_CLUSTER, cluster) &&
        !may(r, c, CNK_RIGHT_CREATE))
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
                                              &o, c->call.queue, c);
    cnk_writer_free(&mappings);
    return rc ? put_failure(rc, err.code ? err.text : chronik_strerror(rc), r->body) : CNK_HTTP_LATER;
}

static int index_put(cnk_http_request *r, change *c) { return index_create(r, c, r->content); }

/* ---- what needs a topic ------------------------------------------------------------------------------------------------- */

static int started(const cnk_http_request *r, int rc) {
    return rc ? put_failure(rc, chronik_strerror(rc), r->body) : CNK_HTTP_LATER;
}

static int refuse_topic(const cnk_http_request *r, const change *c, const cnk_meta_topic *topic) {
    char why[CNK_TOPIC_NAME_MAX + 60];
    snprintf(why, sizeof why,
             topic ? "the topic '%s' is internal to the broker" : "there is no topic '%s'; create it with PUT",
             c->index);
    return refuse(r, topic ? 400 : 404, why);
}

/* By its id: another topic may have the name by the time that the metadata's leader hears of it. */
static int index_delete(cnk_http_request *r, change *c) {
    static const char *const off[] = {"searchable", "false", "searchable.enabled", "default", NULL};
    const cnk_context *user = &c->call.caller.context;
    const cnk_meta_topic *topic = topic_of(r, c);
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    if (!may(r, c, CNK_RIGHT_DELETE)) return 403;
    if (!topic || topic->internal) return refuse_topic(r, c, topic);
    c->keeps = cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS) == NULL;
    if (!c->keeps)
        return started(r, cnk_client_topic_delete_for(cnk_runtime_node(cnk_api_of(r)->rt), user, c->index, &topic->id,
                                                      false, c->call.queue, c));
    if (c->of_documents)
        return refuse(r, 400,
                      "this topic was not made as an index, so its records would stay. Delete it with 'chronik-ctl "
                      "topic delete', or drop only its search index with DELETE /TOPIC outside /_documents");
    if (!may(r, c, CNK_RIGHT_ALTER_CONFIGS)) return 403;
    o.settings = off;
    return started(
        r, cnk_client_topic_alter_for(cnk_runtime_node(cnk_api_of(r)->rt), user, c->index, &o, c->call.queue, c));
}

/* Applications send their mappings again at each start. */
static int mapping_put(cnk_http_request *r, change *c) {
    const cnk_meta_topic *topic = topic_of(r, c);
    chronik_error err = CHRONIK_ERROR_INIT;
    const cnk_json_value *body;
    const char *has;
    cnk_writer given;
    cnk_arena arena;
    if (!may(r, c, CNK_RIGHT_DESCRIBE_CONFIGS)) return 403;
    if (!topic) return refuse_topic(r, c, topic);
    (void)cnk_query_mapped_shards(cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS), &has);
    cnk_writer_growing(&given, CNK_META_CONFIG_VALUE_MAX);
    cnk_arena_init(&arena, 4096, BODY_MEMORY_MAX);
    const bool same = r->content.len > 0 && !cnk_json_tree_unique(r->content.p, r->content.len, &arena, &err, &body) &&
                      !copy_field(body, 0, &given, &err) && !given.error &&
                      cnk_text_is((cnk_text){(const char *)given.data + 1, given.len - 1}, has);
    cnk_arena_free(&arena);
    cnk_writer_free(&given);
    if (!same)
        return refuse(r, 400, err.code ? err.text : "a change of mappings is not offered; make a new index with them");
    cnk_put(r->body, "{\"acknowledged\":true}\n");
    return 200;
}

int32_t cnk_elastic_key_partitions(const cnk_meta_topic *topic) {
    const char *rest;
    const int32_t shards = cnk_query_mapped_shards(cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS), &rest);
    return shards > 0 && shards < topic->partition_count ? shards : topic->partition_count;
}

int32_t cnk_elastic_partition_of(const cnk_meta_topic *topic, cnk_text id) {
    if (!topic || id.len == 0) return -1;
    const int32_t shards = cnk_elastic_key_partitions(topic);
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

static int document_append(change *c, cnk_writer *body) {
    chronik_record record = CHRONIK_RECORD_INIT;
    record.key = c->id_len > 0 ? c->id : NULL;
    record.key_len = c->id_len;
    record.value = c->deletes ? NULL : c->document;
    record.value_len = c->deletes ? 0 : c->document_len;
    c->call.put = put_document;
    client_call *call = NULL;
    int rc = cnk_client_keyed_new(c->node, c->index, c->partition, &record, 1, c->call.queue, c, &call);
    if (!rc && (rc = cnk_call_for_user(call, &c->call.caller.context)) != 0) cnk_call_free(call);
    if (!rc) rc = cnk_client_keyed_send(call);
    return rc ? put_failure(rc, chronik_strerror(rc), body) : CNK_HTTP_LATER;
}

/* Another client may have made the index first. */
static int index_created(const rest_call *call, chronik_event *event, int error, const char *why, cnk_writer *body) {
    (void)call;
    if (error && error != CHRONIK_ETOPICEXISTS) return put_failure(error, why, body);
    return document_append(chronik_event_opaque(event), body);
}

static int document_write(cnk_http_request *r, change *c) {
    const cnk_meta_topic *topic = topic_of(r, c);
    const bool creates = !c->deletes && c->of_documents && cnk_conf_bool(cnk_api_of(r)->rt->conf, CNK_CONF_AUTO_CREATE);
    if (!may(r, c, CNK_RIGHT_WRITE)) return 403;
    if (topic ? topic->internal : !creates) return refuse_topic(r, c, topic);
    c->by_place = c->of_documents && topic && !topic->settings.compact;
    if (c->by_place && c->deletes)
        return refuse(r, 400,
                      "each record of this topic is a document, and cannot be deleted by its id. For ids that "
                      "replace and delete, use an index that PUT has made, or a topic with cleanup.policy=compact");
    char why[CNK_ELASTIC_WHY_BYTES];
    if (!c->deletes && !cnk_elastic_is_document(r->content, why)) return refuse(r, 400, why);
    if (!cnk_api_quota_admit(r, CNK_QUOTA_PRODUCE)) return 429;
    (void)cnk_api_quota_charge(&c->call.caller, CNK_QUOTA_PRODUCE, c->id_len + r->content.len);
    if (c->id_len == 0 && (!topic || topic->settings.compact)) { /* it needs keys */
        cnk_elastic_make_ids(cnk_api_of(r)->rt->io, 1, c->id);
        c->id_len = CNK_ELASTIC_MADE_ID_BYTES;
    }
    c->partition = cnk_elastic_partition_of(topic, (cnk_text){c->id, c->id_len});
    c->node = cnk_runtime_node(cnk_api_of(r)->rt);
    c->document_len = r->content.len;
    if (r->content.len) memcpy(c->document, r->content.p, r->content.len);
    if (topic) return document_append(c, r->body);
    c->call.put = index_created;
    return index_create(r, c, cnk_text_of(""));
}

/* ---- requests ----------------------------------------------------------------------------------------------------------- */

typedef int change_run(cnk_http_request *r, change *c);

/* `rest` is the path behind the index. NULL: it is no change. */
static change_run *run_of(const char *method, const char *rest, bool of_documents) {
    const bool puts = strcmp(method, "PUT") == 0, deletes = strcmp(method, "DELETE") == 0;
    const bool posts = strcmp(method, "POST") == 0;
    if (!rest[0]) return puts ? index_put : deletes ? index_delete : NULL;
    if (strcmp(rest, "/_mapping") == 0) return of_documents && (puts || posts) ? mapping_put : NULL;
    if (strcmp(rest, "/_doc") == 0 || strcmp(rest, "/_doc/") == 0) return posts ? document_write : NULL;
    return strncmp(rest, "/_doc/", 6) == 0 && (puts || posts || deletes) ? document_write : NULL;
}

size_t cnk_elastic_path_decode(char *text) {
    size_t len = 0;
    for (char *piece = text, *plus;; piece = plus + 1) {
        plus = strchr(piece, '+');
        if (plus) *plus = '\0';
        const size_t decoded = cnk_http_decode(piece);
        memmove(text + len, piece, decoded + 1);
        len += decoded;
        if (!plus) return len;
        text[len++] = '+';
    }
}

static int read_address(const cnk_http_request *r, const char *rest, change *c, chronik_error *err) {
    char text[SEARCH_INDEX_TEXT], *save = NULL;
    snprintf(text, sizeof text, "%.*s", (int)(rest - r->path - 1), r->path + 1);
    const size_t len = cnk_elastic_path_decode(text);
    if (len >= sizeof c->index || strcspn(text, "*,") < len)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a change must name one index, without a pattern");
    memcpy(c->index, text, len + 1);
    snprintf(text, sizeof text, "%s", strncmp(rest, "/_doc/", 6) == 0 ? rest + 6 : "");
    c->id_len = cnk_elastic_path_decode(text);
    const char *why = cnk_elastic_why_no_id((cnk_text){text, c->id_len});
    if (why) return cnk_error(err, CHRONIK_EINVAL, 0, "%s", why);
    memcpy(c->id, text, c->id_len);
    snprintf(text, sizeof text, "%s", r->query);
    for (char *word = strtok_r(text, "&", &save); word; word = strtok_r(NULL, "&", &save)) {
        char *value = word + strcspn(word, "=");
        if (*value) *value++ = '\0';
        if (!cnk_query_parameter_has_no_effect(word, value) && strcmp(word, "timeout") != 0 &&
            strcmp(word, SEARCH_DOCUMENTS_PARAMETER) != 0)
            return not_offered(err, "the parameter", cnk_text_of(word));
    }
    return 0;
}

static int refresh(cnk_http_request *r) {
    const char *why;
    const int status = cnk_api_admit(r, API_AREA_MESSAGES, &why);
    if (status != 200) return refuse(r, status, why);
    cnk_put(r->body, "{\"_shards\":{\"total\":1,\"successful\":1,\"failed\":0}}\n");
    return 200;
}

int cnk_elastic_write(cnk_http_request *r) {
    if (r->path[0] != '/' || !r->path[1] || cnk_rest_path_is_fixed(r->path)) return CNK_HTTP_ELSEWHERE;
    const char *rest = r->path + 1 + strcspn(r->path + 1, "/"), *why, *key;
    if (strcmp(rest[0] ? rest : r->path, "/_refresh") == 0) return refresh(r);
    const bool of_documents = cnk_http_query_has(r->query, SEARCH_DOCUMENTS_PARAMETER);
    change_run *run = !rest[0] && r->path[1] == '_' ? NULL : run_of(r->method, rest, of_documents);
    if (!run) return CNK_HTTP_ELSEWHERE;
    int status = cnk_api_admit(r, API_AREA_ADMIN_CHANGE, &why);
    if (status == 401 || status == 403) cnk_api_audit_request(r, "refused");
    if (status != 200) return refuse(r, status, why);
    if (strcmp(r->method, "DELETE") == 0 && cnk_rest_has_body(r))
        return refuse(r, 400,
                      "a DELETE takes no body, so nothing was changed. Without one it deletes all that its path names");
    change *c = cnk_rest_call_new(r, sizeof *c + r->content.len, put_index);
    if (!c) return refuse(r, 503, "out of memory");
    c->of_documents = of_documents;
    c->deletes = strcmp(r->method, "DELETE") == 0;
    c->keyed = cnk_http_header(r->head, "Idempotency-Key", &key) != SIZE_MAX;
    chronik_error err = CHRONIK_ERROR_INIT;
    status = read_address(r, rest, c, &err) ? refuse(r, 400, err.text) : run(r, c);
    if (status != CNK_HTTP_LATER) {
        cnk_rest_call_free(&c->call);
        return status;
    }
    if (c->call.put != put_document) cnk_api_audit_request(r, "changed");
    return cnk_rest_call_begun(r, &c->call, 0);
}
