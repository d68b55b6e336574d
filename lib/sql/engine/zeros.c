/* See zeros.h. A quotient or an average has no places here, since PostgreSQL only pads these. */
#include "sql/engine/zeros.h"

#include <math.h>
#include <stdlib.h>

#include "sql/engine/call.h"
#include "sql/engine/datum.h"
#include "sql/engine/decimal.h"
#include "sql/engine/origins.h"

enum { STEPS_MAX = 200 }; /* also ends a recursive query */

static int places_of(const sql_expr *e, bool is_computed, size_t *steps);

uint8_t cnk_sql_places_written(cnk_text number) {
    for (uint8_t n = 0; n < number.len && n <= SQL_DIGITS_MAX; n++) {
        const char c = number.p[number.len - 1 - n];
        if (c < '0' || c > '9') return c == '.' ? n : 0;
    }
    return 0;
}

void cnk_sql_zeros_note(sql_zeros *z, const cnk_sql_value *number) {
    if (!z->has_numbers) *z = (sql_zeros){true, SQL_EXACT_DIGITS};
    if (number->type == CNK_SQL_INTEGER) z->places = 0;

    for (; z->places > 1; z->places--) {
        const double unit = (double)cnk_exact_powers[z->places - 1];
        if (fabs(number->real * unit) < 1e15 && rint(number->real * unit) / unit != number->real) break;
    }
}

static int places_of_query(const sql_query *q, size_t column, bool is_computed, size_t *steps) {
    int most = 0;
    for (const sql_select *s = q->first; s && column < s->results.count; s = s->next) {
        const int places = places_of(cnk_sql_expr_value(s->results.at[column]), is_computed, steps);
        if (places > most) most = places;
    }
    return most;
}

/* In a chain, each argument behind the first has its own function. */
static int places_of_call(const sql_expr *e, bool is_computed, size_t *steps) {
    const sql_function *f = e->function;
    char *link = (char *)e->links;
    int places = 0;
    is_computed |= f && !cnk_sql_passes_values(f);

    for (size_t i = 0; i < e->args.count; i++) {
        if (link && i > 0) f = cnk_sql_function_of(strtol(link + (*link == ','), &link, 10), &(sql_type){0});
        const int next = places_of(e->args.at[i], is_computed, steps);
        const cnk_text name = cnk_text_of(f ? f->name : "");

        if (cnk_text_is(name, "*"))
            places += next;
        else if (f && !cnk_sql_passes_values(f) && !cnk_sql_is_among(name, "+ - % mod abs sum"))
            places = 0;
        else if (next > places)
            places = next;
    }
    return places;
}

static int places_of(const sql_expr *e, bool is_computed, size_t *steps) {
    const bool may_be_decimal = e->type == SQL_TYPE_ANY || e->type == SQL_TYPE_AMOUNT || e->type == SQL_TYPE_NUMBER ||
                                e->type == SQL_TYPE_DECIMAL || (e->type == SQL_TYPE_TEXT && is_computed);
    if (!may_be_decimal || ++*steps > STEPS_MAX) return 0;
    if (e->has_scale) return e->scale;
    if (e->kind == EXPR_SUBQUERY) return places_of_query(e->query, 0, is_computed, steps);
    if (e->kind != EXPR_COLUMN) return places_of_call(e, is_computed, steps);
    if (e->from->query) return places_of_query(e->from->query, e->number, is_computed, steps);
    if (!e->from->table || e->from->table->columns[e->number].how.keeps_digits) return 0;

    const sql_column *field = cnk_sql_origin_field(e);
    return is_computed || field->outcomes & SQL_LOST_DIGITS || field->seen & SQL_SEEN_NUMERAL ? field->places : 0;
}

bool cnk_sql_zeros_are_lost(sql_zeros z, const sql_query *q, size_t column) {
    return z.has_numbers && z.places < places_of_query(q, column, false, &(size_t){0});
}
