/* SQL_SEARCHED is the decoded value. A search also sees the bytes that this JSON hides, such as those behind base64
 * (schemas/decode/hidden.h). If a record has any, the column is a blob:
 *
 *     `tag` 8 · length of the hidden parts 4 · these, in the form of headers · the decoded value */
#include "sql/engine/encoded.h"

#include "platform/sql_syntax/lexer.h"
#include "search/match/values.h"
#include "sql/engine/walk.h"

enum { STEPS_MAX = 2000 }; /* for one operand, since tables of WITH may have exponentially many paths */

#define TEXT_OPERATORS "like ilike glob match ~ ~* -> ->> #> #>> @> <@ ?"
#define TEXT_FUNCTIONS                                                                                                 \
    "like glob match instr strpos position starts_with regexp_like regexp_count regexp_substr regexp_match "           \
    "regexp_replace json json_valid json_type json_typeof jsonb_typeof json_array_length jsonb_array_length "          \
    "json_remove jsonb_exists json_extract json_extract_string json_extract_int json_extract_float "                   \
    "json_extract_path json_extract_path_text jsonb_extract_path jsonb_extract_path_text"
#define PASSING_FUNCTIONS "lower upper trim ltrim rtrim replace decode_utf8 convert_from coalesce ifnull"

/* ---- the statement -------------------------------------------------------------------------------------------------- */

typedef struct tracing {
    sql_tree *tree;
    size_t steps;
} tracing;

static bool may_step(tracing *it) { return ++it->steps <= STEPS_MAX && cnk_sql_tree_goes_on(it->tree); }

/* Returns whether the expression is plainly _value, and each subquery on the way can pass on one more column. */
static bool is_plain_value(tracing *it, sql_expr *e) {
    e = cnk_sql_expr_value(e);
    if (!may_step(it) || e->kind != EXPR_COLUMN) return false;
    if (e->from->table) return e->number == SQL_VALUE;

    const sql_query *q = e->from->query;
    if (!q || q->is_recursive) return false;

    for (const sql_select *s = q->first; s; s = s->next) {
        const bool compares_rows = s != q->first && !cnk_text_is(cnk_text_of(s->combiner), "UNION ALL");
        if (compares_rows || s->rolls_up || !is_plain_value(it, s->results.at[e->number])) return false;
    }
    return true;
}

/* Returns SQL_SEARCHED of the record behind such an expression. */
static sql_expr *searched_beside(sql_tree *t, sql_expr *value) {
    const sql_expr *e = cnk_sql_expr_value(value);
    const sql_query *q = e->from->table ? NULL : e->from->query;
    sql_expr *column = cnk_sql_expr_column(t, e->at, e->from, q ? q->first->results.count : SQL_SEARCHED);
    column->name = e->name;

    for (sql_select *s = q ? q->first : NULL; s && cnk_sql_tree_goes_on(t); s = s->next) {
        sql_expr *result = cnk_sql_expr_result(t, searched_beside(t, s->results.at[e->number]), " searched");
        result->is_hidden = true;
        cnk_sql_exprs_add(t, &s->results, result);
    }
    return column;
}

static bool passes_text(const sql_expr *e) {
    if (e->kind == EXPR_CALL) return cnk_sql_is_among(cnk_text_of(e->name), PASSING_FUNCTIONS);
    return e->kind == EXPR_CAST || e->kind == EXPR_COLLATE || cnk_sql_expr_is(e, EXPR_INFIX, "||");
}

/* Marks the tables whose _key or _value reaches this operand. */
static void mark_tables(tracing *it, sql_expr *e) {
    e = cnk_sql_expr_value(e);
    if (!may_step(it)) return;

    for (size_t i = 0; i < e->args.count && passes_text(e); i++) mark_tables(it, e->args.at[i]);
    if (e->kind != EXPR_COLUMN) return;
    if (e->from->table && e->number == SQL_VALUE) e->from->table->reads_value_as_text = true;
    if (e->from->table && e->number == SQL_KEY) e->from->table->reads_key_as_text = true;

    sql_query *q = e->from->query;
    if (!q || q->is_traced) return;

    q->is_traced = true;
    for (const sql_select *s = q->first; s && e->number < s->results.count; s = s->next)
        mark_tables(it, s->results.at[e->number]);
    q->is_traced = false;
}

static void mark_operands(sql_tree *t, const sql_exprs *operands) {
    for (size_t i = 0; i < operands->count; i++) mark_tables(&(tracing){.tree = t}, operands->at[i]);
}

static bool expects_text(const sql_expr *e) {
    const cnk_text name = cnk_text_of(e->name);
    if (e->kind == EXPR_CAST) return cnk_sql_is_among(name, "json jsonb");
    if (e->kind == EXPR_CALL) return cnk_sql_is_among(name, TEXT_FUNCTIONS);
    return e->kind == EXPR_INFIX && (cnk_sql_is_among(name, TEXT_OPERATORS) || cnk_text_is(name, "SIMILAR TO"));
}

/* Returns the searched operand of x MATCH words, or of match(words, x). NULL: it is neither. */
static sql_expr **operand_of_match(const sql_expr *e) {
    if (e->args.count != 2) return NULL;
    if (cnk_sql_expr_is(e, EXPR_INFIX, "MATCH")) return &e->args.at[0];
    return cnk_sql_expr_is(e, EXPR_CALL, "match") ? &e->args.at[1] : NULL;
}

/* In its totals, ROLLUP makes a term NULL. It would not do that to a column beside the term. */
static bool is_rolled_up(sql_tree *t, const sql_select *s, sql_expr *e) {
    for (size_t i = 0; s->rolls_up && i < s->groups.count; i++)
        if (cnk_sql_expr_equals(t, cnk_sql_expr_value(s->groups.at[i]), cnk_sql_expr_value(e))) return true;
    return false;
}

static bool visit(sql_walk *w, sql_expr **slot) {
    sql_tree *t = w->tree;
    sql_expr **operand = operand_of_match(*slot);
    if (operand && is_plain_value(&(tracing){.tree = t}, *operand) && !is_rolled_up(t, w->arg, *operand))
        *operand = searched_beside(t, *operand);

    if (expects_text(*slot)) mark_operands(t, &(*slot)->args);
    return true;
}

bool cnk_sql_encoded_rewrite(sql_tree *t) {
    for (const sql_query *q = t->queries; q; q = q->next)
        for (sql_select *s = q->first; s && q->is_bound && cnk_sql_tree_goes_on(t); s = s->next) {
            cnk_sql_walk_select(&(sql_walk){.tree = t, .visit = visit, .arg = s}, q, s);
            for (const sql_from *leaf = s->leaves; leaf; leaf = leaf->next_leaf)
                if (leaf->kind == FROM_FUNCTION) mark_operands(t, &leaf->args);
        }
    return cnk_sql_ok(t->budget);
}

/* ---- records -------------------------------------------------------------------------------------------------------- */

static const uint8_t tag[8] = {0xff, 0, 'h', 'i', 'd', 'd', 'e', 'n'};
enum { HEAD_BYTES = sizeof tag + 4 };

bool cnk_sql_is_encoded(const cnk_record *record, const cnk_record *decoded) {
    if (decoded->value == record->value) return false;

    const cnk_text json = cnk_search_json_of(record);
    return cnk_search_is_unreadable(record) || json.len == 0 || (json.p[0] != '{' && json.p[0] != '[');
}

bool cnk_sql_searched_make(const cnk_record *record, const cnk_record *decoded, sql_buffer *room, cnk_sql_value *ret) {
    const uint32_t hidden_len = decoded->headers_len - record->headers_len; /* they precede the record's headers */
    if (hidden_len == 0 || !decoded->value) {
        *ret = cnk_sql_value_of_bytes(decoded->value, (size_t)decoded->value_len);
        return true;
    }

    uint8_t head[HEAD_BYTES];
    memcpy(head, tag, sizeof tag);
    cnk_store_le32(head + sizeof tag, hidden_len);

    room->len = 0;
    if (!cnk_sql_buffer_add(NULL, room, head, sizeof head) ||
        !cnk_sql_buffer_add(NULL, room, decoded->headers, hidden_len) ||
        !cnk_sql_buffer_add(NULL, room, decoded->value, (size_t)decoded->value_len))
        return false;

    *ret = (cnk_sql_value){.type = CNK_SQL_BLOB, .text = {(const char *)room->p, room->len}};
    return true;
}

/* Any bytes may begin with the tag, so the length is checked. */
int cnk_sql_searched_match(const cnk_query *query, cnk_matcher *matcher, cnk_text operand) {
    const uint8_t *p = (const uint8_t *)operand.p;
    cnk_record record = {.key_len = -1, .value = p, .value_len = (int32_t)operand.len};
    const bool is_tagged = operand.len >= HEAD_BYTES && memcmp(p, tag, sizeof tag) == 0;
    const uint32_t hidden_len = is_tagged ? cnk_load_le32(p + sizeof tag) : 0;

    if (is_tagged && hidden_len <= operand.len - HEAD_BYTES) {
        record.headers = p + HEAD_BYTES;
        record.headers_len = hidden_len;
        record.header_count = 1; /* a search reads them to their end */
        record.value = record.headers + hidden_len;
        record.value_len -= (int32_t)(HEAD_BYTES + hidden_len);
    }
    return cnk_query_match(query, matcher, &(cnk_search_place){{"", 0}, 0}, &record);
}
