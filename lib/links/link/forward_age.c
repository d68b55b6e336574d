/* Warns of records that are older than the retention of the target's topic, which may delete them on arrival.
 *
 * Only an old record makes the worker ask for that retention. The question may fail, since it needs a permission that
 * forwarding does not. Owner: the partition's shard. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "links/link/forward.h"
#include "links/link/frame.h"

#define KNOWN_NS UINT64_C(600000000000)    /* then the target is asked again, and the log may warn again */
#define WALL_MS_MIN INT64_C(1767225600000) /* 2026. An earlier clock was never set, and the target's is ahead of it */

enum { OLD_MS = 60000, ASK_TIMEOUT_MS = 10000, RESOURCE_TOPIC = 2, VALUE_BYTES = 32 };
enum { RETENTION, POLICY, TIMESTAMP_TYPE, OPTIONS };

static const char *const options[OPTIONS] = {"retention.ms", "cleanup.policy", "message.timestamp.type"};

static void on_described(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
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
    f->age.assumed = !values[RETENTION][0];
    f->age.retention_ms = keeps ? -1 : f->age.assumed ? CNK_FORWARD_RETENTION_MS : strtoll(values[RETENTION], NULL, 10);
    f->age.known_until_ns = cnk_forward_now_ns(f) + KNOWN_NS;
    f->age.logged = false;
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

static void warn(cnk_forward *f, int64_t from) {
    if (!f->age.warning[0])
        snprintf(f->age.warning, sizeof f->age.warning,
                 "from offset %" PRId64 " on, some records are older than the target's retention.ms of %" PRId64
                 "%s, so it may delete them on arrival. Raise it there; 'chronik-ctl link reset' sends them again",
                 from, f->age.retention_ms, f->age.assumed ? " (Kafka's default, since the link cannot read it)" : "");
    if (!f->age.logged && cnk_link_line_take(cnk_link_local_of(f->link)))
        cnk_link_log(f->link, true, "partition %d of topic %s: %s", (int)f->worker->partition->number, f->worker->topic,
                     f->age.warning);
    f->age.logged = true;
}

bool cnk_forward_check_age(cnk_forward *f, const cnk_forward_chunk *chunk) {
    const int64_t wall_ms = cnk_shard_wall_ms(f->link->shard);
    const int64_t age_ms = (wall_ms > WALL_MS_MIN ? wall_ms : WALL_MS_MIN) - chunk->oldest_ms;
    if (age_ms < OLD_MS) return true;
    if (cnk_forward_now_ns(f) >= f->age.known_until_ns) {
        ask(f);
        return false;
    }
    if (f->age.retention_ms >= 0 && age_ms > f->age.retention_ms) warn(f, chunk->from);
    return true;
}
