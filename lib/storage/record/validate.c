/* What produce demands of a partition's record data (K5). No state; any thread.
 *
 * The order of the checks, and which error each gives, are those of Apache Kafka 4.3, so that data with two faults gets
 * the same answer: the framing (its ProduceRequest), then base offset, size and CRC (its log), then the batch's fields,
 * then the records (its LogValidator). Where this differs:
 *  - a batch that says "append time" is refused always; Kafka accepts and rewrites it where the topic has create time;
 *  - records' offset deltas are 0, 1, 2, …; Kafka stores others unseen, or renumbers them where it recompresses;
 *  - compressed batches are opened here only if the rules need it; scan.c checks the others;
 *  - a producer id needs an epoch, and a transactional batch a producer id;
 *  - an unknown codec is EUNSUPPORTEDCODEC, records that do not decompress are EINVALIDRECORD; Kafka calls both
 *    an unknown server error;
 *  - a wrong maxTimestamp is not rewritten, but told to the caller. */
#include <string.h>

#include "platform/base/bytes.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"
#include "storage/record/walk.h"

#define HEAD_TO_MAGIC 17u
#define LENGTH_FROM 12u
#define OLD_RECORD_MIN 14u /* the least batchLength of any format, old ones included */
#define ZSTD_SINCE_VERSION 7
#define ID_BYTES 5 /* the byte 0, and a schema's id */

static int fault(cnk_batch_fault *ret_fault, int error, int32_t record, const char *text) {
    if (ret_fault) *ret_fault = (cnk_batch_fault){.record = record, .text = text};
    return error;
}

static int bad_batch(cnk_batch_fault *ret_fault, const char *text) {
    return fault(ret_fault, CHRONIK_EINVALIDRECORD, -1, text);
}

/* ---- framing ---------------------------------------------------------------------------------------------------- */

/* What stands at p: the size of a whole batch of any format, 0 where there is none (or a part of one), or
 * ECORRUPTMESSAGE. */
static int64_t batch_size(const uint8_t *p, size_t len) {
    if (len < LENGTH_FROM) return 0;
    int32_t length = (int32_t)cnk_load_be32(p + 8);
    if (length < (int32_t)OLD_RECORD_MIN) return CHRONIK_ECORRUPTMESSAGE;
    if (len < HEAD_TO_MAGIC) return 0;
    if (p[HEAD_TO_MAGIC - 1] > 2) return CHRONIK_ECORRUPTMESSAGE;
    return (uint32_t)length <= len - LENGTH_FROM ? (int64_t)length + LENGTH_FROM : 0;
}

static int check_framing(const uint8_t *p, size_t len, const cnk_batch_rules *rules, cnk_batch *ret_batch,
                         cnk_batch_fault *ret_fault) {
    int64_t size = batch_size(p, len);
    if (size < 0) return fault(ret_fault, (int)size, -1, "The length or the magic of the batch is invalid");
    if (size == 0) return bad_batch(ret_fault, "There must be a whole record batch for each partition");
    if (p[HEAD_TO_MAGIC - 1] != 2) return bad_batch(ret_fault, "Only record batches of magic version 2 are allowed");
    if (size < CNK_BATCH_HEADER_BYTES)
        return fault(ret_fault, CHRONIK_ECORRUPTMESSAGE, -1, "The batch is shorter than its header");
    if (rules->produce_version < ZSTD_SINCE_VERSION && (p[22] & 7u) == CNK_CODEC_ZSTD)
        return fault(ret_fault, CHRONIK_EUNSUPPORTEDCODEC, -1, "zstd needs version 7 or later of the produce request");
    int64_t more = batch_size(p + size, len - (size_t)size);
    if (more < 0) return fault(ret_fault, (int)more, -1, "What follows the batch has an invalid length or magic");
    if (more > 0) return bad_batch(ret_fault, "There must be exactly one record batch for each partition");
    return cnk_batch_parse(p, (size_t)size, ret_batch);
}

/* ---- the header ------------------------------------------------------------------------------------------------- */

static int check_whole(const cnk_batch *b, const cnk_batch_rules *rules, cnk_batch_fault *ret_fault) {
    if (b->base_offset != 0) return bad_batch(ret_fault, "The base offset of the batch must be 0");
    if (b->len > rules->bytes_max)
        return fault(ret_fault, CHRONIK_EMESSAGETOOLARGE, -1, "The batch is larger than max.message.bytes");
    return rules->crc_later ? 0 : cnk_batch_check_crc(b, ret_fault);
}

int cnk_batch_check_crc(const cnk_batch *b, cnk_batch_fault *ret_fault) {
    if (cnk_batch_crc_valid(b)) return 0;
    return fault(ret_fault, CHRONIK_ECORRUPTMESSAGE, -1, "The batch does not match its CRC");
}

static int check_fields(const cnk_batch *b, cnk_batch_fault *ret_fault) {
    if (cnk_batch_codec(b) >= CNK_CODEC_COUNT)
        return fault(ret_fault, CHRONIK_EUNSUPPORTEDCODEC, -1, "The batch has an unknown compression type");
    if (b->last_offset_delta < 0) return bad_batch(ret_fault, "The batch has an invalid offset range");
    if (b->count <= 0) return bad_batch(ret_fault, "The batch has an invalid count of records");
    if ((int64_t)b->last_offset_delta + 1 != b->count)
        return bad_batch(ret_fault, "The batch's offset range and its count of records differ");
    if (cnk_batch_control(b)) return bad_batch(ret_fault, "Clients are not allowed to write control records");
    if (b->producer_id >= 0 && b->base_sequence < 0)
        return bad_batch(ret_fault, "The batch has a producer id and an invalid sequence number");
    if (b->producer_id >= 0 && b->producer_epoch < 0)
        return bad_batch(ret_fault, "The batch has a producer id and an invalid producer epoch");
    if (b->producer_id < 0 && cnk_batch_transactional(b))
        return bad_batch(ret_fault, "The batch is transactional and has no producer id");
    return 0;
}

/* ---- the records ------------------------------------------------------------------------------------------------ */

typedef struct timestamp_range {
    int64_t low, high;
} timestamp_range;

static timestamp_range allowed(const cnk_batch_rules *rules) {
    timestamp_range range = {INT64_MIN, INT64_MAX};
    if (rules->append_time) return range;
    if (__builtin_sub_overflow(rules->now_ms, rules->timestamp_before_max_ms, &range.low)) range.low = INT64_MIN;
    if (__builtin_add_overflow(rules->now_ms, rules->timestamp_after_max_ms, &range.high)) range.high = INT64_MAX;
    return range;
}

static bool is_timely(const timestamp_range *range, int64_t timestamp) {
    return timestamp == -1 || (timestamp >= range->low && timestamp <= range->high);
}

static const char keyless_text[] = "Compacted topics accept no record without key",
                  untimely_text[] = "The record's timestamp is out of range",
                  stamped_text[] = "Producers must not set the timestamp type to LogAppendTime";

/* The producer has set the bit for LogAppendTime: then maxTimestamp is every record's. As in Kafka that is refused where
 * the topic stamps batches itself, or where there is no timestamp; else the bit is taken away (cnk_batch_correct_times). */
static int check_bit(const cnk_batch *b, const cnk_batch_rules *rules, cnk_batch_fault *ret_fault) {
    if (!cnk_batch_append_time(b)) return 0;
    const timestamp_range range = allowed(rules);
    if (rules->append_time || b->max_timestamp == -1)
        return fault(ret_fault, CHRONIK_EINVALIDTIMESTAMP, 0, stamped_text);
    if (!is_timely(&range, b->max_timestamp)) return fault(ret_fault, CHRONIK_EINVALIDTIMESTAMP, 0, untimely_text);
    return 0;
}

/* Adds the id at `p`, and returns it. */
static __attribute__((noinline, cold)) int64_t add_id(cnk_batch_ids *ids, unsigned part, const uint8_t *p,
                                                      int32_t len) {
    const int64_t id = len >= ID_BYTES && p[0] == 0 ? (int64_t)cnk_load_be32(p + 1) : -1;
    size_t i = 0;
    while (i < ids->count[part] && ids->ids[part][i] != id) i++;
    if (id < 0 || i == CNK_BATCH_IDS_MAX)
        ids->incomplete = true;
    else if (i == ids->count[part])
        ids->ids[part][ids->count[part]++] = (uint32_t)id;
    return id;
}

static inline bool has_other_id(const uint8_t *p, int32_t len, int64_t id) {
    return __builtin_expect(len >= ID_BYTES, 1) ? p[0] != 0 || cnk_load_be32(p + 1) != id : p != NULL;
}

/* Looks for the underscores of __key_schema_id and __value_schema_id. */
static __attribute__((noinline)) bool may_name_schema(const uint8_t *p, const uint8_t *end) {
    for (; (p = memchr(p, '_', (size_t)(end - p))) != NULL; p++)
        if (end - p > 2 && p[1] == '_' && (p[2] == 'k' || p[2] == 'v')) return true;
    return false;
}

/* Walks all records. A malformed one outweighs a bad timestamp, and that the missing key of another one; of each kind the
 * first counts. -1 is "no timestamp" and always allowed. */
static int walk_with(cnk_batch *b, const uint8_t *p, const uint8_t *end, const cnk_batch_rules *rules, bool for_ids,
                     cnk_batch_fault *ret_fault) {
    cnk_batch_ids *ids = rules->ids;
    int64_t key_id = -1, value_id = -1; /* the last ones */
    const timestamp_range range = allowed(rules);
    const bool compacted = rules->compacted;
    int32_t keyless = -1, untimely = -1, misplaced = -1, count = b->count;
    int64_t newest = -1;
    bool late = false; /* a record that has nothing else wrong with it */
    for (int32_t i = 0; i < count; i++) {
        cnk_raw_record raw;
        p = cnk_walk_record(p, end, &raw);
        if (p == NULL) return bad_batch(ret_fault, "The batch holds a malformed record, or fewer than its count");
        int64_t timestamp = (int64_t)((uint64_t)b->base_timestamp + (uint64_t)raw.timestamp_delta);
        if (timestamp > newest) newest = timestamp;
        if (for_ids && ids->wanted[0] && has_other_id(raw.key, raw.key_len, key_id))
            key_id = add_id(ids, 0, raw.key, raw.key_len);
        if (for_ids && ids->wanted[1] && has_other_id(raw.value, raw.value_len, value_id))
            value_id = add_id(ids, 1, raw.value, raw.value_len);
        if (for_ids && raw.header_count > 0 && may_name_schema(raw.headers, raw.end)) ids->incomplete = true;
        if (raw.offset_delta != i && misplaced < 0) misplaced = i;
        const bool missing = compacted && raw.key == NULL;
        if (missing && keyless < 0) keyless = i;
        if (!is_timely(&range, timestamp) && !cnk_batch_append_time(b)) {
            if (untimely < 0) untimely = i;
            late |= !missing;
        }
    }
    if (p != end) return bad_batch(ret_fault, "The batch holds more than its count of records");
    if (misplaced >= 0)
        return fault(ret_fault, CHRONIK_EINVALIDRECORD, misplaced,
                     "The record's offset does not follow the last one's");
    if (late) return fault(ret_fault, CHRONIK_EINVALIDTIMESTAMP, untimely, untimely_text);
    if (keyless >= 0) return fault(ret_fault, CHRONIK_EINVALIDRECORD, keyless, keyless_text);
    if (!cnk_batch_append_time(b)) b->max_timestamp = b->latest = newest;
    return 0;
}

static __attribute__((noinline, flatten)) int walk_for_ids(cnk_batch *b, const uint8_t *p, const uint8_t *end,
                                                           const cnk_batch_rules *rules, cnk_batch_fault *ret_fault) {
    return walk_with(b, p, end, rules, true, ret_fault);
}

/* The loop has a copy for ids, so that other topics pay nothing for them. */
static __attribute__((noinline, flatten)) int walk(cnk_batch *b, const uint8_t *p, const uint8_t *end,
                                                   const cnk_batch_rules *rules, cnk_batch_fault *ret_fault) {
    return rules->ids ? walk_for_ids(b, p, end, rules, ret_fault) : walk_with(b, p, end, rules, false, ret_fault);
}

/* The header bounds the records' timestamps from above only, and is believed where a producer can have meant it. */
static bool needs_opening(const cnk_batch *b, const cnk_batch_rules *rules) {
    if (rules->compacted || rules->ids) return true;
    if (rules->append_time || cnk_batch_append_time(b)) return false;
    timestamp_range range = allowed(rules);
    bool plausible = b->max_timestamp >= b->base_timestamp && b->max_timestamp >= -1 && b->max_timestamp <= range.high;
    return !plausible || rules->timestamp_before_max_ms != INT64_MAX;
}

static int not_portable(cnk_batch_fault *ret_fault) {
    return fault(ret_fault, CHRONIK_EUNSUPPORTEDFORMAT, -1, "Some consumers cannot read this form of the codec");
}

static int not_decompressed(int error, cnk_batch_fault *ret_fault) {
    if (error == CHRONIK_EUNSUPPORTEDFORMAT) return not_portable(ret_fault);
    if (error == CHRONIK_ECORRUPTMESSAGE) return bad_batch(ret_fault, "The batch's records cannot be decompressed");
    if (error == CHRONIK_EBOMB)
        return fault(ret_fault, CHRONIK_EBOMB, -1, "The batch's records decompress to more than the limit");
    return fault(ret_fault, error, -1, chronik_strerror(error));
}

static int walk_compressed(cnk_batch *b, const cnk_batch_rules *rules, cnk_batch_fault *ret_fault) {
    cnk_writer opened;
    cnk_writer_growing(&opened, 0);
    int error = cnk_codec_decompress_portable(cnk_batch_codec(b), b->data + CNK_BATCH_HEADER_BYTES,
                                              b->len - CNK_BATCH_HEADER_BYTES, rules->decompressed_bytes_max, &opened);

    const uint8_t *p = opened.data ? opened.data : b->data;
    error = error ? not_decompressed(error, ret_fault) : walk(b, p, p + opened.len, rules, ret_fault);
    cnk_writer_free(&opened);
    return error;
}

/* An old maxTimestamp may be that of old records, or wrong. Records that cannot be read keep it. */
static int look_for_latest(cnk_batch *b, const cnk_batch_rules *rules, cnk_batch_fault *ret_fault) {
    int64_t offset, latest;
    if (rules->scan_later) return CHRONIK_EAGAIN;
    if (rules->behind_max_ms == 0 || rules->append_time || cnk_batch_append_time(b) ||
        b->max_timestamp >= rules->now_ms - rules->behind_max_ms)
        return 0;
    int error = b->len > rules->look_bytes_max / 2 /* most batches pack to less than half */
                    ? CHRONIK_EBOMB
                    : cnk_batch_find_max_timestamp(b, rules->look_bytes_max, &offset, &latest);
    if (error == CHRONIK_EBOMB) return CHRONIK_EAGAIN;
    if (error == CHRONIK_ENOMEM) return fault(ret_fault, error, -1, chronik_strerror(error));
    if (error || latest <= b->max_timestamp) return 0;
    const timestamp_range range = allowed(rules);
    if (!is_timely(&range, latest)) return walk_compressed(b, rules, ret_fault); /* which names the records */
    b->latest = latest;
    return 0;
}

static int check_content(cnk_batch *b, const cnk_batch_rules *rules, cnk_batch_fault *ret_fault) {
    int error = check_fields(b, ret_fault);
    if (error) return error;
    const bool plain = cnk_batch_codec(b) == CNK_CODEC_NONE, open = !plain && needs_opening(b, rules);
    if (plain)
        error = walk(b, b->data + CNK_BATCH_HEADER_BYTES, b->data + b->len, rules, ret_fault);
    else if (cnk_codec_needs_rewrite(cnk_batch_codec(b), b->data + CNK_BATCH_HEADER_BYTES,
                                     b->len - CNK_BATCH_HEADER_BYTES))
        error = not_portable(ret_fault);
    else if (open)
        error = walk_compressed(b, rules, ret_fault);
    if (error == 0) error = check_bit(b, rules, ret_fault);
    return error || plain || open ? error : look_for_latest(b, rules, ret_fault);
}

/* What Kafka says of the one record; NULL: nothing is wrong with it. */
static const char *judge(const cnk_batch *b, const cnk_record *record, const cnk_batch_rules *rules,
                         const timestamp_range *range) {
    if (rules->compacted && record->key == NULL) return keyless_text;
    if (cnk_batch_append_time(b) && (rules->append_time || b->max_timestamp == -1)) return stamped_text;
    return is_timely(range, record->timestamp) ? NULL : untimely_text;
}

/* A record is at fault: goes through all of them again, for the others that are. Clients may send again what is not
 * named. */
static int list_faults(const cnk_batch *b, const cnk_batch_rules *rules, cnk_batch_fault *fault) {
    const timestamp_range range = allowed(rules);
    cnk_records records;
    cnk_record record;
    int error = cnk_records_open(b, rules->decompressed_bytes_max, &records);
    if (error) return error == CHRONIK_ENOMEM ? error : 0; /* judged by its header alone: the first one is named */
    cnk_writer list;
    uint32_t count = 0;
    cnk_writer_growing(&list, 0);
    for (int32_t i = 0; count < rules->faults_max && cnk_records_next(&records, &record) == 1; i++) {
        const char *text = judge(b, &record, rules, &range);
        if (text == NULL && i == fault->record) text = fault->text;
        const cnk_record_fault one = {i, text};
        if (text) cnk_write_bytes(&list, &one, sizeof one);
        count += text != NULL;
    }
    cnk_records_close(&records);
    error = list.error;
    if (error) {
        cnk_writer_free(&list);
    } else {
        fault->records = (cnk_record_fault *)(void *)list.data; /* allocated: aligned for anything */
        fault->record_count = count;
    }
    return error;
}

int cnk_batch_validate(const void *data, size_t len, const cnk_batch_rules *rules, cnk_batch *ret_batch,
                       cnk_batch_fault *ret_fault) {
    cnk_batch b;
    int error = check_framing(data, len, rules, &b, ret_fault);
    if (error == 0) error = check_whole(&b, rules, ret_fault);
    if (error) return error;
    error = check_content(&b, rules, ret_fault);
    if (error && error != CHRONIK_EAGAIN) {
        if (rules->crc_later && cnk_batch_check_crc(&b, ret_fault)) return CHRONIK_ECORRUPTMESSAGE;
        const bool list = rules->faults_max && ret_fault && ret_fault->record >= 0;
        return list && list_faults(&b, rules, ret_fault) ? CHRONIK_ENOMEM : error;
    }
    *ret_batch = b;
    return error;
}
