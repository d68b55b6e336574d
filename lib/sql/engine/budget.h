/* The time and memory of one statement, and its first error. After an error all work and all allocations fail.
 * So functions of this module return false or NULL, and the budget says why. */
#ifndef CNK_SQL_BUDGET_H
#define CNK_SQL_BUDGET_H

#include "sql/engine/sql.h"

enum { SQL_CHECK_NS = 100000 };

typedef struct sql_budget {
    const cnk_sql_host *host;
    void *arg;
    int64_t now_ms;
    int64_t bytes, bytes_max, spill_bytes, reserved_bytes, spooled_bytes;
    size_t work_ns;          /* estimated, since the last check */
    uintptr_t stack;         /* where the host called */
    size_t value_bytes;      /* no value of SQLite has been larger */
    uint64_t row_ns_per_kib; /* of value_bytes: the longest time for which SQLite may run without a check */
    bool is_checked;         /* it gives PostgreSQL's answer or fails, since it is no pinned view */
    bool nulls_unreadable;   /* as in the request */
    uint64_t unreadable;     /* values of expressions that became NULL for that reason, in this run */
    struct {
        uint64_t read, given, lookups;
    } rows; /* of all tables in this run: from the host; to SQLite, behind each lookup's first; SQLite's lookups */
    chronik_error error;
} sql_budget;

bool cnk_sql_fail(sql_budget *b, int code, const char *format, ...) CHRONIK_PRINTF(3, 4); /* returns false */
bool cnk_sql_accept(sql_budget *b, int rc, const chronik_error *why); /* false if rc < 0; `why` may be NULL */
bool cnk_sql_check(sql_budget *b);
bool cnk_sql_stack_fits(sql_budget *b); /* fails if the caller is too deep in the stack. False after any error */
static inline bool cnk_sql_ok(const sql_budget *b) { return b->error.code == 0; }
static inline bool cnk_sql_work(sql_budget *b, size_t ns) {
    return (b->work_ns += ns) < SQL_CHECK_NS || cnk_sql_check(b);
}
bool cnk_sql_charge(sql_budget *b, int64_t bytes); /* giving back never fails */
void cnk_sql_budget_end(sql_budget *b);

/* From here on the budget may be NULL: then nothing is counted. */
void *cnk_sql_resize(sql_budget *b, void *old, size_t size); /* as realloc; aligned to 8 bytes */
void *cnk_sql_zeroed(sql_budget *b, size_t size);
void cnk_sql_release(sql_budget *b, void *p);
size_t cnk_sql_size_of(const void *p);

typedef struct sql_buffer {
    uint8_t *p;
    size_t len, size;
} sql_buffer;

bool cnk_sql_buffer_grow(sql_budget *b, sql_buffer *buffer, size_t more);
static inline bool cnk_sql_buffer_reserve(sql_budget *b, sql_buffer *buffer, size_t more) {
    return buffer->size - buffer->len > more || cnk_sql_buffer_grow(b, buffer, more);
}
bool cnk_sql_buffer_add(sql_budget *b, sql_buffer *buffer, const void *p, size_t len);
void cnk_sql_buffer_free(sql_budget *b, sql_buffer *buffer);

typedef struct sql_pool { /* allocations that are freed together */
    void *blocks;
    uint8_t *next;
    size_t left, bytes;
} sql_pool;

void *cnk_sql_pool_take(sql_budget *b, sql_pool *pool, size_t size);   /* zeroed */
char *cnk_sql_pool_text(sql_budget *b, sql_pool *pool, cnk_text text); /* a copy with a NUL */
void cnk_sql_pool_free(sql_budget *b, sql_pool *pool);

#endif
