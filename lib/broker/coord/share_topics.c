/* Kafka's ShareGroupStatePartitionMetadataValue (record 15), a flexible message, big-endian:
 *
 *   initializing  topics: 16 id · name · i32 partitions · tag 1000: for each of them i64 stamp, i64 start
 *   initialized   topics: 16 id · name · i32 partitions
 *   deleting      topics: 16 id · name · tag 1000: for each of the topic's partitions i64 stamp (0: done)
 *   tag 1000      u64 the tenant that has made the group; only while a limit counts it, or if it is restricted
 *   tag 1001      names of purged topics, each with an i16 length, the oldest first
 *
 * The tags are ours. The first two lists together have a topic's partitions from 0 on, without a gap. */
#include "broker/coord/share_topics.h"

#include "broker/coord/part_records.h"
#include "broker/coord/records.h"
#include "replication/meta/meta.h"

typedef enum list { INITIALIZING, INITIALIZED, DELETING, LISTS } list;
enum { TAG_ORDERS = 1000, TAG_MAKER = 1000, TAG_PURGED = 1001, TOPIC_BYTES_MIN = 18 };

static size_t position(cnk_share_topics topics, const cnk_uuid *id) {
    size_t low = 0, high = topics.count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (memcmp(&topics.at[middle].id, id, sizeof *id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

cnk_share_topic *cnk_share_topics_find(cnk_share_topics topics, const cnk_uuid *id) {
    const size_t at = position(topics, id);
    return at < topics.count && cnk_uuid_equal(&topics.at[at].id, id) ? &topics.at[at] : NULL;
}

bool cnk_share_topics_know(cnk_share_topics topics, cnk_text name) {
    for (size_t t = 0; t < topics.count; t++)
        if (!topics.at[t].deleting && cnk_text_equal(topics.at[t].name, name)) return true;

    for (size_t i = 0; i < topics.purged_count; i++)
        if (cnk_text_equal(topics.purged[i], name)) return true;
    return false;
}

void cnk_share_topics_forget(cnk_share_topics *topics, cnk_text name) {
    size_t kept = 0;
    for (size_t i = 0; i < topics->purged_count; i++)
        if (!cnk_text_equal(topics->purged[i], name)) topics->purged[kept++] = topics->purged[i];
    topics->purged_count = kept;
}

cnk_share_topic *cnk_share_topics_add(cnk_share_topics *topics, const cnk_uuid *id, cnk_text name) {
    const size_t at = position(*topics, id);
    cnk_share_topic *topic = &topics->at[at];
    if (at < topics->count && cnk_uuid_equal(&topic->id, id)) return topic;
    memmove(topic + 1, topic, (topics->count++ - at) * sizeof *topic);
    *topic = (cnk_share_topic){.id = *id, .name = name};
    return topic;
}

void cnk_share_topic_grow(cnk_share_topic *topic, int32_t partitions, cnk_share_order order, cnk_copier *memory) {
    if (partitions <= topic->partitions) return;
    cnk_share_order *orders = cnk_copier_array(memory, (size_t)partitions, sizeof *orders);
    if (orders == NULL) return;
    for (int32_t p = 0; p < partitions; p++) orders[p] = p < topic->partitions ? topic->orders[p] : order;
    topic->orders = orders;
    topic->partitions = partitions;
}

int32_t cnk_share_topic_done(const cnk_share_topic *topic) {
    int32_t done = 0;
    while (done < topic->partitions && topic->orders[done].stamp == 0) done++;
    return done;
}

int64_t cnk_share_topics_stamp(cnk_share_topics topics) {
    int64_t stamp = 0;
    for (size_t t = 0; t < topics.count; t++)
        for (int32_t p = 0; p < topics.at[t].partitions; p++)
            if (topics.at[t].orders[p].stamp > stamp) stamp = topics.at[t].orders[p].stamp;
    return stamp;
}

/* ---- as bytes --------------------------------------------------------------------------------------------------- */

static bool is_in(const cnk_share_topic *topic, int32_t partition, list l) {
    return topic->deleting == (l == DELETING) && (topic->orders[partition].stamp == 0) == (l == INITIALIZED);
}

static size_t count_in(const cnk_share_topic *topic, list l) {
    size_t count = 0;
    for (int32_t p = 0; p < topic->partitions; p++) count += is_in(topic, p, l);
    return count;
}

static void write_topic(cnk_writer *w, const cnk_share_topic *topic, list l) {
    cnk_write_uuid(w, &topic->id);
    cnk_compact_text_write(w, topic->name);
    if (l != DELETING) {
        cnk_write_uvarint(w, count_in(topic, l) + 1);
        for (int32_t p = 0; p < topic->partitions; p++)
            if (is_in(topic, p, l)) cnk_write_be32(w, (uint32_t)p);
    }
    cnk_write_uvarint(w, l != INITIALIZED);
    if (l == INITIALIZED) return;
    cnk_write_uvarint(w, TAG_ORDERS);
    cnk_write_uvarint(w, l == DELETING ? 8 * (size_t)topic->partitions : 16 * count_in(topic, l));
    for (int32_t p = 0; p < topic->partitions; p++) {
        if (l == INITIALIZING && !is_in(topic, p, l)) continue;
        cnk_write_be64(w, (uint64_t)topic->orders[p].stamp);
        if (l == INITIALIZING) cnk_write_be64(w, (uint64_t)topic->orders[p].start);
    }
}

static void write_purged(cnk_writer *w, cnk_share_topics topics) {
    const size_t first = topics.purged_count > CNK_SHARE_PURGED_MAX ? topics.purged_count - CNK_SHARE_PURGED_MAX : 0;
    size_t bytes = 0;
    for (size_t i = first; i < topics.purged_count; i++) bytes += sizeof(int16_t) + topics.purged[i].len;

    cnk_write_uvarint(w, TAG_PURGED);
    cnk_write_uvarint(w, bytes);
    for (size_t i = first; i < topics.purged_count; i++) cnk_coord_text_write(w, topics.purged[i]);
}

void cnk_share_topics_write(cnk_writer *w, cnk_share_topics topics) {
    for (list l = 0; l < LISTS; l++) {
        size_t count = 0;
        for (size_t t = 0; t < topics.count; t++) count += count_in(&topics.at[t], l) > 0;
        cnk_write_uvarint(w, count + 1);
        for (size_t t = 0; t < topics.count; t++)
            if (count_in(&topics.at[t], l) > 0) write_topic(w, &topics.at[t], l);
    }

    cnk_write_uvarint(w, (uint64_t)(topics.maker != 0) + (topics.purged_count > 0));
    if (topics.maker != 0) {
        cnk_write_uvarint(w, TAG_MAKER);
        cnk_write_uvarint(w, sizeof topics.maker);
        cnk_write_be64(w, topics.maker);
    }
    if (topics.purged_count > 0) write_purged(w, topics);
}

/* *budget bounds the orders that the record may still allocate. */
static void read_topic(cnk_reader *r, list l, cnk_share_topics *topics, size_t *budget, cnk_copier *memory) {
    const cnk_uuid id = cnk_read_uuid(r);
    const cnk_text name = cnk_compact_text(r);
    const size_t listed = l == DELETING ? 0 : cnk_compact_count(r, 4);
    const uint8_t *numbers = cnk_read_bytes(r, 4 * listed);
    cnk_reader ours = cnk_compact_tag(r, TAG_ORDERS);
    if (r->error) return;
    const size_t count = l == DELETING ? cnk_reader_left(&ours) / 8 : listed;
    const uint64_t end = listed > 0 ? cnk_load_be32(numbers + 4 * (listed - 1)) + UINT64_C(1) : count;
    if (name.p == NULL || end == 0 || end > CNK_TOPIC_PARTITIONS_MAX || end > *budget) {
        cnk_reader_fail(r);
        return;
    }
    *budget -= end;
    cnk_share_topic *topic = cnk_share_topics_add(topics, &id, name);
    topic->deleting = l == DELETING;
    cnk_share_topic_grow(topic, (int32_t)end, (cnk_share_order){0, 0}, memory);
    for (size_t i = 0; l != INITIALIZED && i < count && memory->error == 0; i++) {
        const size_t partition = l == DELETING ? i : cnk_load_be32(numbers + 4 * i);
        cnk_share_order order = {.stamp = (int64_t)cnk_read_be64(&ours)};
        if (l == INITIALIZING) order.start = (int64_t)cnk_read_be64(&ours);
        if (ours.error || partition >= end || order.stamp < 0 || order.start < -1)
            cnk_reader_fail(r);
        else
            topic->orders[partition] = order;
    }
}

static void read_purged(cnk_reader tags, cnk_share_topics *topics, cnk_copier *memory) {
    cnk_reader names = cnk_compact_tag(&tags, TAG_PURGED);
    size_t count = 0;
    for (cnk_reader ahead = names; count < CNK_SHARE_PURGED_MAX && cnk_coord_text_read(&ahead).p;) count++;

    topics->purged = cnk_copier_array(memory, count, sizeof *topics->purged);
    while (topics->purged && topics->purged_count < count)
        topics->purged[topics->purged_count++] = cnk_coord_text_read(&names);
}

cnk_share_topics cnk_share_topics_read(cnk_reader *r, cnk_copier *memory) {
    size_t budget = cnk_reader_left(r);
    cnk_share_topics topics = {.at = cnk_copier_array(memory, budget / TOPIC_BYTES_MIN + 1, sizeof *topics.at)};
    for (list l = 0; l < LISTS && memory->error == 0; l++)
        for (size_t n = cnk_compact_count(r, TOPIC_BYTES_MIN); n > 0 && r->error == 0; n--)
            read_topic(r, l, &topics, &budget, memory);

    read_purged(*r, &topics, memory);
    cnk_reader maker = cnk_compact_tag(r, TAG_MAKER);
    topics.maker = cnk_read_be64(&maker);
    return topics;
}
