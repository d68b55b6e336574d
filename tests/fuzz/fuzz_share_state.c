/* The stored state of share groups. The input is read as a group's topics. Its first byte also splits the rest into a
 * snapshot and an update, which are merged. Everything that can be read is written and read again. */
#include "broker/coord/share_state_records.h"
#include "broker/coord/share_topics.h"
#include "platform/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void topics(cnk_reader r) {
    cnk_arena arena;
    cnk_copier memory = {&arena, 0};
    cnk_writer w;
    cnk_arena_init(&arena, 256, 0);
    cnk_writer_growing(&w, 0);
    const cnk_share_topics first = cnk_share_topics_read(&r, &memory);
    if (r.error == 0) {
        cnk_share_topics_write(&w, first);
        r = cnk_reader_of(w.data, w.len);
        const cnk_share_topics again = cnk_share_topics_read(&r, &memory);
        CNK_ASSERT(r.error == 0 && cnk_share_topics_stamp(again) == cnk_share_topics_stamp(first));
        CNK_ASSERT(again.maker == first.maker && again.purged_count == first.purged_count);
        for (size_t i = 0; i < again.count; i++)
            CNK_ASSERT(cnk_share_topic_done(&again.at[i]) ==
                       cnk_share_topic_done(cnk_share_topics_find(first, &again.at[i].id)));
    }
    cnk_writer_free(&w);
    cnk_arena_free(&arena);
}

static void merge(cnk_share_value snapshot, const cnk_share_value *update) {
    cnk_share_range *ranges = cnk_calloc(snapshot.range_count + 2 * update->range_count + 1, sizeof *ranges);
    cnk_share_value again;
    cnk_writer w;
    snapshot.range_count = cnk_share_ranges_merge(&snapshot, update, ranges);
    snapshot.ranges = ranges;
    cnk_writer_growing(&w, 0);
    cnk_share_value_write(&w, CNK_SHARE_SNAPSHOT, &snapshot);
    CNK_ASSERT(cnk_share_value_read(w.data, w.len, CNK_SHARE_SNAPSHOT, &again) == 0);
    CNK_ASSERT(again.range_count == snapshot.range_count && again.stamp == snapshot.stamp &&
               again.number == snapshot.number);
    CNK_ASSERT(again.range_count == 0 || again.ranges[0].first >= update->start);
    cnk_share_value_free(&again);
    cnk_writer_free(&w);
    cnk_free(ranges);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_share_value snapshot = {0}, update = {0};
    cnk_share_record_type type;
    cnk_text name;
    if (size == 0) return 0;
    topics(cnk_reader_of(data, size));
    if (cnk_share_key_read(data, size, &type, &name) == 0) (void)cnk_share_name_topic(name);
    const size_t split = data[0] % size;
    (void)cnk_share_value_read(data + 1, split, CNK_SHARE_SNAPSHOT, &snapshot);
    (void)cnk_share_value_read(data + 1 + split, size - 1 - split, CNK_SHARE_UPDATE, &update);
    merge(snapshot, &update);
    cnk_share_value_free(&snapshot);
    cnk_share_value_free(&update);
    return 0;
}
