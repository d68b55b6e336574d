/* Goes through all warnings, and writes the wanted one. */
#include "sql/engine/warnings.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "sql/engine/equalities.h"
#include "sql/engine/flaws.h"
#include "sql/engine/reading.h"
#include "sql/engine/usage.h"

enum { TEXT = 1 << CNK_SQL_TEXT, NUMBER = 1 << CNK_SQL_INTEGER | 1 << CNK_SQL_REAL };

typedef struct warnings {
    size_t wanted, count;
    char *text;
} warnings;

CHRONIK_PRINTF(2, 3) static void warn(warnings *w, const char *format, ...) {
    va_list args;
    if (w->count++ != w->wanted) return;
    va_start(args, format);
    vsnprintf(w->text, SQL_WARNING_BYTES, format, args);
    va_end(args);
}

static void warn_of_field(warnings *w, const sql_table *t, const sql_column *c) {
    const char *topic = t->about.topic;
    if (c->label && c->path[0] != '_')
        warn(w, "The field \"%s\" of %s is the column \"%s\", since its name is taken.", c->path, topic, c->label);
    if (!c->was_read) return;
    if (!t->is_typed && c->seen & TEXT && c->seen & NUMBER)
        warn(w,
             "The field \"%s\" of %s has both numbers and text, and text sorts above all numbers. Use CAST to compare "
             "them.",
             c->path, topic);
    if (c->seen || c->is_known || t->is_checked) return;
    const char *nearest = w->count == w->wanted ? cnk_sql_nearest_name(t, c->path) : NULL;
    if (strcmp(c->path, topic) == 0)
        warn(w, "No record read from %s has the field \"%s\". For the whole record, write _decoded_value::json.", topic,
             c->path);
    else if (nearest)
        warn(w, "No record read from %s has the field \"%s\". Did you mean \"%s\"?", topic, c->path, nearest);
    else
        warn(w, "No record read from %s has the field \"%s\".", topic, c->path);
}

static void warn_of_way(warnings *w, const sql_table *t, const sql_column *c) {
    const sql_type to = c->how.to;
    const char *type = c->how.is_uuid                                    ? "uuid"
                       : to == SQL_TYPE_MILLIS || cnk_sql_is_instant(to) ? "time"
                       : to == SQL_TYPE_DECIMAL                          ? "number"
                                                                         : cnk_sql_type_name(to);
    if (c->outcomes & 1 << SQL_UNEQUAL)
        warn(w,
             "The field \"%s\" of %s is compared with a value of the type %s, but has other values too. They equal "
             "nothing.",
             c->name, t->about.topic, type);
    if (c->outcomes & 1 << SQL_ROUNDED)
        warn(w, "The field \"%s\" of %s has numbers with more than 15 digits. They were rounded.", c->name,
             t->about.topic);
    if (c->outcomes & 1 << SQL_ODD_TIME)
        warn(w, "The field \"%s\" of %s " SQL_ODD_TIMES_WARNING, c->name, t->about.topic);
}

/* The last join begins no lookups, so a result that is merely large does not count. */
bool cnk_sql_has_poor_join_order(const sql_budget *b) {
    enum { GROWTH_MAX = 100, LOOKUPS_MIN = 100000 };
    const uint64_t passed = b->rows.lookups < b->rows.given ? b->rows.lookups : b->rows.given;
    return passed > LOOKUPS_MIN && passed > GROWTH_MAX * b->rows.read;
}

size_t cnk_sql_warning_at(const sql_catalog *c, bool only_values, size_t n, char ret_text[SQL_WARNING_BYTES]) {
    warnings w = {n, 0, ret_text};
    char text[SQL_WARNING_BYTES];
    ret_text[0] = '\0';
    if (cnk_sql_equality_warning(c, text, sizeof text)) warn(&w, "%s", text);
    if (cnk_sql_key_warning(c, false, text, sizeof text)) warn(&w, "%s", text);
    if (c->has_odd_join)
        warn(&w, "ANTI, SEMI, ASOF or POSITIONAL before JOIN is read as an alias, so this is a plain join. For the "
                 "first two write NOT EXISTS or EXISTS. If you mean an alias, put AS before it.");
    if (cnk_sql_has_poor_join_order(c->budget)) warn(&w, SQL_JOIN_ORDER_WARNING ".");
    for (size_t i = 0; i < c->count && w.count <= n; i++) {
        const sql_table *t = c->tables[i];
        for (size_t k = SQL_FIRST_FIELD; k < t->column_count; k++) {
            if (!t->columns[k].source && !only_values) warn_of_field(&w, t, &t->columns[k]);
            warn_of_way(&w, t, &t->columns[k]);
        }
        if (t->has_encoded_values)
            warn(&w,
                 "Values of %s are Avro or Protobuf, so a pattern or a JSON function on _value saw their stored bytes. "
                 "Write _decoded_value.",
                 t->about.topic);
        if (t->has_odd_times)
            warn(&w, "The windows of %s have times before 1973 or after 9999, since \"%s\" is read as %s.",
                 t->about.topic, t->about.time,
                 t->in_seconds ? "seconds. For milliseconds, leave out to_timestamp()"
                               : "milliseconds. For seconds, write to_timestamp(x) as the time of the windows");
        if (t->about.kind == CNK_SQL_HOP && t->about.step_ms > t->about.size_ms)
            warn(&w,
                 "The step of hop() over %s exceeds its size, so some records are in no window. The step comes first.",
                 t->about.topic);
        if (only_values) continue;
        for (const sql_watch *it = t->watches; it && it < t->watches + t->watch_count; it++)
            if (it->yields)
                warn(&w,
                     "No record of %s has the field \"%s\", so this name belongs to the outer query. Write its table "
                     "before it.",
                     t->about.topic, it->name);
        if (cnk_sql_table_moved_keys_warning(&t->about, text, sizeof text)) warn(&w, "%s", text);
        if (t->not_json && !t->is_checked)
            warn(&w, "Values of %s that are not JSON: %" PRIu64 ". Their fields are NULL.", t->about.topic,
                 t->not_json);
        if (t->timeless)
            warn(&w, "Records of %s without a time in \"%s\": %" PRIu64 ". They are in no window.", t->about.topic,
                 t->about.time, t->timeless);
        if (t->lacks_fields && c->request->for_view)
            warn(&w, "* leaves out some fields of %s: it has at most %d, with names of 1 to %d bytes.", t->about.topic,
                 SQL_STAR_FIELDS_MAX, SQL_NAME_BYTES_MAX);
    }
    return w.count;
}
