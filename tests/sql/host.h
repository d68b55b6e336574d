/* A host for lib/sql/engine with its topics in memory. It skips every record that a scan lets it skip. */
#ifndef CNK_TESTS_SQL_HOST_H
#define CNK_TESTS_SQL_HOST_H

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "platform/base/assert.h"
#include "platform/base/put.h"
#include "sql/engine/sql.h"

typedef struct host_record {
    int32_t partition;
    cnk_record record;
} host_record;

typedef struct host_topic {
    char name[64];
    host_record *records;
    size_t count;
    int64_t ends[8];
} host_topic;

typedef struct host {
    host_topic topics[80];
    size_t topic_count;
    size_t repeats;     /* a scan gives the records so many more times */
    bool skips_nothing; /* it gives all records, whatever a scan's bounds and query are */
    bool never_searches;
    cnk_sql_dialect dialect;
    long failing_call; /* counts down; the call that reaches 0 fails with EIO */
    long checks_max;   /* then ETIMEDOUT; 0: no limit */
    unsigned left_s;   /* until the deadline, at any time; 0: there is none */
    bool damages_files;
    void (*on_check)(struct host *h);
    long checks, pieces, scans, given, open;
    int64_t reserved_bytes, peak_bytes, scratch_bytes;
    chronik_error error;
    cnk_writer answer;
    cnk_sql_idle idle;
    char columns[1024], warnings[2048];
} host;

typedef struct host_cursor {
    const cnk_sql_scan *scan;
    const host_topic *topic;
    size_t at, round;
    cnk_sql_reader *reader;
    cnk_matcher matcher;
} host_cursor;

static inline host_topic *host_topic_of(host *h, const char *name) {
    for (size_t i = 0; i < h->topic_count; i++)
        if (strcmp(h->topics[i].name, name) == 0) return &h->topics[i];
    CNK_ASSERT(h->topic_count < sizeof h->topics / sizeof *h->topics);
    host_topic *t = &h->topics[h->topic_count++];
    snprintf(t->name, sizeof t->name, "%s", name);
    return t;
}

static inline cnk_record *host_add(host *h, const char *topic, int32_t partition, int64_t ms, cnk_text key,
                                   cnk_text value) {
    host_topic *t = host_topic_of(h, topic);
    if ((t->count & (t->count + 1)) == 0) t->records = cnk_realloc(t->records, 2 * (t->count + 1) * sizeof *t->records);
    t->records[t->count] = (host_record){partition,
                                         {.offset = t->ends[partition]++,
                                          .timestamp = ms,
                                          .key = key.p ? cnk_memdup(key.p, key.len) : NULL,
                                          .key_len = key.p ? (int32_t)key.len : -1,
                                          .value = value.p ? cnk_memdup(value.p, value.len) : NULL,
                                          .value_len = value.p ? (int32_t)value.len : -1}};
    return &t->records[t->count++].record;
}

static inline void host_clear(host *h) {
    for (host_topic *t = h->topics; t < h->topics + h->topic_count; t++) {
        for (size_t i = 0; i < t->count; i++) {
            cnk_free((void *)t->records[i].record.key);
            cnk_free((void *)t->records[i].record.value);
        }
        cnk_free(t->records);
    }
    cnk_writer_free(&h->answer);
    cnk_sql_idle_close(&h->idle);
    memset(h, 0, sizeof *h);
}

static inline bool host_fails(host *h, chronik_error *err) {
    if (--h->failing_call != 0) return false;
    strcpy(err->text, "the host failed");
    return true;
}

static inline const char *host_name(void *arg, size_t n) {
    const host *h = arg;
    return n < h->topic_count ? h->topics[n].name : NULL;
}

static inline int host_open(void *arg, const cnk_sql_scan *scan, chronik_error *err, void **ret) {
    host *h = arg;
    if (host_fails(h, err)) return CHRONIK_EIO;
    host_cursor *c = cnk_calloc(1, sizeof *c);
    if (!c || cnk_sql_reader_new(scan, &c->reader) < 0) {
        cnk_free(c);
        return CHRONIK_ENOMEM;
    }
    c->scan = scan;
    c->topic = host_topic_of(h, scan->table->topic);
    if (scan->sample && c->topic->count > CNK_SQL_SAMPLE_RECORDS) c->at = c->topic->count - CNK_SQL_SAMPLE_RECORDS;
    h->scans += !scan->sample;
    h->open++;
    *ret = c;
    return 0;
}

static inline int host_give(host *h, host_cursor *c, host_record r) {
    const cnk_sql_scan *s = c->scan;
    r.record.offset += (int64_t)(c->round * c->topic->count);
    if (h->skips_nothing) return cnk_sql_reader_add(c->reader, r.partition, &r.record, &r.record);
    if (r.partition < s->partition_min || r.partition > s->partition_max || r.record.offset < s->offset_min ||
        r.record.offset > s->offset_max || r.record.timestamp < s->timestamp_min ||
        r.record.timestamp > s->timestamp_max)
        return 0;
    const int rc = s->query && !h->never_searches
                       ? cnk_query_match(s->query, &c->matcher, &(cnk_search_place){{"", 0}, 0}, &r.record)
                       : 1;
    h->given += rc == 1 && !s->sample;
    return rc == 1 ? cnk_sql_reader_add(c->reader, r.partition, &r.record, &r.record) : rc;
}

static inline int host_next(void *arg, void *cursor, chronik_error *err, cnk_sql_piece **ret) {
    host *h = arg;
    host_cursor *c = cursor;
    h->pieces++;
    if (host_fails(h, err)) return CHRONIK_EIO;
    if (c->at == c->topic->count) {
        if (c->scan->sample || c->round++ == h->repeats) return 0;
        c->at = 0;
    }
    for (size_t left = c->topic->count < 1000 ? 3 : 1000; left > 0 && c->at < c->topic->count; left--)
        if (host_give(h, c, c->topic->records[c->at++]) < 0) return CHRONIK_ENOMEM;
    return cnk_sql_reader_take(c->reader, ret) < 0 ? CHRONIK_ENOMEM : 1;
}

static inline void host_close(void *arg, void *cursor) {
    host_cursor *c = cursor;
    ((host *)arg)->open--;
    cnk_sql_reader_free(c->reader);
    cnk_matcher_free(&c->matcher);
    cnk_free(c);
}

static inline int host_check(void *arg, chronik_error *err) {
    host *h = arg;
    (void)err;
    h->checks++;
    if (h->on_check) h->on_check(h);
    return h->checks_max && h->checks >= h->checks_max ? CHRONIK_ETIMEDOUT : 0;
}

static inline uint64_t host_left_ns(void *arg) {
    const host *h = arg;
    return h->left_s ? h->left_s * UINT64_C(1000000000) : UINT64_MAX;
}

static inline bool host_reserve(void *arg, int64_t bytes) {
    host *h = arg;
    h->reserved_bytes += bytes;
    if (h->reserved_bytes > h->peak_bytes) h->peak_bytes = h->reserved_bytes;
    return true;
}

static inline int host_scratch_open(void *arg, chronik_error *err, void **ret) {
    FILE *file = host_fails(arg, err) ? NULL : tmpfile();
    if (!file) return CHRONIK_EIO;
    ((host *)arg)->open++;
    *ret = file;
    return 0;
}

static inline int host_scratch_write(void *arg, void *file, uint64_t at, const void *p, size_t len,
                                     chronik_error *err) {
    ((host *)arg)->scratch_bytes += (int64_t)len;
    return host_fails(arg, err) || pwrite(fileno(file), p, len, (off_t)at) != (ssize_t)len ? CHRONIK_EIO : 0;
}

static inline int host_scratch_read(void *arg, void *file, uint64_t at, void *p, size_t len, chronik_error *err) {
    if (host_fails(arg, err) || pread(fileno(file), p, len, (off_t)at) != (ssize_t)len) return CHRONIK_EIO;
    if (((host *)arg)->damages_files) ((uint8_t *)p)[len / 2] ^= 1;
    return 0;
}

static inline void host_scratch_close(void *arg, void *file) {
    ((host *)arg)->open--;
    fclose(file);
}

static inline cnk_sql_request host_request(host *h, const char *text) {
    static const cnk_sql_host ops = {host_name,
                                     host_open,
                                     host_next,
                                     host_close,
                                     host_check,
                                     host_reserve,
                                     host_scratch_open,
                                     host_scratch_write,
                                     host_scratch_read,
                                     host_scratch_close,
                                     NULL,
                                     host_left_ns,
                                     NULL};
    return (cnk_sql_request){.text = cnk_text_of(text),
                             .host = &ops,
                             .arg = h,
                             .idle = &h->idle,
                             .now_ms = 3600000,
                             .dialect = h->dialect,
                             .may_restart = true};
}

/* Leaves the rows in h->answer: [1,"a"],[2,"b"] and a NUL. */
static inline int host_run(host *h, cnk_sql_request request) {
    cnk_writer *to = &h->answer;
    cnk_sql *sql = NULL;
    cnk_writer_free(to);
    cnk_writer_growing(to, 64 << 20);
    h->checks = h->pieces = h->scans = h->given = h->peak_bytes = h->scratch_bytes = 0;
    h->warnings[0] = h->error.text[0] = '\0';
    int rc = cnk_sql_prepare(&request, &h->error, &sql);
    while (rc >= 0 && (rc = cnk_sql_step(sql, &h->error)) > 0) {
        if (rc == CNK_SQL_AGAIN) {
            to->len = 0;
            continue;
        }
        for (size_t i = 0; i < cnk_sql_column_count(sql); i++) {
            cnk_put(to, i ? "," : to->len ? ",[" : "[");
            cnk_sql_value_put(&cnk_sql_row(sql)[i], to);
        }
        cnk_put(to, "]");
    }
    cnk_write_u8(to, 0);
    h->columns[0] = '\0';
    for (size_t i = 0, len = 0; rc == 0 && len < sizeof h->columns && i < cnk_sql_column_count(sql); i++)
        len += (size_t)snprintf(h->columns + len, sizeof h->columns - len, "%s%s", i ? "|" : "",
                                cnk_sql_column_name(sql, i));
    const char *warning;
    for (size_t i = 0, len = 0; rc == 0 && len < sizeof h->warnings && (warning = cnk_sql_warning(sql, i)) != NULL; i++)
        len += (size_t)snprintf(h->warnings + len, sizeof h->warnings - len, "%s", warning);
    cnk_sql_free(sql);
    CNK_ASSERT(h->open == 0 && h->reserved_bytes == 0);
    return rc ? rc : to->error;
}

#endif
