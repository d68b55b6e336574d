/* See api_read.h. */
#include "schemas/registry/api_read.h"

#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "schemas/schema/schema.h"

/* ---- one schema --------------------------------------------------------------------------------------------------- */

typedef void put_members(cnk_writer *to, const cnk_registry_version *version);

/* Protobuf goes out as .proto text, or as a descriptor. Other registries store either. A schema that does not parse goes
 * out as it is stored, unless its references were to be resolved. */
static int convert(cnk_registry_request *q, const cnk_registry_version *v, cnk_writer *to) {
    char room[CNK_HTTP_TARGET_MAX];
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_schema *schema = NULL;
    const char *format = cnk_registry_parameter(q, "format", room);
    const bool serialized = strcmp(format, "serialized") == 0;
    const bool resolved = strcmp(format, "resolved") == 0 && strcmp(v->type, "AVRO") == 0 && v->reference_count > 0;
    if (!resolved && (strcmp(v->type, "PROTOBUF") != 0 || serialized == !strpbrk(v->text.p, ";{"))) return 0;
    const cnk_schema_form form = resolved     ? CNK_SCHEMA_RESOLVED
                                 : serialized ? CNK_SCHEMA_SERIALIZED
                                              : CNK_SCHEMA_CANONICAL;
    int rc = cnk_registry_parse(q->image, v, &why, &schema);
    if (rc == 0) rc = cnk_schema_print(schema, form, to);
    cnk_schema_unref(schema);
    if (rc == CHRONIK_ENOMEM) return cnk_registry_fail(q, rc);
    if (rc == 0 || !resolved) return 0;
    return cnk_registry_refuse(q, REGISTRY_BAD_SCHEMA, "The schema with the id %d cannot be resolved: %s", (int)v->id,
                               why.text[0] ? why.text : "it would exceed 1 MiB, or 256 levels of nesting");
}

static int check_referred(cnk_registry_request *q, const cnk_registry_version *v) {
    const int rc = cnk_registry_is_referred(&q->permit, q->image, v);
    if (rc < 0) return cnk_registry_fail(q, rc);
    return rc ? 0 : cnk_registry_no_subject(q);
}

/* `v` NULL: the request is refused already. `put` NULL: the answer is the bare text. */
static int answer(cnk_registry_request *q, const cnk_registry_version *v, put_members *put) {
    cnk_registry_version *shown = NULL;
    cnk_writer text;
    if (!v) return q->code;
    if (q->only_referred && check_referred(q, v)) return q->code;
    cnk_writer_growing(&text, 0);
    if (convert(q, v, &text)) {
        cnk_writer_free(&text);
        return q->code;
    }
    const int rc = (text.len > 0 || q->old_client) && !(shown = cnk_registry_version_copy(v)) ? CHRONIK_ENOMEM : 0;
    if (shown && text.len > 0) shown->text = (cnk_text){(const char *)text.data, text.len};
    if (shown && q->old_client) {
        shown->guid = (cnk_uuid){{0}};
        shown->deleted = false;
    }
    if (shown) v = shown;
    if (put) {
        cnk_json_object(&q->body, NULL);
        put(&q->body, v);
        if (put == cnk_registry_version_put && v->deleted) cnk_json_bool(&q->body, "deleted", true);
        if (cnk_registry_flag(q, "fetchMaxId") && q->image) cnk_json_int(&q->body, "maxId", q->image->highest_id);
        cnk_json_object_end(&q->body);
    } else {
        cnk_write_bytes(&q->body, v->text.p, v->text.len);
    }
    cnk_registry_version_unref(shown);
    cnk_writer_free(&text);
    return rc ? cnk_registry_fail(q, rc) : 0;
}

static const cnk_registry_version *named_schema(cnk_registry_request *q) {
    char room[CNK_HTTP_TARGET_MAX];
    cnk_uuid guid;
    const cnk_registry_version *v = cnk_registry_guid_read(q->key, &guid)
                                        ? cnk_registry_by_guid(q->image, &guid)
                                        : cnk_registry_by_id_for(q->image, cnk_registry_number(q->key),
                                                                 cnk_registry_subject_parameter(q, "subject", room));
    if (!v) cnk_registry_refuse(q, REGISTRY_NO_SCHEMA, "Schema %s not found", q->key);
    if (!v || cnk_registry_may_resolve(&q->permit, q->image, v)) return v;

    cnk_registry_note_denial(q, v->subject);
    cnk_registry_refuse(q, REGISTRY_DENIED, "Schema %s needs the permission DESCRIBE on one of its subjects.", q->key);
    return NULL;
}

static const cnk_registry_version *named_version(cnk_registry_request *q) {
    return cnk_registry_named_version(q, cnk_registry_flag(q, "deleted"));
}

int cnk_registry_answer_version(cnk_registry_request *q, const cnk_registry_version *v) {
    return answer(q, v, cnk_registry_version_put);
}

static void put_id(cnk_writer *to, const cnk_registry_version *v) { cnk_json_int(to, "id", v->id); }

int cnk_registry_answer_registered(cnk_registry_request *q, const cnk_registry_version *v) {
    return answer(q, v, q->old_client && !v->metadata[0] && !v->rule_set[0] ? put_id : cnk_registry_version_put);
}

int cnk_registry_get_version(cnk_registry_request *q) { return cnk_registry_answer_version(q, named_version(q)); }
int cnk_registry_get_version_text(cnk_registry_request *q) { return answer(q, named_version(q), NULL); }
int cnk_registry_get_schema(cnk_registry_request *q) { return answer(q, named_schema(q), cnk_registry_content_put); }
int cnk_registry_get_schema_text(cnk_registry_request *q) { return answer(q, named_schema(q), NULL); }

int cnk_registry_get_root(cnk_registry_request *q) {
    cnk_put(&q->body, "{}");
    return 0;
}

int cnk_registry_get_cluster(cnk_registry_request *q) {
    char id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&q->cluster_id, id);
    cnk_json_object(&q->body, NULL);
    cnk_json_object(&q->body, "scope");
    cnk_json_raw(&q->body, "path", "[]");
    cnk_json_object(&q->body, "clusters");
    cnk_json_string(&q->body, "kafka-cluster", id);
    cnk_json_string(&q->body, "schema-registry-cluster", "schema-registry");
    cnk_json_object_end(&q->body);
    cnk_json_object_end(&q->body);
    cnk_json_string(&q->body, "id", "");
    cnk_json_object_end(&q->body);
    return 0;
}

/* ---- lists -------------------------------------------------------------------------------------------------------- */

typedef struct listing {
    cnk_registry_request *q;
    cnk_registry_range all;
    size_t at;
    bool live, deleted; /* the kinds of versions that it shows */
    int32_t skip, left; /* negative: none, all */
    const char *prefix;
    bool any_context, default_context; /* the prefix has begun with :*: or with :.: */
    char room[CNK_HTTP_TARGET_MAX];
} listing;

static void list_open(listing *l, cnk_registry_request *q, const char *subject) {
    *l = (listing){
        .q = q, .all = cnk_registry_versions(q->image, subject), .live = !cnk_registry_flag(q, "deletedOnly")};
    l->deleted = !l->live || cnk_registry_flag(q, "deleted");
    l->skip = cnk_registry_number(cnk_registry_parameter(q, "offset", l->room));
    l->left = cnk_registry_number(cnk_registry_parameter(q, "limit", l->room));
    l->prefix = subject || q->key[0] ? cnk_registry_parameter(q, "subjectPrefix", l->room)
                                     : cnk_registry_subject_parameter(q, "subjectPrefix", l->room);
    l->any_context = strncmp(l->prefix, ":*:", 3) == 0;
    l->default_context = strncmp(l->prefix, ":.:", 3) == 0;
    if (l->any_context || l->default_context) l->prefix += 3;
    cnk_json_array(&q->body, NULL);
}

static bool has_prefix(const listing *l, const cnk_registry_version *v) {
    if (l->default_context && v->context_len > 0) return false;
    return strncmp(v->subject + (l->any_context ? v->context_len : 0), l->prefix, strlen(l->prefix)) == 0;
}

static bool share_context(const cnk_registry_version *a, const cnk_registry_version *b) {
    return cnk_text_equal(cnk_registry_context_at(a), cnk_registry_context_at(b));
}

static bool share_id(const cnk_registry_version *a, const cnk_registry_version *b) {
    return a->id == b->id && share_context(a, b);
}

static void put_context(cnk_writer *to, const char *name, const cnk_registry_version *v) {
    cnk_json_text(to, name, v->context_len ? (cnk_text){v->subject + 1, v->context_len - 2} : cnk_text_of("."));
}

static const cnk_registry_version *list_next(listing *l) {
    while (l->at < l->all.count && l->left != 0 && !l->q->body.error) {
        const bool hidden = l->q->hidden && l->q->hidden[l->all.at + l->at - l->q->image->versions];
        const cnk_registry_version *v = l->all.at[l->at++];
        if (!hidden && (v->deleted ? l->deleted : l->live) && has_prefix(l, v)) return v;
    }
    return NULL;
}

/* Begins an element. False: it lies before the offset. */
static bool list_add(listing *l) {
    if (l->skip-- > 0) return false;
    l->left--;
    return true;
}

static int list_close(listing *l) {
    cnk_json_array_end(&l->q->body);
    return 0;
}

int cnk_registry_list_types(cnk_registry_request *q) {
    cnk_put(&q->body, "[\"JSON\",\"PROTOBUF\",\"AVRO\"]");
    return 0;
}

int cnk_registry_list_contexts(cnk_registry_request *q) {
    const cnk_registry_version *last = NULL;
    listing l;
    list_open(&l, q, NULL);
    l.deleted = true;
    if (l.left != 0 && list_add(&l)) cnk_json_string(&q->body, NULL, ".");
    for (const cnk_registry_version *v; (v = list_next(&l));) {
        if (v->context_len == 0 || (last && share_context(v, last))) continue;
        last = v;
        if (list_add(&l)) put_context(&q->body, NULL, v);
    }
    return list_close(&l);
}

/* All subjects, or those of the path's id. */
int cnk_registry_list_subjects(cnk_registry_request *q) {
    const cnk_registry_version *schema = q->key[0] ? named_schema(q) : NULL;
    const char *last = "";
    listing l;
    if (q->code) return q->code;
    list_open(&l, q, NULL);
    for (const cnk_registry_version *v; (v = list_next(&l));) {
        if ((schema && !share_id(v, schema)) || strcmp(v->subject, last) == 0) continue;
        last = v->subject;
        if (!l.live && cnk_registry_by_subject(q->image, v->subject, CNK_REGISTRY_LATEST)) continue;
        if (list_add(&l)) cnk_json_string(&q->body, NULL, v->subject);
    }
    return list_close(&l);
}

int cnk_registry_list_versions(cnk_registry_request *q) {
    listing l;
    list_open(&l, q, q->subject);
    if (!cnk_registry_has_subject(q, l.deleted)) return cnk_registry_no_subject(q);
    for (const cnk_registry_version *v; (v = list_next(&l));)
        if (list_add(&l)) cnk_json_int(&q->body, NULL, v->version);
    return list_close(&l);
}

int cnk_registry_list_schemas(cnk_registry_request *q) {
    const bool latest_only = cnk_registry_flag(q, "latestOnly");
    listing l;
    list_open(&l, q, NULL);
    for (const cnk_registry_version *v = list_next(&l), *next; v && l.left != 0; v = next) {
        next = list_next(&l);
        if (latest_only && next && strcmp(next->subject, v->subject) == 0) continue;
        if (list_add(&l) && cnk_registry_answer_version(q, v)) return q->code;
    }
    return list_close(&l);
}

int cnk_registry_list_uses(cnk_registry_request *q) {
    const cnk_registry_version *schema = named_schema(q);
    listing l;
    if (!schema) return q->code;
    list_open(&l, q, NULL);
    for (const cnk_registry_version *v; (v = list_next(&l));) {
        if (!share_id(v, schema) || !list_add(&l)) continue;
        cnk_json_object(&q->body, NULL);
        cnk_json_string(&q->body, "subject", v->subject);
        cnk_json_int(&q->body, "version", v->version);
        cnk_json_object_end(&q->body);
    }
    return list_close(&l);
}

static bool may_describe_id(const cnk_registry_request *q, const cnk_registry_version *v) {
    const cnk_registry_range all = cnk_registry_versions(q->image, NULL);
    for (size_t i = 0; i < all.count; i++)
        if (share_id(all.at[i], v) && cnk_registry_may_describe(&q->permit, all.at[i]->subject)) return true;
    return false;
}

int cnk_registry_list_ids(cnk_registry_request *q) {
    const cnk_registry_version *schema = named_schema(q);
    const cnk_registry_range all = cnk_registry_versions(q->image, NULL);
    if (!schema) return q->code;
    cnk_json_array(&q->body, NULL);
    for (size_t i = 0; i < all.count; i++) {
        const cnk_registry_version *v = all.at[i];
        if (v != schema && (share_context(v, schema) || !cnk_uuid_equal(&v->guid, &schema->guid) ||
                            cnk_registry_by_id_in(q->image, cnk_registry_context_at(v), v->id) != v))
            continue;
        if (q->permit.confined && !may_describe_id(q, v)) continue;
        cnk_json_object(&q->body, NULL);
        put_context(&q->body, "context", v);
        cnk_json_int(&q->body, "id", v->id);
        cnk_json_object_end(&q->body);
    }
    cnk_json_array_end(&q->body);
    return q->code;
}

int cnk_registry_list_referrers(cnk_registry_request *q) {
    const cnk_registry_version *target = cnk_registry_named_version(q, !cnk_registry_wants_latest(q));
    cnk_map seen = {0};
    listing l;
    int rc = 0;
    if (!target) return q->code;
    list_open(&l, q, NULL);
    for (const cnk_registry_version *v; rc == 0 && (v = list_next(&l));) {
        if (!cnk_registry_refers(v, q->subject, target->version, target->version)) continue;
        if (q->permit.confined && !cnk_registry_may_describe(&q->permit, v->subject)) continue;
        if (!cnk_map_get(&seen, (uint32_t)v->id) && list_add(&l)) cnk_json_int(&q->body, NULL, v->id);
        rc = cnk_map_put(&seen, (uint32_t)v->id, q);
    }
    cnk_map_free(&seen);
    return rc ? cnk_registry_fail(q, rc) : list_close(&l);
}
