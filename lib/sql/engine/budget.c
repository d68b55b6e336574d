/* Each allocation stands behind its size. */
#include "sql/engine/budget.h"

#include <stdarg.h>
#include <stdio.h>

#include "platform/base/error.h"

enum { OVERRUN_NS_MAX = 1000 * 1000 * 1000, RESERVE_BYTES = 1 << 20, POOL_BLOCK_MIN = 512, POOL_BLOCK_MAX = 128 << 10 };
enum { STACK_BYTES_MAX = 128 << 10 };

bool cnk_sql_fail(sql_budget *b, int code, const char *format, ...) {
    char text[2 * sizeof b->error.text];
    va_list args;
    if (!b || !cnk_sql_ok(b)) return false;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    cnk_error(&b->error, code, 0, "%s", text);
    b->work_ns = SQL_CHECK_NS;
    return false;
}

bool cnk_sql_accept(sql_budget *b, int rc, const chronik_error *why) {
    return rc >= 0 || cnk_sql_fail(b, rc, "%s", why && why->text[0] ? why->text : chronik_strerror(rc));
}

/* SQLite cannot be stopped in the middle of a row. So a row begins only if it is sure to end in time. */
static bool check_row_time(sql_budget *b) {
    const uint64_t row_ns = b->row_ns_per_kib * (b->value_bytes >> 10);
    if (row_ns <= OVERRUN_NS_MAX || !b->host->left_ns || row_ns - OVERRUN_NS_MAX <= b->host->left_ns(b->arg))
        return true;
    return cnk_sql_fail(b, CHRONIK_ETIMEDOUT,
                        "with %zu KiB of values, one row of this statement may take %.0f s, and less time is left: "
                        "use fewer expressions, or raise its timeout",
                        b->value_bytes >> 10, (double)row_ns / 1e9);
}

bool cnk_sql_check(sql_budget *b) {
    chronik_error why = CHRONIK_ERROR_INIT;
    if (!cnk_sql_ok(b)) return false;
    b->work_ns = 0;
    return cnk_sql_accept(b, b->host->check(b->arg, &why), &why) && check_row_time(b);
}

bool cnk_sql_stack_fits(sql_budget *b) {
    if ((uintptr_t)__builtin_frame_address(0) + STACK_BYTES_MAX >= b->stack) return cnk_sql_ok(b);
    return cnk_sql_fail(b, CHRONIK_EINVAL, "the query or its JSON is nested too deeply");
}

bool cnk_sql_charge(sql_budget *b, int64_t bytes) {
    const int64_t total = b->bytes + bytes;
    if (bytes > 0 && total > b->bytes_max)
        return cnk_sql_fail(
            b, CHRONIK_ETOOLARGE,
            "the query needs more than its %lld MiB of memory. Select fewer rows or columns, or raise sql.memory.bytes",
            (long long)(b->bytes_max >> 20));
    if (b->host->reserve && (total > b->reserved_bytes || total < b->reserved_bytes - 4 * (int64_t)RESERVE_BYTES)) {
        const int64_t step = (total / RESERVE_BYTES + 1) * RESERVE_BYTES - b->reserved_bytes;
        if (!b->host->reserve(b->arg, step) && step > 0)
            return cnk_sql_fail(b, CHRONIK_EBUSY, "the running queries have taken all memory for SQL. Try again later");
        b->reserved_bytes += step;
    }
    b->bytes = total;
    return true;
}

void cnk_sql_budget_end(sql_budget *b) {
    if (b->reserved_bytes) (void)b->host->reserve(b->arg, -b->reserved_bytes);
    b->reserved_bytes = 0;
}

size_t cnk_sql_size_of(const void *p) { return p ? (size_t)((const uint64_t *)p)[-1] : 0; }

void *cnk_sql_resize(sql_budget *b, void *old, size_t size) {
    const int64_t growth = (int64_t)size - (int64_t)cnk_sql_size_of(old);
    if (b && (!cnk_sql_work(b, 50 + size / 4) || !cnk_sql_charge(b, growth))) return NULL;
    uint64_t *head = cnk_realloc(old ? (uint64_t *)old - 1 : NULL, sizeof *head + size);
    if (!head) {
        if (b) b->bytes -= growth;
        cnk_sql_accept(b, CHRONIK_ENOMEM, NULL);
        return NULL;
    }
    *head = size;
    return head + 1;
}

void *cnk_sql_zeroed(sql_budget *b, size_t size) {
    void *p = cnk_sql_resize(b, NULL, size);
    return p ? memset(p, 0, size) : NULL;
}

void cnk_sql_release(sql_budget *b, void *p) {
    if (!p) return;
    if (b) cnk_sql_charge(b, -(int64_t)cnk_sql_size_of(p));
    cnk_free((uint64_t *)p - 1);
}

bool cnk_sql_buffer_grow(sql_budget *b, sql_buffer *buffer, size_t more) {
    const size_t size = buffer->len + buffer->len / 2 + more + 64;
    uint8_t *p = cnk_sql_resize(b, buffer->p, size);
    if (!p) return false;
    buffer->p = p;
    buffer->size = size;
    return true;
}

bool cnk_sql_buffer_add(sql_budget *b, sql_buffer *buffer, const void *p, size_t len) {
    if (!cnk_sql_buffer_reserve(b, buffer, len)) return false;
    if (len) memcpy(buffer->p + buffer->len, p, len);
    buffer->len += len;
    return true;
}

void cnk_sql_buffer_free(sql_budget *b, sql_buffer *buffer) {
    cnk_sql_release(b, buffer->p);
    *buffer = (sql_buffer){0};
}

void *cnk_sql_pool_take(sql_budget *b, sql_pool *pool, size_t size) {
    size = (size + 7) & ~(size_t)7;
    if (size >= pool->left) {
        const size_t room = size + POOL_BLOCK_MIN + (pool->bytes < POOL_BLOCK_MAX ? pool->bytes : POOL_BLOCK_MAX);
        void **block = cnk_sql_zeroed(b, sizeof(uint64_t) + room);
        if (!block) return NULL;
        *block = pool->blocks;
        *pool = (sql_pool){block, (uint8_t *)block + sizeof(uint64_t), room, pool->bytes + room};
    }
    pool->left -= size;
    pool->next += size;
    return pool->next - size;
}

char *cnk_sql_pool_text(sql_budget *b, sql_pool *pool, cnk_text text) {
    char *p = cnk_sql_pool_take(b, pool, text.len + 1);
    if (p && text.len) memcpy(p, text.p, text.len);
    return p;
}

void cnk_sql_pool_free(sql_budget *b, sql_pool *pool) {
    for (void **block = pool->blocks, **next; block; block = next) {
        next = *block;
        cnk_sql_release(b, block);
    }
    *pool = (sql_pool){0};
}
