/* Keeps the numbers of a group in memory. Other values are passed over. */
#include "sql/engine/percentile.h"

#include <sqlite3.h>

#include "sql/engine/rank.h"

typedef struct numbers {
    sql_buffer all;
    double percent;
} numbers;

static bool is_number(sqlite3_value *v) {
    const int type = sqlite3_value_numeric_type(v);
    return type == SQLITE_INTEGER || type == SQLITE_FLOAT;
}

static void on_step(sqlite3_context *to, int argc, sqlite3_value **argv) {
    (void)argc;
    numbers *n = sqlite3_aggregate_context(to, sizeof *n);
    const double percent = is_number(argv[1]) ? sqlite3_value_double(argv[1]) : -1;
    if (!n) return;
    if (percent < 0 || percent > 100 || (n->all.len > 0 && percent != n->percent)) {
        sqlite3_result_error(to, "the second argument of percentile() is a number from 0 to 100, the same in all rows",
                             -1);
        return;
    }
    n->percent = percent;
    if (is_number(argv[0]) &&
        !cnk_sql_buffer_add(sqlite3_user_data(to), &n->all, &(double){sqlite3_value_double(argv[0])}, sizeof(double)))
        sqlite3_result_error_nomem(to);
}

static void on_final(sqlite3_context *to) {
    sql_budget *b = sqlite3_user_data(to);
    numbers *n = sqlite3_aggregate_context(to, 0);
    if (!n || n->all.len == 0) return;
    const int64_t count = (int64_t)(n->all.len / sizeof(double));
    sqlite3_result_double(to, cnk_sql_rank(b, (double *)n->all.p, count, n->percent * (double)(count - 1) / 100));
    cnk_sql_buffer_free(b, &n->all);
}

int cnk_sql_percentile_add(sqlite3 *db, sql_budget *b) {
    return sqlite3_create_function(db, "percentile", 2, SQLITE_UTF8 | SQLITE_DETERMINISTIC, b, NULL, on_step, on_final);
}
