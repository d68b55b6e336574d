/* The aggregates that keep no rows, and the window functions. A sum does not depend on the order of its rows, and a row that
 * leaves a window leaves no error behind. */
#include <math.h>
#include <stdlib.h>

#include "platform/sql_syntax/lexer.h"
#include "sql/engine/arithmetic.h"
#include "sql/engine/datum.h"
#include "sql/engine/groups.h"
#include "sql/engine/interval.h"

/* ---- sums ----------------------------------------------------------------------------------------------------------- */

typedef struct sum {
    sql_decimal exact;
    exact_int hundredths; /* of the numbers that have no more places; they join `exact` for a result */
    exact_sum rest;       /* of the numbers that `exact` cannot take, as doubles */
    sql_interval span;
    int64_t count, reals, spans;
} sum;
_Static_assert(sizeof(sum) <= SQL_STATE_BYTES, "the state is too small");

enum { SUM, TOTAL, AVERAGE, OF_FLOATS = 4 };

static bool must_be_exact(const sql_call *c) { return c->budget->is_checked && !(c->variant & OF_FLOATS); }

static void add_number(sql_call *c, sum *s, const cnk_sql_value *v, int sign) {
    sql_decimal d;

    if (cnk_sql_decimal_of_exact(v, &d) &&
        cnk_sql_decimal_add(s->exact, sign > 0 ? d : cnk_sql_decimal_negated(d), &s->exact))
        return;
    const double real = cnk_sql_real_of(v);
    if ((s->reals == 0 && !s->rest.reals) || (must_be_exact(c) && !cnk_sql_is_inexact(v)))
        cnk_sql_refuse_digits(c);
    else if (isinf(real))
        cnk_sql_give_real(c, real);
    else
        cnk_sql_accept(c->budget, cnk_exact_add_real(&s->rest, sign * real, 1), NULL);
}

static void add_amount(sql_call *c, sum *s, int sign) {
    int64_t hundredths;
    s->count += sign;
    s->reals += cnk_sql_is_whole(&c->args[0]) ? 0 : sign;
    if (s->spans == 0 && cnk_sql_hundredths_of(&c->args[0], &hundredths)) {
        s->hundredths += sign * hundredths;
        return;
    }
    cnk_sql_value v = c->args[0];
    const sql_type type = cnk_sql_datum_open(&v);
    s->spans += type == SQL_TYPE_INTERVAL ? sign : 0;
    if (type == SQL_TYPE_TEXT || (s->spans != 0 && s->spans != s->count))
        cnk_sql_reject(
            c, "only numbers or only intervals have a sum. Write extract(epoch FROM x) for the seconds of a time");
    else if (type != SQL_TYPE_INTERVAL)
        add_number(c, s, &v, sign);
    else if (!cnk_sql_interval_is_valid(s->span = cnk_sql_interval_add(s->span, cnk_sql_interval_of(&v), sign)))
        cnk_sql_reject(c, "a sum of intervals is beyond 90,000 years. Write sum(extract(epoch FROM x))");
}

static void give_sum(sql_call *c, const sum *s) {
    const int kind = c->variant & ~OF_FLOATS;
    const int64_t divisor = kind == AVERAGE ? s->count : 1;
    const sql_decimal small = cnk_sql_decimal_shortest((sql_decimal){s->hundredths, -2});
    double rest = s->rest.reals ? cnk_exact_sum_real(&s->rest) : 0;
    sql_decimal exact = s->exact;
    sql_interval span;
    if (s->count == 0 && c->variant != TOTAL) return;
    if (!cnk_sql_decimal_add(exact, small, &exact)) {
        rest += cnk_sql_decimal_real(small);
        if (s->reals == 0 || must_be_exact(c)) cnk_sql_refuse_digits(c);
    }
    if (s->spans > 0 && c->variant == SUM)
        c->result = cnk_sql_interval_value(s->span, &c->room);
    else if (s->spans > 0 && cnk_sql_interval_scale(s->span, 1, (double)divisor, &span))
        c->result = cnk_sql_interval_value(span, &c->room);
    else if (rest != 0)
        cnk_sql_give_real(c, (cnk_sql_decimal_real(exact) + rest) / (double)divisor);
    else if (kind == SUM && s->reals == 0)
        cnk_sql_give_whole(c, exact);
    else if (c->variant == SUM || (c->variant == AVERAGE && divisor == 1))
        cnk_sql_give_decimal(c, exact);
    else if (c->variant == AVERAGE)
        cnk_sql_give_quotient(c, exact, (sql_decimal){divisor, 0});
    else
        cnk_sql_give_real(c, divisor == 1 ? cnk_sql_decimal_real(exact)
                                          : cnk_sql_decimal_divide(exact, (sql_decimal){divisor, 0}));
}

static void summing(sql_call *c) {
    sum *s = c->state;
    if (c->phase == SQL_RESULT)
        give_sum(c, s);
    else if (c->phase == SQL_FREE)
        cnk_exact_sum_free(&s->rest);
    else
        add_amount(c, s, c->phase == SQL_ADD ? 1 : -1);
}

/* ---- spread --------------------------------------------------------------------------------------------------------- */

/* The sums are of the distances from the first value, so that large values with a small spread lose nothing. They are kept
 * in decimal while that is exact. */
typedef struct spread {
    sql_decimal first, sum, squares;
    long double rough_first, rough_sum, rough_squares;
    int64_t count;
    bool is_rough;
} spread;
_Static_assert(sizeof(spread) <= SQL_STATE_BYTES, "the state is too small");

enum { OF_SAMPLE = 1, AS_ROOT = 2 };

static bool add_exactly(spread *s, const cnk_sql_value *v, int sign) {
    sql_decimal d, square;
    if (!cnk_sql_decimal_of_exact(v, &d)) return false;
    if (s->count == 0) s->first = d;
    return cnk_sql_decimal_add(d, cnk_sql_decimal_negated(s->first), &d) && cnk_sql_decimal_multiply(d, d, &square) &&
           cnk_sql_decimal_add(s->sum, sign > 0 ? d : cnk_sql_decimal_negated(d), &s->sum) &&
           cnk_sql_decimal_add(s->squares, sign > 0 ? square : cnk_sql_decimal_negated(square), &s->squares);
}

static double variance_of(const spread *s, int64_t degrees) {
    sql_decimal a, b;
    if (!s->is_rough && cnk_sql_decimal_multiply(s->squares, (sql_decimal){s->count, 0}, &a) &&
        cnk_sql_decimal_multiply(s->sum, cnk_sql_decimal_negated(s->sum), &b) && cnk_sql_decimal_add(a, b, &a))
        return cnk_sql_decimal_divide(a, (sql_decimal){(exact_int)s->count * degrees, 0});
    const long double squares = s->rough_squares - s->rough_sum * s->rough_sum / (long double)s->count;
    return s->count == 1 || squares < 0 ? 0 : (double)(squares / (long double)degrees);
}

static void spreading(sql_call *c) {
    spread *s = c->state;
    const int64_t degrees = s->count - (c->variant & OF_SAMPLE);
    if (c->phase == SQL_RESULT && degrees > 0)
        cnk_sql_give_real(c, c->variant & AS_ROOT ? sqrt(variance_of(s, degrees)) : variance_of(s, degrees));
    if (c->phase != SQL_ADD && c->phase != SQL_REMOVE) return;
    const int sign = c->phase == SQL_ADD ? 1 : -1;
    if (s->count == 0) *s = (spread){.rough_first = cnk_sql_real_of(&c->args[0])};
    const long double distance = cnk_sql_real_of(&c->args[0]) - s->rough_first;
    s->is_rough = s->is_rough || !add_exactly(s, &c->args[0], sign);
    s->rough_sum += sign * distance;
    s->rough_squares += sign * distance * distance;
    s->count += sign;
}

/* ---- single values -------------------------------------------------------------------------------------------------- */

/* The values that may still become the result, oldest first. Each is packed, between its row's number and its size.
 * Without a window there is at most one. */
typedef struct candidates {
    sql_buffer packed;
    size_t first;
    uint64_t added, removed;
    cnk_sql_value best; /* without a window: the one candidate, unpacked */
} candidates;

static cnk_sql_value candidate_at(const candidates *s, size_t at, size_t *ret_end) {
    cnk_sql_value v = {0};
    *ret_end = (size_t)(cnk_sql_unpack_value(s->packed.p + at + sizeof s->added, &v) - s->packed.p) + sizeof(size_t);
    return v;
}

static size_t last_candidate(const candidates *s) {
    size_t size;
    memcpy(&size, s->packed.p + s->packed.len - sizeof size, sizeof size);
    return s->packed.len - size;
}

static void add_candidate(sql_call *c, candidates *s) {
    static const uint16_t only = 0;
    const size_t begin = s->packed.len;
    if (cnk_sql_buffer_add(c->budget, &s->packed, &s->added, sizeof s->added) &&
        cnk_sql_pack(c->budget, &s->packed, c->args, (sql_columns){&only, 1}))
        (void)cnk_sql_buffer_add(c->budget, &s->packed, &(size_t){s->packed.len + sizeof(size_t) - begin},
                                 sizeof(size_t));
}

/* Does all but SQL_ADD. */
static void serve_candidates(sql_call *c, candidates *s) {
    size_t end;
    if (c->phase == SQL_FREE) cnk_sql_buffer_free(c->budget, &s->packed);
    if (c->phase == SQL_FREE || s->first == s->packed.len) return;
    const cnk_sql_value oldest = candidate_at(s, s->first, &end);
    if (c->phase == SQL_RESULT) c->result = oldest;
    if (c->phase == SQL_REMOVE && memcmp(s->packed.p + s->first, &s->removed, sizeof s->removed) == 0) s->first = end;
    s->removed += c->phase == SQL_REMOVE;
    if (c->phase == SQL_REMOVE) cnk_sql_buffer_drop(&s->packed, &s->first);
}

enum { OF_KEYS = 2 };

/* As SQLite's NOCASE and RTRIM. */
static int compare_collated(cnk_text a, cnk_text b, cnk_text collation) {
    const bool folds = cnk_text_is(collation, "nocase"), trims = cnk_text_is(collation, "rtrim");
    while (trims && a.len > 0 && a.p[a.len - 1] == ' ') a.len--;
    while (trims && b.len > 0 && b.p[b.len - 1] == ' ') b.len--;

    for (size_t i = 0; i < a.len && i < b.len; i++) {
        const int order =
            folds ? (uint8_t)cnk_sql_lower(a.p[i]) - (uint8_t)cnk_sql_lower(b.p[i]) : (uint8_t)a.p[i] - (uint8_t)b.p[i];
        if (order) return order;
    }
    return (a.len > b.len) - (a.len < b.len);
}

/* Returns whether the row's value comes before the other one. A second argument names a collation. */
static bool beats(sql_call *c, cnk_sql_value other) {
    const cnk_sql_value *own = &c->args[0];
    if (abs(c->variant) != OF_KEYS)
        return c->variant && cnk_sql_order(c->shared, SQL_TYPE_ANY, false, *own, other) == c->variant;

    const bool is_collated = c->count > 1 && own->type == CNK_SQL_TEXT && other.type == CNK_SQL_TEXT;
    const int order = is_collated ? compare_collated(own->text, other.text, cnk_sql_text_at(c, 1))
                                  : cnk_sql_value_compare(own, &other);
    return c->variant > 0 ? order > 0 : order < 0;
}

/* The variant is 1 for the greatest, -1 for the least, and 0 for the oldest; times OF_KEYS if the values are their own keys.
 * Of equals the oldest counts. */
static void choosing(sql_call *c) {
    candidates *s = c->state;
    size_t end;
    if (c->phase != SQL_ADD) {
        serve_candidates(c, s);
        return;
    }
    if (!c->is_window && s->packed.len > 0 && !beats(c, s->best)) return;
    if (!c->is_window) s->packed.len = 0;
    while (s->first < s->packed.len && beats(c, candidate_at(s, last_candidate(s), &end)))
        s->packed.len = last_candidate(s);
    add_candidate(c, s);
    if (!c->is_window && cnk_sql_ok(c->budget)) s->best = candidate_at(s, 0, &end);
    s->added++;
}

/* Values that are the same in SQLite need no keys. Others of the type any may still be equal. */
static bool is_same(sql_call *c, cnk_sql_value a, cnk_sql_value b) {
    return cnk_sql_value_compare(&a, &b) == 0 ||
           (a.type != CNK_SQL_NULL && b.type != CNK_SQL_NULL &&
            cnk_sql_compare(c->shared, SQL_TYPE_ANY, SQL_USE_EQUAL, false, a, b) == 0);
}

/* The variant tells whether a second row may repeat the value. */
static void only(sql_call *c) {
    candidates *s = c->state;
    size_t end;
    const cnk_text name = cnk_sql_text_at(c, 1);
    if (c->phase != SQL_ADD)
        serve_candidates(c, s);
    else if (s->packed.len == 0)
        add_candidate(c, s);
    else if (!c->variant)
        cnk_sql_reject(
            c, "a subquery that stands for one value gave several rows. Add LIMIT 1, or use an aggregate or IN");
    else if (!is_same(c, c->args[0], candidate_at(s, 0, &end)))
        cnk_sql_reject(c,
                       "%.*s has several values in one group. Add it to GROUP BY, or write min(), max() or any_value()",
                       (int)cnk_sql_prefix_bytes(name, 40), name.p);
}

static void counting_distinct(sql_call *c) {
    static const uint16_t only_key = 0;
    sql_groups **values = c->state;

    if (c->phase == SQL_ADD) {
        const cnk_sql_value v = cnk_sql_value_canonical(c->args[0]);
        if (!*values) *values = cnk_sql_groups_new(c->budget, &(sql_grouping){.keys = {&only_key, 1}});
        if (*values) (void)cnk_sql_groups_add(*values, &v);
    }
    if (c->phase == SQL_RESULT) c->result = cnk_sql_integer(*values ? cnk_sql_groups_count(*values) : 0);
    if (c->phase == SQL_FREE) cnk_sql_groups_free(*values);
}

enum { GROUPS = SQL_AGGREGATE, FAILS = SQL_AGGREGATE | SQL_CAN_FAIL, CHECKS = FAILS | SQL_TAKES_NULL | SQL_INTERNAL };

/* clang-format off */
static const sql_function rows[] = {
    {"count", "-> integer", NULL, 0, GROUPS, "count(*)", "3", "count(*)"},
    {"count", "all -> integer", NULL, 0, GROUPS, "count(DISTINCT x % 2)", "2", "count($1)"},
    {"sum", "float -> float", summing, SUM | OF_FLOATS, FAILS | SQL_EXACT_TYPES, "sum(x * 0.5::float)", "3.5", NULL},
    {"sum", "numeric -> fraction", summing, SUM, FAILS, "sum(x * 0.1)", "0.7", NULL},
    {"sum", "interval -> interval", summing, SUM, FAILS, "sum(x * INTERVAL '1h')", "07:00:00", NULL},
    {"sum", "amount -> amount", summing, SUM, FAILS, "sum(paid - sent)", "3 days 06:00:00", NULL},
    {"total", "numeric -> fraction", summing, TOTAL, FAILS, "total(x) FILTER (WHERE x > 9)", "0.0", NULL},
    {"avg", "float -> float", summing, AVERAGE | OF_FLOATS, FAILS | SQL_EXACT_TYPES, "avg(x * 3::float)", "7.0", NULL},
    {"avg", "numeric -> fraction", summing, AVERAGE, FAILS, "avg(x * 3)", "7.0", NULL},
    {"avg", "interval -> interval", summing, AVERAGE, FAILS, "avg(x * INTERVAL '1h')", "02:20:00", NULL},
    {"avg", "amount -> amount", summing, AVERAGE, FAILS, "avg(paid - sent)", "1 day 02:00:00", NULL},
    {"min", "plain -> plain", choosing, -OF_KEYS, GROUPS, "min(x)", "1", "min($1)"},
    {"min", "sortable -> sortable", choosing, -1, FAILS, "min(x * 0.5)", "0.5", NULL},
    {"max", "plain -> plain", choosing, OF_KEYS, GROUPS, "max(x)", "4", "max($1)"},
    {"max", "sortable -> sortable", choosing, 1, FAILS, "max(x * INTERVAL '1h')", "04:00:00", NULL},
    {"any_value", "all -> all", choosing, 0, GROUPS, "any_value(x) > 0", "true", NULL},
    {"bool_and every", "boolean -> boolean", choosing, -OF_KEYS, GROUPS, "bool_and(x > 1)", "false", "min($1)"},
    {"bool_or", "boolean -> boolean", choosing, OF_KEYS, GROUPS, "bool_or(x > 1)", "true", "max($1)"},
    {"stddev stddev_samp", "numeric -> fraction", spreading, OF_SAMPLE | AS_ROOT, FAILS, "round(stddev(x), 2)", "1.53", NULL},
    {"stddev_pop", "numeric -> fraction", spreading, AS_ROOT, FAILS, "round(stddev_pop(x), 2)", "1.25", NULL},
    {"variance var_samp", "numeric -> fraction", spreading, OF_SAMPLE, FAILS, "variance(x * 3)", "21.0", NULL},
    {"var_pop", "numeric -> fraction", spreading, 0, FAILS, "var_pop(x * 3)", "14.0", NULL},
    {" only", "all, text -> all", only, 1, CHECKS, "SELECT a, b GROUP BY a", NULL, NULL},
    {" single", "all -> all", only, 0, CHECKS, "(SELECT a FROM t)", NULL, NULL},
    {" count_distinct", "all -> integer", counting_distinct, 0, GROUPS | SQL_INTERNAL, "count(DISTINCT a)", NULL, NULL},
};


static const sql_function window_rows[] = {
    {"row_number", "-> integer", NULL, 0, SQL_WINDOW, "row_number() OVER (ORDER BY x)", "3", "row_number()"},
    {"rank", "-> integer", NULL, 0, SQL_WINDOW, "rank() OVER (ORDER BY x > 2)", "3", "rank()"},
    {"dense_rank", "-> integer", NULL, 0, SQL_WINDOW, "dense_rank() OVER (ORDER BY x > 2)", "2", "dense_rank()"},
    {"percent_rank", "-> float", NULL, 0, SQL_WINDOW, "percent_rank() OVER (ORDER BY x)", "1.0", "percent_rank()"},
    {"cume_dist", "-> float", NULL, 0, SQL_WINDOW, "cume_dist() OVER (ORDER BY x)", "1.0", "cume_dist()"},
    {"ntile", "integer -> integer", NULL, 0, SQL_WINDOW, "ntile(2) OVER (ORDER BY x)", "2", "ntile($1)"},
    {"lag", "same, integer?, same? -> same", NULL, 0, SQL_WINDOW, "lag(x) OVER (ORDER BY x)", "2", "lag($1+)"},
    {"lead", "same, integer?, same? -> same", NULL, 0, SQL_WINDOW, "lead(x, 1, 0) OVER (ORDER BY x)", "0", "lead($1+)"},
    {"first_value", "same -> same", NULL, 0, SQL_WINDOW, "first_value(x) OVER (ORDER BY x)", "1", "first_value($1)"},
    {"last_value", "same -> same", NULL, 0, SQL_WINDOW, "last_value(x) OVER (ORDER BY x)", "4", "last_value($1)"},
    {"nth_value", "same, integer -> same", NULL, 0, SQL_WINDOW, "nth_value(x, 2) OVER (ORDER BY x)", "2", "nth_value($1+)"},
};
/* clang-format on */

const sql_section cnk_sql_aggregates = SQL_SECTION("Aggregates", rows);
const sql_section cnk_sql_windows = SQL_SECTION("Window functions", window_rows);
