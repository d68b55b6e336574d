/* Stops a partition whose records the target's topic would delete: on arrival by its retention, or by compacting the keys of
 * several edges.
 *
 * Only an old record, or a partition's first one, makes the worker ask for the topic's options. The question may fail, since it
 * needs a permission that forwarding does not. Owner: the partition's shard. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "links/link/forward.h"
#include "links/link/frame.h"
#include "platform/base/warnings.h"

#define KNOWN_NS UINT64_C(600000000000)    /* then the target is asked again */
#define STOPPED_NS UINT64_C(3000000000)    /* the same during a stop */
#define WALL_MS_MIN INT64_C(1767225600000) /* 2026. An earlier clock was never set, and the target's is ahead of it */

enum { ASK_TIMEOUT_MS = 10000, RESOURCE_TOPIC = 2, VALUE_BYTES = 32 };
enum { RETENTION, POLICY, TIMESTAMP_TYPE, OPTIONS };

static const char *const options[OPTIONS] = {"retention.ms", "cleanup.policy", "message.timestamp.type"};

static const char *own_option(const cnk_forward *f, const char *name) {
    const cnk_link_settings *s = &f->link->settings;
    for (size_t i = 0; i < s->topic_option_count; i++)
        if (strcmp(s->topic_options[i].name, name) == 0) return s->topic_options[i].value;
    return NULL;
}

static void on_described(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    if (call->status != CHRONIK_EUNSUPPORTEDVERSION && !cnk_forward_take_response(call)) return;

    const cnk_describe_configs_response *r = call->response;
    char values[OPTIONS][VALUE_BYTES] = {""};
    for (int32_t i = 0; r && r->results.count == 1 && i < r->results.items->configs.count; i++) {
        const cnk_kafka_string name = r->results.items->configs.items[i].name;
        const cnk_kafka_string value = r->results.items->configs.items[i].value;
        for (size_t k = 0; k < OPTIONS; k++)
            if (value.len > 0 && cnk_text_is(cnk_kafka_text_of(name), options[k]))
                snprintf(values[k], VALUE_BYTES, "%.*s", (int)value.len, value.data);
    }
    const bool keeps = strcmp(values[POLICY], "compact") == 0 || strcmp(values[TIMESTAMP_TYPE], "LogAppendTime") == 0;
    const char *retention = values[RETENTION][0] ? values[RETENTION] : own_option(f, options[RETENTION]);
    f->fit.assumed = !values[RETENTION][0];
    f->fit.retention_ms = keeps ? -1 : retention ? strtoll(retention, NULL, 10) : CNK_FORWARD_RETENTION_MS;
    f->fit.compacts = strstr(values[POLICY], "compact") != NULL;
    f->fit.known_until_ns = cnk_forward_now_ns(f) + KNOWN_NS;
    cnk_forward_wake(f);
}

static void ask(cnk_forward *f) {
    cnk_kafka_string keys[OPTIONS];
    for (size_t k = 0; k < OPTIONS; k++) keys[k] = cnk_kafka_string_of(options[k]);
    cnk_describe_configs_request_describe_configs_resource topic = {
        RESOURCE_TOPIC, cnk_kafka_string_of(f->to), {keys, OPTIONS}};
    const cnk_describe_configs_request request = {.resources = {&topic, 1}};
    cnk_kclient_call *call = cnk_forward_call(f, CNK_KCLIENT_ANY_NODE, on_described);
    call->timeout_ms = ASK_TIMEOUT_MS;
    cnk_kclient_send(f->link->client, call, &cnk_describe_configs_request_message, &request);
}

static bool is_known(const cnk_forward *f) { return cnk_forward_now_ns(f) < f->fit.known_until_ns; }

static void ask_again_soon(cnk_forward *f) {
    const uint64_t soon_ns = cnk_forward_now_ns(f) + STOPPED_NS;
    if (f->fit.known_until_ns > soon_ns) f->fit.known_until_ns = soon_ns;
}

static int64_t targets_time_ms(const cnk_forward *f) {
    const int64_t wall_ms = cnk_shard_wall_ms(f->link->shard);
    return wall_ms > WALL_MS_MIN ? wall_ms : WALL_MS_MIN;
}

int64_t cnk_forward_expired_before_ms(const cnk_forward *f) {
    if (!is_known(f) || f->fit.retention_ms < 0) return 0;
    return targets_time_ms(f) - (f->fit.retention_ms > CNK_FRESH_RECORD_MS ? f->fit.retention_ms : CNK_FRESH_RECORD_MS);
}

void cnk_forward_refuse_expired(cnk_forward *f, int64_t end) {
    if (end <= f->fit.skips_below) {
        cnk_forward_lose(f, end, "the target would delete them on arrival, and an administrator has skipped them");
        return;
    }

    f->stuck_end = f->fit.expired_end = end;
    ask_again_soon(f);
    cnk_forward_fail(
        f, CNK_LINK_REFUSED,
        "the record at offset %" PRId64 " is older than the target's retention.ms of %" PRId64
        ", and would be deleted on arrival. Raise that option there%s. 'chronik-ctl link skip' leaves all such "
        "records out",
        f->next, f->fit.retention_ms,
        f->fit.assumed ? ", and set the link's topic.retention.ms to it, since the link cannot read it" : "");
}

bool cnk_forward_has_own_topic(const cnk_forward *f) {
    return f->edge[0] && strstr(f->link->settings.to, f->edge) != NULL;
}

static bool may_share_keys(const cnk_forward *f) {
    const char *policy = own_option(f, options[POLICY]);
    return f->state.annex.written || cnk_forward_has_own_topic(f) || (policy && strstr(policy, "compact"));
}

bool cnk_forward_check_fit(cnk_forward *f, const cnk_forward_chunk *chunk) {
    const bool is_young = chunk->oldest_ms > targets_time_ms(f) - CNK_FRESH_RECORD_MS;
    if (is_young && (f->round.open || may_share_keys(f))) return true;

    if (!is_known(f)) {
        ask(f);
    } else if (f->fit.compacts && !f->round.open && !may_share_keys(f)) {
        ask_again_soon(f);
        cnk_forward_fail(
            f, CNK_LINK_REFUSED,
            "the target's topic %s is compacted, so edges would delete each other's records with equal keys. "
            "Put the edge's name into the option `to`, or allow that with topic.cleanup.policy=compact",
            f->to);
    } else if (chunk->oldest_ms >= cnk_forward_expired_before_ms(f)) {
        return true;
    } else if (f->round.open) {
        f->round.closing = true;
    } else {
        cnk_forward_rewind(f); /* the next build ends before that record */
        cnk_forward_wake(f);
    }
    return false;
}
