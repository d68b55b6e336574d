/* Kafka's records of consumer and share groups. A value is its version (i16, 0) and a flexible structure: texts and arrays
 * have compact lengths, and each structure ends with tags. Fields in brackets are missing in a share group.
 *
 *   role          keys    value
 *   EPOCH         3, 11   i32 epoch · i64 hash of the topics (key 3: as tag 0) · our tag 1000: i64 time
 *   TARGET_EPOCH  6, 12   i32 epoch · tag 0: i64 time
 *   MEMBER        5, 10   [text instance] · text rack · text client · text host · topic names · [text expression ·
 *                         i32 rebalance timeout · text assignor · tag 0, of a classic member: u8 1 · i32 session timeout ·
 *                         protocols, each: text name · bytes metadata]
 *   TARGET        7, 13   partitions
 *   CURRENT       8, 14   i32 epoch · i32 previous epoch · u8 state · partitions assigned · [partitions to give up]
 *   EXTRA         16      topic names that the expression matches · i64 the image's version · i64 time
 *
 *   partitions    topics, each: uuid · array of i32 · in key 8, tag 0: array of i32, the epoch in which each one came
 *
 * Any thread. */
#include "broker/coord/part_records.h"

size_t cnk_compact_count(cnk_reader *r, size_t item_bytes_min) {
    const uint32_t stored = cnk_read_uvarint32(r), count = stored ? stored - 1 : 0;
    if (count > cnk_reader_left(r) / item_bytes_min) cnk_reader_fail(r);
    return r->error ? 0 : count;
}

cnk_text cnk_compact_text(cnk_reader *r) {
    const uint32_t stored = cnk_read_uvarint32(r);
    const uint8_t *p = stored ? cnk_read_bytes(r, stored - 1) : NULL;
    return (cnk_text){(const char *)p, p ? stored - 1 : 0};
}

cnk_text cnk_compact_required(cnk_reader *r) {
    const cnk_text text = cnk_compact_text(r);
    if (text.p == NULL) cnk_reader_fail(r);
    return text;
}

cnk_names cnk_compact_names(cnk_reader *r, cnk_copier *memory) {
    const size_t count = cnk_compact_count(r, 1);
    cnk_names names = {cnk_copier_array(memory, count, sizeof *names.at), 0};
    while (names.at && names.count < count) names.at[names.count++] = cnk_compact_required(r);
    cnk_names_sort(&names);
    return names;
}

cnk_reader cnk_compact_tag(cnk_reader *r, uint32_t tag) {
    cnk_reader found = cnk_reader_of(NULL, 0);
    for (uint32_t left = cnk_read_uvarint32(r); left > 0 && r->error == 0; left--) {
        const uint32_t number = cnk_read_uvarint32(r), len = cnk_read_uvarint32(r);
        const uint8_t *p = cnk_read_bytes(r, len);
        if (p && number == tag) found = cnk_reader_of(p, len);
    }
    return found;
}

void cnk_compact_text_write(cnk_writer *w, cnk_text text) {
    cnk_write_uvarint(w, text.p ? text.len + 1 : 0);
    if (text.p) cnk_write_bytes(w, text.p, text.len);
}

void cnk_compact_required_write(cnk_writer *w, cnk_text text) {
    cnk_compact_text_write(w, text.p ? text : cnk_text_of(""));
}

void cnk_compact_names_write(cnk_writer *w, cnk_names names) {
    cnk_write_uvarint(w, names.count + 1);
    for (size_t i = 0; i < names.count; i++) cnk_compact_required_write(w, names.at[i]);
}

void cnk_compact_tag64_write(cnk_writer *w, uint32_t tag, uint64_t value) {
    cnk_write_uvarint(w, tag);
    cnk_write_uvarint(w, sizeof value);
    cnk_write_be64(w, value);
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

/* With `to` NULL it only counts. `epoch` is for partitions that have none. */
static size_t walk_partitions(cnk_reader *r, cnk_uuid (*read_key)(cnk_reader *r), int32_t epoch, cnk_assigned *to) {
    size_t total = 0;
    for (size_t topics = cnk_compact_count(r, 3); topics > 0; topics--) {
        const cnk_uuid topic = read_key(r);
        const size_t count = cnk_compact_count(r, 4);
        const uint8_t *numbers = cnk_read_bytes(r, count * 4);
        cnk_reader epochs = cnk_compact_tag(r, 0);
        const bool has_epochs = cnk_compact_count(&epochs, 4) == count;
        for (size_t i = 0; to && i < count; i++)
            to[total + i] = (cnk_assigned){topic, (int32_t)cnk_load_be32(numbers + i * 4),
                                           has_epochs ? (int32_t)cnk_read_be32(&epochs) : epoch};
        total += count;
    }
    return total;
}

cnk_assignment cnk_compact_assignment(cnk_reader *r, cnk_uuid (*read_key)(cnk_reader *r), int32_t epoch,
                                      cnk_copier *memory) {
    cnk_reader again = *r;
    cnk_assignment set = {cnk_copier_array(memory, walk_partitions(r, read_key, epoch, NULL), sizeof *set.at), 0};
    if (set.at) set.count = walk_partitions(&again, read_key, epoch, set.at);
    cnk_assignment_sort(&set);
    return set;
}

static uint64_t peek_tag64(cnk_reader tags, uint32_t tag) {
    cnk_reader value = cnk_compact_tag(&tags, tag);
    return cnk_read_be64(&value);
}

static void read_epoch(cnk_part_record *record, cnk_reader *r) {
    const bool of_group = record->role == CNK_PART_EPOCH;
    record->as.epoch.number = (int32_t)cnk_read_be32(r);
    if (of_group)
        record->as.epoch.topics_hash = record->type == CNK_GROUP_CONSUMER ? peek_tag64(*r, 0) : cnk_read_be64(r);
    record->as.epoch.written_ms = (int64_t)(peek_tag64(*r, of_group ? CNK_PART_TAG_WRITTEN : 0) & INT64_MAX);
}

static void read_classic(cnk_reader *r, cnk_copier *memory, cnk_member_info *info) {
    info->session_timeout_ms = (int32_t)cnk_read_be32(r);
    const size_t count = cnk_compact_count(r, 3);
    cnk_coord_protocol *protocols = cnk_copier_array(memory, count, sizeof *protocols);
    info->protocols = protocols;
    for (; protocols && info->protocol_count < count; info->protocol_count++) {
        protocols[info->protocol_count].name = cnk_compact_required(r);
        protocols[info->protocol_count].metadata = cnk_compact_required(r);
        (void)cnk_compact_tag(r, 0);
    }
}

static void read_info(cnk_part_record *record, cnk_reader *r) {
    cnk_member_info *info = &record->as.info;
    if (record->type == CNK_GROUP_CONSUMER) info->instance_id = cnk_compact_text(r);
    info->rack = cnk_compact_text(r);
    info->client_id = cnk_compact_required(r);
    info->client_host = cnk_compact_required(r);
    info->topics = cnk_compact_names(r, &record->memory);
    if (record->type != CNK_GROUP_CONSUMER) return;
    info->regex = cnk_compact_text(r);
    info->rebalance_timeout_ms = (int32_t)cnk_read_be32(r);
    info->assignor = cnk_compact_text(r);
    cnk_reader tags = *r, classic = cnk_compact_tag(&tags, 0);
    if (cnk_read_u8(&classic) != 1) return;
    read_classic(&classic, &record->memory, info);
    if (classic.error) cnk_reader_fail(r);
}

static void read_current(cnk_part_record *record, cnk_reader *r) {
    cnk_member_current *current = &record->as.current;
    current->epoch = (int32_t)cnk_read_be32(r);
    current->previous_epoch = (int32_t)cnk_read_be32(r);
    const uint8_t state = cnk_read_u8(r);
    if (state > CNK_MEMBER_UNRELEASED)
        cnk_reader_fail(r);
    else
        current->state = (cnk_member_state)state;
    current->assigned = cnk_compact_assignment(r, cnk_read_uuid, current->epoch, &record->memory);
    if (record->type == CNK_GROUP_CONSUMER)
        current->revoking = cnk_compact_assignment(r, cnk_read_uuid, current->epoch, &record->memory);
}

void cnk_part_record_read(cnk_part_record *record, cnk_reader *r) {
    switch (record->role) {
    case CNK_PART_MEMBER: read_info(record, r); break;
    case CNK_PART_TARGET: record->as.target = cnk_compact_assignment(r, cnk_read_uuid, 0, &record->memory); break;
    case CNK_PART_CURRENT: read_current(record, r); break;
    case CNK_PART_EXTRA:
        record->as.expression.topics = cnk_compact_names(r, &record->memory);
        (void)cnk_read_bytes(r, 2 * sizeof(int64_t));
        break;
    default: read_epoch(record, r);
    }
    (void)cnk_compact_tag(r, 0);
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

void cnk_compact_numbers_write(cnk_writer *w, const cnk_assigned *at, size_t count, bool with_epochs) {
    cnk_write_uvarint(w, count + 1);
    for (size_t i = 0; i < count; i++) cnk_write_be32(w, (uint32_t)at[i].partition);
    cnk_write_uvarint(w, with_epochs); /* tags */
    if (!with_epochs) return;
    cnk_write_uvarint(w, 0);
    cnk_write_uvarint(w, cnk_uvarint_size(count + 1) + count * 4);
    cnk_write_uvarint(w, count + 1);
    for (size_t i = 0; i < count; i++) cnk_write_be32(w, (uint32_t)at[i].epoch);
}

static void write_partitions(cnk_writer *w, cnk_assignment set, bool with_epochs) {
    cnk_write_uvarint(w, cnk_assignment_topic_count(set) + 1);
    for (size_t from = 0, end; from < set.count; from = end) {
        end = cnk_assignment_topic_end(set, from);
        cnk_write_uuid(w, &set.at[from].topic);
        cnk_compact_numbers_write(w, set.at + from, end - from, with_epochs);
    }
}

static void write_classic(cnk_writer *w, const cnk_member_info *info) {
    cnk_writer tag;
    cnk_writer_growing(&tag, CNK_COORD_BATCH_BYTES_MAX);
    cnk_write_u8(&tag, 1);
    cnk_write_be32(&tag, (uint32_t)info->session_timeout_ms);
    cnk_write_uvarint(&tag, info->protocol_count + 1);
    for (size_t i = 0; i < info->protocol_count; i++) {
        cnk_compact_required_write(&tag, info->protocols[i].name);
        cnk_compact_required_write(&tag, info->protocols[i].metadata);
        cnk_write_uvarint(&tag, 0);
    }
    cnk_write_uvarint(&tag, 0);
    cnk_write_uvarint(w, 0);
    cnk_write_uvarint(w, tag.len);
    cnk_write_bytes(w, tag.data, tag.len);
    if (w->error == 0) w->error = tag.error;
    cnk_writer_free(&tag);
}

void cnk_part_info_write(cnk_writer *w, cnk_group_type type, const cnk_member_info *info) {
    if (type == CNK_GROUP_CONSUMER) cnk_compact_text_write(w, info->instance_id);
    cnk_compact_text_write(w, info->rack);
    cnk_compact_required_write(w, info->client_id);
    cnk_compact_required_write(w, info->client_host);
    cnk_compact_names_write(w, info->topics);
    if (type == CNK_GROUP_CONSUMER) {
        cnk_compact_required_write(w, info->regex);
        cnk_write_be32(w, (uint32_t)info->rebalance_timeout_ms);
        cnk_compact_text_write(w, info->assignor);
    }
    cnk_write_uvarint(w, info->protocol_count > 0); /* tags */
    if (info->protocol_count > 0) write_classic(w, info);
}

void cnk_part_target_write(cnk_writer *w, cnk_assignment target) {
    write_partitions(w, target, false);
    cnk_write_uvarint(w, 0);
}

void cnk_part_current_write(cnk_writer *w, cnk_group_type type, const cnk_member_current *current) {
    cnk_write_be32(w, (uint32_t)current->epoch);
    cnk_write_be32(w, (uint32_t)current->previous_epoch);
    cnk_write_u8(w, (uint8_t)current->state);
    write_partitions(w, current->assigned, type == CNK_GROUP_CONSUMER);
    if (type == CNK_GROUP_CONSUMER) write_partitions(w, current->revoking, true);
    cnk_write_uvarint(w, 0);
}
