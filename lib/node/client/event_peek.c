/* Copies the records of a FETCHED event into columns. A second reader does that, so the event's own does not move. */
#include "node/client/call.h"
#include "node/client/proxy.h"
#include "node/client/worker_lease.h"
#include "platform/base/mem.h"
#include "storage/log/batch_reader.h"

enum { COLUMN_COUNT = CHRONIK_PEEK_HEADERS + 1 };

struct chronik_peek {
    cnk_writer columns[COLUMN_COUNT];
    size_t bytes_left;
    int error; /* the first one; nothing is added after it */
};

static inline void add(chronik_peek *peek, int column, const void *data, size_t len) {
    cnk_writer *w = &peek->columns[column];
    if (!peek->error && len > peek->bytes_left) peek->error = CHRONIK_ETOOLARGE;
    if (!peek->error && len > w->capacity - w->len && cnk_writer_reserve(w, len)) peek->error = CHRONIK_ENOMEM;
    if (peek->error || len == 0) return;
    uint8_t *to = w->data + w->len;
    peek->bytes_left -= len;
    w->len += len;
    memcpy(to, data, len);
}

static inline void add_number(chronik_peek *peek, int column, int64_t number) {
    add(peek, column, &number, sizeof number);
}

static inline void add_sized(chronik_peek *peek, int lens, int column, const void *data, size_t len) {
    add_number(peek, lens, data ? (int64_t)len : -1);
    if (data) add(peek, column, data, len);
}

static void add_headers(chronik_peek *peek, const chronik_record *r) {
    for (size_t i = 0; i < r->header_count; i++) {
        const chronik_header *h = &r->headers[i];
        add_sized(peek, CHRONIK_PEEK_HEADER_LENS, CHRONIK_PEEK_HEADERS, h->name ? h->name : "", h->name_len);
        add_sized(peek, CHRONIK_PEEK_HEADER_LENS, CHRONIK_PEEK_HEADERS, h->value, h->value_len);
    }
}

/* Only a record with headers is converted, which costs as much as reading it. */
static void add_record(chronik_peek *peek, cnk_log_batch_reader *reader, const cnk_record *r) {
    add_number(peek, CHRONIK_PEEK_OFFSETS, r->offset);
    add_number(peek, CHRONIK_PEEK_TIMESTAMPS, r->timestamp);
    add_sized(peek, CHRONIK_PEEK_KEY_LENS, CHRONIK_PEEK_KEYS, r->key, r->key_len < 0 ? 0 : (size_t)r->key_len);
    add_sized(peek, CHRONIK_PEEK_VALUE_LENS, CHRONIK_PEEK_VALUES, r->value,
              r->value_len < 0 ? 0 : (size_t)r->value_len);
    add_number(peek, CHRONIK_PEEK_HEADER_COUNTS, r->header_count);
    if (r->header_count == 0 || peek->error) return;
    chronik_record given = CHRONIK_RECORD_INIT;
    const int rc = cnk_log_batch_reader_give(reader, r, &given);
    if (rc == 1)
        add_headers(peek, &given);
    else
        peek->error = rc;
}

/* Columns that grow in steps would be copied several times. These sizes fit uncompressed batches. */
static void reserve(chronik_peek *peek, const cnk_log_batch_reader *reader) {
    const size_t len = reader->at.left < peek->bytes_left ? reader->at.left : peek->bytes_left;
    const int64_t end = cnk_log_batch_reader_next_offset(reader);
    const uint64_t count = end > reader->wanted ? (uint64_t)end - (uint64_t)reader->wanted : 0;
    int rc = cnk_writer_reserve(&peek->columns[CHRONIK_PEEK_VALUES], len);
    for (int i = 0; !rc && i <= CHRONIK_PEEK_HEADER_COUNTS; i++)
        rc = cnk_writer_reserve(&peek->columns[i], count < len / sizeof count ? (size_t)count * sizeof count : len);
    if (rc) peek->error = CHRONIK_ENOMEM;
}

static int add_records(chronik_peek *peek, const cnk_log_batch_reader *fetched, int64_t offset) {
    cnk_log_batch_reader reader = {0};
    cnk_record record;
    int rc = 0;
    cnk_log_batch_reader_set(&reader, fetched->slices, fetched->slice_count,
                             offset > fetched->wanted ? offset : fetched->wanted, fetched->limit);
    cnk_log_batch_reader_set_aborted(&reader, fetched->aborted.rows, fetched->aborted.count);
    reserve(peek, &reader);
    while (!peek->error && (rc = cnk_log_batch_reader_next(&reader, &record)) == 1) add_record(peek, &reader, &record);
    cnk_log_batch_reader_free(&reader);
    return peek->error ? peek->error : rc;
}

int chronik_event_peek(const chronik_event *event, int64_t offset, size_t bytes_max, chronik_peek **ret_peek) {
    if (!event || !ret_peek || event->type != CHRONIK_EVENT_FETCHED || cnk_client_lease_of(event))
        return CHRONIK_EINVAL;
    if (cnk_event_copy_of(event) && cnk_event_copy_of(event)->has_jobs) return CHRONIK_EINVAL;
    chronik_peek *peek = cnk_calloc(1, sizeof *peek);
    if (!peek) return CHRONIK_ENOMEM;
    peek->bytes_left = bytes_max;
    for (int i = 0; i < COLUMN_COUNT; i++) cnk_writer_growing(&peek->columns[i], 0);
    const int rc = add_records(peek, event->fetched, offset);
    if (rc)
        chronik_peek_free(peek);
    else
        *ret_peek = peek;
    return rc;
}

const void *chronik_peek_column(const chronik_peek *peek, int column, size_t *ret_len) {
    const size_t len = peek && column >= 0 && column < COLUMN_COUNT ? peek->columns[column].len : 0;
    if (ret_len) *ret_len = len;
    return len ? peek->columns[column].data : NULL;
}

void chronik_peek_free(chronik_peek *peek) {
    if (!peek) return;
    for (int i = 0; i < COLUMN_COUNT; i++) cnk_writer_free(&peek->columns[i]);
    cnk_free(peek);
}
