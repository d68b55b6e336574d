/* The internal functions behind the operators on arrays; see type_arrays.c. An array is a JSON list. */
#include "sql/engine/call.h"
#include "sql/engine/decimal.h"
#include "sql/engine/keys.h"
#include "sql/engine/nested.h"

static bool is_list(const cnk_sql_value *v) {
    return v->type == CNK_SQL_BLOB && v->text.len > 0 && v->text.p[0] == '[';
}

static void separate(sql_call *c) {
    if (c->room.buffer->len > 1) cnk_sql_room_put(&c->room, ',');
}

/* Returns the first element that is not NULL, or no bytes. */
static cnk_text first_value_of(const cnk_sql_value *list) {
    sql_members m;
    if (!is_list(list)) return (cnk_text){"", 0};

    for (cnk_sql_members_open(&m, list->text); cnk_sql_members_next(&m);)
        if (m.value.p[0] != 'n') return m.value;
    return (cnk_text){"", 0};
}

static void as_list(sql_call *c) {
    if (!is_list(&c->args[0])) cnk_sql_room_put(&c->room, '[');
    cnk_sql_json_add(&c->room, c->args[0]);
    if (!is_list(&c->args[0])) cnk_sql_room_put(&c->room, ']');
    cnk_sql_give_text(c);
}

/* NULL adds nothing to another array. */
static void concatenate(sql_call *c) {
    bool has_lists = false, has_others = false;
    sql_members m;
    if (c->args[0].type == CNK_SQL_NULL && c->args[1].type == CNK_SQL_NULL) return;

    cnk_sql_room_put(&c->room, '[');
    for (size_t i = 0; i < 2; i++) {
        if (c->args[i].type == CNK_SQL_NULL) continue;

        cnk_sql_members_open(&m, cnk_sql_text_at(c, i));
        if (m.type != CNK_JSON_ARRAY)
            cnk_sql_reject(c, "a field beside || has lists and other values. Write to_jsonb(x) or x::text");
        while (cnk_sql_members_next(&m)) {
            *(m.value.p[0] == '[' ? &has_lists : &has_others) = true;
            separate(c);
            cnk_sql_json_add_compact(&c->room, m.value);
        }
    }
    cnk_sql_room_put(&c->room, ']');
    cnk_sql_give_text(c);

    if (has_lists && has_others) cnk_sql_differs(c->shared, SQL_DIFFERS_DIMENSIONS);
}

/* x = ANY(NULL) is NULL, as x IN (NULL) is. */
static void candidates(sql_call *c) {
    const cnk_text list = cnk_sql_text_at(c, 0);
    c->result = c->args[0].type == CNK_SQL_NULL ? cnk_sql_string(cnk_text_of("[null]")) : c->args[0];
    if (list.len > 1 && list.p[0] == '[' && list.p[1] == '[') cnk_sql_differs(c->shared, SQL_DIFFERS_DIMENSIONS);
}

/* ---- literals ------------------------------------------------------------------------------------------------------- */

/* Takes an element's JSON. Times have many spellings, so they count as a type that no literal can have. */
static sql_type type_of(cnk_text json) {
    if (json.p[0] == '"')
        return cnk_sql_may_be_time((cnk_text){json.p + 1, json.len - 2}) ? SQL_TYPE_JSON : SQL_TYPE_TEXT;
    if (json.p[0] == 't' || json.p[0] == 'f') return SQL_TYPE_BOOLEAN;
    return json.p[0] <= '9' ? SQL_TYPE_NUMBER : SQL_TYPE_JSON;
}

/* Appends a JSON string as a value of the type. Returns false if it is none. */
static bool add_as(sql_call *c, sql_type type, cnk_text string) {
    const cnk_text text = {string.p + 1, string.len - 2};
    cnk_sql_value number;
    bool flag;

    if (type == SQL_TYPE_TEXT || string.p[0] == 'n')
        cnk_sql_room_add(&c->room, string);
    else if (type == SQL_TYPE_NUMBER && cnk_sql_number_read(text, &number, &flag))
        cnk_sql_json_add(&c->room, number);
    else if (type == SQL_TYPE_BOOLEAN && cnk_sql_boolean_read(text, &flag))
        cnk_sql_json_add(&c->room, cnk_sql_datum_boolean(flag));
    else
        return false;
    return true;
}

static bool give_all_as(sql_call *c, sql_type type) {
    sql_members m;

    c->room.buffer->len = 0;
    cnk_sql_room_put(&c->room, '[');
    for (cnk_sql_members_open(&m, cnk_sql_text_at(c, 0)); cnk_sql_members_next(&m);) {
        separate(c);
        if (!add_as(c, type, m.value)) return false;
    }
    cnk_sql_room_put(&c->room, ']');
    cnk_sql_give_text(c);
    return true;
}

/* Takes a list of texts, and an array that shows their type. The variant tells that the two are only compared, so that the
 * type does not matter if the array has no value. */
static void literal(sql_call *c) {
    const cnk_text model = first_value_of(&c->args[1]), texts = cnk_sql_text_at(c, 0);
    c->result = c->args[0];

    if (model.len > 0) {
        if (!give_all_as(c, type_of(model)))
            cnk_sql_reject(
                c, "a literal like '{1,2}' does not fit the elements of the array beside it. Write ARRAY[1, 2]");
    } else if (!c->variant && memchr(texts.p, '"', texts.len) &&
               (give_all_as(c, SQL_TYPE_NUMBER) || give_all_as(c, SQL_TYPE_BOOLEAN))) {
        cnk_sql_differs(c->shared, SQL_DIFFERS_ELEMENT_TYPE);
    }
}

enum { NULLS = SQL_INTERNAL | SQL_TAKES_NULL, FAILS = NULLS | SQL_CAN_FAIL };

/* clang-format off */
static const sql_function rows[] = {
    {" as_list", "any -> json", as_list, 0, NULLS, "ARRAY[1] || x", NULL, NULL},
    {" array_cat", "json, json -> json", concatenate, 0, FAILS, "ARRAY[1] || ARRAY[2]", NULL, NULL},
    {" candidates", "json -> json", candidates, 0, NULLS, "1 = ANY(x)", NULL, NULL},
    {" array_literal", "json, any -> json", literal, 0, FAILS, "x || '{1}'", NULL, NULL},
    {" compared_literal", "json, any -> json", literal, 1, FAILS, "x = '{1}'", NULL, NULL},
};
/* clang-format on */

const sql_section cnk_sql_arrays = SQL_SECTION("Arrays", rows);
