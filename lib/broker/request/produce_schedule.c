/* See produce_schedule.h. */
#include "broker/request/produce_schedule.h"

#include <stdlib.h>

#include "broker/shard/shard.h"
#include "platform/base/due.h"
#include "platform/codec/codec.h"
#include "replication/meta/retention_group.h"
#include "replication/meta/schedule_topic.h"
#include "storage/record/record.h"

enum {
    NUMBER_BYTES_MAX = 19,
    RECORD_FRAME_BYTES_MAX = 20,    /* a record's lengths, attributes and deltas, if it is alone in its batch */
    HEADER_FRAME_BYTES_MAX = 3,     /* the two lengths of a header that the scheduler adds */
    CODEC_FRAME_BYTES_MAX = 64,     /* a codec adds this to data that does not shrink, */
    CODEC_EXPANSION_SHARE_MAX = 128 /* and this share of it */
};

cnk_schedule_rules cnk_produce_schedule_rules(const cnk_shard *shard, const cnk_meta_topic *topic) {
    const cnk_meta_topic *target = cnk_meta_schedule_target(shard->image, topic);
    cnk_schedule_rules rules = {.now_ms = cnk_shard_wall_ms(shard), .record_bytes_max = INT64_MAX};
    if (!target) return rules; /* the scheduler refuses the batch */

    const size_t headers = sizeof CNK_SCHEDULE_HEADER_DUE + sizeof CNK_SCHEDULE_HEADER_ORIGIN + topic->name_len +
                           (size_t)2 * (HEADER_FRAME_BYTES_MAX + NUMBER_BYTES_MAX);
    int64_t batch_bytes_max = target->settings.max_message_bytes;
    if (target->settings.codec != CNK_TOPIC_CODEC_PRODUCER && target->settings.codec != CNK_CODEC_NONE)
        batch_bytes_max -= CODEC_FRAME_BYTES_MAX + batch_bytes_max / CODEC_EXPANSION_SHARE_MAX;

    rules.record_bytes_max = batch_bytes_max - CNK_BATCH_HEADER_BYTES - RECORD_FRAME_BYTES_MAX - (int64_t)headers;
    rules.needs_key = target->settings.compact;
    rules.takes_copy_key = cnk_meta_topic_is_ordered_queue(shard->image, target);
    return rules;
}

/* Such a time is probably in seconds, or is a delay. */
static bool is_too_old(int64_t time_ms, int64_t now_ms) {
    return time_ms < now_ms && cnk_due_check(time_ms, now_ms, NULL) != 0;
}

/* A copy that is scheduled again has the time at which it was due, or 0. */
static bool is_time_of_copy(const cnk_record_header *h, int64_t latest_ms) {
    char text[NUMBER_BYTES_MAX + 1] = {0};
    if (h->value_len < 1 || h->value_len > NUMBER_BYTES_MAX) return false;

    memcpy(text, h->value, (size_t)h->value_len);
    const int64_t time_ms = strtoll(text, NULL, 10);
    return strspn(text, "0123456789") == (size_t)h->value_len && time_ms <= latest_ms &&
           (time_ms == 0 || !is_too_old(time_ms, latest_ms));
}

/* The scheduler would drop a header with its prefix, and send the record at once. */
static bool has_time_in_header(const cnk_record *record, const cnk_schedule_rules *rules) {
    const size_t prefix = strlen(CNK_SCHEDULE_HEADER_PREFIX);
    cnk_reader headers = cnk_record_headers(record);

    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;) {
        const cnk_text name = {(const char *)h.key, (size_t)h.key_len};
        if (name.len < prefix || memcmp(name.p, CNK_SCHEDULE_HEADER_PREFIX, prefix) != 0) continue;
        if (cnk_text_is(name, CNK_SCHEDULE_HEADER_ORIGIN) || cnk_text_is(name, CNK_SCHEDULE_HEADER_NUMBER)) continue;
        if (cnk_text_is(name, CNK_DUE_DELAY_HEADER)) continue;
        if (rules->takes_copy_key && cnk_text_is(name, CNK_SCHEDULE_HEADER_KEY)) continue;

        const int64_t latest_ms = record->timestamp > rules->now_ms ? record->timestamp : rules->now_ms;
        if (!cnk_text_is(name, CNK_SCHEDULE_HEADER_DUE) || !is_time_of_copy(&h, latest_ms)) return true;
    }
    return false;
}

/* The last header with the copy's key overrides the record's own key (Y23). */
static bool copy_has_key(const cnk_record *record) {
    cnk_reader headers = cnk_record_headers(record);
    bool has_key = record->key != NULL;

    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;)
        if (cnk_text_is((cnk_text){(const char *)h.key, (size_t)h.key_len}, CNK_SCHEDULE_HEADER_KEY))
            has_key = h.value != NULL;
    return has_key;
}

static int check_job(const cnk_record *r, const cnk_schedule_rules *rules, const char **ret_why) {
    const int64_t bytes = (int64_t)(r->key ? r->key_len : 0) + (r->value ? r->value_len : 0) + r->headers_len;

    if (r->timestamp != -1 && is_too_old(r->timestamp, rules->now_ms)) {
        *ret_why = CNK_SCHEDULE_TIME_WHY;
        return CHRONIK_EINVALIDTIMESTAMP;
    }
    if (r->header_count > 0 && has_time_in_header(r, rules)) {
        *ret_why = "A header " CNK_SCHEDULE_HEADER_PREFIX "* schedules nothing. Give the due time as the record's "
                   "timestamp, and leave the header out";
        return CHRONIK_EINVALIDRECORD;
    }
    if (r->key && r->key_len == 0) {
        *ret_why = CNK_SCHEDULE_EMPTY_KEY_WHY;
        return CHRONIK_EINVALIDRECORD;
    }
    if (rules->needs_key && !copy_has_key(r)) {
        *ret_why = "The target of this scheduling topic is compacted, and accepts no record without key";
        return CHRONIK_EINVALIDRECORD;
    }
    if (bytes > rules->record_bytes_max) {
        *ret_why = "A scheduled record's copy would exceed the target's max.message.bytes. The copy is not compressed, "
                   "and is about 200 bytes larger than the record. Raise that option of the target";
        return CHRONIK_EMESSAGETOOLARGE;
    }
    return 0;
}

int cnk_produce_schedule_check(const cnk_batch *batch, const cnk_schedule_rules *rules, uint64_t opened_bytes_max,
                               cnk_batch_fault *ret_fault) {
    cnk_records records;
    const char *why = NULL;
    int rc = cnk_records_open(batch, opened_bytes_max, &records);
    if (rc != 0) return rc == CHRONIK_ECORRUPTMESSAGE ? CHRONIK_EINVALIDRECORD : rc;

    int32_t at = -1;
    for (cnk_record r; rc == 0 && cnk_records_next(&records, &r) == 1; at++)
        if (r.value || !r.key) rc = check_job(&r, rules, &why); /* a cancel has no copy */
    cnk_records_close(&records);

    if (rc != 0) *ret_fault = (cnk_batch_fault){.record = rc == CHRONIK_EMESSAGETOOLARGE ? -1 : at, .text = why};
    return rc;
}
