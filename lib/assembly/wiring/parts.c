/* Warns of topics that use a part which this build lacks, and joins the metrics of its parts. Shard 0's thread. */
#include <string.h>

#include "links/link/commands.h"
#include "node/runtime/state.h"
#include "assembly/wiring/node.h"
#include "platform/base/parts.h"
#include "schemas/decode/guard.h"
#include "schemas/registry/image.h"
#include "schemas/registry/registry.h"

static bool is_searchable(const cnk_meta_topic *t) { return t->settings.searchable && !t->internal; }
static bool is_view(const cnk_meta_topic *t) { return t->settings.view; }
static bool validates(const cnk_meta_topic *t) { return t->settings.validates; }
static bool is_linked(const cnk_meta_topic *t) {
    return t->settings.link == CNK_TOPIC_FOLLOWING || t->settings.link == CNK_TOPIC_FORWARDED;
}
static bool has_schemas(const cnk_meta_topic *t) { return strcmp(t->name, CNK_REGISTRY_TOPIC) == 0; }

static const struct {
    cnk_part part;
    bool (*is_used_by)(const cnk_meta_topic *topic);
    const char *use, *consequence;
} uses[] = {
    {CNK_PART_SEARCH, is_searchable, "is searchable",
     "This node indexes nothing. Its index stays as it is, also with the words of deleted records, until a full build "
     "runs"},
    {CNK_PART_SQL, is_view, "is a view",
     "A view stands still while this node leads it. A full build must go on before the source's records expire"},
    {CNK_PART_REGISTRY, validates, "validates its records",
     "The partitions that this node leads refuse all records. Let a full build lead them, or turn the validation off"},
    {CNK_PART_LINKS, is_linked, "has a link",
     "The partitions that this node leads are neither copied nor forwarded, and keep their backlog"},
    {CNK_PART_REGISTRY, has_schemas, "holds schemas", "This node keeps them, but does not serve them"}};

static const cnk_meta_topic *first_user(cnk_shard *shard, bool (*is_used_by)(const cnk_meta_topic *)) {
    static const cnk_context all_rights = {0};
    const cnk_view view = cnk_shard_view_of(shard, &all_rights);
    size_t it = 0;
    for (const cnk_meta_topic *topic; (topic = cnk_shard_view_next(&view, &it));)
        if (is_used_by(topic)) return topic;
    return NULL;
}

void cnk_node_warn_of_parts(chronik_node *node) {
    if (!cnk_parts_left_out || atomic_load(&node->rt.state) != CNK_RUNTIME_READY) return;
    cnk_shard *shard = node->rt.shards[0].broker;
    const unsigned warned = node->missing_uses;
    node->missing_uses = 0;
    for (size_t i = 0; i < sizeof uses / sizeof *uses; i++) {
        const cnk_meta_topic *topic = cnk_part_is_left_out(uses[i].part) ? first_user(shard, uses[i].is_used_by) : NULL;
        if (topic) node->missing_uses |= 1u << i;
        if (topic && !(warned & 1u << i))
            cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, "the topic %s %s, but %s. %s", topic->name, uses[i].use,
                            cnk_part_refusal(uses[i].part), uses[i].consequence);
    }
}

void cnk_node_parts_metrics_put(cnk_runtime *rt, cnk_writer *to) {
    const chronik_node *node = cnk_runtime_node(rt);
    cnk_query_metrics_put(&node->searches, to);
    cnk_executor_metrics_put(&node->executor, to);
    cnk_views_metrics_put(&node->views, to);
    cnk_links_metrics_put(cnk_runtime_was_ready(rt) ? rt->links : NULL, to);
    cnk_registry_metrics_put(rt->registry, to);
    cnk_decode_metrics_put(rt->decode, to);
    cnk_guard_metrics_put(rt->guard, to);
}
