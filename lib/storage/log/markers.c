/* Markers from their rows, and from a log's state; see markers.h. log.c describes a row's aux. */
#include "storage/log/markers.h"

#include "platform/base/mem.h"
#include "storage/log/internal.h"

static void outcomes_free(cnk_log_outcomes *outcomes) {
    cnk_free(outcomes->aborted);
    cnk_free(outcomes->producers);
    cnk_free(outcomes);
}

static int note_outcomes(cnk_map *by_stream, uint64_t stream, const cnk_log *log) {
    cnk_log_outcomes *o = cnk_calloc(1, sizeof *o);
    if (!o) return CHRONIK_ENOMEM;

    o->end_offset = log->high_watermark;
    int rc = cnk_log_spans(log, INT64_MAX, &o->aborted, &o->aborted_count);
    if (rc == 0) rc = cnk_log_producers_list(log, &o->producers, &o->producer_count);
    if (rc == 0) rc = cnk_map_put(by_stream, stream, o);

    if (rc) outcomes_free(o);
    return rc;
}

int cnk_log_outcomes_note(cnk_map *by_stream, uint64_t stream, const void *state, size_t len, uint64_t applied_index) {
    cnk_log_shard shard = {0};
    cnk_reader in = cnk_reader_of(state, len);
    uint16_t flags;
    cnk_log *log = cnk_log_new_empty(&shard);
    if (!log) return CHRONIK_ENOMEM;

    int rc = cnk_log_state_head_read(log, &in, applied_index, &flags);
    if (rc == 0 && (log->aborted_count > 0 || !cnk_list_empty(&log->open))) rc = note_outcomes(by_stream, stream, log);

    cnk_log_free(log);
    return rc;
}

void cnk_log_outcomes_free(cnk_map *by_stream) {
    cnk_log_outcomes *outcomes;
    for (size_t it = 0; (outcomes = cnk_map_next(by_stream, &it)) != NULL;) outcomes_free(outcomes);
    cnk_map_free(by_stream);
    *by_stream = (cnk_map){0};
}

int64_t cnk_log_row_transaction(const cnk_wal_entry *entry) {
    const int64_t id = (int64_t)cnk_load_le64(entry->aux);
    const bool is_transactional = cnk_load_le16(entry->aux + 10) & CNK_BATCH_TRANSACTIONAL;
    return entry->kind == CNK_ENTRY_DATA && is_transactional && id >= 0 ? id : NO_PRODUCER;
}

bool cnk_log_row_marker(const cnk_wal_entry *entry, cnk_marker *ret_marker) {
    const int64_t id = cnk_log_row_transaction(entry);
    const uint32_t stamp = cnk_load_le32(entry->aux + 12);
    if (id < 0 || entry->count != 1 || !(cnk_load_le16(entry->aux + 10) & CNK_BATCH_CONTROL)) return false;

    *ret_marker = (cnk_marker){.producer_id = id,
                               .producer_epoch = (int16_t)cnk_load_le16(entry->aux + 8),
                               .coordinator_epoch = (int32_t)(stamp & ~LOG_MARKER_ABORT),
                               .commit = !(stamp & LOG_MARKER_ABORT)};
    return true;
}

cnk_wal_entry cnk_log_abort_row(const cnk_log_span *span) {
    cnk_wal_entry entry = {
        .kind = CNK_ENTRY_DATA, .count = 1, .base_offset = span->last, .max_timestamp = NO_TIMESTAMP};
    cnk_store_le64(entry.aux, (uint64_t)span->producer_id);
    cnk_store_le16(entry.aux + 10, CNK_BATCH_TRANSACTIONAL | CNK_BATCH_CONTROL);
    cnk_log_marker_stamp(&(cnk_marker){.commit = false}, &entry);
    return entry;
}

bool cnk_log_marker_rebuild(cnk_wal_entry *entry, uint8_t ret_payload[CNK_MARKER_BYTES]) {
    cnk_marker marker;
    if (!cnk_log_row_marker(entry, &marker)) return false;

    cnk_marker_write(&marker, entry->max_timestamp, ret_payload);
    cnk_batch_place(ret_payload, entry->base_offset, (int32_t)entry->term);
    entry->len = CNK_MARKER_BYTES;
    return true;
}
