/* See rule.h. */
#include "testkit/controls/rule.h"

#include "broker/protocol/errors.h"
#include "broker/protocol/messages.h"
#include "node/dispatch/types.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "testkit/controls/names.h"

/* ---- JSON ----------------------------------------------------------------------------------------------------------- */

/* 0: there is no such error. */
static int16_t error_by_name(cnk_text name) {
#define ROW(name, code) {#name, code},
    static const struct {
        const char *name;
        int16_t code;
    } errors[] = {CNK_KAFKA_ERRORS(ROW)};
#undef ROW

    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++)
        if (cnk_text_is(name, errors[i].name)) return errors[i].code;
    return 0;
}

static int64_t number_or(const cnk_json_value *object, const char *name, int64_t otherwise) {
    const int64_t number = cnk_api_number(object, name);
    return number < 0 ? otherwise : number;
}

static int read_effect(const cnk_json_value *object, int key, chronik_error *err, cnk_kafka_effect *ret_effect) {
    const cnk_text error = cnk_api_text(object, "error"), when = cnk_api_text(object, "when");
    const cnk_json_value *drop = cnk_json_member(object, "drop");
    const cnk_kafka_effect e = {.error = error_by_name(error),
                                .delay_ms = (uint32_t)number_or(object, "delay_ms", 0),
                                .drop = drop && drop->type == CNK_JSON_TRUE,
                                .after = cnk_text_is(when, "after")};

    if (when.p && !e.after && !cnk_text_is(when, "before"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "when must be before or after");
    if (error.p && !e.error)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the broker has no error '%.60s'. Give the name from Kafka's protocol, such as "
                         "NOT_LEADER_OR_FOLLOWER",
                         error.p);
    if (e.error && e.drop)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a lost response has no error. Give either drop or error");

    if (e.after && !cnk_testkit_is_fault(e))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "when=after injects nothing by itself. Give error, drop or delay_ms too. To only count "
                         "requests, leave it out");

    const bool is_ambiguous = e.error == CNK_KAFKA_REQUEST_TIMED_OUT ||
                              (e.error == CNK_KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND && key == CNK_KAFKA_API_PRODUCE);
    if (e.error && e.after && !is_ambiguous)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "with when=after the request takes effect, so its error must leave the outcome open. Give "
                         "REQUEST_TIMED_OUT or, for Produce, NOT_ENOUGH_REPLICAS_AFTER_APPEND");

    *ret_effect = e;
    return 0;
}

static int check_selectors(const cnk_json_value *object, const cnk_kafka_message *api, chronik_error *err) {
    static const char *const members[] = {[TESTKIT_TOPIC] = "topic",
                                          [TESTKIT_GROUP] = "group",
                                          [TESTKIT_TRANSACTIONAL_ID] = "transactional_id",
                                          [TESTKIT_PARTITION] = "partition"};
    const unsigned kinds = cnk_testkit_names_of_api(api);
    const cnk_text name = cnk_kafka_name_of_api(api);

    for (unsigned kind = 0; kind < sizeof members / sizeof *members; kind++)
        if (cnk_json_member(object, members[kind]) && !(kinds >> kind & 1))
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "a rule cannot select %.*s requests by %s. Leave it out, or select by client_id",
                             (int)name.len, name.p, members[kind]);
    return 0;
}

int cnk_testkit_rule_read(const cnk_json_value *object, chronik_error *err, testkit_rule *ret_rule) {
    const cnk_text api = cnk_api_text(object, "api");
    testkit_rule rule = {.id = number_or(object, "id", 0),
                         .api = cnk_kafka_api_by_name(api),
                         .topic = cnk_api_text(object, "topic"),
                         .group = cnk_api_text(object, "group"),
                         .transactional_id = cnk_api_text(object, "transactional_id"),
                         .client_id = cnk_api_text(object, "client_id"),
                         .partition = (int32_t)cnk_api_number(object, "partition"),
                         .node = (int32_t)cnk_api_number(object, "node"),
                         .skip = number_or(object, "skip", 0),
                         .count = number_or(object, "count", 1),
                         .fired = number_or(object, "fired", 0)};

    if (!rule.api)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the broker has no API '%.60s'. Give the name from Kafka's protocol, such as Produce or "
                         "OffsetCommit",
                         api.p ? api.p : "");
    if (rule.count == 0) return cnk_error(err, CHRONIK_EINVAL, 0, "count must be at least 1");

    int rc = check_selectors(object, rule.api, err);
    if (!rc) rc = read_effect(object, rule.api->api_key, err, &rule.effect);
    if (!rc) *ret_rule = rule;
    return rc;
}

void cnk_testkit_rule_write(cnk_writer *to, const testkit_rule *rule) {
    cnk_json_object(to, NULL);
    cnk_json_int(to, "id", rule->id);
    cnk_json_text(to, "api", cnk_kafka_name_of_api(rule->api));

    if (rule->topic.p) cnk_json_text(to, "topic", rule->topic);
    if (rule->partition >= 0) cnk_json_int(to, "partition", rule->partition);
    if (rule->group.p) cnk_json_text(to, "group", rule->group);
    if (rule->transactional_id.p) cnk_json_text(to, "transactional_id", rule->transactional_id);
    if (rule->client_id.p) cnk_json_text(to, "client_id", rule->client_id);
    if (rule->node >= 0) cnk_json_int(to, "node", rule->node);
    if (rule->skip > 0) cnk_json_int(to, "skip", rule->skip);
    cnk_json_int(to, "count", rule->count);

    if (rule->effect.error) cnk_json_string(to, "error", cnk_kafka_error_name(rule->effect.error));
    if (rule->effect.delay_ms) cnk_json_int(to, "delay_ms", rule->effect.delay_ms);
    if (rule->effect.drop) cnk_json_bool(to, "drop", true);
    cnk_json_string(to, "when", rule->effect.after ? "after" : "before");

    cnk_json_int(to, "fired", rule->fired);
    cnk_json_bool(to, "chaos", rule->id == 0);
    cnk_json_object_end(to);
}

/* ---- matching ------------------------------------------------------------------------------------------------------- */

typedef struct search {
    const testkit_rule *rule;
    bool has_topic, has_partition, has_group, has_transactional_id;
} search;

static bool selects(cnk_text selector, cnk_text name) { return !selector.p || cnk_text_equal(selector, name); }

static void note(void *arg, const testkit_name *name) {
    search *s = arg;
    const testkit_rule *rule = s->rule;

    switch (name->kind) {
    case TESTKIT_TOPIC: s->has_topic |= selects(rule->topic, name->text); break;
    case TESTKIT_GROUP: s->has_group |= selects(rule->group, name->text); break;
    case TESTKIT_TRANSACTIONAL_ID: s->has_transactional_id |= selects(rule->transactional_id, name->text); break;
    case TESTKIT_PARTITION:
        s->has_partition |= selects(rule->topic, name->text) && name->partition == rule->partition;
        break;
    }
}

/* Produce and Fetch fail by partition, so one without any would not show an error. */
bool cnk_testkit_rule_matches(const testkit_rule *rule, const cnk_kafka_intercepted *request) {
    if (rule->api != request->api || !selects(rule->client_id, request->context->client_id)) return false;

    const int key = rule->api->api_key;
    const bool needs_topic = rule->topic.p || key == CNK_KAFKA_API_PRODUCE || key == CNK_KAFKA_API_FETCH;
    search s = {rule, !needs_topic, rule->partition < 0, !rule->group.p, !rule->transactional_id.p};
    cnk_testkit_names_visit(request, note, &s);
    return s.has_topic && s.has_partition && s.has_group && s.has_transactional_id;
}
