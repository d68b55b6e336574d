/* An eponymous module, whose argument is a hidden column. */
#include "sql/engine/once.h"

#include <sqlite3.h>

#include "sql/engine/vtab.h"

enum { ARGUMENT = 1 };

typedef struct cursor {
    sqlite3_vtab_cursor base;
    sqlite3_value *value; /* NULL: the end */
} cursor;

static int on_connect(sqlite3 *db, void *arg, int argc, const char *const *argv, sqlite3_vtab **ret, char **message) {
    (void)argc, (void)argv, (void)message;
    return cnk_sql_vtab_connect(arg, db, "CREATE TABLE " SQL_ONCE_TABLE "(c0, argument HIDDEN)", sizeof **ret, ret);
}

static int on_best_index(sqlite3_vtab *v, sqlite3_index_info *info) {
    (void)v;
    info->estimatedCost = 1;
    info->estimatedRows = 1;
    return cnk_sql_vtab_take_argument(info, ARGUMENT);
}

static int on_open(sqlite3_vtab *v, sqlite3_vtab_cursor **ret) {
    cursor *c = sqlite3_malloc(sizeof *c);
    if (!c) return SQLITE_NOMEM;

    *c = (cursor){.base = {v}};
    *ret = &c->base;
    return SQLITE_OK;
}

static int on_next(sqlite3_vtab_cursor *base) {
    cursor *c = (cursor *)base;
    sqlite3_value_free(c->value);
    c->value = NULL;
    return SQLITE_OK;
}

static int on_close(sqlite3_vtab_cursor *base) {
    sqlite3_value_free(((cursor *)base)->value);
    sqlite3_free(base);
    return SQLITE_OK;
}

static int on_filter(sqlite3_vtab_cursor *base, int number, const char *text, int argc, sqlite3_value **argv) {
    (void)number, (void)text, (void)argc;
    cursor *c = (cursor *)base;
    sqlite3_value_free(c->value);
    c->value = sqlite3_value_dup(argv[0]);
    return c->value ? SQLITE_OK : SQLITE_NOMEM;
}

static int on_eof(sqlite3_vtab_cursor *base) { return !((cursor *)base)->value; }

static int on_column(sqlite3_vtab_cursor *base, sqlite3_context *to, int column) {
    (void)column;
    const cursor *c = (cursor *)base;
    if (c->value) sqlite3_result_value(to, c->value);
    return SQLITE_OK;
}

static int on_rowid(sqlite3_vtab_cursor *base, sqlite3_int64 *ret) {
    (void)base;
    *ret = 1;
    return SQLITE_OK;
}

static void on_step(sqlite3_context *to, int argc, sqlite3_value **argv) { (void)to, (void)argc, (void)argv; }

static void on_final(sqlite3_context *to) {
    sqlite3_int64 drawn;
    sqlite3_randomness(sizeof drawn, &drawn);
    sqlite3_result_int64(to, drawn);
}

int cnk_sql_once_declare(sql_catalog *c, sqlite3 *db) {
    static const sqlite3_module module = {.xConnect = on_connect,
                                          .xBestIndex = on_best_index,
                                          .xDisconnect = cnk_sql_vtab_disconnect,
                                          .xOpen = on_open,
                                          .xClose = on_close,
                                          .xFilter = on_filter,
                                          .xNext = on_next,
                                          .xEof = on_eof,
                                          .xColumn = on_column,
                                          .xRowid = on_rowid};
    const int rc = sqlite3_create_function(db, SQL_ONCE_TABLE, 1, SQLITE_UTF8, NULL, NULL, on_step, on_final);
    return rc != SQLITE_OK ? rc : sqlite3_create_module(db, SQL_ONCE_TABLE, &module, c);
}
