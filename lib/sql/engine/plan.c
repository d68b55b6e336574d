/* SQLite indexes no expression and no right side of a RIGHT or FULL JOIN. It also takes any GROUP BY for 100 rows at most.
 *
 * The check places the items of a FROM one by one, in the plan's order, but prefers those that an equality ties to the placed
 * ones. These equalities are the item's keys, and its loop must use them all. */
#include "sql/engine/plan.h"

#include <stdio.h>

#include "sql/engine/calls.h"
#include "sql/engine/datum.h"
#include "sql/engine/hashed.h"
#include "sql/engine/rewrite.h"
#include "sql/engine/walk.h"

enum { ITEMS_MAX = 64 /* as in SQLite */, FEW_ROWS = 8 };
enum {
    OWN = 1,
    PLACED = 2,
    UNUSABLE = 4,
    SUBQUERY = 8
}; /* what an expression reads. An outer query counts as placed */

typedef struct item {
    sql_from *from;
    unsigned position;
    bool is_placed;
} item;

/* The items of one FROM, or of one pair of parentheses in it. */
typedef struct joins {
    sql_tree *tree;
    const sql_planned *loops;
    unsigned number_max;
    const sql_query *query;
    sql_expr *where;
    item *items;
    size_t count;
} joins;

typedef struct keys {
    sql_expr *equalities[SQL_HASH_KEYS_MAX];
    size_t sides[SQL_HASH_KEYS_MAX]; /* the item's own */
    size_t count;
} keys;

static bool keeps_left(const sql_from *f) { return f->join == JOIN_LEFT || f->join == JOIN_FULL; }
static bool keeps_right(const sql_from *f) { return f->join == JOIN_RIGHT || f->join == JOIN_FULL; }
static bool is_outer(const sql_from *f) { return keeps_left(f) || keeps_right(f); }

static bool is_equality(const sql_expr *e) {
    return cnk_sql_expr_is(e, EXPR_INFIX, "=") || cnk_sql_expr_is(e, EXPR_INFIX, "IS");
}

/* SQLite 3.40 loses the arguments of such a function, and finds no match. */
static bool loses_arguments(const sql_from *f) { return f->kind == FROM_FUNCTION && f->join == JOIN_RIGHT; }

/* ---- expressions ---------------------------------------------------------------------------------------------------- */

static bool find_collation(sql_walk *w, sql_expr **slot) {
    if (!w->arg && (*slot)->kind == EXPR_COLLATE) w->arg = *slot;
    return !w->arg;
}

const char *cnk_sql_collation_of(sql_tree *t, sql_expr *e) {
    if (!cnk_sql_tree_goes_on(t)) return NULL;

    e = cnk_sql_expr_value(e);
    if (e->kind == EXPR_KEY) return cnk_sql_collation_of(t, e->from->keys.at[e->number]);
    if (e->kind == EXPR_COLUMN && e->from->query)
        return cnk_sql_collation_of(t, e->from->query->first->results.at[e->number]);
    if (e->kind == EXPR_COLUMN && e->from->kind == FROM_VALUES)
        return cnk_sql_collation_of(t, e->from->args.at[0]->args.at[e->number]);

    sql_walk w = {.tree = t, .visit = find_collation};
    cnk_sql_walk_expr(&w, &e);
    return w.arg ? ((const sql_expr *)w.arg)->name : NULL;
}

typedef struct reading {
    const joins *joins;
    const item *own;
    unsigned found;
} reading;

static bool note_reading(sql_walk *w, sql_expr **slot) {
    reading *r = w->arg;
    const sql_expr *e = *slot;
    if (e->query) r->found |= SUBQUERY;
    if (cnk_sql_is_volatile_call(e)) r->found |= UNUSABLE;
    if (!cnk_sql_walk_is_free(w, e)) return true;

    unsigned kind = PLACED;
    for (size_t i = 0; i < r->joins->count; i++) {
        const item *it = &r->joins->items[i];
        if (!it->is_placed && cnk_sql_item_has(it->from, e->from)) kind = it == r->own ? OWN : UNUSABLE;
    }
    r->found |= kind;
    return true;
}

static unsigned reads(const joins *j, const item *own, sql_expr *e) {
    reading r = {j, own, 0};
    cnk_sql_walk_expr(&(sql_walk){j->tree, note_reading, &r, .enters_queries = true}, &e);
    return r.found;
}

/* ---- keys ----------------------------------------------------------------------------------------------------------- */

/* Lists the conditions that see the item's rows before an outer join adds rows of NULL to them. With `filters`, it lists
 * only those that each row must meet. */
static sql_exprs conditions_on(const joins *j, const item *it, bool filters) {
    sql_exprs all = {0};
    if (!filters || !keeps_right(it->from)) cnk_sql_conjuncts_add(j->tree, it->from->on, &all);
    if (is_outer(it->from)) return all;

    for (const item *later = it + 1; later < j->items + j->count; later++) {
        /* An outer join is placed early if SQLite has found it to be an inner one. */
        if (!is_outer(later->from) || (later->is_placed && !filters))
            cnk_sql_conjuncts_add(j->tree, later->from->on, &all);
        if (keeps_right(later->from)) return all;
    }
    cnk_sql_conjuncts_add(j->tree, j->where, &all);
    return all;
}

/* A key is computed for all rows, so one with a subquery serves only if there is no other. */
static keys keys_of(const joins *j, const item *it) {
    const sql_exprs conditions = conditions_on(j, it, false);
    keys cheap = {0}, costly = {0};
    for (size_t i = 0; i < conditions.count; i++) {
        sql_expr *e = conditions.at[i];
        for (size_t side = 0; side < 2 && is_equality(e); side++) {
            const unsigned own = reads(j, it, e->args.at[side]), other = reads(j, it, e->args.at[!side]);
            if ((own | SUBQUERY) != (OWN | SUBQUERY) || (other | SUBQUERY) != (PLACED | SUBQUERY)) continue;

            keys *to = (own | other) & SUBQUERY ? &costly : &cheap;
            if (to->count == SQL_HASH_KEYS_MAX) continue;
            to->equalities[to->count] = e;
            to->sides[to->count++] = side;
        }
    }
    return cheap.count ? cheap : costly;
}

/* ---- SQLite's plan -------------------------------------------------------------------------------------------------- */

static unsigned position_of_leaf(const joins *j, const sql_from *f);

static unsigned position_of_select(const joins *j, const sql_select *s) {
    unsigned first = 0;
    for (const sql_from *f = s->leaves; f && cnk_sql_tree_goes_on(j->tree); f = f->next_leaf) {
        const unsigned position = position_of_leaf(j, f);
        if (position && (!first || position < first)) first = position;
    }
    return first;
}

/* A subquery that SQLite has merged begins with its outermost loop. With UNION ALL, the plan ends with the last SELECT. */
static unsigned position_of_leaf(const joins *j, const sql_from *f) {
    const unsigned number = f->hashed && f->hashed->number <= j->number_max ? f->hashed->number : f->number;
    if (j->loops[number].position || !f->query || f->query->is_recursive) return j->loops[number].position;

    const sql_select *last = f->query->first;
    while (last->next) last = last->next;
    return position_of_select(j, last);
}

/* Returns whether a loop finds its rows by this value. With `is_outermost`, it must be the first loop of a merged subquery. */
static bool is_looked_up(const joins *j, const sql_expr *e, bool is_outermost) {
    if ((e->kind != EXPR_COLUMN && e->kind != EXPR_KEY) || e->from->hashed || !cnk_sql_tree_goes_on(j->tree))
        return false;

    const sql_from *f = e->from;
    char name[48];
    if (f->column_names.count)
        snprintf(name, sizeof name, "%.40s=?", f->column_names.at[e->number]->label);
    else
        snprintf(name, sizeof name, "%c%zu=?", e->kind == EXPR_KEY ? 'k' : 'c', e->number);
    if (j->loops[f->number].position) return strstr(j->loops[f->number].lookup, name) != NULL;
    if (!f->query || f->query->is_recursive || e->kind == EXPR_KEY) return false;

    for (const sql_select *s = f->query->first; s; s = s->next) {
        const sql_expr *inner = cnk_sql_expr_value(s->results.at[e->number]);
        if (!is_looked_up(j, inner, is_outermost)) return false;
        if (is_outermost && position_of_leaf(j, inner->from) != position_of_select(j, s)) return false;
    }
    return true;
}

static bool is_served(const joins *j, const sql_from *f, const keys *k) {
    /* The plan does not name parentheses. A view keeps SQLite's index on them, since that has its own order of rows. */
    if (f->kind == FROM_GROUP) return j->tree->request->for_view && !keeps_right(f);
    if (!position_of_leaf(j, f)) return true; /* it is never read */

    bool begins_with_lookup = false;
    for (size_t i = 0; i < k->count; i++) {
        const sql_expr *own = k->equalities[i]->args.at[k->sides[i]];
        if (!is_looked_up(j, own, false)) return false;
        begins_with_lookup |= is_looked_up(j, own, true);
    }
    return begins_with_lookup;
}

bool cnk_sql_has_rows_at_most(const sql_from *f, size_t rows) {
    while (f->query && !f->query->is_recursive) {
        const sql_expr *limit = f->query->limit;
        const sql_select *s = f->query->first;
        if (limit && limit->value.type == CNK_SQL_INTEGER && (uint64_t)limit->value.integer <= rows) return true;
        if (s->next) return false;
        if (!s->from || (s->is_grouped && !s->groups.count)) return true;
        if (s->from->next) return false;
        f = s->from;
    }
    return f->kind == FROM_VALUES && f->args.count <= rows;
}

static bool has_few_rows(const sql_from *f) { return cnk_sql_has_rows_at_most(f, FEW_ROWS); }

/* ---- hash joins ----------------------------------------------------------------------------------------------------- */

/* Texts that are equal in any collation have the same folded form. */
static sql_expr *folded(sql_tree *t, sql_expr *e) {
    return cnk_sql_expr_of(t, EXPR_TEMPLATE, "iif(typeof($1)='text',lower(rtrim($1)),$1)", e, NULL);
}

static void add_key(sql_tree *t, sql_from *f, sql_expr *equality, size_t side) {
    sql_expr *own = equality->args.at[side], *other = equality->args.at[!side];
    sql_expr *key = cnk_sql_expr_column(t, own->at, f, f->hashed->keys.count);
    key->kind = EXPR_HASH_KEY;
    if (!cnk_sql_collation_of(t, own) && !cnk_sql_collation_of(t, other)) {
        cnk_sql_exprs_add(t, &f->hashed->keys, own);
        equality->args.at[side] = key;
        return;
    }

    sql_expr *exact = cnk_sql_expr_of(t, EXPR_INFIX, equality->name, equality->args.at[0], equality->args.at[1]);
    cnk_sql_exprs_add(t, &f->hashed->keys, folded(t, own));
    *equality = *cnk_sql_expr_and(t, cnk_sql_expr_of(t, EXPR_INFIX, equality->name, key, folded(t, other)), exact);
}

static void add_hash(const joins *j, const item *it, const keys *k) {
    sql_tree *t = j->tree;
    sql_hashed *h = cnk_sql_hashed_add(t, it->from);
    if (!h) return;

    const bool has_guards = conditions_on(j, it, false).count > 1;
    for (size_t i = 0; i < k->count; i++)
        h->may_fail_late |= has_guards && k->equalities[i]->args.at[!k->sides[i]]->can_fail;

    const sql_exprs filters = conditions_on(j, it, true);
    for (size_t i = 0; i < filters.count; i++)
        if (reads(j, it, filters.at[i]) == OWN) h->filter = cnk_sql_expr_and(t, h->filter, filters.at[i]);

    for (size_t i = 0; i < k->count && cnk_sql_ok(t->budget); i++) add_key(t, it->from, k->equalities[i], k->sides[i]);
    if (!k->count) cnk_sql_exprs_add(t, &h->keys, cnk_sql_expr(t, EXPR_NULL, it->from->at, ""));
}

static void check_item(const joins *j, const item *it) {
    sql_from *f = it->from;
    const keys k = keys_of(j, it);
    if (f->hashed || !cnk_sql_ok(j->tree->budget)) return;

    const bool is_scanned = k.count && !has_few_rows(f) && !is_served(j, f, &k);
    if ((is_scanned || loses_arguments(f)) && !cnk_sql_item_is_correlated(j->tree, f)) add_hash(j, it, &k);
}

/* ---- the order of the items ----------------------------------------------------------------------------------------- */

static bool may_come_next(const joins *j, const item *it) {
    for (const item *before = j->items; before < it; before++)
        if (!before->is_placed && before->position <= it->position && (is_outer(it->from) || keeps_right(before->from)))
            return false;
    for (size_t i = 0; it->from->kind == FROM_FUNCTION && i < it->from->args.count; i++)
        if (reads(j, it, it->from->args.at[i]) & UNUSABLE) return false;
    return !it->is_placed && !it->from->stays_last;
}

static bool is_lateral(const joins *j, const item *it) {
    return it->from->kind == FROM_FUNCTION && cnk_sql_item_is_correlated(j->tree, it->from);
}

/* An item with few rows can stand anywhere, so it keeps its place. */
static bool is_tied(const joins *j, const item *it, const item *first) {
    return has_few_rows(it->from) ? it == first : keys_of(j, it).count || is_lateral(j, it);
}

/* The elements of a row's list come at once, since they may be keys of other items. A view keeps its order of rows. */
static item *next_item(const joins *j, bool *is_reordered) {
    item *first = NULL, *tied = NULL;
    for (item *it = j->items; it < j->items + j->count; it++) {
        if (!may_come_next(j, it)) continue;
        if (!j->tree->request->for_view && is_lateral(j, it)) return it;
        if (!first || it->position < first->position) first = it;
    }
    if (!first || is_tied(j, first, first)) return first;

    for (item *it = j->items; it < j->items + j->count && cnk_sql_tree_goes_on(j->tree); it++)
        if ((!tied || it->position < tied->position) && may_come_next(j, it) && is_tied(j, it, first)) tied = it;
    *is_reordered |= tied != NULL;
    return tied ? tied : first;
}

static void list_items(joins *j, sql_from *first) {
    unsigned last = 0;
    j->count = 0;
    j->items = cnk_sql_pool_take(j->tree->budget, &j->tree->pool, ITEMS_MAX * sizeof *j->items);
    for (sql_from *f = first; f && j->items; f = f->next) {
        if (j->count == ITEMS_MAX) { /* SQLite has not planned this SELECT */
            j->count = 0;
            return;
        }

        const unsigned position = f->kind == FROM_GROUP ? 0 : position_of_leaf(j, f);
        if (position > last) last = position;
        /* A recursive query reads its own rows one at a time. */
        j->items[j->count++] = (item){f, position ? position : last, .is_placed = f->query == j->query};
    }
}

static void check_joins(joins j, sql_from *first) {
    const sql_hashed *before = j.tree->hashed;
    bool is_reordered = false;
    list_items(&j, first);
    for (item *it; cnk_sql_tree_goes_on(j.tree) && (it = next_item(&j, &is_reordered)) != NULL; it->is_placed = true)
        check_item(&j, it);

    is_reordered &= j.tree->hashed != before;
    j.where = NULL;
    for (sql_from *f = first; f && cnk_sql_tree_goes_on(j.tree); f = f->next) {
        if (is_reordered && f->join == JOIN_CROSS && !f->stays_last) f->join = JOIN_INNER; /* CROSS fixes the order */
        if (f->first) check_joins(j, f->first);
    }
}

bool cnk_sql_plan_improve(sql_tree *t, const sql_planned *loops) {
    const unsigned number_max = t->numbered;
    for (const sql_query *q = t->queries; q; q = q->next)
        for (const sql_select *s = q->first; s && q->is_bound && cnk_sql_tree_goes_on(t); s = s->next)
            check_joins((joins){t, loops, number_max, q, .where = s->where}, s->from);
    return t->numbered > number_max;
}

/* ---- bounds --------------------------------------------------------------------------------------------------------- */

/* Returns the call in `compare(a, b) < 0` and its like, or NULL. SQLite sees no bound in such a condition. */
static const sql_expr *hidden_bound(const sql_expr *e) {
    if (e->kind != EXPR_INFIX || !cnk_sql_is_among(cnk_text_of(e->name), "< <= > >=")) return NULL;

    const sql_function *f = e->args.at[0]->function;
    return f && strcmp(f->name, " compare") == 0 ? e->args.at[0] : NULL;
}

/* The left operand may be the beginning of a chain (calls.h). */
static sql_expr *operand_of(sql_tree *t, const sql_expr *call, size_t side) {
    const size_t last = call->args.count - 1;
    if (side == 1 || last == 1) return call->args.at[side * last];

    const int len = (int)(strrchr(call->links, ',') - call->links);
    sql_expr *chain =
        cnk_sql_expr(t, EXPR_TEMPLATE, call->at, cnk_sql_tree_print(t, "f('%.*s', $1+)", len, call->links));
    for (size_t i = 0; i < last; i++) cnk_sql_expr_add(t, chain, call->args.at[i]);
    return chain;
}

static bool add_hints(const joins *j, const item *it) {
    sql_tree *t = j->tree;
    const sql_exprs conditions = conditions_on(j, it, false);
    bool has_added = false;

    for (size_t i = 0; i < conditions.count; i++) {
        sql_expr *e = conditions.at[i];
        const sql_expr *call = hidden_bound(e);
        for (size_t side = 0; call && side < 2; side++) {
            sql_expr *own = operand_of(t, call, side), *other = operand_of(t, call, !side);
            if (own->kind != EXPR_COLUMN || own->from != it->from || reads(j, it, other) != PLACED) continue;

            const char *name = (e->name[0] == '<') == (side == 0) ? SQL_AT_MOST_FUNCTION : SQL_AT_LEAST_FUNCTION;
            sql_expr *exact = cnk_sql_expr_of(t, EXPR_INFIX, e->name, e->args.at[0], e->args.at[1]);
            *e = *cnk_sql_expr_and(t, exact, cnk_sql_expr_of(t, EXPR_CALL, name, own, other));
            has_added = true;
        }
    }
    return has_added;
}

static bool has_right_join(const sql_from *f) {
    while (f && !keeps_right(f)) f = f->next;
    return f != NULL;
}

bool cnk_sql_plan_add_hints(sql_tree *t, const sql_planned *loops) {
    bool has_added = false;
    for (const sql_query *q = t->queries; q; q = q->next)
        for (const sql_select *s = q->first; s && q->is_bound && cnk_sql_tree_goes_on(t); s = s->next) {
            joins j = {t, loops, t->numbered, q, .where = s->where};
            if (!has_right_join(s->from)) list_items(&j, s->from);

            for (const item *it = j.items; it && it < j.items + j.count; it++) {
                for (item *other = j.items; other < j.items + j.count; other++)
                    other->is_placed = other->position < it->position;
                if (it->from->table && !it->from->keys.count && !it->from->hashed) has_added |= add_hints(&j, it);
            }
        }
    return has_added;
}

static bool has_hidden_bound(sql_tree *t, sql_expr *condition) {
    const joins none = {.tree = t};
    sql_exprs all = {0};
    cnk_sql_conjuncts_add(t, condition, &all);

    for (size_t i = 0; i < all.count; i++) {
        const sql_expr *call = hidden_bound(all.at[i]);
        if (call && reads(&none, NULL, operand_of(t, call, 0)) & reads(&none, NULL, operand_of(t, call, 1)) & PLACED)
            return true;
    }
    return false;
}

bool cnk_sql_plan_may_take_hints(sql_tree *t) {
    for (const sql_query *q = t->queries; q; q = q->next)
        for (const sql_select *s = q->first; s && q->is_bound && cnk_sql_tree_goes_on(t); s = s->next) {
            if (has_hidden_bound(t, s->where)) return true;
            for (const sql_from *f = s->from; f; f = f->next)
                if (has_hidden_bound(t, f->on)) return true;
        }
    return false;
}

/* ---- statements that need no check ---------------------------------------------------------------------------------- */

static bool is_of_topic(const sql_expr *e) {
    return e->kind == EXPR_COLUMN && e->from->table && !e->from->keys.count && e->from->join != JOIN_CROSS;
}

static bool has_doubtful_equality(sql_tree *t, sql_expr *condition, bool topics_have_lookups) {
    const joins none = {.tree = t};
    sql_exprs all = {0};
    cnk_sql_conjuncts_add(t, condition, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (!is_equality(all.at[i])) continue;

        sql_expr *a = all.at[i]->args.at[0], *b = all.at[i]->args.at[1];
        const bool is_safe = topics_have_lookups && all.at[i]->name[0] == '=' && is_of_topic(a) && is_of_topic(b);
        if (!is_safe && reads(&none, NULL, a) & reads(&none, NULL, b) & PLACED) return true;
    }
    return false;
}

bool cnk_sql_plan_is_in_doubt(sql_tree *t, bool topics_have_lookups) {
    for (const sql_query *q = t->queries; q; q = q->next)
        for (const sql_select *s = q->first; s && q->is_bound && cnk_sql_tree_goes_on(t); s = s->next) {
            if (has_doubtful_equality(t, s->where, topics_have_lookups)) return true;
            for (const sql_from *f = s->from; f; f = f->next)
                if (f->first || loses_arguments(f) || has_doubtful_equality(t, f->on, topics_have_lookups)) return true;
        }
    return false;
}
