/* An option is listed with the values that ask for nothing. With any other value the caller refuses it by its name. */
#include "search/query/no_effect.h"

#include <string.h>

#include "search/query/names.h"

#define EMPTY "[]" /* stands for an object or a list without members */

static const struct {
    const char *name, *pattern;
} options[] = {
    /* These tune how Elasticsearch does its work. */
    {"batched_reduce_size", "*"},
    {"ccs_minimize_roundtrips", "*"},
    {"cluster_manager_timeout", "*"},
    {"error_trace", "*"},
    {"ignore_throttled", "*"},
    {"master_timeout", "*"},
    {"max_concurrent_searches", "*"},
    {"max_concurrent_shard_requests", "*"},
    {"pre_filter_shard_size", "*"},
    {"preference", "*"},
    {"realtime", "*"},
    {"refresh", "*"},
    {"request_cache", "*"},
    {"search_type", "*query_then_fetch"},
    /* These are at their defaults. */
    {"aliases", EMPTY},
    {"allow_partial_search_results", "true"},
    {"expand_wildcards", "*open*"},
    {"expand_wildcards", "*all*"},
    {"explain", "false"},
    {"ext", EMPTY},
    {"flat_settings", "false"},
    {"human", "false"},
    {"include_defaults", "false"},
    {"include_type_name", "false"},
    {"include_unmapped", "false"},
    {"indices_boost", EMPTY},
    {"level", "cluster"},
    {"local", "false"},
    {"op_type", "index"},
    {"profile", "false"},
    {"require_alias", "false"},
    {"runtime_mappings", EMPTY},
    {"script_fields", EMPTY},
    {"seq_no_primary_term", "false"},
    {"terminate_after", "0"},
    {"types", EMPTY},
    {"version", "false"},
    {"version_type", "internal"},
    {"wait_for_active_shards", "1"},
    /* elastic/shape.c applies these to the finished answer. */
    {"filter_path", "*"},
    {"pretty", "*"},
};

bool cnk_query_parameter_has_no_effect(const char *name, const char *value) {
    if (strcmp(name, "preference") == 0 && strncmp(value, "_shards", strlen("_shards")) == 0) return false;
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++)
        if (strcmp(name, options[i].name) == 0 &&
            cnk_query_name_matches(cnk_text_of(options[i].pattern), cnk_text_of(value)))
            return true;
    return false;
}

bool cnk_query_member_has_no_effect(const cnk_json_value *m) {
    const cnk_json_value *v = m->type == CNK_JSON_ARRAY && m->first ? m->first : m;
    if (cnk_text_is(m->name, "pretty") || cnk_text_is(m->name, "filter_path")) return false;
    return cnk_query_parameter_has_no_effect(m->name.p, v->text.p                   ? v->text.p
                                                        : v->type == CNK_JSON_TRUE  ? "true"
                                                        : v->type == CNK_JSON_FALSE ? "false"
                                                        : v == m && !v->first       ? EMPTY
                                                                                    : "");
}
