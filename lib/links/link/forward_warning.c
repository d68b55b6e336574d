/* The warnings about a partition that keeps forwarding. Owner: the partition's shard. */
#include "links/link/follow_mark.h"
#include "links/link/forward.h"
#include "links/link/frame.h"
#include "platform/base/put.h"

#define FOREIGN_IDS                                                                                                    \
    "records have schema ids of this cluster's registry, which may name other schemas at the target. "                 \
    "Use one registry for both sides; 'chronik-ctl link skip' ends this warning"

/* A registry elsewhere is taken for the target's. */
bool cnk_forward_seeks_schema_ids(const cnk_forward *f) {
    if (f->state.annex.schema_ids != CNK_FORWARD_IDS_NONE || f->link->has_registry_url) return false;

    const cnk_meta_topic *schemas =
        cnk_meta_topic_by_name(f->link->shard->image, FOLLOW_SCHEMAS, strlen(FOLLOW_SCHEMAS));
    return schemas &&
           !(schemas->settings.link == CNK_TOPIC_FOLLOWING && cnk_follow_mark_is_cluster(schemas, f->link->client));
}

void cnk_forward_note_schema_ids(cnk_forward *f) {
    f->state.annex.schema_ids = CNK_FORWARD_IDS_SENT;
    f->store_by_ns = 0;
    if (cnk_link_line_take(cnk_link_local_of(f->link)))
        cnk_link_log(f->link, true, "partition %d of topic %s: " FOREIGN_IDS, (int)f->worker->partition->number,
                     f->worker->topic);
}

static void add(cnk_writer *w, const char *text) {
    if (w->len) cnk_put(w, ". Also, ");
    cnk_put(w, text);
}

const char *cnk_forward_warnings(cnk_forward *f) {
    cnk_writer w;
    cnk_writer_fixed(&w, f->warning, sizeof f->warning - 1);
    if (f->age.warning[0]) add(&w, f->age.warning);
    if (f->state.annex.schema_ids == CNK_FORWARD_IDS_SENT) add(&w, FOREIGN_IDS);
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
