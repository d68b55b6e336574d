/* Gives literals, NULL and fields their meaning beside an array. A field is an array if its records have shown only lists.
 * That is a guess: a record that contradicts it lets the statement begin again, or else fail. */
#include "sql/engine/datum.h"
#include "sql/engine/digits.h"
#include "sql/engine/nested.h"
#include "sql/engine/pg_forms.h"
#include "sql/engine/type_differences.h"

/* A view that is not strict keeps its released results, so it treats arrays as JSON. */
static bool keeps_json(const sql_tree *t) { return t->request->for_view && !t->request->is_strict; }

static bool is_array(sql_tree *t, const sql_expr *e) {
    if (e->type != SQL_TYPE_ANY) return e->sense == SQL_SENSE_ARRAY;

    if (keeps_json(t) || cnk_sql_has_shown(t, e, SQL_SEEN_NO_LIST)) {
        cnk_sql_doubt_lists(t, e, SQL_SEEN_LIST, false);
        return false;
    }
    const bool has_lists = cnk_sql_has_shown(t, e, SQL_SEEN_LIST);
    cnk_sql_doubt_lists(t, e, has_lists ? SQL_SEEN_NO_LIST : SQL_SEEN_LIST, true);
    return has_lists;
}

static sql_expr *as_array(sql_expr *e) {
    e->sense = SQL_SENSE_ARRAY;
    return e;
}

/* ---- literals ----------------------------------------------------------------------------------------------------------- */

/* Returns the elements of a literal like '{a,1}' as a list of texts, or NULL if it is no such literal. */
static sql_expr *texts_of(sql_tree *t, const sql_expr *e) {
    if (e->type != SQL_TYPE_LITERAL || e->kind != EXPR_VALUE) return NULL;
    const cnk_text text = cnk_sql_trimmed(e->value.text);
    if (text.len == 0 || text.p[0] != '{') return NULL;

    sql_expr *elements = cnk_sql_expr(t, EXPR_ROW, e->at, "");
    const char *copy = cnk_sql_tree_text(t, text);
    if (!cnk_sql_ok(t->budget) || !cnk_sql_pg_elements(t, elements, e->at, copy)) return NULL;

    sql_buffer buffer = {0};
    sql_room room = {t->budget, &buffer, false};
    cnk_sql_room_put(&room, '[');
    for (size_t i = 0; i < elements->args.count; i++) {
        const sql_expr *it = elements->args.at[i];
        if (i > 0) cnk_sql_room_put(&room, ',');
        cnk_sql_json_add(&room, it->kind == EXPR_NULL ? (cnk_sql_value){0} : cnk_sql_string(cnk_text_of(it->name)));
    }
    cnk_sql_room_put(&room, ']');

    const char *list = cnk_sql_tree_text(t, cnk_sql_room_value(&room, CNK_SQL_TEXT).text);
    cnk_sql_buffer_free(t->budget, &buffer);
    return cnk_sql_ok(t->budget) ? cnk_sql_constant(t, e->at, SQL_TYPE_JSON, cnk_sql_string(cnk_text_of(list))) : NULL;
}

/* The elements take the type of those of `model`. */
static sql_expr *read_literal(const sql_typing *in, sql_expr *e, sql_expr *texts, sql_expr *model, bool is_compared) {
    if (keeps_json(in->tree)) return e;
    if (cnk_text_is(texts->value.text, "[]")) return as_array(texts);
    return as_array(cnk_sql_call(in, e->at, is_compared ? " compared_literal" : " array_literal", texts, model));
}

sql_expr *cnk_sql_beside_array(const sql_typing *in, sql_expr *e, sql_expr *other, bool is_compared) {
    sql_expr *texts = texts_of(in->tree, e);
    return texts && is_array(in->tree, other) ? read_literal(in, e, texts, other, is_compared) : e;
}

void cnk_sql_prepare_operands(const sql_typing *in, sql_expr **left, sql_expr **right) {
    if (cnk_sql_ok(in->tree->budget)) *right = cnk_sql_beside_array(in, *right, *left, true);
    if (cnk_sql_ok(in->tree->budget)) *left = cnk_sql_beside_array(in, *left, *right, true);
}

/* Another branch cannot be the model, since a condition may have to spare it. */
void cnk_sql_among_arrays(const sql_typing *in, const sql_exprs *branches) {
    sql_tree *t = in->tree;
    bool has_array = false;

    for (size_t i = 0; i < branches->count; i++) {
        sql_expr *e = branches->at[i], *texts = texts_of(t, e);
        if (!texts) continue;

        for (size_t k = 0; k < branches->count && !has_array; k++) has_array = is_array(t, branches->at[k]);
        if (!has_array) return;
        branches->at[i] =
            read_literal(in, e, texts, cnk_sql_constant(t, e->at, SQL_TYPE_NULL, (cnk_sql_value){0}), false);
    }
}

/* ---- operators ---------------------------------------------------------------------------------------------------------- */

static bool is_document(const sql_expr *e) {
    return cnk_sql_is_document(e) || (e->type == SQL_TYPE_LITERAL && cnk_sql_json_is_container(e->value.text));
}

/* 'tags: ' || tags builds a text, and so does name || ': ' || tags. */
static bool builds_text(const sql_expr *e, const sql_expr *other) {
    return e->type == SQL_TYPE_LITERAL || (cnk_sql_expr_is(e, EXPR_INFIX, "||") && other->sense != SQL_SENSE_ARRAY);
}

static sql_expr *array_of_one(const sql_typing *in, sql_expr *e) {
    if (e->type == SQL_TYPE_NULL) return e;

    if (e->type == SQL_TYPE_ANY && !e->sense && !cnk_sql_has_shown(in->tree, e, SQL_SEEN_NO_LIST | 1 << CNK_SQL_BLOB))
        e = cnk_sql_call(in, e->at, " null_element", e, NULL);
    sql_expr *array = cnk_sql_call(in, e->at, " as_list", e, NULL);
    cnk_sql_digits_for_call(in, array);
    return array;
}

static void join_as_json(const sql_typing *in, const sql_exprs *args) {
    for (size_t i = 0; i < 2; i++) {
        sql_expr *e = args->at[i];
        if (e->type != SQL_TYPE_JSON && e->type != SQL_TYPE_NULL) e = cnk_sql_call(in, e->at, "json_quote", e, NULL);
        args->at[i] = e;
    }
}

static sql_expr *concatenation(const sql_typing *in, const sql_exprs *args) {
    sql_tree *t = in->tree;
    sql_expr *a = args->at[0], *b = args->at[1];

    if (builds_text(a, b) || builds_text(b, a)) {
        for (size_t i = 0; i < 2; i++) {
            cnk_sql_doubt_lists(t, args->at[i], SQL_SEEN_LIST, false);
            if (args->at[i]->sense == SQL_SENSE_ARRAY) args->at[i] = as_array(cnk_sql_watch_spelling(in, args->at[i]));
        }
        return NULL;
    }
    if (keeps_json(t) && (a->sense == SQL_SENSE_ARRAY || b->sense == SQL_SENSE_ARRAY)) {
        join_as_json(in, args);
        return NULL;
    }

    const bool a_is_array = is_array(t, a), b_is_array = is_array(t, b);
    if (!a_is_array && !b_is_array) return NULL;
    return as_array(cnk_sql_call(in, a->at, " array_cat", a_is_array ? a : array_of_one(in, a),
                                 b_is_array ? b : array_of_one(in, b)));
}

/* Two fields may also be objects, so only the function can tell whether they are arrays. */
static sql_expr *containment(const sql_typing *in, sql_expr *whole, sql_expr *part) {
    return cnk_sql_call(in, whole->at, keeps_json(in->tree) ? " view_contains" : " array_contains", whole, part);
}

/* Beside @>, a literal that is no JSON can only be an array, whatever the records have shown. */
static sql_expr *beside_operator(const sql_typing *in, const char *name, sql_expr *e, sql_expr *other) {
    sql_expr *texts = strchr(name, '@') && !is_document(e) && !is_document(other) ? texts_of(in->tree, e) : NULL;
    if (texts) return as_array(cnk_sql_call(in, e->at, " compared_literal", texts, other));
    return cnk_sql_beside_array(in, e, other, name[0] != '|');
}

sql_expr *cnk_sql_array_call(const sql_typing *in, const char *name, const sql_exprs *args) {
    const cnk_text word = cnk_text_of(name);
    if (!cnk_sql_ok(in->tree->budget)) return NULL;

    if (cnk_sql_is_among(word, "coalesce ifnull iif least greatest lag lead")) cnk_sql_among_arrays(in, args);
    if (args->count != 2 || !cnk_sql_is_among(word, "|| @> <@ nullif")) return NULL;

    for (size_t i = 0; i < 2; i++) args->at[i] = beside_operator(in, name, args->at[i], args->at[!i]);
    if (name[0] == 'n' || is_document(args->at[0]) || is_document(args->at[1])) return NULL;
    if (name[0] == '|') return concatenation(in, args);
    return containment(in, args->at[name[0] == '<'], args->at[name[0] == '@']);
}
