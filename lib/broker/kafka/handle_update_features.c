/* UpdateFeatures (KIP-584). A feature that is not served has no level that could be asked for. */
#include <stdio.h>
#include <string.h>

#include "broker/kafka/internal.h"

typedef struct features_state {
    cnk_set_levels op;
    cnk_update_features_request in;
    int32_t *keys;          /* of op.levels */
    cnk_kafka_string fixed; /* the name of the feature with a fixed level, if the request confirms that */
} features_state;

static const cnk_kafka_feature *find(cnk_kafka_string name) {
    for (size_t i = 0; i < cnk_kafka_feature_count; i++) {
        const cnk_kafka_feature *f = &cnk_kafka_features[i];
        if (f->served && (size_t)name.len == strlen(f->name) && memcmp(name.data, f->name, strlen(f->name)) == 0)
            return f;
    }
    return NULL;
}

/* wrong: the number of the key that is refused; -1: none. */
static int answer(cnk_kafka_request *r, const features_state *s, int16_t error, int32_t wrong) {
    cnk_update_features_response out;
    char text[400];
    cnk_kafka_defaults(cnk_update_features_response_message.root, &out);
    out.error_code = error;
    out.error_message = CNK_KAFKA_STRING_NULL;
    if (wrong >= 0) {
        const cnk_update_features_request_feature_update_key *key = &s->in.feature_updates.items[wrong];
        snprintf(text, sizeof text,
                 "The update failed for all features since the following feature had an error: Invalid update version "
                 "%d for feature %.*s.",
                 key->max_version_level, key->feature.len > 100 ? 100 : (int)key->feature.len,
                 key->feature.data ? key->feature.data : "");
        out.error_message = cnk_kafka_string_of(text);
    } else if (error == CNK_KAFKA_NONE && r->version < 2) {
        out.results.items = cnk_kafka_request_alloc(r, s->op.count + 1, sizeof *out.results.items);
        if (!out.results.items) return CHRONIK_ENOMEM;
        if (s->fixed.len > 0)
            out.results.items[out.results.count++] = (cnk_update_features_response_updatable_feature_result){
                .feature = s->fixed, .error_message = CNK_KAFKA_STRING_NULL};
        for (size_t i = 0; i < s->op.count; i++)
            out.results.items[out.results.count++] = (cnk_update_features_response_updatable_feature_result){
                .feature = s->in.feature_updates.items[s->keys[i]].feature, .error_message = CNK_KAFKA_STRING_NULL};
    }
    return cnk_kafka_answer(r, &out);
}

static int answer_set(cnk_kafka_request *r) {
    const features_state *s = r->op;
    if (s->op.error == CHRONIK_EINVALIDREQUEST)
        return answer(r, s, CNK_KAFKA_INVALID_UPDATE_VERSION, s->keys[s->op.refused]);

    for (size_t i = 0; i < s->op.count && !s->op.error && !s->op.validate_only; i++)
        cnk_kafka_changed(r, CNK_RESOURCE_CLUSTER, cnk_kafka_text_of(s->in.feature_updates.items[s->keys[i]].feature),
                          cnk_kafka_text_of(cnk_kafka_request_print(r, "level %d", s->op.levels[i].level)));
    return answer(r, s, cnk_kafka_error(s->op.error), -1);
}

static void set(cnk_set_levels *op) {
    cnk_kafka_request *r = op->arg;
    cnk_kafka_request_finish(r, answer_set(r));
}

static void cancel(cnk_kafka_request *r) {
    features_state *s = r->op;
    cnk_broker_set_levels_cancel(&s->op);
}

/* A feature that is named twice gets what is said last. */
static void add(features_state *s, cnk_level *levels, const cnk_kafka_feature *f, int32_t key,
                cnk_level_change change) {
    size_t at = 0;
    while (at < s->op.count && levels[at].feature != f->stored) at++;
    levels[at] = (cnk_level){f->stored, s->in.feature_updates.items[key].max_version_level, f->max, change};
    s->keys[at] = key;
    if (at == s->op.count) s->op.count++;
}

int cnk_kafka_handle_update_features(cnk_kafka_request *r) {
    features_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    cnk_level *levels = cnk_kafka_request_alloc(r, cnk_kafka_feature_count, sizeof *levels);
    if (!s || !levels) return CHRONIK_ENOMEM;
    s->keys = cnk_kafka_request_alloc(r, cnk_kafka_feature_count, sizeof *s->keys);
    int code = s->keys ? cnk_kafka_request_decode(r, &s->in) : CHRONIK_ENOMEM;
    if (code) return code;
    for (int32_t i = 0; i < s->in.feature_updates.count; i++) {
        const cnk_update_features_request_feature_update_key *key = &s->in.feature_updates.items[i];
        const cnk_kafka_feature *f = find(key->feature);
        const bool is_fixed = f && f->min == f->max;
        if (!f || (is_fixed && key->max_version_level != f->max)) {
            code = answer(r, s, CNK_KAFKA_INVALID_UPDATE_VERSION, i);
            return code ? code : CNK_DONE;
        }
        if (is_fixed) {
            s->fixed = key->feature;
            continue;
        }
        add(s, levels, f, i,
            r->version > 0         ? (cnk_level_change)key->upgrade_type
            : key->allow_downgrade ? CNK_LEVEL_DOWN
                                   : CNK_LEVEL_UP);
    }
    s->op.levels = levels;
    s->op.timeout_ms = s->in.timeout_ms;
    s->op.validate_only = s->in.validate_only;
    s->op.done = set;
    s->op.arg = r;
    r->op = s;
    r->cancel = cancel;
    code = s->op.count ? cnk_broker_set_levels(cnk_kafka_request_shard(r), &s->op) : CNK_DONE;
    if (code == CNK_PENDING) return CNK_PENDING;
    if (code < 0) s->op.error = code;
    code = answer_set(r);
    return code ? code : CNK_DONE;
}
