/* The load of job_turns.h on plain SQLite tables, with journal_mode=WAL and synchronous=FULL.
 *
 *     sqlite_jobs EMPTY-DIRECTORY [CALLS]
 *     sqlite_jobs --once DIRECTORY CALLS NEW-QUEUE
 *
 * Statements are prepared once. An append is one transaction. So is a poll: it deletes the jobs of the poll before, and reads
 * the next ones. Both thus take one sync, as in Chronik. */
#include <sqlite3.h>

#include "bench/job_turns.h"

typedef struct table {
    sqlite3_stmt *insert, *select, *delete;
} table;

static sqlite3 *db;
static sqlite3_stmt *begin, *commit;

static int must(int rc) {
    if (rc == SQLITE_OK || rc == SQLITE_ROW || rc == SQLITE_DONE) return rc;
    fprintf(stderr, "sqlite_jobs: %s\n", sqlite3_errmsg(db));
    exit(1);
}

/* Takes the text from sqlite3_mprintf. */
static sqlite3_stmt *prepare(char *text) {
    sqlite3_stmt *statement;
    must(sqlite3_prepare_v2(db, text, -1, &statement, NULL));
    sqlite3_free(text);
    return statement;
}

static void run(sqlite3_stmt *statement) {
    must(sqlite3_step(statement));
    must(sqlite3_reset(statement));
}

static void append(job_queue *q) {
    const table *t = q->worker;
    run(begin);
    for (int i = 0; i < q->call_jobs; i++) {
        char value[JOB_BYTES];
        job_fill(value, q->appended++);
        must(sqlite3_bind_blob(t->insert, 1, value, JOB_BYTES, SQLITE_STATIC));
        run(t->insert);
    }
    run(commit);
}

static void work(job_queue *q) {
    const table *t = q->worker;
    for (int64_t done = -1, last = 0; last > done;) {
        run(begin);
        must(sqlite3_bind_int64(t->delete, 1, done = last));
        run(t->delete);
        while (must(sqlite3_step(t->select)) == SQLITE_ROW) {
            last = sqlite3_column_int64(t->select, 0);
            job_take(q, sqlite3_column_blob(t->select, 1), (size_t)sqlite3_column_bytes(t->select, 1));
        }
        must(sqlite3_reset(t->select));
        run(commit);
    }
}

static job_queue queue_new(const char *name, int call_jobs, table *t) {
    sqlite3_stmt *create = prepare(sqlite3_mprintf("CREATE TABLE %s (id INTEGER PRIMARY KEY, value BLOB)", name));
    run(create);
    must(sqlite3_finalize(create));
    t->insert = prepare(sqlite3_mprintf("INSERT INTO %s (value) VALUES (?)", name));
    t->select = prepare(sqlite3_mprintf("SELECT id, value FROM %s ORDER BY id LIMIT %d", name, call_jobs));
    t->delete = prepare(sqlite3_mprintf("DELETE FROM %s WHERE id <= ?", name));
    return (job_queue){name, call_jobs, .worker = t};
}

static void open_here(void) {
    must(sqlite3_open("jobs.db", &db));
    must(sqlite3_exec(db, "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL", NULL, NULL, NULL));
    begin = prepare(sqlite3_mprintf("BEGIN IMMEDIATE"));
    commit = prepare(sqlite3_mprintf("COMMIT"));
}

static int once(const char *directory, int calls, const char *name) {
    const double opened_s = now_s();
    table t;
    if (chdir(directory)) return 2;
    open_here();

    job_queue q = queue_new(name, 1, &t);
    take_once(&q, calls, opened_s, NULL);

    /* Only a clean close ends SQLite's WAL, as a program's would. */
    for (sqlite3_stmt *s; (s = sqlite3_next_stmt(db, NULL));) sqlite3_finalize(s);
    return must(sqlite3_close(db));
}

int main(int argc, char **argv) {
    if (argc == 5 && strcmp(argv[1], "--once") == 0) return once(argv[2], atoi(argv[3]), argv[4]);

    const int calls = argc > 2 ? atoi(argv[2]) : CALLS;
    if (argc < 2 || calls < 1 || chdir(argv[1])) {
        fprintf(stderr, "usage: sqlite_jobs EMPTY-DIRECTORY [CALLS]\n");
        return 2;
    }
    open_here();
    table tables[2];
    job_queue queues[] = {queue_new("single", 1, &tables[0]), queue_new("batched", BATCH_JOBS, &tables[1])};
    take_turns(queues, calls);
    return 0;
}
