/* See cursor.h. The checksum keeps a cursor that was cut or mistyped from naming other offsets. */
#include "http/gateway/cursor.h"

#include "broker/core/broker.h"
#include "platform/base/assert.h"
#include "platform/base/base64.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "search/match/date.h"

enum { VERSION = 1, CRC_BYTES = 4, COUNT_MAX = CNK_GATEWAY_CURSOR_PARTITIONS_MAX };
enum { BYTES_MAX = CNK_GATEWAY_CURSOR_TEXT_MAX * 3 / 4 };
enum { MS_DIGITS_MIN = 12 }; /* a shorter number is more likely an offset, or seconds */

/* ---- a cursor's text ------------------------------------------------------------------------------------------------ */

size_t cnk_gateway_cursor_format(const cnk_gateway_cursor *c, char ret_text[CNK_GATEWAY_CURSOR_TEXT_MAX]) {
    uint8_t bytes[BYTES_MAX];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_u8(&w, VERSION);
    cnk_write_uuid(&w, &c->topic_id);
    cnk_write_u8(&w, c->whole);
    cnk_write_uvarint(&w, c->count);
    cnk_write_uvarint(&w, c->turn);
    for (uint32_t i = 0; i < c->count; i++) {
        if (!c->whole) cnk_write_uvarint(&w, (uint64_t)(c->partitions[i] - (i > 0 ? c->partitions[i - 1] + 1 : 0)));
        cnk_write_uvarint(&w, (uint64_t)c->offsets[i]);
    }
    cnk_write_le32(&w, cnk_crc32c(0, bytes, w.len));
    CNK_ASSERT(c->has_offsets && !w.error);
    const size_t len = 1 + cnk_base64_encode(CNK_BASE64_URL, bytes, w.len, ret_text + 1);
    ret_text[0] = 'c';
    ret_text[len] = 0;
    return len;
}

static bool read_cursor(cnk_text base64, cnk_gateway_cursor *c) {
    uint8_t bytes[BYTES_MAX];
    size_t len = 0;
    if (base64.len >= CNK_GATEWAY_CURSOR_TEXT_MAX || !cnk_base64_decode(CNK_BASE64_URL, base64, bytes, &len) ||
        len < CRC_BYTES || cnk_crc32c(0, bytes, len - CRC_BYTES) != cnk_load_le32(bytes + len - CRC_BYTES))
        return false;
    cnk_reader r = cnk_reader_of(bytes, len - CRC_BYTES);
    if (cnk_read_u8(&r) != VERSION) return false;
    c->topic_id = cnk_read_uuid(&r);
    c->whole = cnk_read_u8(&r) != 0;
    c->count = cnk_read_uvarint32(&r);
    c->turn = cnk_read_uvarint32(&r);
    if (c->count > COUNT_MAX || c->turn >= c->count || cnk_uuid_is_zero(&c->topic_id)) return false;
    int64_t partition = -1;
    for (uint32_t i = 0; i < c->count; i++) {
        partition += 1 + (c->whole ? 0 : (int64_t)cnk_read_uvarint32(&r));
        const uint64_t offset = cnk_read_uvarint(&r);
        if (partition > INT32_MAX || offset > INT64_MAX) return false;
        c->partitions[i] = (int32_t)partition;
        c->offsets[i] = (int64_t)offset;
    }
    return !r.error && cnk_reader_left(&r) == 0;
}

/* ---- lists ---------------------------------------------------------------------------------------------------------- */

static bool take_char(cnk_text *t, char c) {
    if (t->len == 0 || t->p[0] != c) return false;
    *t = (cnk_text){t->p + 1, t->len - 1};
    return true;
}

static size_t count_digits(cnk_text t) {
    size_t n = 0;
    while (n < t.len && t.p[n] >= '0' && t.p[n] <= '9') n++;
    return n;
}

static bool take_number(cnk_text *t, int64_t max, int64_t *ret) {
    const size_t digits = count_digits(*t);
    int64_t number = 0;
    for (size_t i = 0; i < digits; i++) {
        if (number > (max - (t->p[i] - '0')) / 10) return false;
        number = number * 10 + (t->p[i] - '0');
    }
    *t = (cnk_text){t->p + digits, t->len - digits};
    *ret = number;
    return digits > 0;
}

/* Returns the partition's index, or -1. */
static int index_of(const cnk_gateway_cursor *c, int64_t partition) {
    for (uint32_t i = 0; i < c->count; i++)
        if (c->partitions[i] == partition) return (int)i;
    return -1;
}

static int insert(cnk_gateway_cursor *c, int64_t partition, int64_t offset, chronik_error *err) {
    if (index_of(c, partition) >= 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "partition %d is named twice", (int)partition);
    if (c->count == COUNT_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a request reads %d partitions at most; make several", COUNT_MAX);
    uint32_t i = c->count++;
    for (; i > 0 && c->partitions[i - 1] > partition; i--) {
        c->partitions[i] = c->partitions[i - 1];
        c->offsets[i] = c->offsets[i - 1];
    }
    c->partitions[i] = (int32_t)partition;
    c->offsets[i] = offset;
    return 0;
}

static int lacks(chronik_error *err, int64_t partition) {
    return cnk_error(err, CHRONIK_EINVAL, 0, "'from' has no offset for partition %d; read it with a request of its own",
                     (int)partition);
}

/* Behind a cursor, the pairs replace its offsets. Otherwise they name the partitions, too. */
static int read_pairs(cnk_text t, cnk_gateway_cursor *c, chronik_error *err) {
    const bool replacing = c->count > 0;
    for (int64_t partition, offset;
         take_number(&t, INT32_MAX, &partition) && take_char(&t, ':') && take_number(&t, INT64_MAX, &offset);) {
        const int i = index_of(c, partition);
        const int rc = !replacing ? insert(c, partition, offset, err) : i < 0 ? lacks(err, partition) : 0;
        if (rc) return rc;
        if (replacing) c->offsets[i] = offset;
        if (t.len == 0) return 0;
        if (!take_char(&t, ',')) break;
    }
    return cnk_error(err, CHRONIK_EINVAL, 0, "offsets in 'from' are written PARTITION:OFFSET, as in from=0:17,1:4");
}

/* A whole cursor has not read the partitions that were added behind it, so they begin at offset 0. */
static int choose(cnk_text t, cnk_gateway_cursor *c, chronik_error *err) {
    cnk_gateway_cursor chosen = {.topic_id = c->topic_id, .has_offsets = c->has_offsets, .timestamp = c->timestamp};
    for (int64_t first, last; take_number(&t, INT32_MAX, &first);) {
        last = first;
        if (take_char(&t, '-') && (!take_number(&t, INT32_MAX, &last) || last < first)) break;
        for (int64_t partition = first; partition <= last; partition++) {
            const int i = index_of(c, partition);
            const int rc =
                i < 0 && !c->whole ? lacks(err, partition) : insert(&chosen, partition, i < 0 ? 0 : c->offsets[i], err);
            if (rc) return rc;
        }
        if (t.len == 0) {
            chosen.turn = c->turn % chosen.count;
            *c = chosen;
            return 0;
        }
        if (!take_char(&t, ',')) break;
    }
    return cnk_error(err, CHRONIK_EINVAL, 0, "'partition' takes numbers and ranges, as in partition=0,4-7");
}

/* ---- parameters ----------------------------------------------------------------------------------------------------- */

static int read_time(cnk_text t, int64_t now_ms, cnk_gateway_cursor *c, chronik_error *err) {
    const cnk_date_rules rules = {.now_ms = now_ms, .math = true};
    c->whole = true;
    c->timestamp = cnk_text_is(t, "start") ? CNK_OFFSET_EARLIEST : cnk_text_is(t, "end") ? CNK_OFFSET_LATEST : 0;
    if (c->timestamp != 0) return 0;
    if ((count_digits(t) == t.len && t.len < MS_DIGITS_MIN) || !cnk_date_read(t, &rules, &c->timestamp))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "'from' takes start, end, an answer's 'next', offsets like 0:17,1:4, or a time like now-1h, "
                         "2026-12-24T18:30:00Z or 1798133400000%s",
                         t.len > 0 && memchr(t.p, ' ', t.len) ? ". In an address, write + as %2B" : "");
    if (c->timestamp < 0) c->timestamp = 0;
    return 0;
}

static int read_from(cnk_text t, int64_t now_ms, cnk_gateway_cursor *c, chronik_error *err) {
    const size_t digits = count_digits(t);
    const bool is_cursor = take_char(&t, 'c');
    c->has_offsets = is_cursor || (digits > 0 && digits < t.len && t.p[digits] == ':');
    if (!c->has_offsets) return read_time(t, now_ms, c, err);
    if (!is_cursor) return read_pairs(t, c, err);
    const char *comma = memchr(t.p, ',', t.len);
    const size_t len = comma ? (size_t)(comma - t.p) : t.len;
    if (!read_cursor((cnk_text){t.p, len}, c))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the cursor is cut or changed; give an answer's 'next' or an event's id as it came");
    return comma ? read_pairs((cnk_text){comma + 1, t.len - len - 1}, c, err) : 0;
}

int cnk_gateway_cursor_parse(cnk_text from, cnk_text partitions, int64_t now_ms, chronik_error *err,
                             cnk_gateway_cursor *ret) {
    cnk_gateway_cursor c = {0};
    int rc = read_from(from, now_ms, &c, err);
    if (!rc && partitions.p) rc = choose(partitions, &c, err);
    if (!rc) *ret = c;
    return rc;
}
