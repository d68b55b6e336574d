/* See schemas.h. */
#include "schemas/decode/schemas.h"

#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "schemas/decode/evolution.h"
#include "schemas/decode/renames.h"

static void on_answer(cnk_decode_lookup *lookup) {
    cnk_decode_schemas *s = CNK_CONTAINER(lookup, cnk_decode_schemas, lookup);
    s->answered = true;
    s->done(s->arg);
}

void cnk_decode_schemas_begin(cnk_decode_schemas *s, cnk_decode_session *session, const char *topic,
                              const char *option) {
    const char *colon = option ? strrchr(option, ':') : NULL;
    s->topic = topic;
    s->part = CNK_DECODE_VALUE;
    s->option = option && option[0] ? option : NULL;
    s->message = colon ? colon + 1 : "";
    s->lookup.session = session;
    s->lookup.done = on_answer;
}

static void forget_from(cnk_decode_schemas *s, size_t number) {
    while (s->count > number) {
        cnk_decode_entry *e = s->at[--s->count];
        cnk_map_remove_bytes(&s->by_name, &e->name, sizeof e->name);
        cnk_schema_unref(e->resolved);
        cnk_registry_image_unref(e->latest_image);
        cnk_registry_image_unref(e->image);
        cnk_free(e->selection);
        cnk_free(e->renames);
        cnk_free(e);
    }
}

void cnk_decode_schemas_trim(cnk_decode_schemas *s) {
    forget_from(s, CNK_DECODE_KEPT_MAX);
    s->of_keys = s->of_option = s->recent[CNK_DECODE_KEY] = s->recent[CNK_DECODE_VALUE] = NULL;
}

void cnk_decode_schemas_free(cnk_decode_schemas *s) {
    if (!s->topic) return;
    if (s->undecoded > 0) atomic_fetch_add(&s->lookup.session->decode->undecoded, s->undecoded);
    if (s->answered) cnk_registry_image_unref(s->lookup.image);
    forget_from(s, 0);
    cnk_map_free(&s->by_name);
    cnk_free(s->at);
    memset(s, 0, sizeof *s);
}

static bool is_own_subject(const cnk_decode_name *name) {
    return name->kind == CNK_DECODE_KEY_SUBJECT || name->kind == CNK_DECODE_VALUE_SUBJECT;
}

/* The plain style keeps the fingerprints that old splits have stored. JSON reads alike in all styles. */
static uint64_t salt_of(cnk_schema_style style, cnk_schema_type type) {
    if (style == CNK_SCHEMA_PLAIN || type == CNK_SCHEMA_JSON) return 0;
    return style == CNK_SCHEMA_ALL_TYPES && type == CNK_SCHEMA_AVRO ? UINT64_C(2) << 32 : UINT64_C(1) << 32;
}

static int parse(const cnk_decode_schemas *s, cnk_decode_entry *e) {
    const cnk_registry_version *version = s->lookup.version;
    if (is_own_subject(&e->name) || e->name.kind == CNK_DECODE_OPTION_VERSION) { /* it only has to exist */
        e->fingerprint = 1;
        return 0;
    }
    const int rc = cnk_registry_schema(e->image, version, NULL, &e->schema);
    if (rc) {
        e->schema = NULL;
        e->problem = CNK_DECODE_INVALID;
        return rc == CHRONIK_ENOMEM ? rc : 0;
    }
    const uint32_t message = e->name.kind == CNK_DECODE_BY_OPTION ? cnk_crc32c(0, s->message, strlen(s->message)) : 0;
    e->id = version->id;
    e->type = cnk_schema_type_of(e->schema);
    e->fingerprint = (version->hash ^ message ^ salt_of(cnk_decode_style(s), e->type)) << 1 | 1;
    return 0;
}

/* A registry elsewhere is taken for the source's. */
static void note_foreign_id(cnk_decode_schemas *s, const cnk_decode_entry *e) {
    if (!e->schema || e->name.kind != CNK_DECODE_BY_ID || s->lookup.session->decode->outside || s->note[0]) return;
    snprintf(s->note, sizeof s->note,
             "The records of %.249s may be decoded wrongly, or not at all: its link copies no schemas, or the source "
             "has created its _schemas anew. So the id %d may "
             "mean another schema here. Set schema.registry.url to the source's registry.",
             s->topic, (int)e->id);
}

static int take_answer(cnk_decode_schemas *s) {
    const cnk_decode_lookup *l = &s->lookup;
    cnk_decode_entry *e = cnk_malloc(sizeof *e);
    if (!e) return CHRONIK_ENOMEM;
    *e = (cnk_decode_entry){
        .name = l->name, .number = s->count, .problem = l->problem, .image = l->image, .version = l->version};
    e->part = cnk_decode_is_id_of_key(&e->name) ? CNK_DECODE_KEY : s->part;
    if ((!e->problem && parse(s, e)) ||
        cnk_array_reserve((void **)&s->at, &s->capacity, s->count + 1, sizeof(cnk_decode_entry *)) ||
        cnk_map_put_bytes(&s->by_name, &e->name, sizeof e->name, e)) {
        cnk_free(e);
        return CHRONIK_ENOMEM;
    }
    if (s->has_foreign_ids) note_foreign_id(s, e);
    s->at[s->count++] = e;
    s->answered = false;
    return 0;
}

/* NULL: the name is an id or GUID. */
static const char *subject_of(cnk_decode_schemas *s, const cnk_decode_name *name) {
    if (is_own_subject(name)) {
        snprintf(s->subject, sizeof s->subject, "%s-%s", s->topic,
                 name->kind == CNK_DECODE_KEY_SUBJECT ? "key" : "value");
        return s->subject;
    }
    if ((name->kind != CNK_DECODE_BY_OPTION && name->kind != CNK_DECODE_OPTION_VERSION) || !s->option) return NULL;
    const size_t len = strchr(s->option, ':') ? (size_t)(s->message - 1 - s->option) : strlen(s->option);
    snprintf(s->subject, sizeof s->subject, "%.*s", (int)len, s->option);
    return s->subject;
}

int cnk_decode_schemas_get(cnk_decode_schemas *s, const cnk_decode_name *name, cnk_decode_entry **ret) {
    do {
        if (s->answered && take_answer(s)) return CHRONIK_ENOMEM;
        cnk_decode_entry *known = cnk_map_get_bytes(&s->by_name, name, sizeof *name);
        if (known) {
            int rc = s->evolution && !known->is_compared ? cnk_decode_evolution_compare(s, known) : 0;
            if (rc == 0 && s->followed_path && !known->is_compared) rc = cnk_decode_renames_find(s, known);
            known->is_compared = rc == 0;
            if (rc == 0) *ret = known;
            return rc;
        }
        s->lookup.name = *name;
        s->lookup.is_optional = false;
        s->lookup.subject = subject_of(s, name);
        s->lookup.scope = s->scope;
        snprintf(s->scope, sizeof s->scope, "%s-%s", s->topic, cnk_decode_is_id_of_key(name) ? "key" : "value");
        s->answered = cnk_decode_lookup_try(&s->lookup);
    } while (s->answered);
    return CHRONIK_EAGAIN;
}

void cnk_decode_schemas_wait(cnk_decode_schemas *s, void (*done)(void *arg), void *arg) {
    s->done = done;
    s->arg = arg;
    cnk_decode_lookup_begin(&s->lookup);
}

void cnk_decode_schemas_note(cnk_decode_schemas *s, cnk_decode_entry *e, cnk_decode_problem problem) {
    char id[CNK_DECODE_NAME_TEXT];
    e->noted = problem;
    if (s->unavailable || (s->note[0] && problem != CNK_DECODE_UNAVAILABLE)) return;
    s->unavailable = problem == CNK_DECODE_UNAVAILABLE;
    const char *subject = subject_of(s, &e->name);
    cnk_decode_name_format(&e->name, id);
    snprintf(s->note, sizeof s->note, "Some records of %.249s with the %s %.80s are not decoded: %.80s%s%s%s.",
             s->topic, subject ? "subject" : "schema", subject ? subject : id, cnk_decode_problem_text(problem),
             s->unavailable ? " (" : "", s->unavailable ? s->lookup.why : "", s->unavailable ? ")" : "");
}
