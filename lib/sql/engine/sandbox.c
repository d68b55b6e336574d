/* The authorizer, the limits, and the checks of a statement. */
#include "sql/engine/sandbox.h"

#include <sqlite3.h>
#include <stdatomic.h>

#include "platform/base/assert.h"
#include "platform/sql_syntax/lexer.h"
#include "sql/engine/convert.h"
#include "sql/engine/datum.h"
#include "sql/engine/functions.h"
#include "sql/engine/hashed.h"
#include "sql/engine/memo.h"
#include "sql/engine/once.h"
#include "sql/engine/plan.h"
#include "sql/engine/runtime.h"
#include "sql/engine/ways.h"

enum { EXPRESSION_DEPTH_MAX = 400, PARAMETERS_MAX = 32766, ARGUMENTS_MAX = 127, PROGRESS_STEPS = 16, STEP_NS = 10 };
enum { COPY_NS_PER_KIB = 250, SCAN_NS_PER_KIB = 8000 }; /* the most that one step takes for a value */
enum { DATABASE_BYTES = 24 << 10 /* about as much as an idle one has */ };

static bool refuse(sql_budget *b) {
    return cnk_sql_fail(b, CHRONIK_EINVAL, "a query is one SELECT. To change a topic, produce to it");
}

bool cnk_sql_sandbox_admits_text(sql_budget *b, cnk_text text) {
    const sql_lexer l = cnk_sql_lex(text);
    return cnk_sql_lex_sees(l, "SELECT") || cnk_sql_lex_sees(l, "WITH") || cnk_sql_lex_sees(l, "VALUES") || refuse(b);
}

bool cnk_sql_sandbox_admits(sql_budget *b, sqlite3_stmt *statement, const char *rest) {
    return (sqlite3_stmt_readonly(statement) && cnk_sql_lex(cnk_text_of(rest)).kind == SQL_END) || refuse(b);
}

/* These names belong to a table and to a function. */
static bool is_generated(const char *name) { return cnk_sql_hashed_is_name(name) || strcmp(name, SQL_ONCE_TABLE) == 0; }

static bool is_of_writer(const char *function) {
    static const char *const names[] = {SQL_CHECK_FUNCTION, SQL_RECALL_FUNCTION, SQL_REMEMBER_FUNCTION,
                                        SQL_AT_MOST_FUNCTION, SQL_AT_LEAST_FUNCTION};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(function, names[i]) == 0) return true;
    return false;
}

static bool may_read(const sql_catalog *c, const char *table, const char *column) {
    if (cnk_sql_catalog_find(c, table) || !sqlite3_stricmp(table, "json_each") || !sqlite3_stricmp(table, "json_tree"))
        return true;
    if (is_generated(table)) return true;
    /* count(*) names no column, and its table may be one of WITH. */
    return !column[0] && sqlite3_strnicmp(table, "pragma_", 7) != 0 && sqlite3_strnicmp(table, "sqlite_", 7) != 0;
}

static int authorize(void *catalog, int action, const char *first, const char *second, const char *database,
                     const char *view) {
    (void)database, (void)view;
    if (((const sql_catalog *)catalog)->is_declaring) return SQLITE_OK;
    /* Declaring json_each compiles an update of the empty schema, which never runs. */
    if ((action == SQLITE_UPDATE || action == SQLITE_READ) && strcmp(first, "sqlite_master") == 0) return SQLITE_IGNORE;
    const bool allowed =
        action == SQLITE_SELECT || action == SQLITE_RECURSIVE ||
        (action == SQLITE_READ && may_read(catalog, first, second)) ||
        (action == SQLITE_FUNCTION && (cnk_sql_function_is_offered(second) || cnk_sql_runtime_has(second) ||
                                       is_generated(second) || is_of_writer(second)));
    return allowed ? SQLITE_OK : SQLITE_DENY;
}

static int on_progress(void *arg) {
    sql_budget *b = arg;
    return !cnk_sql_work(b, PROGRESS_STEPS * (STEP_NS + (b->value_bytes >> 10)));
}

/* These steps may read a text as a number, or give it to a function. Others copy or compare bytes at most. */
static bool scans(cnk_text opcode) {
    return cnk_sql_is_among(
        opcode, "Function PureFunc AggStep AggInverse Add AddImm Subtract Multiply Divide Remainder BitAnd BitOr "
                "BitNot ShiftLeft ShiftRight Cast Affinity MustBeInt Eq Ne Lt Le Gt Ge And Or Not If IfNot "
                "IsTrue Compare MakeRecord");
}

int cnk_sql_sandbox_weigh(sql_budget *b, sqlite3_stmt *program, size_t text_bytes) {
    uint64_t ns = 0;
    int rc;
    for (bool after_literal = false; (rc = sqlite3_step(program)) == SQLITE_ROW;) {
        const cnk_text opcode = cnk_sql_bytes_from(sqlite3_column_value(program, 1));
        const bool fills_in_list = after_literal && cnk_text_is(opcode, "MakeRecord");
        after_literal = cnk_sql_is_among(opcode, "Integer Int64 Real String8 Variable");
        if (!after_literal && !fills_in_list) ns += scans(opcode) ? SCAN_NS_PER_KIB : COPY_NS_PER_KIB;
    }
    b->row_ns_per_kib = ns;
    b->value_bytes = text_bytes;
    b->work_ns = SQL_CHECK_NS;
    return rc;
}

/* ---- databases ------------------------------------------------------------------------------------------------------ */

static void drop_tables(sqlite3 *db) { sqlite3_drop_modules(db, (const char *[]){"json_each", "json_tree", NULL}); }

static int open_new(unsigned off, sqlite3 **ret_db) {
    /* Some builds of SQLite always read a name as a URI. Where a test allows ATTACH, all must, so that it tries the worst. */
    const int uri = off & CNK_SQL_NO_READONLY ? SQLITE_OPEN_URI : 0;
    const int rc = sqlite3_open_v2(":memory:", ret_db,
                                   SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | uri, NULL);
    if (rc != SQLITE_OK) return rc;

    sqlite3 *db = *ret_db;
    drop_tables(db);
    sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, 0, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, 0, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_QPSG, 1, NULL); /* parameters never make it prepare again */
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, CNK_SQL_VALUE_MAX);
    sqlite3_limit(db, SQLITE_LIMIT_EXPR_DEPTH, EXPRESSION_DEPTH_MAX);
    sqlite3_limit(db, SQLITE_LIMIT_VARIABLE_NUMBER, PARAMETERS_MAX);
    sqlite3_limit(db, SQLITE_LIMIT_FUNCTION_ARG, ARGUMENTS_MAX);
    sqlite3_limit(db, SQLITE_LIMIT_WORKER_THREADS, 0);
    if (!(off & CNK_SQL_NO_READONLY)) sqlite3_limit(db, SQLITE_LIMIT_ATTACHED, 0);
    return SQLITE_OK;
}

/* An idle database has no table and no statement. Its functions point to freed memory, but a statement with types replaces
 * all that it names. Returns NULL for any other statement, and for one that lacks a guard. */
static cnk_sql_idle *idle_of(const sql_catalog *c, unsigned off) {
    return c->is_typed && !(off & ~(unsigned)(CNK_SQL_NO_PUSHDOWN | CNK_SQL_NO_GROUPING)) ? c->request->idle : NULL;
}

int cnk_sql_sandbox_open(sql_catalog *c, const char *text, unsigned off, sqlite3 **ret_db) {
    cnk_sql_idle *idle = idle_of(c, off);
    *ret_db = NULL;
    for (size_t i = 0; idle && i < CNK_SQL_IDLE_MAX && !*ret_db; i++)
        *ret_db = atomic_exchange(&idle->databases[i], NULL);
    if (*ret_db && !cnk_sql_charge(c->budget, DATABASE_BYTES)) return SQLITE_NOMEM;

    const int rc = *ret_db ? SQLITE_OK : open_new(off, ret_db);
    if (rc != SQLITE_OK) return rc;

    sqlite3_progress_handler(*ret_db, PROGRESS_STEPS, on_progress, c->budget);
    if (!(off & CNK_SQL_NO_AUTHORIZER)) sqlite3_set_authorizer(*ret_db, authorize, c);
    return cnk_sql_functions_add(*ret_db, c, text);
}

void cnk_sql_sandbox_close(sql_catalog *c, unsigned off, bool may_keep, sqlite3 *db) {
    cnk_sql_idle *idle = idle_of(c, off);
    if (idle && may_keep && cnk_sql_ok(c->budget)) {
        CNK_ASSERT(!sqlite3_next_stmt(db, NULL));
        drop_tables(db);
        for (size_t i = 0; i < CNK_SQL_IDLE_MAX && cnk_sql_ok(c->budget); i++)
            if (atomic_compare_exchange_strong(&idle->databases[i], &(void *){NULL}, db)) {
                (void)cnk_sql_charge(c->budget, -DATABASE_BYTES);
                return;
            }
    }
    sqlite3_close(db);
}

void cnk_sql_idle_close(cnk_sql_idle *idle) {
    for (size_t i = 0; i < CNK_SQL_IDLE_MAX; i++) sqlite3_close(atomic_exchange(&idle->databases[i], NULL));
}
