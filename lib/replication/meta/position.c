/* See position.h. No state; any thread. */
#include "replication/meta/position.h"

#include "replication/meta/promotion.h"

static bool is_copy_of(const cnk_meta_topic *topic, const cnk_uuid *id) {
    const char *mark = cnk_meta_topic_config(topic, CNK_LINK_MARK_SOURCE);
    cnk_uuid source;
    return mark && cnk_uuid_parse(mark, &source) == 0 && cnk_uuid_equal(&source, id);
}

cnk_position_verdict cnk_meta_position_judge(const cnk_meta_image *image, const cnk_position *p) {
    const cnk_meta_topic *own = cnk_meta_topic_any_by_id(image, &p->topic_id);
    const bool restorable = own && own->deleted;

    const cnk_meta_topic *topic = restorable ? NULL : own;
    if (p->topic.len > 0) topic = cnk_meta_topic_by_name(image, p->topic.p, p->topic.len);
    if (topic == NULL) return (cnk_position_verdict){CNK_POSITION_DELETED, NULL, -1, restorable};
    if (topic == own || cnk_uuid_is_zero(&p->topic_id))
        return (cnk_position_verdict){CNK_POSITION_CURRENT, topic, p->offset, false};

    /* The source may have gone on after the promotion, so the two share only the offsets below this end. */
    const int64_t end = is_copy_of(topic, &p->topic_id) ? cnk_meta_promotion_end(topic, p->partition) : -1;
    if (end < 0) return (cnk_position_verdict){CNK_POSITION_REPLACED, topic, -1, restorable};
    if (end < p->offset) return (cnk_position_verdict){CNK_POSITION_ROLLED_BACK, topic, end, false};
    return (cnk_position_verdict){CNK_POSITION_CURRENT, topic, p->offset, false};
}

bool cnk_meta_position_is_purged(const cnk_meta_image *image, const cnk_uuid *topic_id) {
    const cnk_position_verdict v = cnk_meta_position_judge(image, &(cnk_position){.topic_id = *topic_id});
    return v.state == CNK_POSITION_DELETED && !v.restorable;
}
