/* The steps of steps.h on a table of SQLite, with journal_mode=WAL and synchronous=FULL. It commits as often as Chronik syncs.
 * Only `constant` and `record` prepare their statement each time, as chronik_sql does. */
#include <sqlite3.h>

#include "steps.h"

static sqlite3 *db;

static int must(int rc) {
    require(rc == SQLITE_OK || rc == SQLITE_ROW || rc == SQLITE_DONE, sqlite3_errmsg(db));
    return rc;
}

static void run(const char *text) { must(sqlite3_exec(db, text, NULL, NULL, NULL)); }

static sqlite3_stmt *prepare(const char *text) {
    sqlite3_stmt *s = NULL;
    must(sqlite3_prepare_v2(db, text, -1, &s, NULL));
    return s;
}

/* Binds as many as the statement has of: the line's number, its key, its value. Returns the rows, whose first column is a checked value. */
static long execute(sqlite3_stmt *s, long i) {
    const int wanted = sqlite3_bind_parameter_count(s);
    long rows = 0;
    if (wanted >= 1) must(sqlite3_bind_int64(s, 1, i));
    if (wanted >= 2) must(sqlite3_bind_text(s, 2, lines[i].key, (int)lines[i].key_len, SQLITE_STATIC));
    if (wanted >= 3) must(sqlite3_bind_text(s, 3, lines[i].value, (int)lines[i].len, SQLITE_STATIC));

    for (; must(sqlite3_step(s)) == SQLITE_ROW; rows++) {
        const void *value = sqlite3_column_blob(s, 0);
        check(i + rows, value, (size_t)sqlite3_column_bytes(s, 0));
    }
    must(sqlite3_reset(s));
    return rows;
}

static long once(const char *text, long i) {
    sqlite3_stmt *s = prepare(text);
    const long rows = execute(s, i);
    must(sqlite3_finalize(s));
    return rows;
}

/* Runs the statement for so many picked lines. Each run gives so many rows, or changes one. */
static void repeat(const char *step, const char *text, long times, long rows) {
    sqlite3_stmt *s = prepare(text);
    for (long i = 0; i < times; i++)
        require(execute(s, pick(i)) == rows && (rows > 0 || sqlite3_changes(db) == 1), step);
    must(sqlite3_finalize(s));
    done(step, times);
}

static void scan(const char *step, const char *text) {
    require(once(text, 0) == count, step);
    done(step, count);
}

static void fill(const char *name, const char *step, const char *text, long batch) {
    must(sqlite3_close(db));
    must(sqlite3_open(name, &db));
    run("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE t (id INTEGER PRIMARY KEY, key, value, due)");
    sqlite3_stmt *s = prepare(text);

    begin();
    for (long i = 0; i < count; i++) {
        if (i % batch == 0) run("BEGIN");
        execute(s, i);
        if ((i + 1) % batch == 0 || i + 1 == count) run("COMMIT");
    }
    must(sqlite3_finalize(s));
    done(step, count);
}

#define INSERT "INSERT INTO t (id, key, value) VALUES (?1, ?2, ?3)"
#define INSERT_VALUE "INSERT INTO t (id, value) VALUES (?1, ?3)"
#define INSERT_MORE "INSERT INTO t (key, value) VALUES (?2, ?3)"
#define SELECT "SELECT value FROM t"

static void wal_steps(const char *name) {
    fill(name, "append", INSERT_VALUE, count);
    scan("read", SELECT);
    repeat("pick", SELECT " WHERE id = ?1", PICKS, 1);
    repeat("truncate", "DELETE FROM t WHERE id = (SELECT max(id) FROM t)", FEW, 0);
}

static void log_steps(const char *name) {
    fill(name, "append", INSERT, count);
    scan("read", SELECT);
}

static void topic_steps(const char *name) {
    fill(name, "produce", INSERT, BATCH);
    scan("consume", SELECT);
    scan("range", SELECT " WHERE id >= ?1");
    repeat("range-one", SELECT " WHERE id = ?1", FEW, 1);

    for (long i = 0; i < FEW; i++) {
        sqlite3_stmt *s = prepare("SELECT 1");
        require(sqlite3_step(s) == SQLITE_ROW && sqlite3_column_int(s, 0) == 1, "the constant differs");
        must(sqlite3_finalize(s));
    }
    done("constant", FEW);

    for (long i = 0; i < FEW; i++) require(once(SELECT " WHERE id = ?1", pick(i)) == 1, "there is no row");
    done("record", FEW);
    require(once(SELECT " WHERE value LIKE '%' || (1000000 + ?1) || '%'", pick(0)) == 1, "the search has no hit");
    done("search", count);

    repeat("commit", INSERT_MORE, FEW, 0);
    repeat("transaction", INSERT_MORE, FEW, 0);
}

static void queue_steps(const char *name) {
    fill(name, "enqueue", INSERT, BATCH);
    repeat("add", INSERT_MORE, FEW, 0);

    sqlite3_stmt *take = prepare("DELETE FROM t WHERE id = (SELECT min(id) FROM t) RETURNING value");
    for (long i = 0; i < FEW; i++) require(execute(take, i) == 1, "no job comes");
    must(sqlite3_finalize(take));
    done("work", FEW);
}

static void schedule_steps(const char *name) {
    fill(name, "fill", "INSERT INTO t VALUES (?1, ?2, ?3, ?1)", BATCH);
    run("CREATE UNIQUE INDEX by_key ON t (key); CREATE INDEX by_due ON t (due)");

    begin();
    repeat("schedule", "REPLACE INTO t (key, value, due) VALUES (?2, ?3, ?1)", FEW, 0);
    repeat("find", SELECT " WHERE key = ?2", FEW, 1);

    sqlite3_stmt *page = prepare(SELECT " WHERE due >= ?1 ORDER BY due LIMIT 100");
    for (long i = 0; i < count; i += PAGE) require(execute(page, i) > 0, "jobs are missing");
    must(sqlite3_finalize(page));
    done("list", count);
    repeat("cancel", "DELETE FROM t WHERE key = ?2", FEW, 0);
}

static void machine_steps(const char *name) { fill(name, "propose", INSERT_VALUE, BATCH); }

int main(int argc, char **argv) {
    run_rounds(argc, argv,
               (const feature[]){{"wal", wal_steps},
                                 {"log", log_steps},
                                 {"topic", topic_steps},
                                 {"queue", queue_steps},
                                 {"schedule", schedule_steps},
                                 {"machine", machine_steps},
                                 {0}});
    return must(sqlite3_close(db));
}
