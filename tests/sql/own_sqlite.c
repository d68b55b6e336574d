/* A host with a SQLite of its own. Neither copy may see the other's settings. test_engine.py links it in several ways. */
#include <sqlite3.h>

#include "sql/host.h"

int main(int argc, char **argv) {
    static host h;
    sqlite3 *db;
    CNK_ASSERT(argc == 2 && sqlite3_initialize() == SQLITE_OK);
    sqlite3_hard_heap_limit64(1 << 20);
    CNK_ASSERT(host_run(&h, host_request(&h, "SELECT length(hex(zeroblob(2000000)))")) == 0);
    CNK_ASSERT(sqlite3_memory_highwater(0) < 1000);
    CNK_ASSERT(sqlite3_open(argv[1], &db) == SQLITE_OK);
    CNK_ASSERT(sqlite3_exec(db, "CREATE TABLE t AS SELECT printf('%d', 7)", NULL, NULL, NULL) == SQLITE_OK);
    CNK_ASSERT(sqlite3_close(db) == SQLITE_OK && sqlite3_shutdown() == SQLITE_OK);
    CNK_ASSERT(host_run(&h, host_request(&h, "SELECT 1")) == 0);
    host_clear(&h);
    return 0;
}
