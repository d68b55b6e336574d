/* See host.h. */
#include "sql/executor/host.h"

#include "platform/sql_syntax/pg_types.h"
#include "replication/meta/view_topic.h"
#include "sql/engine/stored_types.h"
#include "sql/executor/cursor.h"
#include "sql/executor/run.h"
#include "sql/executor/scratch.h"
#include "sql/executor/transactions.h"

static const char *topic(void *arg, size_t n) {
    const executor_run *run = arg;
    return n < run->topic_count ? run->topics[n].meta->name : NULL;
}

/* A stream has its number for ever. Numbers leap by powers of two, so the modulus lies far from those. PostgreSQL keeps the
 * oids below 16384 for itself. */
static bool describe(void *arg, size_t n, cnk_sql_topic *ret) {
    const executor_run *run = arg;
    if (n >= run->topic_count) return false;
    const cnk_meta_topic *t = run->topics[n].meta;
    *ret = (cnk_sql_topic){.name = t->name,
                           .columns = cnk_meta_topic_config(t, SQL_COLUMNS_OPTION),
                           .oid = (uint32_t)(16384 + t->partitions[0].stream % 2000000011),
                           .is_internal = t->internal,
                           .is_compacted = t->settings.compact,
                           .is_readable = run->topics[n].is_readable};
    ret->types = cnk_sql_stored_types_of_view(cnk_meta_topic_config(t, CNK_VIEW_QUERY),
                                              cnk_meta_topic_config(t, CNK_VIEW_COLUMNS));
    return true;
}

static int check(void *run, chronik_error *err) { return cnk_executor_run_check(run, err); }
static bool reserve(void *run, int64_t bytes) { return cnk_executor_run_charge(run, bytes); }

static uint64_t left_ns(void *arg) {
    const executor_run *run = arg;
    const uint64_t now = cnk_executor_now_ns(run->executor);
    return run->deadline_ns > now ? run->deadline_ns - now : 0;
}

static const char *field(void *arg, const char *name, size_t n) {
    const executor_run *run = arg;
    return run->x->field(run->x, name, n);
}

int cnk_executor_prepare(cnk_execution *x, cnk_sql_request request, chronik_error *err, cnk_sql **ret_sql) {
    executor_run *run = x->run;
    run->host = (cnk_sql_host){.topic = topic,
                               .describe = describe,
                               .open = cnk_executor_cursor_open,
                               .next = cnk_executor_cursor_next,
                               .close = cnk_executor_cursor_close,
                               .check = check,
                               .left_ns = left_ns,
                               .reserve = reserve,
                               .scratch_open = cnk_executor_scratch_open,
                               .scratch_write = cnk_executor_scratch_write,
                               .scratch_read = cnk_executor_scratch_read,
                               .scratch_close = cnk_executor_scratch_close,
                               .field = x->field ? field : NULL};
    request.host = &run->host;
    request.arg = run;
    request.idle = &run->executor->idle;
    request.memory_bytes = (size_t)cnk_executor_run_memory_max(run);
    request.spill_bytes = (size_t)run->spill_bytes;
    if (request.now_ms == 0) request.now_ms = run->now_ms;
    return cnk_sql_prepare(&request, err, ret_sql);
}

const char *cnk_executor_schema_warning(const cnk_execution *x) {
    for (const executor_topic *t = x->run->topics; t < x->run->topics + x->run->topic_count; t++) {
        if (t->note && strstr(t->note, "may be decoded wrongly")) return t->note;
        if (t->version_note) return t->version_note;
    }
    return NULL;
}

const char *cnk_executor_warning(const cnk_execution *x, size_t n) {
    for (const executor_topic *t = x->run->topics; t < x->run->topics + x->run->topic_count; t++) {
        if (t->expired_note && n-- == 0) return t->expired_note;
        if (n < t->view_note_count) return t->view_notes[n];
        n -= t->view_note_count;
        if (t->held_note && n-- == 0) return t->held_note;
        if (t->note && n-- == 0) return t->note;
        if (t->version_note && n-- == 0) return t->version_note;
    }
    return x->run->may_split_transaction && n == 0 ? EXECUTOR_SPLIT_TRANSACTION_WARNING : NULL;
}
