/* Finds a call in the table. Of the rows with its name, the one wins whose types are nearest to the arguments', and of
 * equals the first. Besides the names of types, a row may use these:
 *
 *     same       the common type of all arguments that are so marked
 *     numeric    likewise, among integer, number, decimal and float
 *     fraction   as a result: float if numeric is, and else decimal
 *     all        any type, as it is
 *     plain      likewise, but only a type whose values SQLite orders rightly
 *     sortable   any type as it is, except that json and bytes become any
 *     field      only a field or an amount, which is read as an amount
 *     document   only json, or a literal that is an object or a list
 *     nested     likewise, or a field. It is read as any
 *     name       only a literal, and only if no other row can read it
 *     pattern    only a text, and not a field
 *     output     any type as text, with t and f for booleans */
#include "sql/engine/call.h"

#include "platform/base/assert.h"
#include "platform/base/put.h"
#include "sql/engine/decimal.h"
#include "sql/engine/keys.h"
#include "sql/engine/nested.h"
#include "sql/engine/times.h"

enum {
    SAME = SQL_TYPE_COUNT,
    NUMERIC,
    FRACTION,
    ALL,
    PLAIN,
    SORTABLE,
    FIELD,
    DOCUMENT,
    NESTED,
    NAME,
    PATTERN,
    OUTPUT,
    KIND_COUNT
};
enum { ROW_BITS = 7, TYPE_SHIFT = 11, PARAMETERS_MAX = 8 };

static const sql_section *const sections[] = {
    &cnk_sql_choices, &cnk_sql_numbers, &cnk_sql_texts,      &cnk_sql_patterns,   &cnk_sql_times,
    &cnk_sql_formats, &cnk_sql_millis,  &cnk_sql_jsons,      &cnk_sql_aggregates, &cnk_sql_collections,
    &cnk_sql_windows, &cnk_sql_arrays,  &cnk_sql_differences};
enum { SECTION_COUNT = sizeof sections / sizeof(const sql_section *) };

const sql_section *cnk_sql_section_at(size_t n) { return n < SECTION_COUNT ? sections[n] : NULL; }

/* ---- rows ----------------------------------------------------------------------------------------------------------- */

typedef struct signature {
    int parameters[PARAMETERS_MAX], result;
    size_t count, count_min, count_max;
} signature;

static int kind_named(cnk_text word) {
    static const char *const others[] = {"same",  "numeric",  "fraction", "all",  "plain",   "sortable",
                                         "field", "document", "nested",   "name", "pattern", "output"};
    int kind = SQL_TYPE_ANY;
    while (kind < KIND_COUNT &&
           !cnk_text_is(word, kind < SAME ? cnk_sql_type_name((sql_type)kind) : others[kind - SAME]))
        kind++;
    CNK_ASSERT(kind < KIND_COUNT);
    return kind;
}

static signature signature_of(const sql_function *f) {
    signature s = {0};
    const char *p = f->types;
    for (; *p != '-'; p += strspn(p, "?*, ")) {
        const cnk_text word = {p, strcspn(p, "?*, ")};
        p += word.len;
        CNK_ASSERT(s.count < PARAMETERS_MAX);
        s.parameters[s.count++] = kind_named(word);
        s.count_min += *p != '?' && *p != '*';
        s.count_max = *p == '*' ? SQL_ARGUMENTS_MAX - 2 : s.count;
    }
    s.result = kind_named(cnk_text_of(p + strlen("-> ")));
    return s;
}

static bool has_name(const sql_function *f, cnk_text name) {
    const bool is_internal = name.len > 0 && name.p[0] == ' ';
    return is_internal == (f->name[0] == ' ') &&
           cnk_sql_is_among(cnk_sql_behind(name, is_internal), f->name + is_internal);
}

static unsigned code_of(size_t section, size_t row) { return (unsigned)((section + 1) << ROW_BITS | row); }

const sql_function *cnk_sql_function_of(int64_t code, sql_type *ret_type) {
    const sql_section *section = cnk_sql_section_at((size_t)(code >> ROW_BITS & 15) - 1);
    const size_t row = (size_t)code & ((1 << ROW_BITS) - 1);
    if (code < 0 || code >> TYPE_SHIFT >= SQL_TYPE_COUNT || !section || row >= section->count) return NULL;
    *ret_type = (sql_type)(code >> TYPE_SHIFT);
    return &section->rows[row];
}

unsigned cnk_sql_function_code(const sql_function *f, sql_type type) {
    unsigned code = 0;
    for (size_t i = 0; i < SECTION_COUNT; i++)
        for (size_t k = 0; k < sections[i]->count; k++)
            if (f == &sections[i]->rows[k]) code = code_of(i, k);

    CNK_ASSERT(code != 0);
    return code | (unsigned)type << TYPE_SHIFT;
}

void cnk_sql_aggregate_name(size_t section, size_t row, bool is_window, char ret_name[SQL_AGGREGATE_NAME_BYTES]) {
    char digits[CNK_DIGITS_MAX];
    const cnk_text code = cnk_digits(code_of(section, row) % 10000, digits);
    ret_name[0] = is_window ? 'w' : 'a';
    memcpy(ret_name + 1, code.p, code.len);
    ret_name[1 + code.len] = '\0';
}

/* ---- matching ------------------------------------------------------------------------------------------------------- */

static sql_type numeric_type_of(sql_operand o) {
    cnk_sql_value number;
    bool is_rounded;
    if (o.type == SQL_TYPE_LITERAL && cnk_sql_number_read(o.literal, &number, &is_rounded))
        return number.type == CNK_SQL_INTEGER ? SQL_TYPE_INTEGER : SQL_TYPE_DECIMAL;
    if (o.type == SQL_TYPE_NULL || o.type == SQL_TYPE_BOOLEAN || o.type == SQL_TYPE_MILLIS) return SQL_TYPE_INTEGER;
    return cnk_sql_counts(o.type) ? o.type : SQL_TYPE_NUMBER;
}

static int parameter_at(const signature *s, size_t i) { return s->parameters[i < s->count ? i : s->count - 1]; }
static sql_type own_type_of(sql_operand o) { return o.type == SQL_TYPE_LITERAL ? SQL_TYPE_TEXT : o.type; }

/* Returns the type for which same, numeric, all or plain stands. */
static sql_type variable_of(const signature *s, const sql_operand *arguments, size_t count) {
    sql_type type = SQL_TYPE_NULL;
    for (int literals = 0; literals < 2; literals++)
        for (size_t i = 0; i < count; i++) {
            const int kind = parameter_at(s, i);
            if ((arguments[i].type == SQL_TYPE_LITERAL) != literals) continue;
            if (kind == SAME) type = cnk_sql_type_common(type, arguments[i]);
            if (kind == NUMERIC && numeric_type_of(arguments[i]) > type) type = numeric_type_of(arguments[i]);
            if (kind == ALL || kind == PLAIN) type = own_type_of(arguments[i]);
            if (kind == SORTABLE)
                type = arguments[i].type == SQL_TYPE_JSON || arguments[i].type == SQL_TYPE_BYTES
                           ? SQL_TYPE_ANY
                           : own_type_of(arguments[i]);
        }
    return type;
}

/* Returns the distance, or -1 if the argument does not suit. */
static int fit(int kind, sql_type variable, sql_operand argument, sql_type *ret_to) {
    const sql_type own = own_type_of(argument);
    static const sql_type fixed[KIND_COUNT] = {
        [FIELD] = SQL_TYPE_AMOUNT, [DOCUMENT] = SQL_TYPE_JSON, [NESTED] = SQL_TYPE_ANY,
        [NAME] = SQL_TYPE_TEXT,    [PATTERN] = SQL_TYPE_TEXT,  [OUTPUT] = SQL_TYPE_TEXT};
    *ret_to = kind < SAME ? (sql_type)kind : kind >= FIELD ? fixed[kind] : variable;
    switch (kind) {
    case SAME:
    case ALL:
    case SORTABLE:
    case OUTPUT: return 0;
    case PLAIN: return cnk_sql_is_own_key(own) ? 0 : -1;
    case FIELD: return own == SQL_TYPE_ANY || own == SQL_TYPE_AMOUNT ? 0 : -1;
    case DOCUMENT:
    case NESTED:
        if (own == SQL_TYPE_JSON || (kind == NESTED && own == SQL_TYPE_ANY)) return kind == NESTED;
        return argument.type == SQL_TYPE_LITERAL && cnk_sql_json_is_container(argument.literal) ? 2 + (kind == NESTED)
                                                                                                : -1;
    case NAME: return argument.type == SQL_TYPE_LITERAL && !cnk_sql_may_mean_time(argument.literal) ? 20 : -1;
    case PATTERN: return own == SQL_TYPE_TEXT ? cnk_sql_type_distance(argument, own) : -1;
    default: return cnk_sql_type_distance(argument, *ret_to);
    }
}

/* Fills in the result and the readings, and returns the sum of the distances, or -1. */
static int try_row(const sql_function *f, const sql_operand *arguments, size_t count, sql_match *m,
                   sql_type *ret_variable) {
    const signature s = signature_of(f);
    if (count < s.count_min || count > s.count_max) return -1;
    const sql_type variable = *ret_variable = variable_of(&s, arguments, count);
    int sum = 0;
    for (size_t i = 0; i < count; i++) {
        sql_type to;
        const int distance = fit(parameter_at(&s, i), variable, arguments[i], &to);
        if (distance < 0 || (distance > 0 && f->flags & SQL_EXACT_TYPES)) return -1;
        sum += distance;
        m->arguments[i] = (sql_reading){
            .from = (uint8_t)arguments[i].type, .to = (uint8_t)to, .is_brief = parameter_at(&s, i) == OUTPUT};
    }
    m->function = f;
    m->result = s.result < SAME                                      ? (sql_type)s.result
                : s.result == FRACTION && variable != SQL_TYPE_FLOAT ? SQL_TYPE_DECIMAL
                                                                     : variable;
    return sum;
}

/* Returns the code of the section's internal row with this name. */
static unsigned code_named(size_t section, cnk_text name) {
    size_t row = 0;
    while (row < sections[section]->count && !cnk_text_is(name, sections[section]->rows[row].name + 1)) row++;
    CNK_ASSERT(row < sections[section]->count);
    return code_of(section, row);
}

static void write_text(size_t section, size_t row, unsigned code, size_t count, bool is_window, char *ret_text) {
    const sql_function *f = &sections[section]->rows[row];
    char name[SQL_AGGREGATE_NAME_BYTES], digits[CNK_DIGITS_MAX];
    cnk_writer to;
    cnk_writer_fixed(&to, ret_text, SQL_CALL_TEXT_BYTES);
    cnk_sql_aggregate_name(section, row, is_window, name);
    const char *text = is_window && f->run && f->flags & SQL_AGGREGATE ? NULL : f->text;
    if (!text && f->flags & SQL_AGGREGATE) cnk_put(&to, name);
    for (const char *p = text ? text : to.len ? "($1+)" : count ? "f($0,$1+)" : "f($0)"; *p; p++) {
        if (p[0] != '$' || (p[1] != '0' && p[1] != '{')) {
            cnk_write_u8(&to, (uint8_t)*p);
            continue;
        }
        const cnk_text word = {p + 2, strcspn(p + 2, "}")};
        const cnk_text number = cnk_digits(p[1] == '0' ? code : code_named(section, word), digits);
        cnk_write_bytes(&to, number.p, number.len);
        p = p[1] == '0' ? p + 1 : word.p + word.len;
    }
    cnk_write_u8(&to, 0);
    CNK_ASSERT(!to.error);
}

sql_finding cnk_sql_function_find(cnk_text name, const sql_operand *arguments, size_t count, sql_match *ret) {
    sql_finding finding = SQL_NO_SUCH_NAME;
    size_t section = 0, row = 0;
    sql_type variable = SQL_TYPE_NULL;
    int least = INT32_MAX;
    for (size_t i = 0; i < SECTION_COUNT; i++)
        for (size_t k = 0; k < sections[i]->count; k++) {
            if (!has_name(&sections[i]->rows[k], name)) continue;
            const int distance = try_row(&sections[i]->rows[k], arguments, count, ret, &variable);
            finding = SQL_NO_SUCH_TYPES;
            if (distance < 0 || distance >= least) continue;
            least = distance;
            section = i;
            row = k;
        }
    if (least == INT32_MAX) return finding;
    const sql_function *f = &sections[section]->rows[row];
    (void)try_row(f, arguments, count, ret, &variable);
    const unsigned code = code_of(section, row) | (unsigned)variable << TYPE_SHIFT;
    write_text(section, row, code, count, false, ret->text);
    write_text(section, row, code, count, true, ret->window_text);
    ret->link = count == 2 && !f->text && !(f->flags & SQL_AGGREGATE) ? code : 0;
    return SQL_FOUND;
}

const sql_function *cnk_sql_function_named(cnk_text name, size_t n) {
    for (size_t i = 0; i < SECTION_COUNT; i++)
        for (size_t k = 0; k < sections[i]->count; k++)
            if (has_name(&sections[i]->rows[k], name) && n-- == 0) return &sections[i]->rows[k];
    return NULL;
}

int cnk_sql_function_flags(cnk_text name, size_t count) {
    const sql_function *f;
    for (size_t n = 0; (f = cnk_sql_function_named(name, n)) != NULL; n++) {
        const signature s = signature_of(f);
        if (count >= s.count_min && count <= s.count_max) return (int)f->flags;
    }
    return -1;
}
