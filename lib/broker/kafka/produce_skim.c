/* See produce_skim.h. Bytes are kept one by one, until the item at hand can be read:
 *
 *     HEAD { TOPIC { PARTITION records [TAGS] } [TAGS] } [TAGS] END */
#include "broker/kafka/produce_skim.h"

#include "broker/kafka/internal.h"

enum { HEAD, TOPIC, PARTITION, PARTITION_TAGS, TOPIC_TAGS, REQUEST_TAGS, END, REFUSED };
enum { TRANSACTIONS_VERSION = 3, TOPIC_IDS_VERSION = 13, INVALID_ACKS = 2 };

static bool is_flexible(const cnk_kafka_skim *s) { return s->version >= cnk_produce_request_message.flexible_min; }

static void skip_string(cnk_reader *r, bool flexible) {
    const int32_t len = cnk_kafka_read_length(r, flexible, true, 1);
    if (len > 0) (void)cnk_read_bytes(r, (size_t)len);
}

/* Of an array, or of bytes, that have not arrived yet. Null counts as empty. */
static uint32_t read_count(const cnk_kafka_skim *s, cnk_reader *r) {
    const uint32_t count = is_flexible(s) ? cnk_read_uvarint32(r) - 1 : cnk_read_be32(r);
    return count == UINT32_MAX ? 0 : count;
}

static int next_topic(const cnk_kafka_skim *s) {
    if (s->topics > 0) return TOPIC;
    return is_flexible(s) ? REQUEST_TAGS : END;
}

static int next_partition(const cnk_kafka_skim *s) {
    if (s->partitions > 0) return PARTITION;
    return is_flexible(s) ? TOPIC_TAGS : next_topic(s);
}

static int read_head(cnk_kafka_skim *s, cnk_reader *r) {
    if (cnk_read_be16(r) != CNK_KAFKA_API_PRODUCE) return REFUSED;

    s->version = (int16_t)cnk_read_be16(r);
    (void)cnk_read_be32(r); /* correlation id */
    skip_string(r, false);  /* client id */
    if (is_flexible(s) && cnk_read_u8(r) != 0) return REFUSED;
    if (s->version >= TRANSACTIONS_VERSION) skip_string(r, is_flexible(s));

    const size_t acks_at = s->len - cnk_reader_left(r);
    if (cnk_read_be16(r) == 0) return REFUSED;

    (void)cnk_read_be32(r); /* timeout */
    s->topics = read_count(s, r);
    if (!r->error) cnk_store_be16(s->kept + acks_at, INVALID_ACKS);
    return next_topic(s);
}

static int read_topic(cnk_kafka_skim *s, cnk_reader *r) {
    if (s->version >= TOPIC_IDS_VERSION)
        (void)cnk_read_bytes(r, sizeof(cnk_uuid));
    else
        skip_string(r, is_flexible(s));

    s->partitions = read_count(s, r);
    if (!r->error) s->topics--;
    return next_partition(s);
}

/* The length of its records becomes zeros. */
static int read_partition(cnk_kafka_skim *s, cnk_reader *r) {
    (void)cnk_read_be32(r); /* index */
    const uint32_t bytes = read_count(s, r);
    if (r->error) return PARTITION;

    const size_t length_at = s->item_at + 4, length_bytes = is_flexible(s) ? 1 : 4;
    CNK_ASSERT(length_at + length_bytes <= s->len);
    memset(s->kept + length_at, 0, length_bytes);
    s->len = length_at + length_bytes;

    s->skip = bytes;
    s->partitions--;
    return is_flexible(s) ? PARTITION_TAGS : next_partition(s);
}

/* Returns the next item. That means nothing if the reader has failed. */
static int read_item(cnk_kafka_skim *s, cnk_reader *r) {
    switch (s->item) {
    case HEAD: return read_head(s, r);
    case TOPIC: return read_topic(s, r);
    case PARTITION: return read_partition(s, r);
    case PARTITION_TAGS: return cnk_read_u8(r) == 0 ? next_partition(s) : REFUSED;
    case TOPIC_TAGS: return cnk_read_u8(r) == 0 ? next_topic(s) : REFUSED;
    case REQUEST_TAGS: return cnk_read_u8(r) == 0 ? END : REFUSED;
    default: return REFUSED;
    }
}

static bool keep(cnk_kafka_skim *s, uint8_t byte) {
    if (s->len == sizeof s->kept) return false;
    s->kept[s->len++] = byte;

    cnk_reader r = cnk_reader_of(s->kept + s->item_at, s->len - s->item_at);
    const int next = read_item(s, &r);
    if (r.error) return true;

    s->item = next;
    s->item_at = s->len;
    return next != REFUSED;
}

bool cnk_kafka_skim_take(cnk_kafka_skim *s, const uint8_t *data, size_t len) {
    CNK_ASSERT(len <= s->left);
    s->left -= (uint32_t)len;

    for (size_t at = 0; at < len;) {
        const size_t skipped = s->skip < len - at ? s->skip : len - at;
        s->skip -= (uint32_t)skipped;
        at += skipped;
        if (at < len && !keep(s, data[at++])) return false;
    }
    return s->left > 0 || (s->item == END && s->skip == 0);
}
