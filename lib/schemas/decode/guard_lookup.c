/* Answers whether a schema is right for a topic: from the check's own answers, from the cache, or from the registry.
 *
 *     job: no answer ─► the partition's shard ─► shard 0: read _schemas, or ask the outside registry ─► back, and the job again
 *
 * One reading of _schemas serves all questions of a check. An outside registry is asked one question at a time. */
#include <stdio.h>

#include "schemas/decode/download.h"
#include "schemas/decode/guard_state.h"

enum { FRESH_S = 10, FRESH_OUTSIDE_S = 60 };

void cnk_guard_subject(const cnk_guard_check *c, unsigned part, char ret[CNK_DECODE_SUBJECT_BYTES]) {
    const char *suffix = cnk_guard_goes_by_record(c->validation[part]) ? "" : part == CNK_DECODE_KEY ? "key" : "value";
    snprintf(ret, CNK_DECODE_SUBJECT_BYTES, "%s-%s", c->topic, suffix);
    if (c->validation[part] & CNK_VALIDATION_RECORD_NAME) ret[0] = '\0';
}

/* ---- in the job ----------------------------------------------------------------------------------------------------- */

static bool is_named(const cnk_registry_version *v, const cnk_decode_name *name) {
    if (name->kind == CNK_DECODE_BY_GUID) return memcmp(v->guid.bytes, name->bytes, sizeof v->guid.bytes) == 0;
    return (uint32_t)v->id == cnk_load_be32(name->bytes);
}

/* Takes a version that has the asked name. Unless `record_name` is NULL, its schema must have that name. */
static int consider(const cnk_guard_check *c, const cnk_registry_version *v, const char *record_name, guard_answer *a) {
    const bool is_outside = c->guard->decode->outside != NULL,
               has_payload = a->question.validation & CNK_VALIDATION_PAYLOAD;
    const cnk_schema *schema = NULL;
    if (record_name || has_payload) {
        if (is_outside) v = cnk_decode_downloaded(c->download);
        const int rc =
            v ? cnk_registry_schema(is_outside ? c->download : c->subjects, v, NULL, &schema) : CHRONIK_EINVAL;
        if (rc) a->problem = CNK_DECODE_INVALID;
        if (rc) return rc == CHRONIK_ENOMEM ? rc : 0;
    }
    if (record_name && !cnk_schema_has_name(schema, record_name)) return 0;
    a->problem = CNK_DECODE_FINE;
    return has_payload ? cnk_schema_validator_new(schema, &a->validator) : 0;
}

static int find_latest(const cnk_guard_check *c, guard_answer *a) {
    const cnk_registry_version *v =
        c->guard->decode->outside
            ? cnk_decode_downloaded(c->download)
            : cnk_registry_by_subject(c->subjects, cnk_registry_subject_for(c->subjects, c->option),
                                      CNK_REGISTRY_LATEST);
    return v ? consider(c, v, NULL, a) : 0;
}

static int find_named(const cnk_guard_check *c, guard_answer *a) {
    const guard_question *q = &a->question;
    const bool by_record = cnk_guard_goes_by_record(q->validation), is_outside = c->guard->decode->outside != NULL;
    char subject[CNK_DECODE_SUBJECT_BYTES];
    cnk_guard_subject(c, q->part, subject);
    /* The subject may be an alias, or lie in another context. Only one context counts, and readers must find the id there. */
    const char *home = cnk_registry_subject_for(c->subjects, subject);
    const cnk_registry_version *same =
        by_record || is_outside || q->name.kind != CNK_DECODE_BY_ID
            ? NULL
            : cnk_registry_id_in_subject(c->subjects, (int32_t)cnk_load_be32(q->name.bytes), subject);
    if (same && strcmp(same->subject, home) != 0) return 0;
    const cnk_registry_range all = cnk_registry_versions(c->subjects, by_record ? NULL : home);
    const size_t prefix = strlen(subject);
    int rc = 0;
    for (size_t i = 0; i < all.count && !rc && a->problem == CNK_DECODE_UNKNOWN; i++) {
        const cnk_registry_version *v = all.at[i];
        if (v->deleted || !(is_outside || is_named(v, &q->name))) continue;
        if (!by_record || strncmp(v->subject, subject, prefix) == 0)
            rc = consider(c, v, by_record ? v->subject + prefix : NULL, a);
    }
    return rc;
}

static int ask_registry(cnk_guard_check *c, guard_answer *a) {
    const bool is_outside = c->guard->decode->outside != NULL;
    if (c->why[0]) return CNK_PRODUCE_UNCHECKED;
    if (!c->is_answered || (is_outside && memcmp(&c->asked, &a->question, sizeof c->asked) != 0)) {
        c->asked = a->question;
        return CHRONIK_EAGAIN;
    }
    a->problem = CNK_DECODE_UNKNOWN;
    const int rc = a->question.name.kind == CNK_DECODE_BY_OPTION ? find_latest(c, a) : find_named(c, a);
    if (rc) return rc;
    a->is_current = true;
    a->until_ns = c->begun_ns + (is_outside ? FRESH_OUTSIDE_S : FRESH_S) * UINT64_C(1000000000);
    c->misses += a->problem != CNK_DECODE_FINE;
    cnk_guard_cache_put(c->guard, a);
    return 0;
}

/* Takes the answer's validator. `place` is an earlier answer to the same question, or NULL. Returns NULL without memory. */
static guard_answer *keep(cnk_guard_check *c, guard_answer *place, const guard_answer *answer) {
    if (place) {
        cnk_schema_validator_unref(place->validator);
        *place = *answer;
        return place;
    }
    place = cnk_arena_alloc(&c->arena, sizeof *place);
    if (place) *place = *answer;
    if (place && cnk_map_put_bytes(&c->answers, &place->question, sizeof place->question, place) == 0) return place;
    cnk_schema_validator_unref(answer->validator);
    return NULL;
}

int cnk_guard_answer(cnk_guard_check *c, unsigned part, const cnk_decode_name *name, bool current,
                     const guard_answer **ret) {
    guard_answer *known = c->recent[part];
    if (!known || memcmp(&known->question.name, name, sizeof *name) != 0 || (current && !known->is_current)) {
        guard_answer a = {
            .question = {
                .topic = c->topic_id, .part = (uint8_t)part, .validation = c->validation[part], .name = *name}};
        if (name->kind == CNK_DECODE_BY_OPTION)
            cnk_store_be64(a.question.option, cnk_hash_bytes(c->option, strlen(c->option)));
        known = cnk_map_get_bytes(&c->answers, &a.question, sizeof a.question);
        if (!known || (current && !known->is_current)) {
            const bool is_cached = !current && cnk_guard_cache_get(c->guard, &a.question, c->begun_ns, &a.validator);
            const int rc = is_cached ? 0 : ask_registry(c, &a);
            if (rc) return rc;
            known = keep(c, known, &a);
        }
    }
    *ret = c->recent[part] = known;
    return known ? 0 : CHRONIK_ENOMEM;
}

/* ---- on shard 0 ----------------------------------------------------------------------------------------------------- */

static void at_home(chronik_post *post) {
    cnk_guard_check *c = CNK_CONTAINER(post, cnk_guard_check, post);
    c->done(c->arg);
}

static void go_home(cnk_guard_check *c) {
    c->is_answered = true;
    c->post.run = at_home;
    c->home->ops->post(c->home->self, &c->post);
}

static void on_synced(cnk_registry_sync *sync) {
    cnk_guard_check *c = CNK_CONTAINER(sync, cnk_guard_check, lookup.sync);
    c->subjects = cnk_registry_image_take(c->guard->decode->registry);
    if (sync->error) snprintf(c->why, sizeof c->why, CNK_REGISTRY_TOPIC ": %s", chronik_strerror(sync->error));
    go_home(c);
}

static void ask_outside(cnk_guard_check *c, bool for_subjects);

static void on_downloaded(cnk_decode_lookup *l) {
    cnk_guard_check *c = CNK_CONTAINER(l, cnk_guard_check, lookup);
    const bool needs_schema = c->asked.validation != CNK_VALIDATION_ID;
    *(l->for_subjects ? &c->subjects : &c->download) = l->image;
    if (l->problem != CNK_DECODE_FINE && l->problem != CNK_DECODE_UNKNOWN && l->problem != CNK_DECODE_INVALID)
        snprintf(c->why, sizeof c->why, "%s", l->why[0] ? l->why : cnk_decode_problem_text(l->problem));
    if (l->for_subjects && l->image && needs_schema)
        ask_outside(c, false);
    else
        go_home(c);
}

static void ask_outside(cnk_guard_check *c, bool for_subjects) {
    c->session = (cnk_decode_session){.decode = c->guard->decode};
    c->lookup = (cnk_decode_lookup){.session = &c->session,
                                    .name = c->asked.name,
                                    .subject = c->asked.name.kind == CNK_DECODE_BY_OPTION ? c->option : NULL,
                                    .for_subjects = for_subjects,
                                    .is_current = true,
                                    .done = on_downloaded};
    cnk_decode_lookup_begin(&c->lookup);
}

static void at_shard_0(chronik_post *post) {
    cnk_guard_check *c = CNK_CONTAINER(post, cnk_guard_check, post);
    const cnk_decode *d = c->guard->decode;
    cnk_registry_image_unref(c->subjects);
    cnk_registry_image_unref(c->download);
    c->subjects = c->download = NULL;
    c->lookup.sync = (cnk_registry_sync){.confirm = true, .done = on_synced};
    if (d->outside)
        ask_outside(c, c->asked.name.kind != CNK_DECODE_BY_OPTION);
    else if (cnk_registry_sync_begin(d->registry, &c->lookup.sync) != CNK_PENDING)
        on_synced(&c->lookup.sync);
}

void cnk_guard_wait(cnk_guard_check *c, void (*done)(void *arg), void *arg) {
    const chronik_loop *first = c->guard->decode->loop;
    c->done = done;
    c->arg = arg;
    c->post.run = at_shard_0;
    first->ops->post(first->self, &c->post);
}
