/* The aggregates that keep their rows in memory: those that join values, and those that pick by rank. */
#include <math.h>

#include "sql/engine/call.h"
#include "sql/engine/decimal.h"
#include "sql/engine/keys.h"
#include "sql/engine/nested.h"
#include "sql/engine/rank.h"

typedef enum job { STRING, GROUP_CONCAT, ARRAY, GROUP_ARRAY, OBJECT, GROUP_OBJECT, MODE, DISCRETE } job;

/* Each row is packed: its keys, and then its one or two values. */
typedef struct collection {
    sql_buffer rows;
    size_t first; /* the bytes before it have left the window */
    size_t count;
    size_t key_count;
    char letters[SQL_ARGUMENTS_MAX + 1]; /* as calls.h describes them */
    double fraction;
} collection;
_Static_assert(sizeof(collection) <= SQL_STATE_BYTES, "the state is too small");

static size_t value_count(const sql_call *c) {
    return c->variant == STRING || c->variant == OBJECT || c->variant == GROUP_OBJECT ? 2 : 1;
}

static const uint8_t *skip(const uint8_t *row, size_t count) {
    cnk_sql_value v;
    while (count-- > 0) row = cnk_sql_unpack_value(row, &v);
    return row;
}

static cnk_sql_value value_at(const uint8_t *row, size_t place) {
    cnk_sql_value v = {0};
    (void)cnk_sql_unpack_value(skip(row, place), &v);
    return v;
}

static void pack(sql_call *c, collection *s, const cnk_sql_value *v) {
    static const uint16_t only = 0;
    (void)cnk_sql_pack(c->budget, &s->rows, v, (sql_columns){&only, 1});
}

/* ---- keeping -------------------------------------------------------------------------------------------------------- */

/* DISTINCT and the ranks sort by the value itself, so its key becomes the last one. */
static void add_row(sql_call *c, collection *s) {
    const bool ranks = c->variant >= MODE;
    const size_t values = value_count(c), given = ranks || c->count <= values ? 0 : c->count - values - 1;
    const cnk_text letters = ranks ? cnk_text_of("r") : cnk_sql_text_at(c, values);
    if (s->rows.len == 0 && letters.len == given + 1) memcpy(s->letters, letters.p, letters.len);
    const bool has_own_key = s->letters[0] == 'u' || ranks;
    s->key_count = given + has_own_key;
    for (size_t i = 0; i < given; i++) pack(c, s, &c->args[values + 1 + i]);
    if (has_own_key) {
        cnk_sql_value key = c->args[0];
        const bool is_plain = c->variant <= GROUP_CONCAT;
        if (!is_plain)
            (void)cnk_sql_read_or_fail(c->shared, cnk_sql_key_of(SQL_TYPE_ANY, ranks ? SQL_USE_ORDER : SQL_USE_EQUAL),
                                       (cnk_text){"", 0}, &key, &c->shared->keys[0]);
        s->letters[s->key_count] = 'a';
        pack(c, s, &key);
    }
    for (size_t i = 0; i < values; i++) pack(c, s, &c->args[i]);
    s->count++;
}

static void remove_row(const sql_call *c, collection *s) {
    if (s->count == 0) return;
    s->first = (size_t)(skip(s->rows.p + s->first, s->key_count + value_count(c)) - s->rows.p);
    s->count--;
    cnk_sql_buffer_drop(&s->rows, &s->first);
}

/* ---- sorting -------------------------------------------------------------------------------------------------------- */

/* Rows without keys have the order of their arrival. */
static int compare_rows(sql_budget *b, const collection *s, const uint8_t *left, const uint8_t *right) {
    for (size_t i = 0; i < s->key_count; i++) {
        const char letter = s->letters[i + 1];
        cnk_sql_value x = {0}, y = {0};
        left = cnk_sql_unpack_value(left, &x);
        right = cnk_sql_unpack_value(right, &y);
        (void)cnk_sql_work(b, 20 + (x.type >= CNK_SQL_TEXT ? x.text.len / 8 : 0));
        const int order = cnk_sql_value_compare(&x, &y); /* NULL is the least */
        const bool has_null = x.type == CNK_SQL_NULL || y.type == CNK_SQL_NULL;
        if (order) return (has_null ? letter >= 'a' : (letter | 32) >= 'd') ? -order : order;
    }
    return s->key_count > 0 || !cnk_sql_work(b, 5) ? 0 : left < right ? -1 : 1;
}

/* Stable, and it obeys the deadline. */
static void sort_rows(sql_budget *b, const collection *s, const uint8_t **rows, size_t count, const uint8_t **spare) {
    const size_t half = count / 2;
    if (count < 2 || !cnk_sql_ok(b)) return;
    sort_rows(b, s, rows, half, spare);
    sort_rows(b, s, rows + half, count - half, spare);
    memcpy((void *)spare, (const void *)rows, half * sizeof *rows);
    for (size_t left = 0, right = half, to = 0; left < half && cnk_sql_ok(b);)
        rows[to++] = right < count && compare_rows(b, s, rows[right], spare[left]) < 0 ? rows[right++] : spare[left++];
}

/* ---- results -------------------------------------------------------------------------------------------------------- */

/* Keeps the first of equal rows, and returns their count. SQLite's own aggregates then go back to the order of arrival. */
static size_t keep_distinct(sql_call *c, const collection *s, const uint8_t **rows) {
    size_t count = 0;
    for (size_t i = 0; i < s->count && cnk_sql_ok(c->budget); i++)
        if (i == 0 || compare_rows(c->budget, s, rows[count - 1], rows[i]) != 0) rows[count++] = rows[i];
    if (s->key_count == 1 && (c->variant == GROUP_CONCAT || c->variant == GROUP_ARRAY))
        sort_rows(c->budget, &(collection){0}, rows, count, rows + s->count);
    return count;
}

static void join_rows(sql_call *c, const collection *s, const uint8_t **rows) {
    const size_t count = s->letters[0] == 'u' ? keep_distinct(c, s, rows) : s->count;
    const bool is_text = c->variant <= GROUP_CONCAT, is_object = c->variant >= OBJECT;
    if (s->count == 0 && c->variant != GROUP_ARRAY && c->variant != GROUP_OBJECT) return;
    if (!is_text) cnk_sql_room_put(&c->room, is_object ? '{' : '[');
    for (size_t i = 0; i < count && cnk_sql_ok(c->budget); i++) {

        const cnk_sql_value first = value_at(rows[i], s->key_count);
        const cnk_sql_value second = value_count(c) > 1 ? value_at(rows[i], s->key_count + 1) : cnk_sql_text(",", 1);
        if (i > 0 && is_text && second.type >= CNK_SQL_TEXT) cnk_sql_room_add(&c->room, second.text);
        if (i > 0 && !is_text) cnk_sql_room_put(&c->room, ',');
        if (is_object)
            cnk_sql_add_member(c, first, second);
        else if (!is_text)
            cnk_sql_json_add(&c->room, first);
        else if (first.type >= CNK_SQL_TEXT)
            cnk_sql_room_add(&c->room, first.text);
    }
    if (!is_text) cnk_sql_room_put(&c->room, is_object ? '}' : ']');
    if (is_object && c->budget->is_checked) cnk_sql_json_keep_last_members(&c->room);
    cnk_sql_give_text(c);
}

/* Returns the first place of the most frequent value. */
static size_t mode_of(sql_call *c, const collection *s, const uint8_t **rows) {
    size_t best = 0, best_count = 0;
    for (size_t begin = 0, end; begin < s->count; begin = end) {
        for (end = begin + 1; end < s->count && compare_rows(c->budget, s, rows[begin], rows[end]) == 0;) end++;
        if (end - begin <= best_count) continue;
        best = begin;
        best_count = end - begin;
    }
    return best;
}

static void pick_row(sql_call *c, const collection *s, const uint8_t **rows) {
    if (s->count == 0) return;
    const cnk_sql_value least = value_at(rows[0], 0), greatest = value_at(rows[s->count - 1], 0);
    for (size_t i = 1; c->variant == DISCRETE && greatest.type == CNK_SQL_TEXT && i < s->count && cnk_sql_ok(c->budget);
         i++)
        (void)cnk_sql_order(c->shared, SQL_TYPE_ANY, false, value_at(rows[i - 1], 1), value_at(rows[i], 1));
    if (cnk_sql_key_kind(&least) != cnk_sql_key_kind(&greatest))
        (void)cnk_sql_order(c->shared, SQL_TYPE_ANY, false, value_at(rows[0], 1), value_at(rows[s->count - 1], 1));
    const size_t rank = c->variant == MODE ? mode_of(c, s, rows) + 1 : (size_t)ceil(s->fraction * (double)s->count);
    c->result = value_at(rows[rank > 0 ? rank - 1 : 0], 1);
}

static void give_result(sql_call *c, const collection *s) {
    const uint8_t **rows =
        cnk_sql_resize(c->budget, NULL, (s->count + (s->key_count ? s->count / 2 : 0) + 1) * sizeof *rows);
    if (!rows) return;
    for (size_t i = 0; i < s->count; i++)
        rows[i] = i ? skip(rows[i - 1], s->key_count + value_count(c)) : s->rows.p + s->first;
    if (s->key_count) sort_rows(c->budget, s, rows, s->count, rows + s->count);
    if (cnk_sql_work(c->budget, 20 * s->count) && cnk_sql_ok(c->budget))
        (c->variant >= MODE ? pick_row : join_rows)(c, s, rows);
    cnk_sql_release(c->budget, (void *)rows);
}

/* Reads the second argument of a percentile, which runs from 0 to `whole`. */
static bool take_fraction(sql_call *c, collection *s, double whole) {
    const double given = c->count > 1 ? cnk_sql_real_of(&c->args[1]) : whole / 2;
    if ((c->count > 1 && c->args[1].type == CNK_SQL_NULL) || given < 0 || given > whole ||
        (s->count > 0 && given != s->fraction))
        return cnk_sql_reject(c, "the second argument of %s is a number from 0 to %d, the same in all rows",
                              whole == 1 ? "percentile_cont() and percentile_disc()" : "percentile()", (int)whole);
    if (whole > 1 && given > 0 && given < 1)
        cnk_sql_warn(c->shared, "percentile() takes a percentage from 0 to 100, and got one below 1. For 0.95 as the "
                                "95th, write percentile(x, 95).");
    s->fraction = given;
    return true;
}

static void collecting(sql_call *c) {
    collection *s = c->state;
    if (c->phase == SQL_ADD && (c->variant != DISCRETE || take_fraction(c, s, 1))) add_row(c, s);
    if (c->phase == SQL_REMOVE) remove_row(c, s);
    if (c->phase == SQL_RESULT) give_result(c, s);
    if (c->phase == SQL_FREE) cnk_sql_buffer_free(c->budget, &s->rows);
}

/* Its rows are bare doubles. A window must keep their order, so it ranks a copy. The variant stands for all rows. */
static void interpolating(sql_call *c) {
    collection *s = c->state;
    if (c->phase == SQL_ADD && take_fraction(c, s, c->variant))
        s->count += cnk_sql_buffer_add(c->budget, &s->rows, &(double){cnk_sql_real_of(&c->args[0])}, sizeof(double));
    if (c->phase == SQL_REMOVE && s->count > 0) {
        s->count--;
        s->first += sizeof(double);
        cnk_sql_buffer_drop(&s->rows, &s->first);
    }
    if (c->phase == SQL_FREE) cnk_sql_buffer_free(c->budget, &s->rows);
    if (c->phase != SQL_RESULT || s->count == 0) return;
    void *numbers = c->is_window ? cnk_sql_resize(c->budget, NULL, s->count * sizeof(double)) : s->rows.p;
    if (!numbers) return;
    if (c->is_window) memcpy(numbers, s->rows.p + s->first, s->count * sizeof(double));
    c->result = cnk_sql_real(
        cnk_sql_rank(c->budget, numbers, (int64_t)s->count, s->fraction * (double)(s->count - 1) / c->variant));
    if (c->is_window) cnk_sql_release(c->budget, numbers);
}

enum { RANKS = SQL_AGGREGATE | SQL_CAN_FAIL, JOINS = RANKS | SQL_COLLECTS, WITH_NULL = JOINS | SQL_TAKES_NULL };

/* clang-format off */
static const sql_function rows[] = {
    {"string_agg group_concat", "text, text -> text", collecting, STRING, JOINS, "string_agg(x::text, '-' ORDER BY x DESC)", "4-2-1", NULL},
    {"group_concat", "text -> text", collecting, GROUP_CONCAT, JOINS, "group_concat(x)", "1,2,4", NULL},
    {"array_agg json_agg jsonb_agg", "any -> json", collecting, ARRAY, WITH_NULL, "array_agg(DISTINCT x % 2)", "[0,1]", NULL},
    {"json_group_array", "any -> json", collecting, GROUP_ARRAY, WITH_NULL, "json_group_array(x) FILTER (WHERE x > 9)", "[]", NULL},
    {"json_object_agg jsonb_object_agg", "any, any -> json", collecting, OBJECT, WITH_NULL, "json_object_agg(x, -x)", "{\"1\":-1,\"2\":-2,\"4\":-4}", NULL},
    {"json_group_object", "any, any -> json", collecting, GROUP_OBJECT, JOINS, "json_group_object(x, x) FILTER (WHERE x > 9)", "{}", NULL},
    {"percentile", "float, float -> float", interpolating, 100, RANKS, "percentile(x, 75)", "3.0", NULL},
    {"median", "float -> float", interpolating, 1, RANKS, "median(x)", "2.0", NULL},
    {"percentile_cont", "float, float -> float", interpolating, 1, RANKS, "percentile_cont(0.75) WITHIN GROUP (ORDER BY x)", "3.0", NULL},
    {"percentile_disc", "sortable, float -> sortable", collecting, DISCRETE, RANKS, "percentile_disc(0.75) WITHIN GROUP (ORDER BY x)", "4", NULL},
    {"mode", "sortable -> sortable", collecting, MODE, RANKS, "mode() WITHIN GROUP (ORDER BY x % 2)", "0", NULL},
};
/* clang-format on */

const sql_section cnk_sql_collections = SQL_SECTION("Aggregates that keep their rows in memory", rows);
