// A host with its own zstd, SQLite, libevent and C++ runtime. It prints its Kafka address, and serves until its input ends.
#include <event2/event.h>
#include <sqlite3.h>
#include <zstd.h>

#include <cassert>
#include <iostream>
#include <stdexcept>

#include <chronik/io_event.h>
#include <chronik/node.h>
#include <chronik/sql.h>

static void use_own_libraries() {
    // Chronik's SQLite has no file access.
    sqlite3 *db;
    assert(sqlite3_open("host.db", &db) == SQLITE_OK);
    assert(sqlite3_exec(db, "CREATE TABLE IF NOT EXISTS t(a); INSERT INTO t VALUES (1)", NULL, NULL, NULL) ==
           SQLITE_OK);
    assert(sqlite3_close(db) == SQLITE_OK);

    char packed[100], text[6];
    const size_t len = ZSTD_compress(packed, sizeof packed, "hello", sizeof text, 1);
    assert(ZSTD_decompress(text, sizeof text, packed, len) == sizeof text);

    try {
        throw std::runtime_error(text);
    } catch (const std::exception &e) {
        assert(e.what() == std::string("hello"));
    }
}

// Returns the error's text, or "accepted".
static std::string offer_own_base() {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_io_event *event = NULL;
    event_base *base = event_base_new();
    const int rc = chronik_io_event_new(base, &err, &event);
    assert(rc == 0 || rc == CHRONIK_EUNSUPPORTED);
    assert(event_base_loop(base, EVLOOP_NONBLOCK) >= 0);
    chronik_io_event_free(event);
    event_base_free(base);
    return rc ? err.text : "accepted";
}

int main() {
    const char *settings[] = {"kafka.enable", "true", "bind.addr", "127.0.0.1", "kafka.port", "0", NULL};
    chronik_node *node;
    chronik_event *rows;

    use_own_libraries();
    assert(chronik_node_open("data", settings, NULL, NULL, &node) == 0);
    std::cout << offer_own_base() << '\n' << chronik_node_address(node, "kafka") << std::endl;
    std::cin.get();

    assert(chronik_sql_sync(node, "SELECT count(*) FROM t", NULL, 0, 60000, NULL, &rows) == 0);
    assert(chronik_event_next_row(rows) == 1);
    std::cout << chronik_event_column_integer(rows, 0) << '\n';
    use_own_libraries();
    chronik_event_free(rows);
    chronik_node_free(node);
}
