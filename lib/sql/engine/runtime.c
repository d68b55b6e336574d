/* SQLite knows few functions of ours, so that a statement starts fast:
 *
 *     f(code, arguments)   the row of the table that the code names. A text of codes is a chain
 *     r(value, code)       a reading
 *     e(…)                 watches a list; see elements.h
 *     a<code>, w<code>     an aggregate, without and with OVER */
#include "sql/engine/runtime.h"

#include <sqlite3.h>

#include "platform/base/ascii.h"
#include "platform/base/assert.h"
#include "sql/engine/call.h"
#include "sql/engine/convert.h"
#include "sql/engine/elements.h"
#include "sql/engine/equalities.h"
#include "sql/engine/keys.h"

enum { AGGREGATES_MAX = 48, KEPT_ROOM_BYTES = 64 << 10, CALL_NS = 30, NS_PER_BYTE = 4, STATE_ALIGNMENT = 16 };

typedef struct aggregate {
    sql_runtime *runtime;
    const sql_function *function;
    bool is_window;
} aggregate;

struct sql_runtime {
    sql_shared shared;
    const sql_catalog *catalog; /* may be NULL */
    sql_buffer rooms[2];        /* the links of a chain take turns */
    aggregate aggregates[2 * AGGREGATES_MAX];
};

/* It writes the value in place, since copying it right after its parts were stored stalls the processor. */
static inline void take_argument(sql_budget *b, sqlite3_value *given, cnk_sql_value *ret) {
    const int type = sqlite3_value_type(given);
    ret->form = CNK_SQL_AS_TYPE;
    if (type == SQLITE_INTEGER) {
        ret->type = CNK_SQL_INTEGER;
        ret->integer = sqlite3_value_int64(given);
    } else if (type == SQLITE_FLOAT) {
        ret->type = CNK_SQL_REAL;
        ret->real = sqlite3_value_double(given);
    } else {
        ret->type = type == SQLITE_TEXT ? CNK_SQL_TEXT : type == SQLITE_BLOB ? CNK_SQL_BLOB : CNK_SQL_NULL;
        const void *p = type == SQLITE_TEXT ? sqlite3_value_text(given) : sqlite3_value_blob(given);
        ret->text.p = p ? p : "";
        ret->text.len = p ? (size_t)sqlite3_value_bytes(given) : 0;
        (void)cnk_sql_work(b, CALL_NS + NS_PER_BYTE * ret->text.len);
    }
}

static inline void finish(sql_runtime *r, sqlite3_context *to, const cnk_sql_value *result) {
    if (cnk_sql_ok(r->shared.budget))
        cnk_sql_return(to, result);
    else
        sqlite3_result_error_code(to, SQLITE_ERROR);
    for (size_t i = 0; i < 2; i++)
        if (r->rooms[i].size > KEPT_ROOM_BYTES) cnk_sql_buffer_free(r->shared.budget, &r->rooms[i]);
}

static inline sql_call call_of(sql_runtime *r, const sql_function *f, const cnk_sql_value *args, size_t count,
                               sql_buffer *room) {
    room->len = 0;
    return (sql_call){.budget = r->shared.budget,
                      .shared = &r->shared,
                      .variant = f->variant,
                      .args = args,
                      .count = count,
                      .room = {r->shared.budget, room, false}};
}

static bool has_null(const cnk_sql_value *args, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (args[i].type == CNK_SQL_NULL) return true;
    return false;
}

/* ---- functions ------------------------------------------------------------------------------------------------------ */

/* Leaves the result in the call. */
static inline void run(sql_runtime *r, int64_t code, const cnk_sql_value *args, size_t count, sql_buffer *room,
                       sql_call *c) {
    sql_type type;
    const sql_function *f = cnk_sql_function_of(code, &type);
    c->result.type = CNK_SQL_NULL;
    if (!f || !f->run || f->flags & SQL_AGGREGATE || (!(f->flags & SQL_TAKES_NULL) && has_null(args, count))) return;
    *c = call_of(r, f, args, count, room);
    c->type = type;
    f->run(c);
}

/* The result so far takes the place of the last operand. A link writes to the room that does not hold that result. */
static void run_chain(sql_runtime *r, cnk_text links, cnk_sql_value *args, size_t count, sql_call *c) {
    if (count == 1) c->result = args[0];
    for (size_t i = 0, at = 0; i + 1 < count && cnk_sql_ok(r->shared.budget); i++, at++) {
        int64_t code = 0;
        for (; at < links.len && isdigit(links.p[at]) && code < INT32_MAX; at++) code = code * 10 + (links.p[at] - '0');
        if (i > 0) cnk_sql_value_copy(&args[i], &c->result);
        const bool is_long = args[i].type >= CNK_SQL_TEXT;
        if (is_long) (void)cnk_sql_work(r->shared.budget, NS_PER_BYTE * args[i].text.len);
        run(r, code, &args[i], 2, &r->rooms[is_long && cnk_sql_lies_in(&args[i], &r->rooms[0])], c);
    }
}

static void on_function(sqlite3_context *to, int argc, sqlite3_value **argv) {
    sql_runtime *r = sqlite3_user_data(to);
    cnk_sql_value args[SQL_ARGUMENTS_MAX];
    sql_call c;
    const size_t count = argc < SQL_ARGUMENTS_MAX ? (size_t)argc : SQL_ARGUMENTS_MAX;
    c.result = (cnk_sql_value){0};
    for (size_t i = 0; i < count; i++) take_argument(r->shared.budget, argv[i], &args[i]);
    if (count > 0 && args[0].type == CNK_SQL_INTEGER) run(r, args[0].integer, args + 1, count - 1, &r->rooms[0], &c);
    if (count > 1 && args[0].type == CNK_SQL_TEXT) run_chain(r, args[0].text, args + 1, count - 1, &c);
    finish(r, to, &c.result);
}

/* ---- readings ------------------------------------------------------------------------------------------------------- */

int64_t cnk_sql_reading_code(sql_reading how) {
    return how.from | how.to << 5 | how.use << 10 | how.is_brief << 13 | how.has_scale << 14 |
           (int64_t)(uint16_t)how.scale << 15 | (int64_t)how.length << 31 | (int64_t)how.cuts << 47 |
           (int64_t)how.doubts_times << 48 | (int64_t)how.is_uuid << 49 | (int64_t)how.is_exact << 50 |
           (int64_t)how.is_local << 51;
}

static sql_reading reading_of(uint64_t code) {
    return (sql_reading){.from = (uint8_t)((code & 31) % SQL_TYPE_COUNT),
                         .to = (uint8_t)((code >> 5 & 31) % SQL_TYPE_COUNT),
                         .use = code >> 10 & 7,
                         .is_brief = code >> 13 & 1,
                         .cuts = code >> 47 & 1,
                         .doubts_times = code >> 48 & 1,
                         .is_uuid = code >> 49 & 1,
                         .is_exact = code >> 50 & 1,
                         .is_local = code >> 51 & 1,
                         .has_scale = code >> 14 & 1,
                         .scale = (int16_t)(code >> 15),
                         .length = (uint16_t)(code >> 31)};
}

/* SQLite keeps the data of a constant argument for each place of a call. Here that is the first value of a sort. */
typedef struct first_value {
    sql_type kind;
    char quoted[SQL_QUOTE_BYTES];
} first_value;

static void check_kind(sql_runtime *r, sqlite3_context *to, cnk_text name, cnk_sql_value value,
                       const cnk_sql_value *key) {
    first_value *first = sqlite3_get_auxdata(to, 1);
    char quoted[SQL_QUOTE_BYTES];
    if (first && first->kind != cnk_sql_key_kind(key))
        cnk_sql_refuse_mixed(&r->shared, name, first->quoted, cnk_sql_datum_quote(value, quoted));
    if (first || (first = sqlite3_malloc(sizeof *first)) == NULL) return;
    first->kind = cnk_sql_key_kind(key);
    cnk_sql_datum_quote(value, first->quoted);
    sqlite3_set_auxdata(to, 1, first, sqlite3_free);
}

static void on_read(sqlite3_context *to, int argc, sqlite3_value **argv) {
    sql_runtime *r = sqlite3_user_data(to);
    if (argc < 2) return;
    const sql_reading how = reading_of((uint64_t)sqlite3_value_int64(argv[1]));
    const cnk_text name = argc > 2 ? cnk_sql_bytes_from(argv[2]) : (cnk_text){"", 0};
    cnk_sql_value given;
    take_argument(r->shared.budget, argv[0], &given);
    cnk_sql_value v = given;
    const bool may_mix = how.use == SQL_USE_ORDER && (how.to == SQL_TYPE_ANY || how.to == SQL_TYPE_AMOUNT);
    sql_budget *b = r->shared.budget;
    if (b->nulls_unreadable && cnk_sql_read(b, how, &v, &r->rooms[0]) == SQL_UNREADABLE) {
        b->unreadable++;
        sqlite3_result_null(to);
        return;
    }
    v = given;
    if (cnk_sql_read_or_fail(&r->shared, how, name, &v, &r->rooms[0]) && may_mix && v.type != CNK_SQL_NULL)
        check_kind(r, to, name, given, &v);
    if (argc > 3 && r->catalog)
        cnk_sql_equality_note(r->catalog, (size_t)sqlite3_value_int64(argv[3]), how.from == SQL_TYPE_ANY ? &given : &v);
    finish(r, to, &v);
}

/* ---- aggregates ----------------------------------------------------------------------------------------------------- */

static void aggregate_phase(sqlite3_context *to, sql_phase phase, int argc, sqlite3_value **argv) {
    const aggregate *a = sqlite3_user_data(to);
    sql_runtime *r = a->runtime;
    cnk_sql_value args[SQL_ARGUMENTS_MAX];
    const size_t count = argc < SQL_ARGUMENTS_MAX ? (size_t)argc : SQL_ARGUMENTS_MAX;
    for (size_t i = 0; i < count; i++) take_argument(r->shared.budget, argv[i], &args[i]);
    const bool has_row = phase == SQL_ADD || phase == SQL_REMOVE;
    if (has_row && (count == 0 || (!(a->function->flags & SQL_TAKES_NULL) && args[0].type == CNK_SQL_NULL))) return;
    char *state = sqlite3_aggregate_context(to, phase == SQL_FREE ? 0 : SQL_STATE_BYTES + STATE_ALIGNMENT);
    sql_call c = call_of(r, a->function, args, count, &r->rooms[0]);
    c.phase = phase;
    c.is_window = a->is_window;
    c.state = state ? state + -(uintptr_t)state % STATE_ALIGNMENT : NULL;
    if (state && (phase == SQL_FREE || cnk_sql_ok(c.budget))) a->function->run(&c);
    if (phase != SQL_FREE) finish(r, to, &c.result);
}

static void on_step(sqlite3_context *to, int argc, sqlite3_value **argv) { aggregate_phase(to, SQL_ADD, argc, argv); }
static void on_inverse(sqlite3_context *to, int argc, sqlite3_value **argv) {
    aggregate_phase(to, SQL_REMOVE, argc, argv);
}
static void on_value(sqlite3_context *to) { aggregate_phase(to, SQL_RESULT, 0, NULL); }

static void on_final(sqlite3_context *to) {
    on_value(to);
    aggregate_phase(to, SQL_FREE, 0, NULL);
}

static int add_aggregate(sqlite3 *db, aggregate *a, size_t section, size_t row, const char *text) {
    char name[SQL_AGGREGATE_NAME_BYTES];
    cnk_sql_aggregate_name(section, row, a->is_window, name);
    if (!strstr(text, name)) return SQLITE_OK;

    return sqlite3_create_window_function(db, name, -1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, a, on_step, on_final,
                                          a->is_window ? on_value : NULL, a->is_window ? on_inverse : NULL, NULL);
}

/* ---- the runtime ---------------------------------------------------------------------------------------------------- */

sql_runtime *cnk_sql_runtime_new(sql_budget *b, bool is_released) {
    sql_runtime *r = cnk_sql_zeroed(b, sizeof *r);
    if (r) r->shared = (sql_shared){.budget = b, .is_released = is_released};
    return r;
}

static void on_elements(sqlite3_context *to, int argc, sqlite3_value **argv) {
    const cnk_text json = cnk_sql_bytes_from(argv[0]);
    (void)argc;

    cnk_sql_elements_watch(sqlite3_user_data(to), json, (sql_elements)sqlite3_value_int(argv[1]));
    sqlite3_result_value(to, argv[0]);
}

int cnk_sql_runtime_attach(sql_runtime *r, sqlite3 *db, const char *text) {
    const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC;
    const sql_section *section;
    aggregate *a = r->aggregates;
    int rc = sqlite3_create_function(db, "f", -1, flags, r, on_function, NULL, NULL);
    if (rc == SQLITE_OK) rc = sqlite3_create_function(db, SQL_READ_FUNCTION, -1, flags, r, on_read, NULL, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_create_function(db, SQL_ELEMENTS_FUNCTION, 2, SQLITE_UTF8 | SQLITE_DETERMINISTIC, &r->shared,
                                     on_elements, NULL, NULL);
    for (size_t i = 0; (section = cnk_sql_section_at(i)) != NULL; i++)
        for (size_t k = 0; k < 2 * section->count && rc == SQLITE_OK; k++) {
            const sql_function *f = &section->rows[k / 2];
            if (!(f->flags & SQL_AGGREGATE) || !f->run) continue;
            CNK_ASSERT(a < r->aggregates + sizeof r->aggregates / sizeof *a);
            *a = (aggregate){r, f, k % 2};
            rc = add_aggregate(db, a++, i, k / 2, text);
        }
    return rc;
}

void cnk_sql_runtime_watch(sql_runtime *r, sql_catalog *c) { r->catalog = c; }

void cnk_sql_runtime_free(sql_runtime *r) {
    if (!r) return;
    for (size_t i = 0; i < 2; i++) cnk_sql_buffer_free(r->shared.budget, &r->rooms[i]);
    cnk_sql_shared_free(&r->shared);
    cnk_sql_release(r->shared.budget, r);
}

const char *cnk_sql_runtime_warning(const sql_runtime *r, size_t n) {
    return r && n < r->shared.warning_count ? r->shared.warnings[n].text : NULL;
}

bool cnk_sql_runtime_has(const char *name) {
    if ((name[0] == 'a' || name[0] == 'w') && name[1]) return strspn(name + 1, "0123456789") == strlen(name + 1);
    return strcmp(name, "f") == 0 || strcmp(name, SQL_READ_FUNCTION) == 0 || strcmp(name, SQL_ELEMENTS_FUNCTION) == 0;
}
