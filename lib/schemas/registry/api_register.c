/* See api_register.h. Two schemas are the same if their types, canonical texts, references and metadata are. Another
 * registry may have stored a text in its own form, so a subject's versions are parsed and printed for the comparison.
 * If that finds none, a moved version only has to be alike (G8).
 *
 * Functions that return an int return 0 or the request's error code. */
#include "schemas/registry/api_register.h"

#include <stdio.h>

#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/text.h"
#include "schemas/registry/api_config.h"
#include "schemas/registry/api_read.h"
#include "schemas/registry/likeness.h"
#include "schemas/registry/metadata.h"
#include "schemas/schema/schema.h"

typedef struct candidate {
    cnk_registry_request *q;
    cnk_registry_version version; /* with the printed text */
    cnk_schema *schema;           /* NULL: the text is invalid, so it can only find a moved version */
    chronik_error why;            /* it is invalid */
    const cnk_json_value *others; /* the subject's other settings */
    const char *metadata;         /* that of a new version */
    uint64_t likeness;            /* 0: no version is moved */
    uint64_t stripped;            /* of a descriptor: the likeness of what Karapace keeps of it */
    cnk_schema_form form;
    cnk_writer text;
    cnk_writer plain;   /* of a descriptor with `export` or `local`: the text without them, as d4f61e93 stores it */
    cnk_writer reasons; /* a line for each incompatibility with … */
    int32_t against;    /* … this version; 0: there is none */
} candidate;

/* ---- the request's schema ----------------------------------------------------------------------------------------- */

static int refuse_invalid(cnk_registry_request *q, int error, const chronik_error *why) {
    if (error == CHRONIK_ENOMEM) return cnk_registry_fail(q, error);
    return cnk_registry_refuse(q, error == CHRONIK_ETOOLARGE ? REGISTRY_TOO_LARGE : REGISTRY_BAD_SCHEMA,
                               "Invalid schema: %s", why->text[0] ? why->text : "its canonical text exceeds 1 MiB");
}

/* A stored reference names its version by number, so that the schema never changes. */
static void pin_references(candidate *c) {
    cnk_registry_reference *all = (cnk_registry_reference *)c->version.references; /* in the request's arena */
    for (size_t i = 0; i < c->version.reference_count; i++) {
        const cnk_registry_version *target = cnk_registry_referred(c->q->image, &c->version, &all[i]);
        if (target) all[i].version = target->version;
    }
}

static bool is_stored_reference(const candidate *c, const cnk_registry_reference *reference) {
    const cnk_registry_version *target = cnk_registry_referred(c->q->image, &c->version, reference);
    const cnk_registry_range all = cnk_registry_versions(c->q->image, c->q->subject);

    for (size_t i = all.count; target && i-- > 0;)
        if (cnk_registry_refers(all.at[i], target->subject, target->version, target->version)) return true;
    return false;
}

/* G12. It comes before the parser, whose errors would tell what the subject has. */
static int check_references(const candidate *c) {
    cnk_registry_request *q = c->q;
    for (size_t i = 0; i < c->version.reference_count; i++) {
        const cnk_registry_reference *r = &c->version.references[i];
        if (cnk_registry_may_describe(&q->permit, r->subject) || is_stored_reference(c, r)) continue;

        const cnk_registry_version *target = cnk_registry_referred(q->image, &c->version, r);
        const int is_open = target ? cnk_registry_is_referred(&q->permit, q->image, target) : 0;
        if (is_open < 0) return cnk_registry_fail(q, is_open);
        if (is_open) continue;

        cnk_registry_note_denial(q, r->subject);
        return cnk_registry_refuse(q, REGISTRY_DENIED,
                                   "A reference to '%s' needs the permission DESCRIBE on the topic '%s'.", r->subject,
                                   q->denied);
    }
    return 0;
}

static int64_t next_version(const cnk_registry_request *q) {
    const cnk_registry_range all = cnk_registry_versions(q->image, q->subject);
    return all.count > 0 ? (int64_t)all.at[all.count - 1]->version + 1 : 1;
}

static bool imports(const cnk_registry_request *q) { return strcmp(cnk_registry_mode(q), "IMPORT") == 0; }

static cnk_text text_of(const cnk_writer *w) { return (cnk_text){(const char *)w->data, w->len}; }

static int print_candidate(candidate *c) {
    const bool descriptor = cnk_schema_type_of(c->schema) == CNK_SCHEMA_PROTOBUF && !strpbrk(c->version.text.p, ";{");
    if (descriptor && c->likeness && cnk_registry_likeness(&c->version, c->schema, true, &c->stripped))
        return cnk_registry_fail(c->q, CHRONIK_ENOMEM);
    int rc = cnk_schema_print(c->schema, c->form, &c->text);
    if (rc == 0 && descriptor && cnk_schema_drop_visibility(c->schema))
        rc = cnk_schema_print(c->schema, c->form, &c->plain);
    if (rc) return refuse_invalid(c->q, rc, &c->why);
    c->version.type = cnk_schema_type_name(cnk_schema_type_of(c->schema));
    c->version.text = text_of(&c->text);
    if (c->text.len > 0 && cnk_registry_is_utf8(c->version.text)) return 0;
    return cnk_registry_refuse(c->q, REGISTRY_BAD_SCHEMA, "Invalid schema: it is empty, or not UTF-8");
}

/* Clients send back whole versions, and null for the members that they do not use. */
static void note_unknown(cnk_registry_request *q, const cnk_json_value *body) {
    static const char known[] = "schema schemaType references metadata ruleSet subject version id guid deleted ts";
    for (const cnk_json_value *v = body->first; v; v = v->next)
        if (v->type != CNK_JSON_NULL && !cnk_http_is_among(v->name, known))
            snprintf(q->ignored, sizeof q->ignored, "%.*s", (int)v->name.len, v->name.p);
}

static int read_candidate(candidate *c) {
    cnk_registry_request *q = c->q;
    const cnk_json_value *body = cnk_registry_content(q);
    if (!body) return q->code;

    note_unknown(q, body);
    int rc = cnk_registry_version_read(body, &q->arena, &c->why, &c->version);
    if (rc) return refuse_invalid(q, rc, &c->why);
    c->version.subject = q->subject;
    c->version.context_len = cnk_registry_context_of(q->subject).len;
    pin_references(c);
    if (check_references(c)) return q->code;
    rc = cnk_registry_parse(q->image, &c->version, &c->why, &c->schema);
    if (rc && rc != CHRONIK_EINVAL) return refuse_invalid(q, rc, &c->why);
    if (q->image && q->image->has_moved && cnk_registry_likeness(&c->version, c->schema, false, &c->likeness))
        return cnk_registry_fail(q, CHRONIK_ENOMEM);
    c->others = cnk_registry_others(q);
    c->metadata = imports(q) ? c->version.metadata
                             : cnk_registry_metadata_for(q, c->others, c->version.metadata, next_version(q));
    return q->code || !c->schema ? q->code : print_candidate(c);
}

static int with_candidate(cnk_registry_request *q, int (*run)(candidate *c)) {
    const bool normalize = cnk_registry_flag(q, "normalize") || cnk_registry_normalizes(q);
    candidate c = {.q = q, .why = CHRONIK_ERROR_INIT, .form = normalize ? CNK_SCHEMA_NORMALIZED : CNK_SCHEMA_CANONICAL};
    cnk_writer_growing(&c.text, 0);
    cnk_writer_growing(&c.plain, 0);
    cnk_writer_growing(&c.reasons, 0);
    if (read_candidate(&c) == 0) run(&c);
    cnk_schema_unref(c.schema);
    cnk_writer_free(&c.text);
    cnk_writer_free(&c.plain);
    cnk_writer_free(&c.reasons);
    return q->code;
}

/* ---- sameness ----------------------------------------------------------------------------------------------------- */

static bool has_references_of(const cnk_registry_version *a, const cnk_registry_version *b) {
    for (size_t i = 0; i < b->reference_count; i++) {
        const cnk_registry_reference *r = &b->references[i];
        bool found = false;
        for (size_t j = 0; !found && j < a->reference_count; j++)
            found = a->references[j].version == r->version && strcmp(a->references[j].name, r->name) == 0 &&
                    strcmp(a->references[j].subject, r->subject) == 0;
        if (!found) return false;
    }
    return true;
}

static bool is_comparable(const cnk_registry_version *a, const cnk_registry_version *b) {
    return strcmp(a->type, b->type) == 0 && has_references_of(a, b) && has_references_of(b, a);
}

static bool is_identical(const cnk_registry_version *a, const cnk_registry_version *b) {
    return cnk_text_equal(a->text, b->text) && strcmp(a->metadata, b->metadata) == 0 &&
           strcmp(a->rule_set, b->rule_set) == 0 && is_comparable(a, b);
}

/* Serializers send neither metadata nor rules, and still find a version that has some. */
static bool has_extras(const candidate *c, const cnk_registry_version *v) {
    const char *own = c->version.metadata;
    if (c->version.rule_set[0] && !cnk_registry_alike(c->q, c->version.rule_set, v->rule_set)) return false;
    if (!own[0] || strcmp(own, v->metadata) == 0 || strcmp(c->metadata, v->metadata) == 0) return true;
    return v->moved &&
           (cnk_registry_alike(c->q, own, v->metadata) || cnk_registry_alike(c->q, c->metadata, v->metadata));
}

/* The next two compare texts, and may refuse the request. */
static bool try_same(candidate *c, const cnk_registry_version *v) {
    cnk_schema *schema = NULL;
    cnk_writer text;
    if (!c->schema) return false;
    if (cnk_text_equal(c->version.text, v->text)) return true;
    cnk_writer_growing(&text, 0);
    int rc = c->q->abandoned ? CHRONIK_ETIMEDOUT : cnk_registry_parse(c->q->image, v, NULL, &schema);
    if (rc == 0) rc = cnk_schema_print(schema, c->form, &text);
    const bool same = rc == 0 && (cnk_text_equal(c->version.text, text_of(&text)) ||
                                  (c->plain.len > 0 && cnk_text_equal(text_of(&c->plain), text_of(&text))));
    cnk_schema_unref(schema);
    cnk_writer_free(&text);
    if (rc == CHRONIK_ENOMEM || rc == CHRONIK_ETIMEDOUT) cnk_registry_fail(c->q, rc);
    return same;
}

static bool try_alike(candidate *c, const cnk_registry_version *v) {
    uint64_t likeness = 0;
    if (!v->moved) return false;
    const int rc = c->q->abandoned ? CHRONIK_ETIMEDOUT : cnk_registry_likeness_of(c->q->image, v, &likeness);
    if (rc) cnk_registry_fail(c->q, rc);
    return rc == 0 && (likeness == c->likeness || likeness == c->stripped);
}

static bool try_match(candidate *c, const cnk_registry_version *v, bool alike) {
    return is_comparable(&c->version, v) && has_extras(c, v) && (alike ? try_alike : try_same)(c, v) && !c->q->code;
}

/* The subject's newest match among its live or its deleted versions. May refuse the request. */
static const cnk_registry_version *find_in_subject(candidate *c, bool deleted) {
    const cnk_registry_range all = cnk_registry_versions(c->q->image, c->q->subject);
    for (int alike = 0; alike <= (c->likeness != 0); alike++)
        for (size_t i = all.count; !c->q->code && i-- > 0;)
            if (all.at[i]->deleted == deleted && try_match(c, all.at[i], alike)) return all.at[i];
    return NULL;
}

/* A Protobuf file takes long to parse, so its text must at least name the candidate's first message. */
static bool try_twin(candidate *c, const cnk_registry_version *v) {
    const char *message = cnk_schema_message_of(c->schema, "", 1), *dot = strrchr(message, '.');
    if (!v->moved || v->rule_set[0] || !is_comparable(&c->version, v)) return false;
    if (strpbrk(v->text.p, ";{") && !strstr(v->text.p, dot ? dot + 1 : message)) return false;
    return try_alike(c, v) && cnk_registry_alike(c->q, c->metadata, v->metadata);
}

/* A version in the subject's context whose id the candidate can share. May refuse the request. */
static const cnk_registry_version *find_in_context(candidate *c) {
    const cnk_registry_range all = cnk_registry_versions(c->q->image, NULL);
    const cnk_text context = cnk_registry_context_at(&c->version);
    for (int alike = 0; alike <= (c->likeness != 0); alike++)
        for (size_t i = 0; !c->q->code && i < all.count; i++) {
            const cnk_registry_version *v = all.at[i];
            if (cnk_text_equal(cnk_registry_context_at(v), context) &&
                (alike ? try_twin(c, v) : is_identical(&c->version, v)) &&
                cnk_registry_by_id_in(c->q->image, context, v->id) == v)
                return v;
        }
    return NULL;
}

/* A flaw passes where another registry has allowed it: in an import, in the successor of a version with a flaw, and in
 * a schema that is stored already. */
static bool try_excuse(candidate *c) {
    const cnk_registry_version *latest = cnk_registry_by_subject(c->q->image, c->q->subject, CNK_REGISTRY_LATEST);
    const cnk_schema *schema = NULL;
    if (latest && cnk_registry_schema(c->q->image, latest, NULL, &schema) == CHRONIK_ENOMEM)
        cnk_registry_fail(c->q, CHRONIK_ENOMEM);
    return imports(c->q) || (schema && cnk_schema_flaw(schema)) || find_in_context(c);
}

/* Refuses a candidate that may only find its moved version. */
static int check_valid(candidate *c) {
    cnk_registry_request *q = c->q;
    if (q->code) return q->code;
    if (c->version.rule_set[0])
        return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "This registry offers no rules. Remove 'ruleSet'.");
    if (!c->schema) return refuse_invalid(q, CHRONIK_EINVAL, &c->why);
    if (!cnk_schema_flaw(c->schema) || try_excuse(c) || q->code) return q->code;
    return cnk_registry_refuse(q, REGISTRY_BAD_SCHEMA, "Invalid schema: %s", cnk_schema_flaw(c->schema));
}

static int look_up(candidate *c) {
    cnk_registry_request *q = c->q;
    const cnk_registry_version *v = find_in_subject(c, false);
    if (!v && cnk_registry_flag(q, "deleted")) v = find_in_subject(c, true);
    if (v) return cnk_registry_answer_version(q, v);
    return check_valid(c) ? q->code : cnk_registry_refuse(q, REGISTRY_NO_SCHEMA, "Schema not found");
}

int cnk_registry_look_up(cnk_registry_request *q) {
    if (!cnk_registry_has_subject(q, cnk_registry_flag(q, "deleted"))) return cnk_registry_no_subject(q);
    return with_candidate(q, look_up);
}

/* ---- compatibility ------------------------------------------------------------------------------------------------ */

static int compare(candidate *c, const cnk_registry_version *v) {
    const char *level = cnk_registry_level(c->q);
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_schema *old = NULL;
    if (strcmp(level, "NONE") == 0) return 0;
    int rc = c->q->abandoned ? CHRONIK_ETIMEDOUT : cnk_registry_parse(c->q->image, v, &why, &old);
    if (rc == 0 && !strstr(level, "FORWARD")) rc = cnk_schema_check(c->schema, old, &c->reasons, &why);
    if (rc == 0 && !strstr(level, "BACKWARD")) rc = cnk_schema_check(old, c->schema, &c->reasons, &why);
    cnk_schema_unref(old);
    if (rc == 0) return 0;
    if (rc < 0)
        cnk_putf(&c->reasons, "The two cannot be compared: %.400s. The level NONE skips the check.\n", why.text);
    cnk_write_u8(&c->reasons, 0);
    if (c->reasons.error) rc = CHRONIK_ENOMEM;
    if (rc == CHRONIK_ENOMEM || rc == CHRONIK_ETIMEDOUT) return cnk_registry_fail(c->q, rc);
    c->against = v->version;
    return 0;
}

static bool is_in_group(const candidate *c, const cnk_registry_version *v) {
    return cnk_registry_same_group(c->q, c->others, c->metadata, v->metadata) && !c->q->code;
}

static int compare_with_subject(candidate *c) {
    const cnk_registry_range all = cnk_registry_versions(c->q->image, c->q->subject);
    const bool transitive = strstr(cnk_registry_level(c->q), "TRANSITIVE") != NULL;
    for (size_t i = all.count; !c->q->code && i-- > 0;)
        if (!all.at[i]->deleted && is_in_group(c, all.at[i]) && (compare(c, all.at[i]) || c->against || !transitive))
            break;
    return c->q->code;
}

static void put_reasons(const candidate *c, cnk_writer *to) {
    cnk_json_array(to, "messages");
    for (const char *line = c->against ? (const char *)c->reasons.data : ""; *line; line += strspn(line, "\n")) {
        cnk_json_text(to, NULL, (cnk_text){line, strcspn(line, "\n")});
        line += strcspn(line, "\n");
    }
    if (c->against)
        cnk_json_stringf(to, NULL, "Checked against version %d, at the level %s.", (int)c->against,
                         cnk_registry_level(c->q));
    cnk_json_array_end(to);
}

/* Any schema may be a subject's first, so `latest` need not exist. */
static int check(candidate *c) {
    cnk_registry_request *q = c->q;
    if (check_valid(c)) return q->code;
    if (!q->key[0]) {
        compare_with_subject(c);
    } else if (!cnk_registry_wants_latest(q) || cnk_registry_has_subject(q, false)) {
        const cnk_registry_version *v = cnk_registry_named_version(q, false);
        if (v && is_in_group(c, v)) compare(c, v);
    }
    if (q->code) return q->code;
    cnk_json_object(&q->body, NULL);
    cnk_json_bool(&q->body, "is_compatible", !c->against);
    if (cnk_registry_flag(q, "verbose")) put_reasons(c, &q->body);
    cnk_json_object_end(&q->body);
    return 0;
}

int cnk_registry_check(cnk_registry_request *q) { return with_candidate(q, check); }

/* ---- registering -------------------------------------------------------------------------------------------------- */

static bool has_context(const cnk_registry_image *image, cnk_text context) {
    for (size_t i = 0; image && i < image->context_count; i++)
        if (cnk_text_equal(cnk_registry_context_at(image->versions[image->contexts[i]]), context)) return true;
    return context.len == 0;
}

static int check_room(cnk_registry_request *q, const cnk_registry_version *v) {
    if (!q->image) return 0;
    if (q->image->count < CNK_REGISTRY_VERSIONS_MAX && q->image->bytes + v->bytes <= CNK_REGISTRY_BYTES_MAX) return 0;
    return cnk_registry_refuse(
        q, REGISTRY_NOT_PERMITTED,
        "The registry is full: it holds at most %d versions and %d MiB. Delete some permanently.",
        CNK_REGISTRY_VERSIONS_MAX, CNK_REGISTRY_BYTES_MAX >> 20);
}

/* `same` has this id already, and lends its content byte for byte (G4). NULL: the id is new. */
static int add(candidate *c, const cnk_registry_version *same, int64_t id, int64_t number) {
    cnk_registry_request *q = c->q;
    if (id > INT32_MAX || number > INT32_MAX)
        return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "Ids and versions end at %d.", INT32_MAX);
    cnk_registry_version *v = cnk_registry_version_copy(same ? same : &c->version);
    if (!v) return cnk_registry_fail(q, CHRONIK_ENOMEM);
    v->subject = q->subject;
    v->context_len = c->version.context_len;
    v->moved |= imports(q);
    v->version = (int32_t)number;
    v->id = (int32_t)id;
    v->deleted = false;
    const cnk_registry_version *twin = same ? NULL : cnk_registry_by_guid(q->image, &v->guid);
    if (twin && !is_identical(twin, v)) {
        cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "Another schema, with the id %d, has this GUID.", (int)twin->id);
    } else if (check_room(q, v) == 0) {
        if (!has_context(q->image, cnk_registry_context_at(v)))
            cnk_registry_write_context(&q->change, cnk_registry_context_at(v));
        cnk_registry_write_version(&q->change, v, false);
        cnk_registry_answer_registered(q, v);
    }
    cnk_registry_version_unref(v);
    return q->code;
}

static int import(candidate *c) {
    cnk_registry_request *q = c->q;
    const int32_t id = c->version.id, number = c->version.version;
    if (id < 1) return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "The mode is IMPORT, so a schema needs an 'id'.");
    const cnk_registry_version *same = cnk_registry_by_id_in(q->image, cnk_registry_context_at(&c->version), id);
    const cnk_registry_version *taken = number > 0 ? cnk_registry_by_subject(q->image, q->subject, number) : NULL;
    if (same && !try_match(c, same, false) && !try_match(c, same, true))
        return q->code
                   ? q->code
                   : cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "The id %d belongs to another schema.", (int)id);
    if (taken && taken->id != id)
        return cnk_registry_refuse(q, REGISTRY_OTHER_ID, "Version %d of '%s' has the id %d.", (int)number, q->subject,
                                   (int)taken->id);
    if (taken && !taken->deleted) return cnk_registry_answer_registered(q, taken);
    return add(c, same, id, number > 0 ? number : next_version(q));
}

static int check_new(candidate *c) {
    cnk_registry_request *q = c->q;
    const cnk_registry_version *latest = cnk_registry_by_subject(q->image, q->subject, CNK_REGISTRY_LATEST);
    if (c->version.id > 0 || (c->version.version > 0 && c->version.version != next_version(q)))
        return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED,
                                   "Only the mode IMPORT lets a request choose id and version.");
    if (latest && latest->rule_set[0])
        return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "Subject '%s' has rules, which a new version would lose.",
                                   q->subject);
    for (size_t i = 0; i < c->version.reference_count; i++) {
        const cnk_registry_reference *r = &c->version.references[i];
        if (cnk_registry_referred(q->image, &c->version, r)->deleted)
            return cnk_registry_refuse(q, REGISTRY_BAD_SCHEMA,
                                       "Invalid schema: it refers to version %d of '%s', which is deleted",
                                       (int)r->version, r->subject);
    }
    if (cnk_registry_check_applied(q, c->others) || compare_with_subject(c) || !c->against) return q->code;
    return cnk_registry_refuse(
        q, REGISTRY_INCOMPATIBLE,
        "Schema being registered is incompatible with an earlier schema: version %d of '%s', at the level %s: %.*s",
        (int)c->against, q->subject, cnk_registry_level(q), (int)c->reasons.len - 2, (const char *)c->reasons.data);
}

static int check_context(const candidate *c) {
    cnk_registry_request *q = c->q;
    if (c->version.context_len == 0 && strncmp(q->subject, ":.", 2) == 0)
        return cnk_registry_refuse(q, REGISTRY_BAD_SUBJECT, "A subject in a context is :.CONTEXT:NAME.");
    return 0;
}

static int register_candidate(candidate *c) {
    cnk_registry_request *q = c->q;
    const cnk_registry_version *same = find_in_subject(c, false);
    if (same && (c->version.id < 1 || c->version.id == same->id) &&
        (c->version.version < 1 || c->version.version == same->version))
        return cnk_registry_answer_registered(q, same);
    if (q->only_referred && !q->code) return cnk_registry_no_subject(q);
    if (check_valid(c) || cnk_registry_check_writable(q) || check_context(c)) return q->code;
    if (imports(q)) return import(c);
    if (check_new(c)) return q->code;
    c->version.guid = (cnk_uuid){{0}};
    c->version.metadata = c->metadata;
    if (!same) same = find_in_context(c);
    if (!same) same = find_in_subject(c, true);
    const int64_t highest_id = q->image ? q->image->highest_id : 0;
    return q->code ? q->code : add(c, same, same ? same->id : highest_id + q->id_leap + 1, next_version(q));
}

int cnk_registry_register(cnk_registry_request *q) { return with_candidate(q, register_candidate); }
