/* Kafka's ConsumerProtocolSubscription and ConsumerProtocolAssignment. Arrays and bytes have an i32 length, texts an i16.
 *
 *   subscription   i16 version · topic names · bytes user data · partitions owned (from 1) · i32 generation (2) · text rack (3)
 *   assignment     i16 version · partitions · bytes user data
 *   partitions     topics, each: text name · array of i32
 *
 * Later versions only append fields. Any thread. */
#include "broker/coord/classic_protocol.h"

#include "broker/coord/records.h"

#define VERSION_MAX 3
#define ITEMS_MAX CNK_META_PARTITIONS_MAX /* of topics, or of partitions */

/* A null array has no items. */
static size_t read_count(cnk_reader *r, size_t item_bytes_min) {
    const int32_t count = (int32_t)cnk_read_be32(r);
    if (count > 0 && (size_t)count > cnk_reader_left(r) / item_bytes_min) cnk_reader_fail(r);
    return r->error || count < 0 ? 0 : (size_t)count;
}

static cnk_assignment read_partitions(cnk_classic_codec *codec, cnk_reader *r) {
    const size_t room = cnk_reader_left(r) / 4 < ITEMS_MAX ? cnk_reader_left(r) / 4 : ITEMS_MAX;
    cnk_assignment set = {cnk_copier_array(&codec->memory, room, sizeof *set.at), 0};
    for (size_t topics = read_count(r, 6); set.at && topics > 0; topics--) {
        const cnk_text name = cnk_coord_text_read(r);
        const cnk_meta_topic *topic = name.p ? cnk_meta_topic_by_name(codec->image, name.p, name.len) : NULL;
        codec->left_out |= topic == NULL;
        for (size_t left = read_count(r, 4); left > 0; left--) {
            const int32_t partition = (int32_t)cnk_read_be32(r);
            if (set.count == room)
                cnk_reader_fail(r);
            else if (topic)
                set.at[set.count++] = (cnk_assigned){topic->id, partition, 0};
        }
    }
    cnk_assignment_sort(&set);
    return set;
}

cnk_classic_subscription cnk_classic_subscription_read(cnk_classic_codec *codec, cnk_text bytes) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    const int16_t version = (int16_t)cnk_read_be16(&r);
    size_t count = read_count(&r, 2);
    if (count > ITEMS_MAX) cnk_reader_fail(&r);
    if (r.error) count = 0;
    cnk_classic_subscription s = {.topics.at = cnk_copier_array(&codec->memory, count, sizeof(cnk_text))};
    while (s.topics.at && s.topics.count < count) s.topics.at[s.topics.count++] = cnk_coord_text_read(&r);
    cnk_names_sort(&s.topics);
    (void)cnk_read_bytes(&r, read_count(&r, 1));
    if (version >= 1) s.owned = read_partitions(codec, &r);
    if (version >= 2) (void)cnk_read_be32(&r);
    if (version >= 3) s.rack = cnk_coord_text_read(&r);
    codec->unreadable |= r.error || version < 0;
    return s;
}

cnk_assignment cnk_classic_assignment_read(cnk_classic_codec *codec, cnk_text bytes) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    if (bytes.len == 0) return (cnk_assignment){NULL, 0};
    const int16_t version = (int16_t)cnk_read_be16(&r);
    const cnk_assignment set = read_partitions(codec, &r);
    codec->unreadable |= read_count(&r, 1) > 0 || r.error || version < 0;
    return set;
}

/* Appends null user data, and moves the bytes into the arena. */
static cnk_text finish(cnk_classic_codec *codec, cnk_writer *w) {
    cnk_write_be32(w, UINT32_MAX);
    if (w->error) codec->memory.error = w->error;
    const cnk_text bytes = cnk_copier_text(&codec->memory, (cnk_text){(const char *)w->data, w->len});
    cnk_writer_free(w);
    return bytes;
}

cnk_text cnk_classic_subscription_write(cnk_classic_codec *codec, cnk_names topics) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_write_be16(&w, 0);
    cnk_write_be32(&w, (uint32_t)topics.count);
    for (size_t i = 0; i < topics.count; i++) cnk_coord_text_write(&w, topics.at[i]);
    return finish(codec, &w);
}

cnk_text cnk_classic_assignment_write(cnk_classic_codec *codec, cnk_assignment set, cnk_text subscription) {
    const uint16_t version = subscription.len >= 2 ? cnk_load_be16(subscription.p) : 0;
    uint32_t topics = 0;
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_write_be16(&w, version < VERSION_MAX ? version : VERSION_MAX);
    cnk_write_be32(&w, 0);
    for (size_t from = 0, end; from < set.count; from = end) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(codec->image, &set.at[from].topic);
        end = cnk_assignment_topic_end(set, from);
        codec->left_out |= topic == NULL;
        if (topic == NULL) continue;
        topics++;
        cnk_coord_text_write(&w, (cnk_text){topic->name, topic->name_len});
        cnk_write_be32(&w, (uint32_t)(end - from));
        for (size_t i = from; i < end; i++) cnk_write_be32(&w, (uint32_t)set.at[i].partition);
    }
    if (w.error == 0) cnk_store_be32(w.data + 2, topics);
    return finish(codec, &w);
}
