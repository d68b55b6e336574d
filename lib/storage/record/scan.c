/* See scan.h. A record that lies within one piece is decoded by walk.h. Any other is read field by field, without a copy:
 *
 *     LENGTH ─► TIMESTAMP ─► OFFSET ─► KEY ─► VALUE ─► HEADERS ─► (HEADER_KEY ─► HEADER_VALUE)* ─► LENGTH
 *
 * Each field is a varint. The bytes that follow it are skipped. Both ways accept the same records. */
#include "storage/record/scan.h"

#include "platform/base/assert.h"
#include "storage/record/rewrite.h"
#include "storage/record/walk.h"

enum { USUAL_RATIO = 4, ATTRIBUTES_BYTES = 1 };

typedef enum field { LENGTH, TIMESTAMP, OFFSET, KEY, VALUE, HEADERS, HEADER_KEY, HEADER_VALUE } field;

typedef struct scanner {
    const cnk_batch *batch;
    uint32_t record_bytes_max;
    int32_t records; /* that have begun */
    int64_t latest;
    cnk_batch_fault fault;

    /* the record that spans pieces */
    field next;
    uint64_t varint;
    unsigned shift;
    size_t skip_bytes;
    int64_t record_bytes_left; /* after those to skip */
    int64_t headers_left;
} scanner;

static int refuse(scanner *s, int32_t record, const char *text) {
    s->fault = (cnk_batch_fault){.record = record, .text = text};
    return CHRONIK_EINVALIDRECORD;
}

static int malformed(scanner *s) {
    return refuse(s, -1, "The batch holds a malformed record, or fewer than its count");
}

static int begin_record(scanner *s) {
    if (s->records == s->batch->count) return refuse(s, -1, "The batch holds more than its count of records");
    s->records++;
    return 0;
}

static void note_timestamp(scanner *s, int64_t delta) {
    const int64_t timestamp = (int64_t)((uint64_t)s->batch->base_timestamp + (uint64_t)delta);
    if (timestamp > s->latest) s->latest = timestamp;
}

static int check_offset(scanner *s, int64_t delta) {
    return delta == s->records - 1 ? 0
                                   : refuse(s, s->records - 1, "The record's offset does not follow the last one's");
}

/* ---- field by field ---------------------------------------------------------------------------------------------- */

/* The length -1 means null. */
static int skip(scanner *s, int64_t len, field next) {
    if (len < -1 || len > s->record_bytes_left) return malformed(s);
    s->skip_bytes = len > 0 ? (size_t)len : 0;
    s->record_bytes_left -= (int64_t)s->skip_bytes;
    s->next = next;
    return next == LENGTH && s->record_bytes_left != 0 ? malformed(s) : 0;
}

static int take_field(scanner *s, int64_t value) {
    int rc = 0;
    switch (s->next) {
    case LENGTH:
        if (value > s->record_bytes_max) return refuse(s, -1, "A record is larger than max.decompressed.message.bytes");
        s->record_bytes_left = value;
        rc = begin_record(s);
        return rc ? rc : skip(s, ATTRIBUTES_BYTES, TIMESTAMP);
    case TIMESTAMP: note_timestamp(s, value); return skip(s, 0, OFFSET);
    case OFFSET: rc = check_offset(s, value); return rc ? rc : skip(s, 0, KEY);
    case KEY: return skip(s, value, VALUE);
    case VALUE: return skip(s, value, HEADERS);
    case HEADERS:
        if (value < 0) return malformed(s);
        s->headers_left = value;
        return skip(s, 0, value > 0 ? HEADER_KEY : LENGTH);
    case HEADER_KEY: return value < 0 ? malformed(s) : skip(s, value, HEADER_VALUE);
    case HEADER_VALUE: break;
    }
    CNK_ASSERT(s->headers_left > 0);
    return skip(s, value, --s->headers_left > 0 ? HEADER_KEY : LENGTH);
}

static int take_byte(scanner *s, uint8_t byte) {
    const unsigned bits_left = (s->next == TIMESTAMP ? 64u : 32u) - s->shift;
    if (bits_left < 7 && byte >> bits_left) return malformed(s);
    if (s->next != LENGTH && --s->record_bytes_left < 0) return malformed(s);

    s->varint |= (uint64_t)(byte & 0x7Fu) << s->shift;
    s->shift += 7;
    if (byte >= 0x80) return 0;

    const int64_t value = cnk_walk_unzigzag(s->varint);
    s->varint = s->shift = 0;
    return take_field(s, value);
}

/* ---- the batch --------------------------------------------------------------------------------------------------- */

static bool is_between_records(const scanner *s) { return s->next == LENGTH && s->shift == 0 && s->skip_bytes == 0; }

static int take_piece(void *arg, const uint8_t *p, size_t len) {
    scanner *s = arg;
    const uint8_t *end = p + len;
    int rc = 0;
    while (rc == 0 && p < end) {
        cnk_raw_record raw;
        const uint8_t *after = is_between_records(s) ? cnk_walk_record(p, end, &raw) : NULL;
        if (after && (size_t)(after - p) <= s->record_bytes_max) {
            note_timestamp(s, raw.timestamp_delta);
            rc = begin_record(s);
            if (rc == 0) rc = check_offset(s, raw.offset_delta);
            p = after;
        } else if (s->skip_bytes > 0) {
            const size_t skipped = s->skip_bytes < (size_t)(end - p) ? s->skip_bytes : (size_t)(end - p);
            s->skip_bytes -= skipped;
            p += skipped;
        } else {
            rc = take_byte(s, *p++);
        }
    }
    return rc;
}

static int read_records(scanner *s, const cnk_batch_rules *rules, cnk_codec_contexts *contexts) {
    const unsigned codec = cnk_batch_codec(s->batch);
    const uint8_t *data = s->batch->data + CNK_BATCH_HEADER_BYTES;
    const size_t len = s->batch->len - CNK_BATCH_HEADER_BYTES;
    const int rc = cnk_codec_stream_portable(contexts, codec, data, len, rules->look_bytes_max, take_piece, s);

    if (rc == CHRONIK_ECORRUPTMESSAGE) return refuse(s, -1, "The batch's records cannot be decompressed");
    if (rc == 0 && (s->records < s->batch->count || !is_between_records(s))) return malformed(s);
    return rc;
}

static bool is_in_future(const cnk_batch_rules *rules, int64_t timestamp) {
    int64_t allowed;
    return !__builtin_add_overflow(rules->now_ms, rules->timestamp_after_max_ms, &allowed) && timestamp > allowed;
}

/* The framing of the other codecs has been checked. */
static int scan_trusted(cnk_batch *batch, const cnk_batch_rules *rules, cnk_codec_contexts *contexts,
                        cnk_batch_fault *ret_fault) {
    const bool is_gzip = cnk_batch_codec(batch) == CNK_CODEC_GZIP;
    const int rc = is_gzip ? cnk_batch_check_form(batch, contexts, rules->look_bytes_max) : 0;
    if (rc == CHRONIK_EBOMB) return CHRONIK_EAGAIN;
    return rc ? rc : cnk_batch_validate(batch->data, batch->len, rules, batch, ret_fault);
}

int cnk_batch_scan(cnk_batch *batch, const cnk_batch_rules *rules, const cnk_scan_options *options,
                   cnk_batch_fault *ret_fault) {
    cnk_batch_rules again = *rules;
    again.scan_later = false;
    if (options->trusts) return scan_trusted(batch, &again, options->contexts, ret_fault);
    if (batch->len > rules->look_bytes_max / USUAL_RATIO && rules->look_bytes_max < CNK_BATCH_OPENED_MAX)
        return CHRONIK_EAGAIN;

    scanner s = {
        .batch = batch, .record_bytes_max = options->record_bytes_max, .latest = batch->latest, .fault.record = -1};
    const int rc = read_records(&s, rules, options->contexts);
    if (rc == CHRONIK_EBOMB) return CHRONIK_EAGAIN;
    if (rc != 0) {
        *ret_fault = s.fault;
        return rules->crc_later && cnk_batch_check_crc(batch, ret_fault) ? CHRONIK_ECORRUPTMESSAGE : rc;
    }
    if (rules->append_time || cnk_batch_append_time(batch)) return 0;

    /* The header has hidden a record's time. Asking for ids opens the batch, so that the response names the records. */
    if (is_in_future(rules, s.latest)) {
        again.ids = &(cnk_batch_ids){0};
        return cnk_batch_validate(batch->data, batch->len, &again, batch, ret_fault);
    }
    batch->latest = s.latest;
    return 0;
}
