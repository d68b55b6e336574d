/* A transaction names its partitions, but a name may pass to another topic while it is open.
 *
 *  - A claim is granted only to a topic that this coordinator's image shows. So while each name has kept its topic, no deleted
 *    topic has records of the transaction, and none can hold up its markers.
 *  - A topic that leaves its name raises the image's epoch_floor, and gives that to the name's deleted topics as their
 *    name_floor (admin/deletion.c). So a visible topic whose name_floor the transaction has not seen was restored in the place
 *    of one that may have a part of its records. No clock takes part.
 *  - The name's topics keep that floor as their restore_floor, so a later deletion does not hide the restore.
 *
 * Owner: the instance's shard. */
#include "broker/coord/txn_topics.h"

#include "replication/meta/deleted.h"

static const cnk_meta_topic *topic_of(const cnk_txn *t, const cnk_txn_partition *p) {
    return cnk_meta_topic_by_name(cnk_coord_image(t->txns->instance), p->topic.p, p->topic.len);
}

/* For the claims of an earlier coordinator, only a current image is sure to have them. */
bool cnk_txn_topics_known(const cnk_txn *t) {
    const cnk_meta_image *image = cnk_coord_image(t->txns->instance);
    for (size_t i = 0; t->inherited && i < t->v.partition_count; i++) {
        const cnk_meta_topic *topic = topic_of(t, &t->v.partitions[i]);
        if (image->features[CNK_FEATURE_UNDO] > 0 || (topic && topic->settings.undo_ms > 0))
            return cnk_coord_image_current(t->txns->instance);
    }
    return true;
}

bool cnk_txn_topics_admit(const cnk_txn *t, const cnk_txn_request *call) {
    if (call->stream == 0) return true;

    const cnk_meta_topic *topic = topic_of(t, call->partitions);
    const int32_t number = call->partitions->partition;
    return topic && number >= 0 && number < topic->partition_count && topic->partitions[number].stream == call->stream;
}

/* Changes with each deletion and restore under these names. 0: a name has no topic. */
static uint64_t hash_of(const cnk_txn *t, const cnk_txn_value *v) {
    uint64_t hash = 1;
    for (size_t i = 0; i < v->partition_count; i++) {
        if (i > 0 && cnk_text_equal(v->partitions[i].topic, v->partitions[i - 1].topic)) continue;
        const cnk_meta_topic *topic = topic_of(t, &v->partitions[i]);
        if (topic == NULL) return 0;
        hash = cnk_hash_u64(cnk_hash_u64(hash + topic->partitions[0].stream) + (uint64_t)topic->restored_ms);
    }
    return hash;
}

static bool has_same_topics(const cnk_txn *t) { return t->topics_hash != 0 && t->topics_hash == hash_of(t, &t->v); }

static bool has_unseen_floor(const cnk_txn *t, const cnk_meta_topic *topic) {
    return topic && (topic->name_floor >= t->v.floor_unseen || topic->restore_floor >= t->v.floor_unseen);
}

/* Returns whether a topic has left one of the transaction's names, so that a restore of another could replace it. Unlike the
 * hash, the floors outlast a load. */
static bool has_unseen_floors(const cnk_txn *t) {
    const cnk_meta_image *image = cnk_coord_image(t->txns->instance);

    for (size_t i = 0; i < t->v.partition_count; i++) {
        const cnk_meta_topic *topic = topic_of(t, &t->v.partitions[i]);
        if (has_unseen_floor(t, topic)) return true;

        for (size_t it = 0; (topic = cnk_meta_deleted_next(image, t->v.partitions[i].topic, &it));)
            if (has_unseen_floor(t, topic)) return true;
    }
    return false;
}

void cnk_txn_topics_note(cnk_txn *t, cnk_txn_value *next) {
    const bool begins = t->v.state != CNK_TXN_ONGOING;
    const uint32_t unseen = cnk_coord_image(t->txns->instance)->epoch_floor + 1;
    t->topics_hash = begins || has_same_topics(t) ? hash_of(t, next) : 0;

    /* A name that has changed its topic may still be restored, so the floor stays then. */
    if (begins || t->topics_hash != 0 || !has_unseen_floors(t)) next->floor_unseen = unseen;
}

const char *cnk_txn_topics_replaced(const cnk_txn *t) {
    const cnk_meta_image *image = cnk_coord_image(t->txns->instance);
    if (has_same_topics(t)) return NULL;

    for (size_t i = 0; t->v.floor_unseen > 0 && i < t->v.partition_count; i++) {
        const cnk_meta_topic *topic = topic_of(t, &t->v.partitions[i]);
        if (topic && topic->name_floor >= t->v.floor_unseen) return topic->name;

        for (size_t it = 0; (topic = cnk_meta_deleted_next(image, t->v.partitions[i].topic, &it));)
            if (topic->restore_floor >= t->v.floor_unseen) return topic->name;
    }
    return NULL;
}

void cnk_txn_topics_narrow(cnk_txn *t) {
    cnk_txn_partition *partitions = t->memory;
    const bool only_live = has_same_topics(t);
    for (size_t i = 0; i < t->v.partition_count; i++) partitions[i].only_live = only_live;
}
