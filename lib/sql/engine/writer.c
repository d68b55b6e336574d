/* It writes only the parentheses that SQLite needs, since the parser of 3.40 has a stack of 100 tokens. */
#include "sql/engine/writer.h"

#include <stdarg.h>
#include <stdio.h>

#include "platform/sql_syntax/lexer.h"
#include "sql/engine/hashed.h"
#include "sql/engine/memo.h"

typedef enum level { ANY, OR, AND, NOT, EQUAL, LESS, BITS, SUM, PRODUCT, CONCAT, COLLATE, SIGN, OPERAND } level;

typedef struct writer {
    sql_tree *tree;
    sql_written *to;
} writer;

typedef struct call_place {
    size_t offset;
    const char *at;
} call_place;

static void write_expr(const writer *w, const sql_expr *e, level least);
static void write_query(const writer *w, const sql_query *q);
static void write_items(const writer *w, const sql_from *first, bool precedes_right_join);

static void put_bytes(const writer *w, const char *p, size_t len) {
    (void)cnk_sql_buffer_add(w->tree->budget, &w->to->text, p, len);
}

static void put(const writer *w, const char *text) { put_bytes(w, text, strlen(text)); }

CHRONIK_PRINTF(2, 3) static void putf(const writer *w, const char *format, ...) {
    char text[96];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    put(w, text);
}

/* ---- expressions ---------------------------------------------------------------------------------------------------- */

static level level_of(const sql_expr *e) {
    static const char *const operators[] = {
        [OR] = "OR",   [AND] = "AND",       [LESS] = "< <= > >=",  [BITS] = "& | << >>",
        [SUM] = "+ -", [PRODUCT] = "* / %", [CONCAT] = "|| -> ->>"};
    switch (e->kind) {
    case EXPR_INFIX:
        for (level it = OR; it <= CONCAT; it++)
            if (operators[it] && cnk_sql_is_among(cnk_text_of(e->name), operators[it])) return it;
        return EQUAL;
    case EXPR_BETWEEN:
    case EXPR_IN: return EQUAL;
    case EXPR_PREFIX: return e->name[0] == 'N' ? NOT : SIGN;
    case EXPR_COLLATE: return COLLATE;
    default: return OPERAND;
    }
}

static void write_list(const writer *w, const sql_exprs *list, size_t first) {
    for (size_t i = first; i < list->count; i++) {
        if (i > first) put(w, ", ");
        write_expr(w, list->at[i], ANY);
    }
}

static void write_string(const writer *w, cnk_text text) {
    put(w, "'");
    for (size_t i = 0; i < text.len; i++)
        put_bytes(w, text.p[i] == '\'' ? "''" : text.p + i, text.p[i] == '\'' ? 2 : 1);
    put(w, "'");
}

/* SQLite may read a fraction one bit off, so it gets it as a parameter. A long value is bound only once. */
static void write_parameter(const writer *w, const cnk_sql_value *v) {
    const cnk_sql_value *all = (const cnk_sql_value *)w->to->values.p;
    const size_t count = w->to->values.len / sizeof *v;
    size_t i = v->type >= CNK_SQL_TEXT ? 0 : count;
    while (i < count && (all[i].type != v->type || all[i].text.p != v->text.p || all[i].text.len != v->text.len)) i++;
    if (i == count) (void)cnk_sql_buffer_add(w->tree->budget, &w->to->values, v, sizeof *v);
    putf(w, "?%zu", i + 1);
}

static void write_value(const writer *w, const cnk_sql_value *v) {
    enum { INLINE_BYTES_MAX = 1000 };
    if (!v || v->type == CNK_SQL_NULL)
        put(w, "NULL");
    else if (v->type == CNK_SQL_INTEGER)
        putf(w, "%lld", (long long)v->integer);
    else if (v->type == CNK_SQL_TEXT && v->text.len <= INLINE_BYTES_MAX && !memchr(v->text.p, 0, v->text.len))
        write_string(w, v->text);
    else
        write_parameter(w, v);
}

/* Returns the hash join from which a leaf's columns come at this place of the text, or NULL. */
static sql_hashed *holder_of(const sql_from *f) {
    sql_hashed *outermost = NULL;
    for (; f; f = f->group)
        if (f->hashed && !f->hashed->is_filling) outermost = f->hashed;
    return outermost;
}

static void write_held_column(const writer *w, sql_hashed *h, const sql_expr *e) {
    size_t place = 0;
    while (place < h->columns.count && !cnk_sql_expr_equals(w->tree, h->columns.at[place], e)) place++;
    if (place == h->columns.count) {
        sql_expr *copy = cnk_sql_expr_column(w->tree, e->at, e->from, e->number);
        copy->kind = e->kind;
        cnk_sql_exprs_add(w->tree, &h->columns, copy);
        w->to->is_stale = true;
    }
    putf(w, "t%u.c%zu", h->number, place);
}

static void write_column(const writer *w, const sql_expr *e) {
    const sql_from *f = e->from;
    sql_hashed *holder = holder_of(f);
    if (e->kind == EXPR_COLUMN && f->is_used && !f->is_used[e->number]) w->to->is_stale = f->is_used[e->number] = true;

    if (holder)
        write_held_column(w, holder, e);
    else if (e->kind == EXPR_KEY)
        putf(w, "t%u.k%zu", f->number, e->number);
    else if (f->column_names.count)
        putf(w, "t%u.\"%s\"", f->number, f->column_names.at[e->number]->label);
    else
        putf(w, "t%u.c%zu", f->number, e->number);
}

static void write_infix(const writer *w, const sql_expr *e) {
    const level own = level_of(e);
    w->to->has_or |= own == OR;
    write_expr(w, e->args.at[0], own);
    putf(w, " %s ", e->name);
    write_expr(w, e->args.at[1], own + 1);
    if (e->args.count < 3) return;
    put(w, " ESCAPE ");
    write_expr(w, e->args.at[2], BITS);
}

static void write_between(const writer *w, const sql_expr *e) {
    write_expr(w, e->args.at[0], EQUAL);
    put(w, " BETWEEN ");
    write_expr(w, e->args.at[1], LESS);
    put(w, " AND ");
    write_expr(w, e->args.at[2], LESS);
}

static void write_subquery(const writer *w, const sql_query *q) {
    put(w, "(");
    write_query(w, q);
    put(w, ")");
}

static void write_memo_call(const writer *w, const char *head, size_t number, const sql_exprs *keys) {
    putf(w, "%s(%zu, ", head, number);
    write_list(w, keys, 0);
}

/* Writes EXISTS, or a scalar subquery. */
static void write_query_value(const writer *w, const sql_expr *e) {
    const sql_exprs keys =
        w->to->may_shortcut ? cnk_sql_memo_keys(w->tree, e->query, &w->to->may_fail_late) : (sql_exprs){0};
    if (keys.count) {
        const size_t number = w->to->memo_count++;
        write_memo_call(w, "CASE WHEN " SQL_RECALL_FUNCTION, number, &keys);
        write_memo_call(w, ") THEN " SQL_RECALL_FUNCTION "() ELSE " SQL_REMEMBER_FUNCTION, number, &keys);
        put(w, ", ");
    }

    if (e->kind == EXPR_EXISTS) put(w, "EXISTS ");
    write_subquery(w, e->query);
    if (keys.count) put(w, ") END");
}

static void write_in(const writer *w, const sql_expr *e) {
    w->to->has_row_in |= e->args.at[0]->kind == EXPR_ROW || e->args.at[0]->kind == EXPR_SUBQUERY;
    write_expr(w, e->args.at[0], EQUAL);
    put(w, " IN (");
    if (e->query) write_query(w, e->query);
    write_list(w, &e->args, 1);
    put(w, ")");
}

static void write_case(const writer *w, const sql_expr *e) {
    put(w, "CASE ");
    for (size_t i = 0, left = e->args.count; left > 0; i++, left--) {
        if (i > 0 || left % 2) put(w, left == 1 ? " ELSE " : left % 2 ? " WHEN " : " THEN ");
        write_expr(w, e->args.at[i], ANY);
    }
    put(w, " END");
}

/* SQLite's rules, in their order. */
static const char *affinity_of(const char *type) {
    static const char *const rules[][2] = {{"int", "INTEGER"}, {"char", "TEXT"}, {"clob", "TEXT"}, {"text", "TEXT"},
                                           {"blob", "BLOB"},   {"real", "REAL"}, {"floa", "REAL"}, {"doub", "REAL"}};
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        if (strstr(type, rules[i][0])) return rules[i][1];
    return "NUMERIC";
}

static void write_window(const writer *w, const sql_expr *e) {
    w->to->sorts_rows = true;
    put(w, e->args.count ? "(PARTITION BY " : "(");
    write_list(w, &e->args, 0);
    if (e->order.count) put(w, " ORDER BY ");
    write_list(w, &e->order, 0);
    if (e->filter) write_expr(w, e->filter, ANY);
    put(w, ")");
}

static void write_template(const writer *w, const sql_expr *e, const char *text) {
    for (const char *sign; (sign = strchr(text, '$')) != NULL;) {
        const size_t place = (size_t)(sign[1] - '1');
        const bool is_argument = place < 9, is_list = is_argument && sign[2] == '+';
        const bool opens = sign > text && strchr("(,", sign[-1]);
        put_bytes(w, text, (size_t)(sign - text) + !is_argument);
        text = sign + 1 + is_argument + is_list;
        if (place == 0 && e->is_distinct) put(w, "DISTINCT ");
        if (is_list)
            write_list(w, &e->args, place);
        else if (is_argument && place < e->args.count)
            write_expr(w, e->args.at[place], opens && strchr(",)", *text) ? ANY : OPERAND);
    }
    put(w, text);
}

static void write_call(const writer *w, const sql_expr *e) {
    (void)cnk_sql_buffer_add(w->tree->budget, &w->to->places, &(call_place){w->to->text.len, e->at},
                             sizeof(call_place));
    if (e->kind == EXPR_CALL) putf(w, "\"%s\"", e->name);
    write_template(w, e, e->kind == EXPR_CALL ? "($1+)" : e->name);
    if (e->filter) {
        put(w, " FILTER (WHERE ");
        write_expr(w, e->filter, ANY);
        put(w, ")");
    }
    if (e->over) put(w, " OVER ");
    if (e->over) write_window(w, e->over);
}

static void write_direction(const writer *w, const sql_expr *e) {
    if (e->is_descending) put(w, " DESC");
    if (e->nulls) put(w, e->nulls == SQL_NULLS_FIRST ? " NULLS FIRST" : " NULLS LAST");
}

static void write_bare(const writer *w, const sql_expr *e) {
    switch (e->kind) {
    case EXPR_NULL: put(w, "NULL"); break;
    case EXPR_STRING: write_string(w, cnk_text_of(e->name)); break;
    case EXPR_BYTES:
        put(w, "x");
        write_string(w, cnk_text_of(e->name));
        break;
    case EXPR_PARAMETER: write_value(w, cnk_sql_parameter_value(w->tree, e)); break;
    case EXPR_VALUE: write_value(w, &e->value); break;
    case EXPR_COLUMN:
    case EXPR_KEY: write_column(w, e); break;
    case EXPR_HASH_KEY: putf(w, "t%u.k%zu", e->from->hashed->number, e->number); break;
    case EXPR_PREFIX:
        putf(w, "%s ", e->name);
        write_expr(w, e->args.at[0], level_of(e));
        break;
    case EXPR_INFIX: write_infix(w, e); break;
    case EXPR_BETWEEN: write_between(w, e); break;
    case EXPR_IN: write_in(w, e); break;
    case EXPR_CASE: write_case(w, e); break;
    case EXPR_CAST:
        put(w, "CAST(");
        write_expr(w, e->args.at[0], ANY);
        putf(w, " AS %s)", affinity_of(e->name));
        break;
    case EXPR_COLLATE:
        write_expr(w, e->args.at[0], COLLATE);
        putf(w, " COLLATE %s", e->name);
        break;
    case EXPR_CALL:
    case EXPR_TEMPLATE: write_call(w, e); break;
    case EXPR_ROW:
        put(w, "(");
        write_list(w, &e->args, 0);
        put(w, ")");
        break;
    case EXPR_EXISTS:
    case EXPR_SUBQUERY: write_query_value(w, e); break;
    case EXPR_ORDER:
        write_expr(w, e->args.at[0], ANY);
        write_direction(w, e);
        break;
    case EXPR_WORDS:
        putf(w, " %s ", e->name);
        for (size_t i = 0; i < e->args.count; i++) write_expr(w, e->args.at[i], BITS);
        break;
    default: put(w, e->name);
    }
}

static void write_expr(const writer *w, const sql_expr *e, level least) {
    if (!cnk_sql_tree_goes_on(w->tree)) return;
    while (e->kind == EXPR_ALIAS || e->kind == EXPR_RESULT) e = e->args.at[0];
    const bool encloses = level_of(e) < least;
    if (encloses) put(w, "(");
    write_bare(w, e);
    if (encloses) put(w, ")");
}

/* ---- FROM ----------------------------------------------------------------------------------------------------------- */

static void write_clause(const writer *w, const char *head, const sql_expr *e) {
    if (e) put(w, head);
    if (e) write_expr(w, e, ANY);
}

static void write_leaf(const writer *w, const sql_from *f) {
    if (f->table) {
        put(w, f->table->module);
    } else if (f->with) {
        putf(w, "w%u", f->with->number);
    } else if (f->query) {
        write_subquery(w, f->query);
    } else {
        put(w, f->kind == FROM_VALUES ? "(VALUES " : f->name);
        if (f->kind == FROM_FUNCTION) put(w, "(");
        write_list(w, &f->args, 0);
        put(w, ")");
    }
    putf(w, " AS t%u", f->number);
}

/* With OFFSET, SQLite cannot merge the subquery into the join again. */
static void write_keyed_leaf(const writer *w, const sql_from *f) {
    put(w, "(SELECT ");
    for (size_t i = 0; i < SQL_RESULTS_MAX; i++)
        if (f->is_used[i]) putf(w, "t%u.c%zu AS c%zu, ", f->number, i, i);
    for (size_t i = 0; i < f->keys.count; i++) {
        write_clause(w, i ? ", " : "", f->keys.at[i]);
        putf(w, " AS k%zu", i);
    }
    put(w, " FROM ");
    write_leaf(w, f);
    write_clause(w, " WHERE ", f->filter);
    putf(w, " LIMIT -1 OFFSET 0) AS t%u", f->number);
}

static bool reads(sql_tree *t, const sql_expr *e, const sql_from *f) {
    const sql_expr *child;
    for (size_t n = 0; cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        if (reads(t, child, f)) return true;
    return e->from && (e->from == f || f->kind == FROM_GROUP);
}

/* SQLite 3.40 ends the whole SELECT if a constant part of an ON is false, though a later RIGHT JOIN has rows to give.
 * It leaves a subquery in its place. */
static void write_before_right_join(const writer *w, const sql_from *f, const sql_expr *e) {
    if (cnk_sql_tree_goes_on(w->tree) && cnk_sql_expr_is(e, EXPR_INFIX, "AND")) {
        write_before_right_join(w, f, e->args.at[0]);
        put(w, " AND ");
        write_before_right_join(w, f, e->args.at[1]);
        return;
    }
    write_clause(w, e->kind == EXPR_INFIX && reads(w->tree, e, f) ? "(" : "(SELECT ", e);
    put(w, ")");
}

static bool has_right_join(const sql_from *f) {
    while (f && f->join != JOIN_RIGHT && f->join != JOIN_FULL) f = f->next;
    return f != NULL;
}

static void write_item(const writer *w, const sql_from *f, bool precedes_right_join) {
    if (f->kind == FROM_GROUP) {
        put(w, "(");
        write_items(w, f->first, precedes_right_join);
        put(w, ")");
    } else {
        (f->keys.count ? write_keyed_leaf : write_leaf)(w, f);
    }
}

/* Writes the expression that fills the table of a hash join; see hashed.h. */
static void write_filling(const writer *w, const sql_from *f) {
    enum { COLUMNS_PER_CALL = 100 };
    sql_hashed *h = f->hashed;
    h->is_filling = true;
    putf(w, "coalesce(h%u(), (SELECT 0 * count(h%u(", h->number, h->number);
    write_list(w, &h->keys, 0);
    for (size_t i = 0; i < h->columns.count; i++) {
        if (i % COLUMNS_PER_CALL == COLUMNS_PER_CALL - 1)
            putf(w, ") + h%u(", h->number);
        else
            put(w, ", ");
        write_expr(w, h->columns.at[i], ANY);
    }

    put(w, ")) FROM ");
    write_item(w, f, false);
    write_clause(w, " WHERE ", h->filter);
    put(w, "))");
    h->is_filling = false;
}

/* SQLite 3.40 gives the table behind RIGHT JOIN its argument only for the unmatched rows. So its ON repeats the argument. */
static void write_on(const writer *w, const sql_from *f, bool precedes_right_join) {
    const bool fills = f->hashed && f->join == JOIN_RIGHT;
    if (fills) {
        putf(w, " ON t%u.filled = ", f->hashed->number);
        write_filling(w, f);
    }
    if (!f->on) return;

    put(w, fills ? " AND " : " ON ");
    if (precedes_right_join && w->tree->dialect != CNK_SQL_UNTYPED)
        write_before_right_join(w, f, f->on);
    else
        write_expr(w, f->on, fills ? AND : ANY);
}

static void write_items(const writer *w, const sql_from *first, bool precedes_right_join) {
    static const char *const joins[] = {[JOIN_INNER] = " JOIN ",
                                        [JOIN_CROSS] = " CROSS JOIN ",
                                        [JOIN_LEFT] = " LEFT JOIN ",
                                        [JOIN_RIGHT] = " RIGHT JOIN ",
                                        [JOIN_FULL] = " FULL JOIN "};
    for (const sql_from *f = first; f && cnk_sql_tree_goes_on(w->tree); f = f->next) {
        const bool precedes = precedes_right_join || has_right_join(f->next);
        w->to->has_right_join |= precedes;
        if (f->has_filler) put(w, f == first ? "(SELECT 1) JOIN " : " JOIN (SELECT 1)");
        if (f != first) put(w, joins[f->join]);
        if (f->hashed) {
            putf(w, "h%u(", f->hashed->number);
            write_filling(w, f);
            putf(w, ") AS t%u", f->hashed->number);
        } else {
            write_item(w, f, precedes);
        }
        write_on(w, f, precedes);
    }
}

/* ---- queries -------------------------------------------------------------------------------------------------------- */

static bool is_number(const sql_expr *e) {
    while (e->kind == EXPR_ALIAS || e->kind == EXPR_RESULT || e->kind == EXPR_PREFIX) e = e->args.at[0];
    return e->kind == EXPR_NUMBER || e->kind == EXPR_PARAMETER || e->kind == EXPR_VALUE;
}

/* In GROUP BY and ORDER BY, a number is the place of a result. So any other constant becomes NULL. */
static void write_term(const writer *w, const sql_select *s, const sql_expr *term) {
    const sql_expr *value = term->kind == EXPR_ORDER ? term->args.at[0] : term, *plain = value;
    while (plain->kind == EXPR_COLLATE) plain = plain->args.at[0];
    if (plain->kind == EXPR_ALIAS && plain->number < s->results.count &&
        s->results.at[plain->number] == plain->args.at[0]) {
        putf(w, "%zu", plain->number + 1);
        if (value != plain) putf(w, " COLLATE %s", value->name);
    } else if (is_number(plain)) {
        put(w, "NULL");
    } else if (plain->type == SQL_TYPE_BOOLEAN && level_of(plain) != OPERAND) {
        write_clause(w, "coalesce(", value); /* SQLite's parser may reduce a condition to the number 0 or 1 */
        put(w, ", NULL)");
    } else {
        write_expr(w, value, ANY);
    }
    write_direction(w, term);
}

static void write_terms(const writer *w, const char *head, const sql_select *s, const sql_exprs *terms) {
    for (size_t i = 0; i < terms->count; i++) {
        put(w, i ? ", " : head);
        write_term(w, s, terms->at[i]);
    }
}

static void write_select(const writer *w, const sql_select *s) {
    if (s->combiner) putf(w, " %s ", s->combiner);
    put(w, s->is_distinct ? "SELECT DISTINCT " : "SELECT ");
    for (size_t i = 0; i < s->results.count; i++) {
        write_clause(w, i ? ", " : "", s->results.at[i]);
        putf(w, " AS c%zu", i);
    }
    if (s->from) put(w, " FROM ");
    write_items(w, s->from, false);
    write_clause(w, " WHERE ", s->where);
    write_terms(w, " GROUP BY ", s, &s->groups);
    write_clause(w, " HAVING ", s->having);
}

static void write_query(const writer *w, const sql_query *q) {
    const char *head = "WITH ";
    for (const sql_with *with = q->with; with && cnk_sql_tree_goes_on(w->tree); with = with->next) {
        if (!with->number) continue;
        putf(w, "%sw%u AS %s", head, with->number, with->hint);
        write_subquery(w, with->query);
        head = ", ";
    }
    if (q->outer_offset) put(w, "SELECT * FROM (");
    for (const sql_select *s = q->first; s && cnk_sql_tree_goes_on(w->tree); s = s->next) write_select(w, s);
    w->to->sorts_rows |= q->order.count && (q->first->next || !q->first->groups.count);
    write_terms(w, " ORDER BY ", q->first, &q->order);
    write_clause(w, " LIMIT ", q->limit);
    write_clause(w, q->limit ? " OFFSET " : " LIMIT -1 OFFSET ", q->offset);
    /* SQLite 3.40 may lose a WHERE when it merges a UNION ALL that has a RIGHT JOIN into the outer query. OFFSET forbids that. */
    if (q->first->next && w->to->has_right_join && !q->limit && !q->offset && w->tree->dialect != CNK_SQL_UNTYPED)
        put(w, " LIMIT -1 OFFSET 0");
    write_clause(w, ") LIMIT -1 OFFSET ", q->outer_offset);
}

/* A leaf with keys and a hash join list the columns that the statement uses. Earlier passes find them. */
bool cnk_sql_write(sql_tree *t, sql_written *to) {
    const writer w = {t, to};
    to->has_patterns = t->has_patterns;
    do {
        to->text.len = to->places.len = to->values.len = to->memo_count = 0;
        to->is_stale = false;
        write_query(&w, t->query);
    } while (to->is_stale && cnk_sql_ok(t->budget));

    put_bytes(&w, "", 1);
    return cnk_sql_ok(t->budget);
}

const char *cnk_sql_written_place(const sql_written *written, int offset) {
    const call_place *places = (const call_place *)written->places.p;
    for (size_t i = 0; i < written->places.len / sizeof *places; i++)
        if (places[i].offset == (size_t)offset) return places[i].at;
    return NULL;
}

void cnk_sql_written_free(sql_budget *b, sql_written *written) {
    cnk_sql_buffer_free(b, &written->text);
    cnk_sql_buffer_free(b, &written->places);
    cnk_sql_buffer_free(b, &written->values);
}
