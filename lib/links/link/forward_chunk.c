/* See forward_chunk.h. Each partition of the target has a builder. A chunk is cut before the record that would take
 * it, or one of its batches, over the limit. So every chunk covers a range of local offsets whole. */
#include "links/link/forward_chunk.h"

#include "platform/base/assert.h"
#include "platform/base/base64.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "platform/base/siphash.h"
#include "platform/codec/codec.h"
#include "schemas/schema/schema.h"
#include "storage/record/key_hash.h"

enum {
    SUFFIX_BYTES_MAX = 19 + 1 + 12, /* of an origin: the offset, a slash and the hash */
    OPENED_BYTES_MAX = 256 << 20,   /* of one local batch, as for a consumer in the process */
    RECORD_OVERHEAD = 48,           /* the lengths and deltas of a record, and the name of the added header */
    BATCH_OVERHEAD = 96,            /* a batch's header, its codec's frame, and its place in a request */
    COMPRESSED_BYTES_MIN = 256,     /* a smaller batch would grow */
    ZSTD_LEVEL = 1
};

typedef struct open_batch {
    cnk_batch_builder builder;
    int64_t *offsets;
    size_t offsets_capacity;
    uint32_t last_origin;
} open_batch;

typedef struct cutter {
    cnk_forward_build *build;
    open_batch *batches; /* by partition */
    int64_t from, last;  /* the open chunk's first offset; the offset in `origin`, or -1 */
    int64_t oldest_ms;
    size_t bytes, batch_count, chunk_count, left_out_at;
    cnk_writer compressed;
    cnk_record_header *headers;
    size_t headers_capacity, prefix_len, offset_end;
    uint8_t origin[CNK_FORWARD_ORIGIN_MAX + SUFFIX_BYTES_MAX];
} cutter;

void cnk_forward_chunk_free(cnk_forward_chunk *chunk) {
    cnk_list_remove(&chunk->node);
    for (size_t i = 0; i < chunk->batch_count; i++) {
        cnk_free(chunk->batches[i].data);
        cnk_free(chunk->batches[i].offsets);
    }
    cnk_free(chunk);
}

void cnk_forward_chunks_free(cnk_list *chunks) {
    CNK_LIST_EACH (l, chunks) cnk_forward_chunk_free(CNK_CONTAINER(l, cnk_forward_chunk, node));
}

uint32_t cnk_forward_origin_hash(const cnk_record_header *origin) {
    return cnk_crc32c(0, origin->value, (size_t)origin->value_len) | 1;
}

void cnk_forward_batch_stamp(cnk_forward_batch *batch, int64_t producer_id, int16_t epoch, int32_t sequence) {
    uint8_t header[CNK_BATCH_HEADER_BYTES];
    cnk_batch parsed;
    const int rc = cnk_batch_parse(batch->data, batch->len, &parsed);
    CNK_ASSERT(rc == 0);
    cnk_batch_stamp_producer(&parsed, producer_id, epoch, sequence, header);
    memcpy(batch->data, header, sizeof header);
}

int32_t cnk_forward_home_partition(const cnk_uuid *topic_id, int32_t local_partition, int32_t partitions) {
    const uint32_t hash = cnk_record_key_hash(topic_id->bytes, sizeof topic_id->bytes);
    return (int32_t)((hash + (uint32_t)local_partition) % (uint32_t)partitions);
}

static int finish_batch(cutter *c, int32_t partition, cnk_forward_chunk *chunk) {
    open_batch *from = &c->batches[partition];
    cnk_batch_builder *builder = &from->builder;
    cnk_forward_batch *batch = &chunk->batches[chunk->batch_count++];
    *batch = (cnk_forward_batch){.partition = partition, .count = builder->count, .last_origin = from->last_origin};
    batch->plain_bytes = (uint32_t)builder->out.len;
    builder->attributes = c->build->transactional ? CNK_BATCH_TRANSACTIONAL : 0;
    builder->codec = batch->plain_bytes < COMPRESSED_BYTES_MIN ? CNK_CODEC_NONE : c->build->codec;
    builder->level = builder->codec == CNK_CODEC_ZSTD ? ZSTD_LEVEL : CNK_CODEC_LEVEL_DEFAULT;
    c->compressed.len = 0;
    const int rc = cnk_batch_builder_finish(builder, &c->compressed);
    if (rc) return rc;
    batch->len = (uint32_t)c->compressed.len;
    batch->data = cnk_memdup(c->compressed.data, batch->len);
    batch->offsets = cnk_memdup(from->offsets, (size_t)batch->count * sizeof *batch->offsets);
    chunk->records += (uint64_t)batch->count;
    chunk->plain_bytes += batch->plain_bytes;
    chunk->bytes += batch->len;
    return batch->data && batch->offsets ? 0 : CHRONIK_ENOMEM;
}

static int cut_chunk(cutter *c, int64_t to) {
    cnk_forward_chunk *chunk = cnk_calloc(1, sizeof *chunk + c->batch_count * sizeof *chunk->batches);
    if (!chunk) return CHRONIK_ENOMEM;
    cnk_list_push_back(&c->build->chunks, &chunk->node);
    chunk->oldest_ms = c->oldest_ms;
    c->oldest_ms = INT64_MAX;
    chunk->from = c->from;
    chunk->to = c->from = to;
    int rc = 0;
    for (int32_t p = 0; !rc && chunk->batch_count < c->batch_count; p++)
        if (c->batches[p].builder.count) rc = finish_batch(c, p, chunk);
    c->bytes = c->batch_count = 0;
    c->chunk_count++;
    return rc;
}

static void write_offset(cutter *c, int64_t offset) {
    const bool counts_on = c->last >= 0 && offset == c->last + 1 && c->origin[c->offset_end - 1] != '9';
    c->last = offset;
    if (counts_on) {
        c->origin[c->offset_end - 1]++;
        return;
    }
    c->offset_end = c->prefix_len + 1;
    for (int64_t rest = offset; rest >= 10; rest /= 10) c->offset_end++;
    for (size_t at = c->offset_end; at > c->prefix_len; offset /= 10) c->origin[--at] = (uint8_t)('0' + offset % 10);
}

/* Consumers compare origins across releases, so this hash must never change. Each field's hash is the next one's key. */
static uint64_t hash_record(const cnk_record *r) {
    cnk_siphash hash = {{(uint64_t)r->timestamp, (r->key ? 1u : 0u) | (r->value ? 2u : 0u)}};
    if (r->key) hash = cnk_siphash_of(hash.part, r->key, (size_t)r->key_len);
    if (r->value) hash = cnk_siphash_of(hash.part, r->value, (size_t)r->value_len);
    return cnk_siphash_of(hash.part, r->headers, r->headers_len).part[0];
}

static size_t write_content(const cnk_record *r, char *ret_text) {
    uint8_t hash[8];
    cnk_store_le64(hash, hash_record(r));
    return cnk_base64_encode(CNK_BASE64_URL, hash, sizeof hash, ret_text);
}

cnk_forward_content cnk_forward_content_of(const cnk_record *r) {
    cnk_forward_content content = {{0}};
    write_content(r, content.text);
    return content;
}

/* Returns the origin's length. Copies of a data directory give one offset to different records, so it ends with a hash. */
static int32_t write_origin(cutter *c, const cnk_record *r) {
    write_offset(c, r->offset);
    size_t len = c->offset_end;
    c->origin[len++] = '/';
    len += write_content(r, (char *)c->origin + len);
    return (int32_t)len;
}

/* No registry gives the id 0, and many small numbers begin like it. */
static bool is_framed(const uint8_t *bytes, int32_t len) {
    int32_t id = 0;
    return bytes && cnk_schema_frame(bytes, (size_t)len, &id) && id != 0;
}

/* A GUID in a header means the same schema in every registry. */
static bool has_schema_id(const cnk_record *r) {
    cnk_record_header h;
    for (cnk_reader headers = cnk_record_headers(r); r->header_count && cnk_record_header_next(&headers, &h) == 1;) {
        const cnk_text name = {(const char *)h.key, (size_t)h.key_len};
        if (is_framed(h.value, h.value_len) &&
            (cnk_text_is(name, "__key_schema_id") || cnk_text_is(name, "__value_schema_id")))
            return true;
    }
    return is_framed(r->key, r->key_len) || is_framed(r->value, r->value_len);
}

static int add_record(cutter *c, open_batch *to, const cnk_record *r) {
    const size_t index = (size_t)to->builder.count, own = (size_t)r->header_count;
    void *headers = c->headers, *offsets = to->offsets;
    if (own >= c->headers_capacity && cnk_array_reserve(&headers, &c->headers_capacity, own + 1, sizeof *c->headers))
        return CHRONIK_ENOMEM;
    c->headers = headers;
    if (index >= to->offsets_capacity &&
        cnk_array_reserve(&offsets, &to->offsets_capacity, index + 1, sizeof r->offset))
        return CHRONIK_ENOMEM;
    to->offsets = offsets;
    to->offsets[index] = r->offset;
    cnk_reader given = cnk_record_headers(r);
    for (size_t i = 0; i < own; i++) (void)cnk_record_header_next(&given, &c->headers[i]);
    c->headers[own] = (cnk_record_header){(const uint8_t *)CNK_FORWARD_ORIGIN_HEADER, c->origin,
                                          sizeof CNK_FORWARD_ORIGIN_HEADER - 1, write_origin(c, r)};
    to->last_origin = cnk_forward_origin_hash(&c->headers[own]);
    const cnk_record_spec spec = {.timestamp = r->timestamp,
                                  .key = r->key,
                                  .key_len = r->key ? (size_t)r->key_len : 0,
                                  .value = r->value,
                                  .value_len = r->value ? (size_t)r->value_len : 0,
                                  .headers = c->headers,
                                  .header_count = own + 1};
    const size_t before = to->builder.out.len;
    const int rc = cnk_batch_builder_add(&to->builder, &spec);
    if (r->timestamp >= 0 && r->timestamp < c->oldest_ms) c->oldest_ms = r->timestamp;
    c->batch_count += index == 0;
    c->bytes += to->builder.out.len - before + (index == 0 ? BATCH_OVERHEAD - CNK_BATCH_HEADER_BYTES : 0);
    return rc;
}

/* Does nothing with the record if it would begin one chunk too many. */
static int place_record(cutter *c, const cnk_record *r) {
    const cnk_forward_build *b = c->build;
    while (c->left_out_at < b->left_out_count && b->left_out[c->left_out_at] < r->offset) c->left_out_at++;
    if (c->left_out_at < b->left_out_count && b->left_out[c->left_out_at] == r->offset) return 0;
    const size_t key_len = r->key ? (size_t)r->key_len : 0, value_len = r->value ? (size_t)r->value_len : 0;
    const uint32_t partition =
        b->by_key && r->key ? cnk_record_key_hash(r->key, key_len) % (uint32_t)b->partitions : (uint32_t)b->home;
    if (b->acknowledged && r->offset < b->acknowledged[partition]) return 0;
    open_batch *to = &c->batches[partition];
    const size_t bytes = key_len + value_len + r->headers_len + c->prefix_len + SUFFIX_BYTES_MAX + RECORD_OVERHEAD;
    if ((c->batch_count && c->bytes + bytes + BATCH_OVERHEAD > b->chunk_bytes) ||
        (to->builder.count && to->builder.out.len + bytes > b->batch_bytes)) {
        const int rc = cut_chunk(c, r->offset);
        if (rc || c->chunk_count == CNK_FORWARD_BUILD_CHUNKS_MAX) return rc;
    }
    return add_record(c, to, r);
}

/* Each link on a record's way has added an origin. */
static bool has_come_back(const cnk_forward_build *b, const cnk_record *r) {
    cnk_record_header h;
    for (cnk_reader headers = cnk_record_headers(r); r->header_count && cnk_record_header_next(&headers, &h) == 1;)
        if (cnk_text_is((cnk_text){(const char *)h.key, (size_t)h.key_len}, CNK_FORWARD_ORIGIN_HEADER) &&
            h.value_len > (int32_t)b->topic_len && memcmp(h.value, b->origin, b->topic_len) == 0)
            return true;
    return false;
}

static cnk_forward_refusal refusal_of(const cnk_forward_build *b, const cnk_record *r) {
    if (has_come_back(b, r)) return CNK_FORWARD_CIRCLE;
    if (r->timestamp >= 0 && r->timestamp < b->expired_before_ms) return CNK_FORWARD_EXPIRED;
    return b->refuses_schema_ids && has_schema_id(r) ? CNK_FORWARD_SCHEMA_ID : CNK_FORWARD_SENDS;
}

/* Refuses the record at `offset` together with the next ones that have the same fault, so that one skip passes them all. */
static int refuse(cnk_forward_build *b, cnk_records *records, int64_t offset, int64_t end) {
    cnk_record r;
    while (++offset < end && cnk_records_next(records, &r) == 1 && r.offset == offset &&
           refusal_of(b, &r) == b->refusal)
        continue;
    b->damaged_end = offset;
    return CHRONIK_EPOLICY;
}

/* A compressed batch is stored unopened, so its records may claim any offsets. */
static int place_batch(cutter *c, const cnk_batch *batch, int64_t limit, int64_t *next) {
    const int64_t end = batch->base_offset + batch->last_offset_delta + 1;
    int64_t least = batch->base_offset;
    cnk_records records;
    cnk_record r;
    int rc = cnk_records_open(batch, OPENED_BYTES_MAX, &records);
    if (rc) return rc;
    while ((rc = cnk_records_next(&records, &r)) == 1) {
        rc = r.offset < least || r.offset >= end ? CHRONIK_ECORRUPTMESSAGE : 0;
        if (rc || r.offset >= limit) break;
        least = r.offset + 1;
        if (r.offset < *next) continue;
        c->build->refusal = refusal_of(c->build, &r);
        rc = c->build->refusal ? refuse(c->build, &records, r.offset, end) : place_record(c, &r);
        if (rc || c->chunk_count == CNK_FORWARD_BUILD_CHUNKS_MAX) break;
        *next = least;
    }
    cnk_records_close(&records);
    return rc;
}

static int place_batches(cutter *c, cnk_log_batch_reader *reader) {
    const cnk_batch *batch = &reader->batch;
    int64_t next = reader->wanted;
    int rc;
    while ((rc = cnk_log_batch_reader_batch(reader)) == 1 && batch->base_offset < reader->limit) {
        if (batch->base_offset > next) next = batch->base_offset;
        rc = place_batch(c, batch, reader->limit, &next);
        if (c->chunk_count == CNK_FORWARD_BUILD_CHUNKS_MAX) return rc;
        if (rc == 0) continue;
        if (rc != CHRONIK_EPOLICY) c->build->damaged_end = batch->base_offset + batch->last_offset_delta + 1;
        break;
    }
    if (rc == CHRONIK_ENOMEM || (rc < 0 && next == reader->wanted)) return rc;
    if (rc >= 0) next = cnk_log_batch_reader_next_offset(reader);
    return next > c->from ? cut_chunk(c, next) : 0;
}

int cnk_forward_chunks_build(cnk_forward_build *build, cnk_log_batch_reader *reader) {
    cutter c = {.build = build,
                .from = reader->wanted,
                .last = -1,
                .oldest_ms = INT64_MAX,
                .prefix_len = strlen(build->origin)};
    cnk_list_init(&build->chunks);
    build->damaged_end = 0;
    memcpy(c.origin, build->origin, c.prefix_len);
    cnk_writer_growing(&c.compressed, 0);
    c.batches = cnk_calloc((size_t)build->partitions, sizeof *c.batches);
    if (!c.batches) return CHRONIK_ENOMEM;
    for (int32_t p = 0; p < build->partitions; p++) cnk_batch_builder_init(&c.batches[p].builder, 0, 0, 0);
    const int rc = place_batches(&c, reader);
    if (rc) cnk_forward_chunks_free(&build->chunks);
    for (int32_t p = 0; p < build->partitions; p++) {
        cnk_batch_builder_free(&c.batches[p].builder);
        cnk_free(c.batches[p].offsets);
    }
    cnk_free(c.batches);
    cnk_free(c.headers);
    cnk_writer_free(&c.compressed);
    return rc;
}
