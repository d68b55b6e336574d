/* Statements of one row through chronik_sql, in turns with SQLite, which prepares each of them too.
 *
 *     sql_calls EMPTY-DIRECTORY RECORDS CALLS
 *
 * For each turn it prints a line: the statement's name, and the process's CPU seconds for one call on each side. */
#include <sqlite3.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <chronik/chronik.h>
#include <chronik/sql.h>

enum { TURNS = 6, BATCH = 100, VALUE_BYTES = 100, STRIDE = 7919 };

typedef struct statement {
    const char *name, *ours, *theirs; /* each returns its parameter */
} statement;

static chronik_error err;
static chronik_node *node;
static sqlite3 *db;

static void must(bool holds) {
    if (holds) return;
    fprintf(stderr, "sql_calls: a call failed, or its result is wrong: %s; %s\n", err.text, sqlite3_errmsg(db));
    exit(1);
}

static double own_cpu_s(void) {
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void fill(long count) {
    sqlite3_stmt *insert;
    must(!sqlite3_exec(db, "PRAGMA journal_mode=WAL; CREATE TABLE t(value TEXT); BEGIN", NULL, NULL, NULL));
    must(!sqlite3_prepare_v2(db, "INSERT INTO t(rowid, value) VALUES (?, ?)", -1, &insert, NULL));

    for (long n = 0; n < count;) {
        chronik_record records[BATCH];
        char values[BATCH][VALUE_BYTES];
        size_t i = 0;
        for (; i < BATCH && n < count; i++, n++) {
            records[i] = (chronik_record)CHRONIK_RECORD_INIT;
            records[i].value = values[i];
            records[i].value_len = (size_t)snprintf(values[i], VALUE_BYTES, "{\"id\":%ld,\"note\":\"%060ld\"}", n, n);
            sqlite3_bind_int64(insert, 1, n);
            sqlite3_bind_text(insert, 2, values[i], -1, SQLITE_STATIC);
            must(sqlite3_step(insert) == SQLITE_DONE && !sqlite3_reset(insert));
        }
        must(chronik_produce_sync(node, "t", -1, records, i, &err, NULL) >= 0);
    }

    sqlite3_finalize(insert);
    must(!sqlite3_exec(db, "COMMIT", NULL, NULL, NULL));
}

static void ask_chronik(const statement *s, long n) {
    const chronik_sql_param param = {.type = CHRONIK_SQL_INTEGER, .integer = n};
    chronik_event *event = NULL;
    must(!chronik_sql_sync(node, s->ours, &param, 1, 0, &err, &event));
    must(chronik_event_next_row(event) && chronik_event_column_integer(event, 0) == n);
    chronik_event_free(event);
}

static void ask_sqlite(const statement *s, long n) {
    sqlite3_stmt *prepared;
    must(!sqlite3_prepare_v2(db, s->theirs, -1, &prepared, NULL) && !sqlite3_bind_int64(prepared, 1, n));
    must(sqlite3_step(prepared) == SQLITE_ROW && sqlite3_column_int64(prepared, 0) == n);
    sqlite3_finalize(prepared);
}

static double measure(void (*ask)(const statement *s, long n), const statement *s, long records, long calls) {
    const double before = own_cpu_s();
    for (long i = 0; i < calls; i++) ask(s, i * STRIDE % records);
    return (own_cpu_s() - before) / (double)calls;
}

int main(int argc, char **argv) {
    static const statement statements[] = {
        {"a constant", "SELECT ?", "SELECT ?"},
        {"a record by offset", "SELECT _offset, _value FROM t WHERE _offset = ?",
         "SELECT rowid, value FROM t WHERE rowid = ?"},
        {"a field by offset", "SELECT id FROM t WHERE _offset = ?", "SELECT value ->> 'id' FROM t WHERE rowid = ?"}};
    if (argc != 4) return 2;

    const long records = atol(argv[2]), calls = atol(argv[3]);
    must(!sqlite3_open(sqlite3_mprintf("%s/sqlite", argv[1]), &db));
    must(!chronik_node_open(sqlite3_mprintf("%s/chronik", argv[1]), NULL, NULL, &err, &node));
    fill(records);

    for (const statement *s = statements; s < statements + sizeof statements / sizeof *s; s++)
        for (int turn = 0; turn < TURNS; turn++) {
            const double ours = measure(ask_chronik, s, records, calls);
            printf("%s,%g,%g\n", s->name, ours, measure(ask_sqlite, s, records, calls));
        }

    chronik_node_free(node);
    return sqlite3_close(db);
}
