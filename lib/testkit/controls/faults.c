/* See faults.h. */
#include "testkit/controls/faults.h"

#include <stdlib.h>

#include "broker/protocol/messages.h"
#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "testkit/controls/chaos.h"
#include "testkit/controls/evidence.h"
#include "testkit/controls/kit.h"
#include "testkit/controls/refusal.h"

typedef struct entry {
    cnk_list node;
    testkit_rule rule;
    int64_t skipped;
    cnk_list requests; /* that it has hit, and that have not finished */
    char texts[];
} entry;

static entry *entry_at(const cnk_list *node) { return CNK_CONTAINER(node, entry, node); }

static size_t *counter_of(cnk_testkit *kit, int64_t id) {
    return id ? &kit->faults.own_count : &kit->faults.chaos_count;
}

static void keep(cnk_text *text, char **room) {
    if (!text->p) return;

    text->p = memcpy(*room, text->p, text->len);
    *room += text->len;
}

int cnk_testkit_faults_add(cnk_testkit *kit, const testkit_rule *rule) {
    if (*counter_of(kit, rule->id) >= TESTKIT_RULES_MAX) return CHRONIK_ETOOLARGE;

    entry *e =
        cnk_calloc(1, sizeof *e + rule->topic.len + rule->group.len + rule->transactional_id.len + rule->client_id.len);
    if (!e) return CHRONIK_ENOMEM;

    char *room = e->texts;
    e->rule = *rule;
    keep(&e->rule.topic, &room);
    keep(&e->rule.group, &room);
    keep(&e->rule.transactional_id, &room);
    keep(&e->rule.client_id, &room);

    cnk_list_init(&e->requests);
    cnk_list_push_back(&kit->faults.rules, &e->node);
    ++*counter_of(kit, rule->id);
    if (rule->id > kit->faults.last_id) kit->faults.last_id = rule->id;
    return 0;
}

static void entry_free(cnk_testkit *kit, entry *e) {
    for (cnk_list *node; (node = cnk_list_pop_front(&e->requests)) != NULL;) {
        cnk_kafka_intercepted *request = CNK_CONTAINER(node, cnk_kafka_intercepted, node);
        if (request->api->api_key == CNK_KAFKA_API_PRODUCE) cnk_list_push_back(&kit->clients.writes, node);
        cnk_kafka_end_delay(request);
    }

    --*counter_of(kit, e->rule.id);
    cnk_list_remove(&e->node);
    cnk_free(e);
}

bool cnk_testkit_faults_remove(cnk_testkit *kit, int64_t id) {
    const size_t before = *counter_of(kit, id);
    CNK_LIST_EACH (node, &kit->faults.rules)
        if (entry_at(node)->rule.id == id) entry_free(kit, entry_at(node));
    return *counter_of(kit, id) < before;
}

void cnk_testkit_faults_clear(cnk_testkit *kit) {
    CNK_LIST_EACH (node, &kit->faults.rules) entry_free(kit, entry_at(node));
    cnk_testkit_chaos_end(kit);
    cnk_testkit_evidence_forget(kit, true);
}

bool cnk_testkit_faults_hold_produce(const cnk_testkit *kit) {
    CNK_LIST_EACH (node, &kit->faults.rules) {
        const entry *e = entry_at(node);
        if (e->rule.api->api_key == CNK_KAFKA_API_PRODUCE && !cnk_list_empty(&e->requests)) return true;
    }
    return false;
}

void cnk_testkit_faults_write(const cnk_testkit *kit, cnk_writer *to) {
    cnk_json_array(to, "faults");
    CNK_LIST_EACH (node, &kit->faults.rules) cnk_testkit_rule_write(to, &entry_at(node)->rule);
    cnk_json_array_end(to);

    cnk_json_array(to, "skipped");
    CNK_LIST_EACH (node, &kit->faults.rules) cnk_json_int(to, NULL, entry_at(node)->skipped);
    cnk_json_array_end(to);
}

static bool has_rule(const cnk_testkit *kit, int64_t id) {
    CNK_LIST_EACH (node, &kit->faults.rules)
        if (entry_at(node)->rule.id == id) return true;
    return false;
}

int cnk_testkit_faults_take(cnk_testkit *kit, const cnk_json_value *state, bool is_own) {
    const cnk_json_value *rules = cnk_json_member(state, "faults"), *skips = cnk_json_member(state, "skipped");
    if (!rules || !skips) return 0;

    CNK_LIST_EACH (node, &kit->faults.rules) {
        const cnk_json_value *v = rules->first;
        while (v && cnk_api_number(v, "id") != entry_at(node)->rule.id) v = v->next;
        if (!v && entry_at(node)->rule.id != 0) entry_free(kit, entry_at(node));
    }

    for (const cnk_json_value *v = rules->first, *skip = skips->first; v && skip; v = v->next, skip = skip->next) {
        testkit_rule rule;
        if (cnk_testkit_rule_read(v, NULL, &rule) != 0 || (!is_own && (rule.id == 0 || has_rule(kit, rule.id))))
            continue;

        if (!is_own) rule.fired = 0;
        const int rc = cnk_testkit_faults_add(kit, &rule);
        if (rc) return rc;

        if (is_own && skip->type == CNK_JSON_NUMBER)
            entry_at(kit->faults.rules.prev)->skipped = strtoll(skip->text.p, NULL, 10);
    }
    return 0;
}

/* ---- firing --------------------------------------------------------------------------------------------------------- */

int cnk_testkit_faults_apply(cnk_kafka_intercepted *request, cnk_kafka_effect effect) {
    const int key = request->api->api_key;
    request->effect = effect;
    if (!effect.error || key == CNK_KAFKA_API_PRODUCE || key == CNK_KAFKA_API_FETCH) return 0;

    request->response = cnk_testkit_refusal(request, effect.error);
    return request->response ? 0 : CHRONIK_ENOMEM;
}

static bool is_same_fault(const testkit_rule *a, const testkit_rule *b) {
    return a->id == b->id && a->api == b->api && cnk_text_equal(a->client_id, b->client_id) &&
           cnk_text_equal(a->group, b->group) && a->effect.error == b->effect.error &&
           a->effect.delay_ms == b->effect.delay_ms && a->effect.drop == b->effect.drop &&
           a->effect.after == b->effect.after;
}

void cnk_testkit_faults_count(cnk_testkit *kit, const cnk_kafka_intercepted *request, cnk_kafka_effect effect,
                              cnk_text group) {
    const testkit_rule fault = {.api = request->api,
                                .group = group,
                                .client_id = request->context->client_id,
                                .partition = -1,
                                .node = kit->rt->identity.node_id,
                                .count = 1,
                                .fired = 1,
                                .effect = effect};

    testkit_rule *earlier = NULL;
    CNK_LIST_EACH (node, &kit->faults.rules)
        if (is_same_fault(&entry_at(node)->rule, &fault)) earlier = &entry_at(node)->rule;

    if (earlier)
        earlier->count = ++earlier->fired;
    else
        (void)cnk_testkit_faults_add(kit, &fault); /* beyond the limit, the list lacks further kinds */

    cnk_testkit_evidence_add(kit, &(testkit_fact){.kind = TESTKIT_FIRED});
    cnk_testkit_state_save(kit);
}

static bool is_armed(const cnk_testkit *kit, const testkit_rule *rule) {
    return rule->fired < rule->count && (rule->node < 0 || rule->node == kit->rt->identity.node_id);
}

bool cnk_testkit_faults_intercept(const cnk_testkit *kit, int key) {
    CNK_LIST_EACH (node, &kit->faults.rules) {
        const testkit_rule *rule = &entry_at(node)->rule;
        if (rule->api->api_key == key && is_armed(kit, rule)) return true;
    }
    return kit->faults.chaos || cnk_testkit_clients_watch(kit, key);
}

static void note_fired(cnk_testkit *kit, entry *e) {
    e->rule.fired++;
    cnk_testkit_evidence_add(kit, &(testkit_fact){.kind = TESTKIT_FIRED, .number = e->rule.id});
    cnk_testkit_state_save(kit);
}

static int fire(cnk_testkit *kit, entry *e, cnk_kafka_intercepted *request) {
    const cnk_text topic = e->rule.topic;
    request->only.partition = e->rule.partition;

    if (topic.p) {
        const cnk_meta_topic *known = cnk_meta_topic_by_name(cnk_shard_image(request->shard), topic.p, topic.len);
        char *copy = cnk_arena_alloc(request->arena, topic.len + 1);
        if (!copy) return CHRONIK_ENOMEM;

        request->only.topic = (cnk_text){memcpy(copy, topic.p, topic.len), topic.len};
        if (known) request->only.topic_id = known->id;
    }

    const int rc = cnk_testkit_faults_apply(request, e->rule.effect);
    if (rc) return rc;

    cnk_list_push_back(&e->requests, &request->node);
    note_fired(kit, e);
    return CNK_DONE;
}

/* A rule that only counts takes no request from another rule, or from chaos. */
static int choose(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    entry *winner = NULL;
    if (kit->faults.chaos) cnk_testkit_chaos_observe(kit, request);

    CNK_LIST_EACH (node, &kit->faults.rules) {
        entry *e = entry_at(node);
        const bool is_fault = cnk_testkit_is_fault(e->rule.effect);
        if ((is_fault && winner) || !is_armed(kit, &e->rule) || !cnk_testkit_rule_matches(&e->rule, request)) continue;

        if (e->skipped < e->rule.skip) {
            e->skipped++;
            cnk_testkit_state_save(kit);
        } else if (is_fault) {
            winner = e;
        } else {
            note_fired(kit, e);
        }
    }

    const int rc = winner ? fire(kit, winner, request) : CNK_DONE;
    return rc == CNK_DONE && kit->faults.chaos ? cnk_testkit_chaos_decide(kit, request) : rc;
}

int cnk_testkit_faults_decide(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    const struct testkit_message *earlier = kit->faults.telling;
    const int rc = choose(kit, request);
    if (rc != CNK_DONE) return rc;

    cnk_testkit_clients_note(kit, request);
    return kit->faults.telling == earlier ? CNK_DONE : cnk_testkit_evidence_await(kit, request);
}
