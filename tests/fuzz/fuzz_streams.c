/* The input is read as the value of each record of a streams group. A topology is also checked and resolved, and a
 * member's record must survive being written and read again. */
#include "broker/coord/streams_records.h"
#include "platform/base/assert.h"
#include "replication/meta/meta.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static cnk_meta_topic t = {.name = "t", .name_len = 1, .online = true, .partition_count = 3};
static cnk_meta_topic u = {.name = "u", .name_len = 1, .online = true, .partition_count = CNK_TOPIC_PARTITIONS_MAX};
static cnk_meta_topic *topics[] = {&t, &u};
static const cnk_meta_image image = {.topic_count = 2, .by_name = topics};

static void check_topology(cnk_topology *topology) {
    const bool valid = cnk_topology_validate(topology);
    cnk_topology_resolve(topology, &image);
    const bool sized =
        valid && (topology->status == CNK_STREAMS_READY || topology->status == CNK_STREAMS_MISSING_INTERNAL);
    for (size_t i = 0; i < topology->count; i++) {
        const cnk_subtopology *s = &topology->at[i];
        CNK_ASSERT(cnk_topology_find(topology, &s->key) == s && (!sized || s->tasks > 0));
    }
    for (size_t i = 0; sized && i < topology->names.count; i++) CNK_ASSERT(topology->sizes[i].partitions > 0);
}

static void check_member(cnk_part_record *record) {
    const cnk_streams_process *first = record->more;
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_streams_info_write(&w, &record->as.info, first);
    cnk_reader r = cnk_reader_of(w.data, w.len);
    cnk_streams_record_read(record, &r);
    const cnk_streams_process *second = record->more;
    CNK_ASSERT(r.error == 0 && cnk_text_equal(first->id, second->id) && cnk_text_equal(first->host, second->host));
    CNK_ASSERT(first->port == second->port && first->tags.count == second->tags.count);
    cnk_writer_free(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    for (cnk_part_role role = CNK_PART_EPOCH; role < CNK_PART_ROLES; role++) {
        cnk_part_record record = {.memory.arena = &record.arena, .type = CNK_GROUP_STREAMS, .role = role};
        cnk_reader r = cnk_reader_of(data, size);
        cnk_arena_init(&record.arena, 1, 0);
        cnk_streams_record_read(&record, &r);
        if (r.error == 0 && role == CNK_PART_EXTRA) check_topology(record.more);
        if (r.error == 0 && role == CNK_PART_MEMBER) check_member(&record);
        cnk_arena_free(&record.arena);
    }
    return 0;
}
