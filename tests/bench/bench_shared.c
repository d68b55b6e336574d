/* A shared directory beside SQLite (WAL, synchronous=FULL) and beside a plain open.
 *
 *     bench_shared CHRONIKD [SECONDS [PARENT]]
 *
 * Each writer is a process with one durable append of records of 100 bytes under way. The sides take turns of SECONDS (1.5)
 * in new directories below PARENT (/var/tmp), and all records are read back. A result is the median of its runs' ratios. */
#include <ftw.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <chronik/node.h>

#include "bench/clock.h"
#include "platform/io/lock_holder.h"

enum { RUNS = 5, KILLS = 10, WRITERS_MAX = 4, VALUE_BYTES = 100, BATCH_RECORDS = 100, WARM_CALLS = 50 };
typedef enum side { SQLITE, PLAIN, SHARED } side;

static struct tally { /* in memory that the writers share */
    atomic_int ready;
    int64_t written[WRITERS_MAX], read[WRITERS_MAX], timed[WRITERS_MAX];
} * tally;

static const char *program;
static double seconds;
static chronik_error err;
static chronik_node *node;
static sqlite3 *db;
static sqlite3_stmt *insert;

static void require(bool holds, const char *what) {
    if (holds) return;
    fprintf(stderr, "bench_shared: cannot %s: %s\n", what, db ? sqlite3_errmsg(db) : err.text);
    if (tally) tally->ready = WRITERS_MAX;
    exit(1);
}

/* ---- the sides ---------------------------------------------------------------------------------------------------- */

static void side_open(side s) {
    const char *settings[] = {"shared", "true", "shared.program", program, NULL};
    const char *schema = "PRAGMA busy_timeout=60000; PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
                         "CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, value BLOB)";

    if (s == SQLITE)
        require(!sqlite3_open("data/db", &db) && !sqlite3_exec(db, schema, NULL, NULL, NULL) &&
                    !sqlite3_prepare_v2(db, "INSERT INTO t (value) VALUES (?)", -1, &insert, NULL),
                "open");
    else
        require(!chronik_node_open("data", s == SHARED ? settings : NULL, NULL, &err, &node), "open");
}

static void side_close(void) {
    chronik_node_free(node);
    sqlite3_finalize(insert);
    sqlite3_close(db);
    node = NULL;
    insert = NULL;
    db = NULL;
}

static void side_create(side s) {
    *tally = (struct tally){0};
    require(!mkdir("data", 0700), "make a directory");

    side_open(s);
    if (node) require(!chronik_topic_create_sync(node, "t", NULL, &err), "create a topic");
    side_close();
}

static void value_fill(uint8_t value[VALUE_BYTES], int writer, int64_t number) {
    memset(value, writer, VALUE_BYTES);
    memcpy(value + 1, &number, sizeof number);
}

/* SQLite takes single records only. */
static void append(int writer, int count) {
    static uint8_t values[BATCH_RECORDS][VALUE_BYTES];
    static chronik_record records[BATCH_RECORDS];

    for (int i = 0; i < count; i++) {
        value_fill(values[i], writer, tally->written[writer]++);
        records[i] = (chronik_record){sizeof *records, -1, -1, .value = values[i], .value_len = VALUE_BYTES};
    }

    if (node)
        require(!chronik_produce_sync(node, "t", 0, records, (size_t)count, &err, NULL), "produce");
    else
        require(!sqlite3_bind_blob(insert, 1, values[0], VALUE_BYTES, SQLITE_STATIC) &&
                    sqlite3_step(insert) == SQLITE_DONE && !sqlite3_reset(insert),
                "insert");
}

/* ---- reading back ------------------------------------------------------------------------------------------------- */

static void value_check(const uint8_t *value, size_t len) {
    uint8_t wanted[VALUE_BYTES];
    require(len == VALUE_BYTES && value[0] < WRITERS_MAX, "recognize a record");

    value_fill(wanted, value[0], tally->read[value[0]]++);
    require(memcmp(value, wanted, len) == 0, "find a writer's next record");
}

static void read_table(void) {
    sqlite3_stmt *rows;
    require(!sqlite3_prepare_v2(db, "SELECT value FROM t ORDER BY id", -1, &rows, NULL), "select");

    while (sqlite3_step(rows) == SQLITE_ROW)
        value_check(sqlite3_column_blob(rows, 0), (size_t)sqlite3_column_bytes(rows, 0));
    sqlite3_finalize(rows);
}

static void read_topic(void) {
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_consumer *c = NULL;
    require(!chronik_consumer_new(node, NULL, NULL, &err, &c) && !chronik_consumer_subscribe(c, "t", 0, 0, &err),
            "subscribe");

    for (chronik_event *e; chronik_consumer_poll_sync(c, CHRONIK_UNTIL_END, &err, &e) == 1; chronik_event_free(e))
        while (chronik_event_record(e, &r) == 1) value_check(r.value, r.value_len);
    chronik_consumer_free(c);
}

static int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *at) {
    return (void)st, (void)kind, (void)at, remove(path);
}

static void read_back_and_remove(side s) {
    side_open(s);
    (node ? read_topic : read_table)();
    side_close();

    require(memcmp(tally->read, tally->written, sizeof tally->read) == 0, "read all records back");
    require(!nftw("data", remove_entry, 16, FTW_DEPTH | FTW_PHYS), "remove the data");
}

/* ---- measuring ---------------------------------------------------------------------------------------------------- */

/* Only calls that end in time count, so a writer that sleeps in SQLite's busy handler does not lengthen the turn. */
static void run_writer(side s, int writer, int writers, int count) {
    side_open(s);
    for (int i = 0; i < WARM_CALLS; i++) append(writer, count);
    for (tally->ready++; tally->ready < writers;) usleep(100);

    for (const double end = now_s() + seconds;; tally->timed[writer] += count) {
        append(writer, count);
        if (now_s() > end) break;
    }
    side_close();
    _exit(0);
}

/* Returns records/s. */
static double rate_of(side s, int writers, int count) {
    int64_t records = 0;
    side_create(s);

    for (int i = 0; i < writers; i++) {
        const pid_t child = fork();
        require(child >= 0, "fork");
        if (child == 0) run_writer(s, i, writers, count);
    }
    for (int i = 0, status; i < writers; i++) require(wait(&status) > 0 && status == 0, "run a writer");
    for (int i = 0; i < writers; i++) records += tally->timed[i];

    read_back_and_remove(s);
    return (double)records / seconds;
}

/* From the kill to the next acknowledged record. A read goes first, since a write to the dying server has no outcome. */
static void time_kills(double ret_pauses[KILLS]) {
    side_create(SHARED);
    side_open(SHARED);

    for (int i = 0; i < KILLS; i++) {
        for (const double end = now_s() + seconds / 5; now_s() < end;) append(0, BATCH_RECORDS);

        const long server = cnk_lock_holder("data");
        const double began = now_s();
        require(server > 0 && !kill((pid_t)server, SIGKILL), "kill the server");
        do {
            require(!chronik_offset_find_sync(node, "t", 0, CHRONIK_OFFSET_END, &err, NULL), "reach a server");
        } while (cnk_lock_holder("data") == server);
        append(0, 1);
        ret_pauses[i] = now_s() - began;
    }

    side_close();
    read_back_and_remove(SHARED);
}

static int by_size(const void *a, const void *b) {
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static void report(const char *what, double *figures, size_t count, const char *goal) {
    qsort(figures, count, sizeof *figures, by_size);
    printf("%-42s %6.3f (%.3f to %.3f); goal: %s\n", what, figures[count / 2], figures[0], figures[count - 1], goal);
}

int main(int argc, char **argv) {
    char folder[] = "chronik-bench-XXXXXX";
    double four[RUNS], more_ms[RUNS], batches[RUNS], pauses[KILLS];
    program = argc > 1 ? realpath(argv[1], NULL) : NULL;
    seconds = argc > 2 ? strtod(argv[2], NULL) : 1.5;
    tally = mmap(NULL, sizeof *tally, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (!program || seconds <= 0 || tally == MAP_FAILED || chdir(argc > 3 ? argv[3] : "/var/tmp")) {
        fprintf(stderr, "usage: bench_shared CHRONIKD [SECONDS [PARENT]]\n");
        return 2;
    }

    require(mkdtemp(folder) && !chdir(folder), "make a directory");
    setvbuf(stdout, NULL, _IOLBF, 0);
    puts("records/s: 4 SQLite   4 shared    1 plain   1 shared  batches: plain     shared");

    for (int i = 0; i < RUNS; i++) {
        const double sqlite = rate_of(SQLITE, WRITERS_MAX, 1), all = rate_of(SHARED, WRITERS_MAX, 1);
        const double plain = rate_of(PLAIN, 1, 1), one = rate_of(SHARED, 1, 1);
        const double plain_batched = rate_of(PLAIN, 1, BATCH_RECORDS), batched = rate_of(SHARED, 1, BATCH_RECORDS);
        printf("%19.0f %10.0f %10.0f %10.0f %15.0f %10.0f\n", sqlite, all, plain, one, plain_batched, batched);

        four[i] = all / sqlite;
        more_ms[i] = 1000 / one - 1000 / plain;
        batches[i] = batched / plain_batched;
    }
    time_kills(pauses);

    report("four processes, times SQLite's rate", four, RUNS, "1.5 at least");
    report("a single record, ms more than a plain open", more_ms, RUNS, "0.1 at most");
    report("batches of 100, times a plain open's rate", batches, RUNS, "0.7 at least");
    report("seconds from a kill to the next record", pauses, KILLS, "1 at most");
    return chdir("..") || rmdir(folder);
}
