/* Judges the records of one batch, in a job. After a wait for the registry it goes on with the record that needed it. */
#include <inttypes.h>
#include <stdio.h>

#include "platform/base/error.h"
#include "schemas/decode/guard_state.h"

enum {
    MISSES_MAX = 8, /* with so many refused ids, a check asks an outside registry for no further one */
    /* A few bytes can stand for millions of values, so a batch's work is bounded by its size. */
    STEPS_PER_BATCH = 2 * CNK_SCHEMA_STEPS_MAX,
    STEPS_PER_BYTE = 100,
    VERDICT_BYTES = 400
};

/* ---- one key or value. EINVAL refuses it, with a sentence ------------------------------------------------------------ */

static int match(cnk_guard_check *c, const guard_answer *a, const char *message, cnk_text data, chronik_error *err) {
    if (a->problem) return cnk_error(err, CHRONIK_EINVAL, 0, "%s", cnk_decode_problem_text(a->problem));
    const int rc = a->validator ? cnk_schema_validate(a->validator, message, data, &c->steps, err) : 0;
    return rc == 0 || rc == CHRONIK_ENOMEM ? rc : CHRONIK_EINVAL;
}

static int judge_named(cnk_guard_check *c, unsigned part, const cnk_decode_frame *f, chronik_error *err) {
    char id[CNK_DECODE_NAME_TEXT], subject[CNK_DECODE_SUBJECT_BYTES];
    const char *message = NULL;
    const guard_answer *a;
    int rc = cnk_guard_answer(c, part, &f->name, false, &a);
    if (rc) return rc;
    if (a->validator && f->indexes.p) {
        const cnk_schema *schema = cnk_schema_validator_schema(a->validator);
        message = cnk_schema_message_of(schema, f->indexes.p, f->indexes.len);
        if (!message[0] && f->indexes.len > 0) message = "?"; /* no type has this name */
    }
    rc = match(c, a, message, f->data, err);
    if (rc != CHRONIK_EINVAL) return rc;
    const chronik_error cause = *err;
    cnk_decode_name_format(&f->name, id);
    cnk_guard_subject(c, part, subject);

    /* A subject that is named after its record has ACLs of its own, and the cause would quote its schema. */
    if (!a->problem && c->is_multi_tenant && cnk_guard_goes_by_record(c->validation[part]))
        return cnk_error(err, rc, 0, "does not match schema %s. With multi.tenant, only TopicNameStrategy tells why",
                         id);
    if (a->problem != CNK_DECODE_UNKNOWN) return cnk_error(err, rc, 0, "does not match schema %s: %s", id, cause.text);
    return cnk_error(err, rc, 0, "has schema %s, which is not registered under the subject %.150s%s", id, subject,
                     cnk_guard_goes_by_record(c->validation[part]) ? "<the record's name>" : "");
}

/* The subject may have a newer version than the cache. */
static int judge_bare(cnk_guard_check *c, cnk_text value, bool may_ask, chronik_error *err) {
    const guard_answer *a = NULL;
    int rc = CHRONIK_EINVAL;
    while (rc == CHRONIK_EINVAL && (!a || (may_ask && !a->is_current))) {
        rc = cnk_guard_answer(c, CNK_DECODE_VALUE, &(cnk_decode_name){.kind = CNK_DECODE_BY_OPTION}, a != NULL, &a);
        if (rc) return rc;
        rc = match(c, a, c->message, value, err);
    }
    if (rc != CHRONIK_EINVAL) return rc;
    const chronik_error cause = *err;
    return cnk_error(err, rc, 0, "does not match the subject %.60s: %s", c->option, cause.text);
}

/* `frame` is NULL if the record names no schema. Avro without a frame may begin with 0, so such a value has two chances. */
static int judge_part(cnk_guard_check *c, unsigned part, cnk_text data, const cnk_decode_frame *frame,
                      chronik_error *err) {
    const bool may_be_bare = part == CNK_DECODE_VALUE && c->option[0] && !(frame && frame->indexes.p);
    if (!frame && !may_be_bare)
        return cnk_error(err, CHRONIK_EINVAL, 0, "has no schema id. Write it with a schema registry's serializer");
    if (may_be_bare) {
        const int rc = judge_bare(c, data, !frame, err);
        if (rc != CHRONIK_EINVAL || !frame) return rc;
    }
    const int rc = judge_named(c, part, frame, err);
    if (rc != CHRONIK_EINVAL || !may_be_bare) return rc;
    return judge_bare(c, data, true, &(chronik_error)CHRONIK_ERROR_INIT); /* the frame's sentence stays */
}

/* ---- the batch ------------------------------------------------------------------------------------------------------ */

static int add_fault(cnk_guard_check *c, unsigned part, const char *sentence) {
    char text[VERDICT_BYTES];
    snprintf(text, sizeof text, "the %s %s", part == CNK_DECODE_KEY ? "key" : "value", sentence);
    char *copy = cnk_arena_alloc(&c->arena, strlen(text) + 1);
    if (!copy) return CHRONIK_ENOMEM;
    const cnk_record_verdict verdict = {c->next, cnk_text_of(memcpy(copy, text, strlen(text) + 1))};
    cnk_write_bytes(&c->faults, &verdict, sizeof verdict);
    return c->faults.error;
}

/* A null key or value passes. */
static int judge_record(cnk_guard_check *c, const cnk_record *r, uint64_t steps_max, chronik_error *err) {
    const cnk_text parts[CNK_DECODE_PARTS] = {{(const char *)r->key, (size_t)r->key_len},
                                              {(const char *)r->value, (size_t)r->value_len}};
    cnk_decode_frame frames[CNK_DECODE_PARTS];
    const unsigned named = cnk_decode_frames(r, frames);
    for (unsigned i = 0; i < CNK_DECODE_PARTS; i++) {
        if (!c->validation[i] || !parts[i].p) continue;
        if (c->steps > steps_max)
            return add_fault(c, i, "is not checked, since the batch takes too much work. Send smaller batches");
        const cnk_decode_frame *frame = named >> i & 1 ? &frames[i] : NULL;
        if (r->header_count > 0 && cnk_decode_has_stray_header(r, i, frame))
            return add_fault(c, i,
                             "has a schema id header that is malformed, or two that differ. Remove the wrong one");
        const int rc = judge_part(c, i, parts[i], frame, err);
        if (rc) return rc == CHRONIK_EINVAL ? add_fault(c, i, err->text) : rc;
    }
    return 0;
}

static size_t fault_count(const cnk_guard_check *c) { return c->faults.len / sizeof(cnk_record_verdict); }

static int judge_records(cnk_guard_check *c, cnk_records *records) {
    const uint64_t steps_max = STEPS_PER_BATCH + STEPS_PER_BYTE * (uint64_t)(records->end - records->p);
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_record record;
    int rc;
    while ((rc = cnk_records_next(records, &record)) == 1) {
        if (records->done <= c->next) continue;
        rc = judge_record(c, &record, steps_max, &err);
        if (rc) return rc == CHRONIK_EAGAIN && c->misses >= MISSES_MAX && fault_count(c) > 0 ? 0 : rc;
        c->next++;
        if (fault_count(c) > 0 && (fault_count(c) >= c->faults_max || c->steps > steps_max)) return 0;
    }
    return rc;
}

/* A caller that lists no faults frees none, so it gets a constant sentence. */
static int refuse(const cnk_guard_check *c, int error, const char *constant, cnk_batch_fault *ret) {
    const cnk_record_verdict *faults = (const cnk_record_verdict *)(const void *)c->faults.data;
    const size_t count = fault_count(c);
    char text[VERDICT_BYTES + 64];
    if (count > 0)
        snprintf(text, sizeof text, "Record %" PRId32 " of the batch is refused: %s", faults[0].record,
                 faults[0].text.p);
    else
        snprintf(text, sizeof text, "%s (%s). Send the batch again", constant, c->why);
    if (c->faults_max == 0 || cnk_batch_fault_copy(cnk_text_of(text), faults, count, ret) != 0)
        *ret = (cnk_batch_fault){.record = count > 0 ? faults[0].record : -1, .text = constant};
    return error;
}

int cnk_guard_run(cnk_guard_check *c, const cnk_batch *batch, uint64_t decompressed_bytes_max, cnk_batch_fault *ret) {
    cnk_records records;
    int rc = cnk_records_open(batch, decompressed_bytes_max, &records);
    if (rc == 0) {
        rc = judge_records(c, &records);
        cnk_records_close(&records);
    }
    if (fault_count(c) > 0 && (rc == 0 || rc == CNK_PRODUCE_UNCHECKED)) {
        atomic_fetch_add(&c->guard->refused_records, fault_count(c));
        return refuse(c, CHRONIK_EINVALIDRECORD, "A record breaks the topic's schema", ret);
    }
    if (rc == CNK_PRODUCE_UNCHECKED) {
        atomic_fetch_add(&c->guard->unchecked_batches, 1);
        return refuse(c, rc, "The topic validates records, and the schema registry cannot be read", ret);
    }
    if (rc != CHRONIK_ECORRUPTMESSAGE) return rc == CHRONIK_EBOMB ? CHRONIK_EMESSAGETOOLARGE : rc;
    *ret = (cnk_batch_fault){.record = -1, .text = "The batch holds a malformed record, or cannot be decompressed"};
    return CHRONIK_EINVALIDRECORD;
}
