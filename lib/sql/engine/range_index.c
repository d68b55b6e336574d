/* The rows are sorted, and cut into leaves. Each node of a binary tree above them knows the least and the greatest value of
 * each column. So a lookup skips all nodes that lie outside one of its bounds, and a wide interval opens only its own path.
 *
 * The rows must leave in their own order, and the caller may stop at the first. So a lookup takes turns between testing the
 * next rows one by one, and listing all further rows from the tree. Each turn may take four times the steps of the last. */
#include "sql/engine/range_index.h"

#include <stdlib.h>

#include "platform/base/assert.h"
#include "sql/engine/groups.h"

enum { LEAF_ROWS = 8, FIRST_STEPS = 256, TESTS_FOR_A_STEP = 4, STEP_NS = 10 };

typedef struct extremes {
    uint32_t least, greatest; /* ranks. NULL counts only where there is nothing else */
} extremes;

struct sql_range_index {
    sql_budget *budget;
    size_t width;
    uint32_t count, added;
    sql_groups *sorter;    /* until the rows are sorted */
    cnk_sql_value *values; /* by rank, which is a row's place in the sorted order */
    sql_pool texts;
    uint32_t *rows, *ranks; /* of each rank, and of each row */
    size_t leaf_count;      /* a power of two. Node 1 is the root, and the children of node n are 2n and 2n + 1 */
    extremes *nodes;
    /* the lookup */
    const sql_condition *bounds;
    size_t bound_count;
    uint32_t next, tested_to; /* all rows before `next` are done */
    uint64_t steps_max, steps;
    bool is_listed;
    sql_buffer list; /* the further rows */
    size_t taken;
};

static const cnk_sql_value *value_at(const sql_range_index *x, uint32_t rank, size_t column) {
    return &x->values[rank * x->width + column];
}

/* ---- building ------------------------------------------------------------------------------------------------------- */

uint64_t cnk_sql_range_index_bytes(size_t width, uint64_t row_count) {
    return row_count * (width * (sizeof(cnk_sql_value) + 4 * sizeof(extremes) / LEAF_ROWS) + 2 * sizeof(uint32_t));
}

sql_range_index *cnk_sql_range_index_new(sql_budget *b, size_t width, uint32_t row_count) {
    static const uint16_t places[SQL_RANGE_WIDTH_MAX + 1] = {0, 1, 2, 3, 4};
    CNK_ASSERT(width > 0 && width <= SQL_RANGE_WIDTH_MAX && row_count > 0);
    sql_range_index *x = cnk_sql_zeroed(b, sizeof *x);
    if (!x) return NULL;

    *x = (sql_range_index){.budget = b, .width = width, .count = row_count, .leaf_count = 1};
    while (x->leaf_count * LEAF_ROWS < row_count) x->leaf_count *= 2;
    x->values = cnk_sql_resize(b, NULL, row_count * width * sizeof *x->values);
    x->rows = cnk_sql_resize(b, NULL, row_count * sizeof *x->rows);
    x->ranks = cnk_sql_resize(b, NULL, row_count * sizeof *x->ranks);
    x->sorter = cnk_sql_groups_new(b, &(sql_grouping){{places, width}, .others = {places + width, 1}});
    x->nodes = cnk_sql_resize(b, NULL, 2 * x->leaf_count * width * sizeof *x->nodes);
    if (cnk_sql_ok(b)) return x;

    cnk_sql_range_index_free(x);
    return NULL;
}

bool cnk_sql_range_index_add(sql_range_index *x, const cnk_sql_value *row) {
    cnk_sql_value numbered[SQL_RANGE_WIDTH_MAX + 1];
    CNK_ASSERT(x->added < x->count);

    for (size_t i = 0; i < x->width; i++) {
        numbered[i] = row[i];
        if (row[i].type == CNK_SQL_BLOB) numbered[i].text = (cnk_text){"", 0}; /* it meets every bound */
    }
    numbered[x->width] = cnk_sql_integer(x->added++);
    return cnk_sql_groups_add(x->sorter, numbered);
}

static extremes merged(const sql_range_index *x, size_t column, extremes a, extremes b) {
    if (value_at(x, a.least, column)->type == CNK_SQL_NULL) return b;
    if (value_at(x, b.least, column)->type == CNK_SQL_NULL) return a;

    if (cnk_sql_value_compare(value_at(x, b.least, column), value_at(x, a.least, column)) < 0) a.least = b.least;
    if (cnk_sql_value_compare(value_at(x, b.greatest, column), value_at(x, a.greatest, column)) > 0)
        a.greatest = b.greatest;
    return a;
}

/* The leaves behind the last row repeat it. */
static void fill_node(sql_range_index *x, size_t node, size_t column) {
    extremes *it = &x->nodes[node * x->width + column];
    if (node < x->leaf_count) {
        *it = merged(x, column, x->nodes[2 * node * x->width + column], x->nodes[(2 * node + 1) * x->width + column]);
        return;
    }

    for (size_t i = 0, first = (node - x->leaf_count) * LEAF_ROWS; i < LEAF_ROWS; i++) {
        const uint32_t rank = first + i < x->count ? (uint32_t)(first + i) : x->count - 1;
        *it = i ? merged(x, column, *it, (extremes){rank, rank}) : (extremes){rank, rank};
    }
}

bool cnk_sql_range_index_sort(sql_range_index *x) {
    cnk_sql_value row[SQL_RANGE_WIDTH_MAX + 1];
    CNK_ASSERT(x->added == x->count);
    if (!cnk_sql_groups_sort(x->sorter)) return false;

    for (uint32_t rank = 0; cnk_sql_groups_next(x->sorter, row); rank++) {
        cnk_sql_value *copy = memcpy(&x->values[rank * x->width], row, x->width * sizeof *row);
        for (cnk_sql_value *v = copy; v < copy + x->width; v++)
            if (v->type >= CNK_SQL_TEXT) v->text.p = cnk_sql_pool_text(x->budget, &x->texts, v->text);
        x->rows[rank] = (uint32_t)row[x->width].integer;
        x->ranks[x->rows[rank]] = rank;
    }
    cnk_sql_groups_free(x->sorter);
    x->sorter = NULL;

    for (size_t node = 2 * x->leaf_count - 1; node > 0 && cnk_sql_work(x->budget, 20 * STEP_NS); node--)
        for (size_t column = 0; column < x->width; column++) fill_node(x, node, column);
    return cnk_sql_ok(x->budget);
}

void cnk_sql_range_index_free(sql_range_index *x) {
    if (!x) return;
    cnk_sql_release(x->budget, x->values);
    cnk_sql_release(x->budget, x->rows);
    cnk_sql_release(x->budget, x->ranks);
    cnk_sql_groups_free(x->sorter);
    cnk_sql_release(x->budget, x->nodes);
    cnk_sql_pool_free(x->budget, &x->texts);
    cnk_sql_buffer_free(x->budget, &x->list);
    cnk_sql_release(x->budget, x);
}

/* ---- lookups -------------------------------------------------------------------------------------------------------- */

static inline bool are_alike(const cnk_sql_value *a, const cnk_sql_value *b) {
    return cnk_sql_is_number(a) ? cnk_sql_is_number(b) : a->type == CNK_SQL_TEXT && b->type == CNK_SQL_TEXT;
}

static inline int order_of(const cnk_sql_value *a, const cnk_sql_value *b) {
    if (a->type != CNK_SQL_INTEGER || b->type != CNK_SQL_INTEGER) return cnk_sql_value_compare(a, b);
    return (a->integer > b->integer) - (a->integer < b->integer);
}

/* Only two numbers or two texts decide. Other values are left to SQLite, which fails for a mark. */
static inline bool may_meet(const sql_range_index *x, const sql_condition *c, extremes ranks) {
    const cnk_sql_value *least = value_at(x, ranks.least, c->column),
                        *greatest = value_at(x, ranks.greatest, c->column);
    if (!are_alike(least, &c->value) || !are_alike(greatest, &c->value))
        return least->type != CNK_SQL_NULL && (c->value.type != CNK_SQL_NULL || greatest->type == CNK_SQL_BLOB);

    const int slack = (c->accepts & SQL_EQUAL) != 0;
    return (c->accepts & SQL_GREATER || order_of(least, &c->value) < slack) &&
           (c->accepts & SQL_LESS || order_of(greatest, &c->value) > -slack);
}

static inline bool row_may_meet(const sql_range_index *x, uint32_t rank) {
    for (size_t i = 0; i < x->bound_count; i++)
        if (!may_meet(x, &x->bounds[i], (extremes){rank, rank})) return false;
    return true;
}

/* Lists the further rows below a node. Returns false if the turn's steps run out, or after an error. */
static bool list_rows(sql_range_index *x, size_t node) {
    if (++x->steps > x->steps_max || !cnk_sql_work(x->budget, STEP_NS)) return false;
    for (const sql_condition *c = x->bounds; c < x->bounds + x->bound_count; c++)
        if (!may_meet(x, c, x->nodes[node * x->width + c->column])) return true;
    if (node < x->leaf_count) return list_rows(x, 2 * node) && list_rows(x, 2 * node + 1);

    const size_t first = (node - x->leaf_count) * LEAF_ROWS;
    x->steps += LEAF_ROWS;
    for (size_t i = first; i < first + LEAF_ROWS && i < x->count; i++) {
        const uint32_t row = x->rows[i];
        if (row >= x->next && row_may_meet(x, (uint32_t)i) &&
            !cnk_sql_buffer_add(x->budget, &x->list, &row, sizeof row))
            return false;
    }
    return true;
}

static int ascending(const void *a, const void *b) {
    return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

/* A long list costs more than testing all further rows. */
static void take_turn(sql_range_index *x) {
    const uint64_t tests = x->steps_max * TESTS_FOR_A_STEP, left = x->count - x->next;
    x->list.len = x->taken = x->steps = 0;
    x->is_listed = (tests < left / 2 || x->next == 0) && list_rows(x, 1);
    x->tested_to = x->next + (uint32_t)(tests < left ? tests : left);
    x->steps_max *= 4;

    if (x->is_listed && x->list.len) qsort(x->list.p, x->list.len / sizeof(uint32_t), sizeof(uint32_t), ascending);
}

void cnk_sql_range_index_seek(sql_range_index *x, const sql_condition *bounds, size_t count) {
    x->bounds = bounds;
    x->bound_count = count;
    x->next = x->tested_to = 0;
    x->steps_max = FIRST_STEPS;
    x->is_listed = false;
}

bool cnk_sql_range_index_next(sql_range_index *x, uint32_t *ret_row) {
    while (!x->is_listed && x->next < x->count && cnk_sql_work(x->budget, STEP_NS)) {
        if (x->next == x->tested_to) {
            take_turn(x);
        } else if (row_may_meet(x, x->ranks[x->next++])) {
            *ret_row = x->next - 1;
            return true;
        }
    }
    if (!x->is_listed || x->taken == x->list.len / sizeof(uint32_t)) return false;

    *ret_row = ((const uint32_t *)x->list.p)[x->taken++];
    return true;
}
