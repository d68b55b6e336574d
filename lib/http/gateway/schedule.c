/* See schedule.h. The scheduler would keep a record that its target refuses, long after the writer has left. So a request
 * that names the target first tries its records there.
 *
 *     a dry run at NAME ─► the append to NAME.scheduled, which creates that topic */
#include "http/gateway/schedule.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/core/broker.h"
#include "platform/base/crc32c.h"
#include "platform/base/due.h"
#include "platform/base/error.h"
#include "replication/meta/retention_group.h"
#include "replication/meta/schedule_topic.h"

static int64_t now_ms(const cnk_api_call *call) { return cnk_broker_schedule_ms(call->task.shard); }

static bool names_target(const cnk_api_call *call, const cnk_gateway_schedule *s) { return s->target == call->name; }

static int read_due(const cnk_api_call *call, chronik_error *err, cnk_gateway_schedule *s) {
    const cnk_text at = cnk_http_arg_text(&call->arguments, "at"), in = cnk_http_arg_text(&call->arguments, "in");
    chronik_error why = CHRONIK_ERROR_INIT;
    int64_t delay_ms = 0;
    if (!at.p && !in.p) return 0;

    if (at.p && in.p) return cnk_error(err, CHRONIK_EINVAL, 0, "give the parameter 'at' or 'in', not both");
    if (cnk_http_arg_text(&call->arguments, "partition").p)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the key chooses a scheduled record's partition; leave 'partition' out");

    if (at.p && cnk_due_time_read(at.p, now_ms(call), &why, &s->due_ms))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the parameter 'at': %s%s", why.text,
                         strchr(at.p, ' ') ? ". In a URL, write + as %2B" : "");
    if (in.p && cnk_due_delay_read(in.p, &why, &delay_ms))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the parameter 'in': %s", why.text);

    if (in.p) s->due_ms = now_ms(call) + delay_ms;
    snprintf(s->asked, sizeof s->asked, "%s=%" PRId64, in.p ? "in" : "at", in.p ? delay_ms : s->due_ms);
    s->time_hash = cnk_crc32c(0, s->asked, strlen(s->asked));
    return 0;
}

int cnk_gateway_schedule_read(cnk_api_call *call, chronik_error *err, cnk_gateway_schedule *s) {
    const cnk_meta_topic *named = cnk_api_topic(call, call->name);
    const size_t len = strlen(call->name), suffix = strlen(CNK_DUE_TOPIC_SUFFIX);
    s->topic = s->target = call->name;

    const int rc = read_due(call, err, s);
    if (rc) return rc;

    if (named && named->settings.schedules) {
        snprintf(s->name, sizeof s->name, "%s", cnk_meta_schedule_target_name(named).p);
        s->target = s->name;
    } else if (s->due_ms && len > suffix && strcmp(call->name + len - suffix, CNK_DUE_TOPIC_SUFFIX) == 0) {
        snprintf(s->name, sizeof s->name, "%.*s", (int)(len - suffix), call->name);
        s->target = s->name;
    } else if (s->due_ms) {
        if (len + suffix > CNK_TOPIC_NAME_MAX)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "the topic's name has no room for " CNK_DUE_TOPIC_SUFFIX
                             "; create a shorter one with " CNK_SCHEDULE_TARGET ", and write there");
        stpcpy(stpcpy(s->name, call->name), CNK_DUE_TOPIC_SUFFIX);
        s->topic = s->name;
        s->keys_order = named && cnk_meta_topic_is_ordered_queue(cnk_shard_image(call->task.shard), named);
    }
    return 0;
}

static bool has_tombstone(const cnk_api_append *a) {
    for (size_t i = 0; i < a->count; i++)
        if (a->records[i].spec.key && !a->records[i].spec.value) return true;
    return false;
}

void cnk_gateway_schedule_try(cnk_api_call *call, cnk_gateway_schedule *s, const cnk_api_append *a,
                              cnk_service_step *next) {
    for (size_t i = 0; i < a->count; i++) a->records[i].spec.timestamp = a->records[i].partition = -1;
    s->trial = (cnk_api_append){.topic = s->target, .records = a->records, .count = a->count, .dry_run = true};

    if (s->keys_order && has_tombstone(a))
        cnk_api_refuse(call, 400,
                       "the topic is an ordered queue, so a key is no id, and a tombstone cancels nothing. Cancel the "
                       "record by its offset");
    else if (!s->keys_order && a->count > 1 && cnk_http_arg_text(&call->arguments, "key").p)
        cnk_api_refuse(call, 400,
                       "a scheduled record replaces an earlier one with its key. Leave 'key' out, or give each record "
                       "its own key with envelope=true");
    else if (names_target(call, s))
        cnk_api_append_run(call, &s->trial, next);
    else
        next(&call->task);
}

/* Returns false without memory. */
static bool add_header(cnk_api_call *call, cnk_record_spec *r, const char *name, cnk_text value) {
    cnk_record_header *headers = cnk_api_array(call, r->header_count + 1, sizeof *headers);
    if (!headers) return false;

    if (r->header_count > 0) memcpy(headers, r->headers, r->header_count * sizeof *headers);
    headers[r->header_count++] =
        (cnk_record_header){(const uint8_t *)name, (const uint8_t *)value.p, (int32_t)strlen(name), (int32_t)value.len};
    r->headers = headers;
    return true;
}

/* Moves each key into a header, so that the record has no id, and its copy has the key (Y23). Returns false without memory. */
static bool move_keys(cnk_api_call *call, const cnk_api_append *a) {
    for (size_t i = 0; i < a->count; i++) {
        cnk_record_spec *r = &a->records[i].spec;
        if (r->key && !add_header(call, r, CNK_SCHEDULE_HEADER_KEY, (cnk_text){r->key, r->key_len})) return false;

        r->key = NULL;
        r->key_len = 0;
    }
    return true;
}

void cnk_gateway_schedule_append(cnk_api_call *call, const cnk_gateway_schedule *s, cnk_api_append *a,
                                 cnk_service_step *next) {
    if (s->trial.worst) {
        cnk_api_refuse(call, s->trial.worst->status, "%s", s->trial.worst->why);
        return;
    }

    for (size_t i = 0; i < a->count; i++) a->records[i].spec.timestamp = s->due_ms;
    a->schedule_target = s->target;
    a->creates = names_target(call, s);
    if (cnk_http_arg_text(&call->arguments, "in").p) a->relative_stamp_ms = s->due_ms;
    a->time_hash = s->time_hash;

    /* The due time does not tell a retry from a request with another delay, so the log gets the delay. */
    const bool notes_delay = a->relative_stamp_ms && a->idempotency_key.p;
    if ((s->keys_order && !move_keys(call, a)) ||
        (notes_delay && !add_header(call, &a->records[0].spec, CNK_DUE_DELAY_HEADER, cnk_text_of(s->asked)))) {
        cnk_api_refuse_for_memory(call);
        return;
    }

    if (s->due_ms < now_ms(call) - CNK_DUE_PAST_MS)
        a->warning = "the time is in the past, so the records are due at once";
    cnk_api_append_run(call, a, next);
}
