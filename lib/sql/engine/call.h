/* What a function of the table gets while it runs. It knows nothing of SQLite: runtime.c makes the calls. */
#ifndef CNK_SQL_CALL_H
#define CNK_SQL_CALL_H

#include "platform/base/regex.h"
#include "search/match/zone.h"
#include "sql/engine/calls.h"
#include "sql/engine/datum.h"
#include "sql/engine/differences.h"
#include "sql/engine/reading.h"

enum { SQL_WARNINGS_MAX = 8, SQL_ZONES_KEPT = 16, SQL_PATTERNS_KEPT = 16, SQL_STATE_BYTES = 256 };

/* The state that the calls of one statement share. It starts as zeros, with its budget. */
typedef struct sql_shared {
    sql_budget *budget;
    bool is_released; /* the dialect in which LIKE ignores case */
    sql_buffer keys[2];
    struct {
        uint64_t cause;
        char *text;
    } warnings[SQL_WARNINGS_MAX];
    size_t warning_count;
    struct sql_kept_zone {
        sql_buffer name;
        time_zone *zone;
    } zones[SQL_ZONES_KEPT];
    size_t zones_loaded;
    struct sql_kept_pattern {
        sql_buffer text;
        unsigned flags;
        cnk_regex *regex;
    } patterns[SQL_PATTERNS_KEPT];
    size_t patterns_made;
} sql_shared;

typedef enum sql_phase {
    SQL_ADD,    /* a row joins the aggregate */
    SQL_REMOVE, /* the oldest row leaves a window */
    SQL_RESULT, /* there are no arguments. More rows may follow only in a window */
    SQL_FREE
} sql_phase;

/* A function fails through the budget. Its result starts as NULL, and may point into its arguments or its room. */
struct sql_call {
    sql_budget *budget;
    sql_shared *shared;
    int variant;
    sql_type type; /* for which "same", "numeric" or "all" stands in this call */
    const cnk_sql_value *args;
    size_t count;
    cnk_sql_value result;
    sql_room room; /* starts empty */
    /* Only an aggregate has these. */
    sql_phase phase;
    bool is_window;
    void *state; /* SQL_STATE_BYTES that start as zeros */
};

#define SQL_SECTION(title, rows)                                                                                       \
    { title, rows, sizeof(rows) / sizeof *(rows) }
extern const sql_section cnk_sql_choices, cnk_sql_numbers, cnk_sql_texts, cnk_sql_patterns, cnk_sql_times,
    cnk_sql_formats, cnk_sql_millis, cnk_sql_jsons, cnk_sql_aggregates, cnk_sql_collections, cnk_sql_windows,
    cnk_sql_arrays, cnk_sql_differences;

/* Returns the row that a call's first argument names, and the type in it. Returns NULL if there is no such row. */
const sql_function *cnk_sql_function_of(int64_t code, sql_type *ret_type);
/* Returns the nth row with this name, or NULL behind the last. */
const sql_function *cnk_sql_function_named(cnk_text name, size_t n);
/* Writes the name under which SQLite knows one of our aggregates. */
enum { SQL_AGGREGATE_NAME_BYTES = 8 };
void cnk_sql_aggregate_name(size_t section, size_t row, bool is_window, char ret_name[SQL_AGGREGATE_NAME_BYTES]);

/* These return an argument. One of another type gives an empty text, or zero. */
static inline cnk_text cnk_sql_text_at(const sql_call *c, size_t i) {
    return i < c->count && c->args[i].type >= CNK_SQL_TEXT ? c->args[i].text : (cnk_text){"", 0};
}
static inline int64_t cnk_sql_integer_at(const sql_call *c, size_t i) {
    return i < c->count && c->args[i].type == CNK_SQL_INTEGER ? c->args[i].integer : 0;
}

/* Makes the room's bytes the result, as a text. */
static inline void cnk_sql_give_text(sql_call *c) { c->result = cnk_sql_room_value(&c->room, CNK_SQL_TEXT); }
/* Fails the statement with a sentence. */
#define cnk_sql_reject(c, ...) cnk_sql_fail((c)->budget, CHRONIK_EINVAL, __VA_ARGS__)

/* Returns whether no warning has this cause yet, and there is room for one. */
bool cnk_sql_would_warn(const sql_shared *s, uint64_t cause);
/* Adds a warning once for each cause. */
void cnk_sql_warn_of(sql_shared *s, uint64_t cause, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Adds a warning that is a constant text, once. */
static inline void cnk_sql_warn(sql_shared *s, const char *text) {
    if (cnk_sql_would_warn(s, (uintptr_t)text)) cnk_sql_warn_of(s, (uintptr_t)text, "%s", text);
}

/* Reads a value as cnk_sql_read does, and turns the outcome into a warning or an error. `name` names the expression, and
 * may be empty. Returns false after an error. */
bool cnk_sql_read_or_fail(sql_shared *s, sql_reading how, cnk_text name, cnk_sql_value *value, sql_buffer *room);

enum { SQL_MIXED = 2 };
/* Compares two values of one type, neither NULL. Returns -1, 0 or 1, or SQL_MIXED for values of the type any that have no
 * order. With `is_lenient`, a text beside another value is read as that value's type. */
int cnk_sql_compare(sql_shared *s, sql_type type, sql_use use, bool is_lenient, cnk_sql_value a, cnk_sql_value b);
/* Fails the statement because two values, which are quoted, have no order. `name` may be empty. */
void cnk_sql_refuse_mixed(sql_shared *s, cnk_text name, const char *first, const char *second);
/* Compares two values for their order, and fails the statement if they have none. */
int cnk_sql_order(sql_shared *s, sql_type type, bool is_lenient, cnk_sql_value a, cnk_sql_value b);

/* Appends a member of a JSON object to the room. Both values have the type any. */
void cnk_sql_add_member(sql_call *c, cnk_sql_value name, cnk_sql_value value);

/* Drops the first bytes of a queue once they are more than half of it, and then sets their count to 0. */
void cnk_sql_buffer_drop(sql_buffer *queue, size_t *bytes);

void cnk_sql_shared_free(sql_shared *s);

#endif
