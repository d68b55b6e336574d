/* The metadata as a request may see it. Protocol handlers find and list topics only through these functions, which ask for the request's rights
 * (rights.c). */
#include "broker/shard/op_shard.h"
#include "broker/shard/rights.h"
#include "broker/shard/view.h"

cnk_view cnk_shard_view_of(const cnk_shard *shard, const cnk_context *context) {
    return (cnk_view){cnk_shard_image(shard), context, CNK_RIGHT_DESCRIBE};
}

static const cnk_meta_topic *seen(const cnk_view *view, const cnk_meta_topic *topic) {
    const bool refused = topic && view->right && cnk_shard_may(view->context, view->right, topic) == CHRONIK_ETOPICAUTH;
    return refused ? NULL : topic;
}

const cnk_meta_topic *cnk_shard_view_topic(const cnk_view *view, cnk_text name, const cnk_uuid *id) {
    if (name.p) return seen(view, cnk_meta_topic_by_name(view->image, name.p, name.len));
    return id ? seen(view, cnk_meta_topic_by_id(view->image, id)) : NULL;
}

int cnk_shard_view_missing(const cnk_view *view, cnk_text name, const cnk_uuid *id) {
    const cnk_meta_topic *hidden = name.p ? NULL : cnk_meta_topic_by_id(view->image, id);
    if (!name.p && !hidden) return CHRONIK_EUNKNOWNTOPICID;
    if (hidden) name = (cnk_text){hidden->name, hidden->name_len};
    if (!view->right || cnk_shard_may_use(view->context, view->right, CNK_RESOURCE_TOPIC, name))
        return hidden ? CHRONIK_EUNKNOWNTOPICID : CHRONIK_EUNKNOWNTOPIC;
    cnk_shard_audit_refusal(view->context, view->right, CNK_RESOURCE_TOPIC, name);
    return CHRONIK_ETOPICAUTH;
}

size_t cnk_shard_view_count(const cnk_view *view) { return view->image->topic_count; }

const cnk_meta_topic *cnk_shard_view_next(const cnk_view *view, size_t *it) {
    while (*it < view->image->topic_count) {
        const cnk_meta_topic *topic = view->image->by_name[(*it)++];
        if (topic->online && seen(view, topic)) return topic;
    }
    return NULL;
}
