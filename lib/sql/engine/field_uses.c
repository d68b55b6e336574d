/* See field_uses.h. */
#include "sql/engine/field_uses.h"

#include <stdio.h>

#include "sql/engine/declared.h"
#include "sql/engine/doubts.h"
#include "sql/engine/guess.h"
#include "sql/engine/origins.h"
#include "sql/engine/pg_types.h"
#include "sql/engine/typer.h"

enum { TEXT = 1 << CNK_SQL_TEXT, NO_TEXT = CNK_SQL_HAS_NUMBERS | 1 << CNK_SQL_BLOB };

void cnk_sql_use_in_comparison(sql_tree *t, const sql_expr *e, sql_type read_as, sql_use use, const sql_expr *other) {
    const cnk_text literal = other ? cnk_sql_operand(other).literal : cnk_text_of("");
    unsigned uses = 0;
    if (read_as == SQL_TYPE_TIMESTAMPTZ) cnk_sql_doubt_literal(t, e, literal);
    cnk_sql_doubt_comparison(t, e, use == SQL_USE_ORDER && (read_as == SQL_TYPE_TEXT || read_as == SQL_TYPE_ANY),
                             other);
    if (e->type != SQL_TYPE_ANY && e->type != SQL_TYPE_TEXT) return;

    if (read_as == SQL_TYPE_ANY || read_as == SQL_TYPE_LITERAL || read_as == SQL_TYPE_TEXT)
        uses = use == SQL_USE_ORDER ? SQL_USED_COMPARED | SQL_USED_ORDERED : SQL_USED_COMPARED;
    if (uses & SQL_USED_ORDERED && cnk_sql_may_be_duration(literal)) uses |= SQL_USED_BESIDE_DURATION;
    if (read_as == SQL_TYPE_TIMESTAMPTZ && literal.len > strlen("2026-12-24")) uses |= SQL_USED_BESIDE_TIME;
    if (uses) cnk_sql_origins_use(t, e, uses);
}

/* Times of one spelling compare as their texts do. */
static bool differs_as_text(const sql_column *c) {
    enum { SPELLINGS = SQL_SEEN_TIME | SQL_SEEN_NO_SECONDS | SQL_SEEN_NO_MILLIS };
    if (c->uses & SQL_USED_BESIDE_TIME) return true;
    return c->uses & SQL_USED_COMPARED && (c->seen & NO_TEXT || (c->seen & SPELLINGS) == SPELLINGS);
}

static bool differs(const sql_column *c, const sql_declared_field *field, sql_type type) {
    const bool is_text = c->uses & SQL_USED_AS_TEXT, is_used = is_text || c->uses & SQL_USED_COMPARED;

    switch (type) {
    case SQL_TYPE_TEXT: return field->is_uuid ? is_used : differs_as_text(c);
    case SQL_TYPE_BYTES: return is_used;
    case SQL_TYPE_INTERVAL: return is_used && field->type; /* those of a view hold in every statement */
    case SQL_TYPE_DATE: return is_used && c->seen & (NO_TEXT | SQL_SEEN_TIME);
    case SQL_TYPE_TIME:
    case SQL_TYPE_TIMESTAMP:
    case SQL_TYPE_TIMESTAMPTZ: return is_text || (is_used && c->seen & NO_TEXT);
    case SQL_TYPE_FLOAT: return is_text || (is_used && c->seen & TEXT);
    default: return is_used && c->seen & TEXT;
    }
}

/* In the port's dialect, the times that the sample suggests count too. The run of a view has no sample. */
static bool spells_sampled_times(const sql_catalog *c, const sql_table *t, const sql_column *column) {
    if (c->request->dialect != CNK_SQL_POSTGRES || c->budget->host->field) return false;

    const sql_fact *fact = cnk_sql_fact_of(t, cnk_text_of(column->path));
    return cnk_sql_is_spelled(t, column) && column->seen & SQL_SEEN_TIME && !(fact && fact->has_no_time);
}

/* Returns the name of the field's type if the statement lacks it, and that may have changed the result. */
static const char *missed_type(const sql_catalog *c, const sql_table *t, const sql_column *column) {
    const sql_declared_field *field = cnk_sql_declared_field(t, column->path);
    const sql_type type = cnk_sql_known_type(field);

    if (t->declared->applies) return NULL;
    if (!type) return spells_sampled_times(c, t, column) ? "timestamp" : NULL;
    if (!differs(column, field, type)) return NULL;
    return field->is_uuid ? "uuid" : cnk_sql_pg_type_for(type)->title;
}

static bool orders_durations(const sql_table *t, const sql_column *c) {
    const sql_declared_field *field = cnk_sql_declared_field(t, c->path);
    if (field && field->type) return false;
    return c->uses & SQL_USED_BESIDE_DURATION || (c->uses & SQL_USED_ORDERED && c->seen & SQL_SEEN_DURATION);
}

bool cnk_sql_use_warning(const sql_catalog *c, const sql_table *t, size_t column, char *ret_text, size_t size) {
    const sql_column *it = &t->columns[column];
    const char *topic = t->about.topic;
    if (!it->uses || !(it->seen & (TEXT | NO_TEXT))) return false;

    const char *type = missed_type(c, t, it);
    if (type)
        snprintf(
            ret_text, size,
            "The field \"%.60s\" of %.60s has the type %s, but was used as its JSON value, so the result may differ "
            "from the PostgreSQL port's. Set strict=true, or the option sql.strict.",
            it->path, topic, type);
    else if (orders_durations(t, it))
        snprintf(
            ret_text, size,
            "Durations in \"%.60s\" of %.60s were compared as texts, where '3 days' is greater than '12 days'. Write "
            "x::interval, or x::text if that is meant.",
            it->path, topic);
    else if (it->uses & SQL_USED_RESPELLED && it->outcomes & SQL_LOST_DIGITS)
        snprintf(ret_text, size,
                 "Numbers in \"%.60s\" of %.60s became text without all their digits, as 10.50 becomes 10.5. Name the "
                 "digits, as in x::numeric(12, 2).",
                 it->path, topic);
    else
        return cnk_sql_doubt_warning(c, t, it, ret_text, size);
    return true;
}
