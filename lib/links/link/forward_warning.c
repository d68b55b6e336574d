/* The warnings about a partition that keeps forwarding, and the rule for schema ids. Owner: the partition's shard. */
#include "links/link/compare.h"
#include "links/link/follow_mark.h"
#include "links/link/forward.h"
#include "platform/base/put.h"

/* A registry elsewhere is taken for the target's. */
bool cnk_forward_refuses_schema_ids(const cnk_forward *f) {
    if (f->state.annex.schema_ids == CNK_FORWARD_IDS_ACCEPTED || f->link->has_registry_url) return false;
    if (cnk_compare_is_accepted(f->link, "schemas", "ids")) return false;

    const cnk_meta_topic *schemas =
        cnk_meta_topic_by_name(cnk_shard_image(f->link->shard), FOLLOW_SCHEMAS, strlen(FOLLOW_SCHEMAS));
    return schemas &&
           !(schemas->settings.link == CNK_TOPIC_FOLLOWING && cnk_follow_mark_is_cluster(schemas, f->link->client));
}

static void add(cnk_writer *w, const char *text) {
    if (w->len) cnk_put(w, ". Also, ");
    cnk_put(w, text);
}

const char *cnk_forward_warnings(cnk_forward *f) {
    cnk_writer w;
    cnk_writer_fixed(&w, f->warning, sizeof f->warning - 1);
    if (f->lacks_ids)
        add(&w, "the target has no topic ids, so a topic that is created again and refilled goes unnoticed");
    if (f->tail_unchecked) {
        add(&w, "the link could not check whether the target lost records during an interruption: ");
        cnk_put(&w, f->tail_unchecked);
    }
    if (f->lacks_ends) add(&w, "the target lists no offsets, so a loss there shows only with the next record");

    f->warning[w.len] = 0;
    return f->warning;
}
