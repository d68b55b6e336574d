/* The rules by which types meet. They look at a literal's text, and never allocate. */
#include "sql/engine/types.h"

#include "platform/base/ascii.h"
#include "sql/engine/decimal.h"
#include "sql/engine/interval.h"
#include "sql/engine/nested.h"

enum { NEVER = -1, UNREADABLE_LITERAL = 40, TEXT_LENGTH_MAX = UINT16_MAX };

static const struct {
    const char *name;
    const char *spellings; /* in a cast, with _ for a blank */
    int8_t field_distance; /* from a field. A field is a number or a text before it is anything else */
} types[SQL_TYPE_COUNT] = {
    [SQL_TYPE_NULL] = {"null", "", NEVER},
    [SQL_TYPE_LITERAL] = {"text", "", NEVER},
    [SQL_TYPE_ANY] = {"any", "", 1},
    [SQL_TYPE_AMOUNT] = {"amount", "", NEVER},
    [SQL_TYPE_BOOLEAN] = {"boolean", "boolean bool", 15},
    [SQL_TYPE_INTEGER] = {"integer", "integer int bigint smallint tinyint mediumint int2 int4 int8 int64 long", 14},
    [SQL_TYPE_NUMBER] = {"number", "", 10},
    [SQL_TYPE_DECIMAL] = {"decimal", "decimal numeric dec", 12},
    [SQL_TYPE_FLOAT] = {"float", "float double double_precision real float4 float8 float64", 13},
    [SQL_TYPE_TEXT] = {"text", "text varchar character_varying string nvarchar clob name uuid", 10},
    [SQL_TYPE_BYTES] = {"bytes", "bytes bytea blob binary varbinary", 16},
    [SQL_TYPE_JSON] = {"json", "json jsonb", 12},
    [SQL_TYPE_MILLIS] = {"millis", "", 17},
    [SQL_TYPE_DATE] = {"date", "date", 16},
    [SQL_TYPE_TIMESTAMP] = {"timestamp", "timestamp timestamp_without_time_zone datetime", 15},
    [SQL_TYPE_TIMESTAMPTZ] = {"timestamptz", "timestamptz timestamp_with_time_zone timestamp_ltz", 11},
    [SQL_TYPE_TIME] = {"time", "time time_without_time_zone", 16},
    [SQL_TYPE_INTERVAL] = {"interval", "interval", 15},
};

const char *cnk_sql_type_name(sql_type type) { return types[type].name; }

static bool is_dynamic(sql_type type) { return type == SQL_TYPE_ANY || type == SQL_TYPE_AMOUNT; }
static bool is_numeric(sql_type type) { return type >= SQL_TYPE_INTEGER && type <= SQL_TYPE_FLOAT; }
static bool is_moment(sql_type type) { return type == SQL_TYPE_MILLIS || cnk_sql_is_instant(type); }

/* ---- conversions ---------------------------------------------------------------------------------------------------- */

static bool literal_is(cnk_text text, sql_type type) {
    cnk_sql_value number;
    sql_spelled_time time;
    sql_interval interval;
    bool flag;
    if (is_numeric(type))
        return cnk_sql_number_read(text, &number, &flag) &&
               (type != SQL_TYPE_INTEGER || number.type == CNK_SQL_INTEGER);
    if (is_moment(type)) return cnk_sql_time_read(text, &time);
    if (type == SQL_TYPE_BOOLEAN) return cnk_sql_boolean_read(text, &flag);
    if (type == SQL_TYPE_TIME) return cnk_sql_clock_read(text, &time.local);
    if (type == SQL_TYPE_INTERVAL) return cnk_sql_interval_read(text, &interval);
    return type != SQL_TYPE_JSON || cnk_sql_json_is_valid(text);
}

static int distance_from_literal(cnk_text text, sql_type to) {
    if (!literal_is(text, to)) return UNREADABLE_LITERAL + types[to].field_distance;
    return to == SQL_TYPE_TEXT ? 1 : to == SQL_TYPE_ANY ? 2 : to == SQL_TYPE_TIMESTAMPTZ ? 3 : 4;
}

static int distance_from_number(sql_type from, sql_type to) {
    if (from == SQL_TYPE_MILLIS && cnk_sql_is_instant(to)) return to == SQL_TYPE_TIMESTAMPTZ ? 2 : 15;
    if (is_numeric(to) && !is_numeric(from)) return 3 + (int)(to - SQL_TYPE_INTEGER);
    if (is_numeric(to)) return to > from ? (int)(to - from) : 8;
    if (from == SQL_TYPE_BOOLEAN) return to == SQL_TYPE_JSON ? 25 : NEVER;
    return to == SQL_TYPE_BOOLEAN || to == SQL_TYPE_JSON || to == SQL_TYPE_TIMESTAMPTZ ? 25 : NEVER;
}

int cnk_sql_type_distance(sql_operand operand, sql_type to) {
    const sql_type from = operand.type;
    if (from == to) return 0;
    if (types[to].field_distance == NEVER) return NEVER;
    if (from == SQL_TYPE_NULL) return 1;
    if (from == SQL_TYPE_LITERAL) return distance_from_literal(operand.literal, to);
    /* An amount is seldom a time, since most are differences. */
    if (from == SQL_TYPE_AMOUNT && (to == SQL_TYPE_INTERVAL || is_moment(to)))
        return to == SQL_TYPE_INTERVAL ? 11 : 9 + types[to].field_distance;
    if (is_dynamic(from) || from == SQL_TYPE_JSON) return types[to].field_distance;
    if (to == SQL_TYPE_ANY) return 7;
    if (to == SQL_TYPE_TEXT) return 30;
    if (from == SQL_TYPE_TEXT) return types[to].field_distance + (to == SQL_TYPE_JSON || to == SQL_TYPE_BYTES ? 0 : 10);
    if (cnk_sql_counts(from)) return distance_from_number(from, to);
    if (cnk_sql_is_instant(from) && (to == SQL_TYPE_TIMESTAMP || to == SQL_TYPE_TIMESTAMPTZ))
        return to == SQL_TYPE_TIMESTAMPTZ ? 2 : to > from ? 1 : 3;
    if (from == SQL_TYPE_TIME && to == SQL_TYPE_INTERVAL) return 5;
    return from == SQL_TYPE_BYTES && to == SQL_TYPE_JSON ? 12 : NEVER;
}

static bool can_cast(sql_type from, sql_type to) {
    if (from == SQL_TYPE_LITERAL || to == SQL_TYPE_BYTES || cnk_sql_type_distance((sql_operand){from, {0}}, to) >= 0)
        return true;
    if (to == SQL_TYPE_TIME) return (is_moment(from) && from != SQL_TYPE_DATE) || from == SQL_TYPE_INTERVAL;
    return cnk_sql_is_instant(to) && (is_moment(from) || is_numeric(from));
}

static const char *remedy_for_cast(sql_type from, sql_type to) {
    if (is_numeric(to))
        return "this type cannot be cast to a number. For the seconds of a time or an interval, write extract(epoch "
               "FROM x)";
    if (to == SQL_TYPE_INTERVAL && cnk_sql_counts(from))
        return "a number cannot be cast to an interval. Write x * INTERVAL '1 second'";
    return to == SQL_TYPE_JSON ? "this type cannot be cast to JSON. Write to_json(x)"
                               : "these two types cannot be cast to each other. Cast to text first";
}

static const char *take_numbers(const int64_t *numbers, size_t count, sql_reading *how) {
    if (count == 0 || how->to == SQL_TYPE_INTEGER || how->to == SQL_TYPE_FLOAT) return NULL;
    if (how->to == SQL_TYPE_DECIMAL) {
        const int64_t scale = count > 1 ? numbers[1] : 0;
        if (count > 2 || numbers[0] < 1 || numbers[0] > 1000 || scale < -SQL_DIGITS_MAX || scale > SQL_DIGITS_MAX)
            return "DECIMAL takes a precision from 1 to 1000, and a scale up to 38: DECIMAL(12, 2)";
        how->length = (uint16_t)numbers[0];
        how->scale = (int16_t)scale;
    } else if (how->to == SQL_TYPE_TEXT) {
        if (count > 1 || numbers[0] < 1 || numbers[0] > TEXT_LENGTH_MAX)
            return "VARCHAR takes a length from 1 to 65535. For longer texts write TEXT, or left(x, n)";
        how->length = (uint16_t)numbers[0];
    } else {
        if (count > 1 || how->to < SQL_TYPE_TIMESTAMP || how->to > SQL_TYPE_TIME || numbers[0] < 0)
            return "this type does not take these numbers. Leave out its parentheses";
        how->scale = (int16_t)(numbers[0] < 6 ? numbers[0] : 6);
    }
    how->has_scale = how->to != SQL_TYPE_TEXT;
    return NULL;
}

const char *cnk_sql_cast_find(sql_type from, cnk_text name, const int64_t *numbers, size_t count, sql_reading *ret) {
    char joined[40];
    const cnk_text word = {joined, name.len < sizeof joined ? name.len : sizeof joined};
    for (size_t i = 0; i < word.len; i++) joined[i] = (char)(name.p[i] == ' ' ? '_' : name.p[i]);
    if (cnk_sql_is_among(word, "char character nchar bpchar"))
        return "CHAR pads a text with blanks, which is not offered. Write TEXT, VARCHAR(n) or rpad(x, n)";
    for (sql_type to = 0; to < SQL_TYPE_COUNT; to++) {
        if (!cnk_sql_is_among(word, types[to].spellings)) continue;
        *ret = (sql_reading){.from = (uint8_t)from, .to = (uint8_t)to, .use = SQL_USE_CAST};
        return can_cast(from, to) ? take_numbers(numbers, count, ret) : remedy_for_cast(from, to);
    }
    if (memchr(word.p, '[', word.len))
        return "an array type stands only inside = ANY(...). Write ARRAY[1, 2], or a list in JSON: '[1,2]'::json";
    return "there is no such type. Write INTEGER, DECIMAL, DOUBLE PRECISION, TEXT, BOOLEAN, DATE, TIME, TIMESTAMP, "
           "TIMESTAMPTZ, INTERVAL, JSON, UUID or BYTEA";
}

/* ---- meetings ------------------------------------------------------------------------------------------------------- */

/* Returns the type that holds the values of two types of one family, or SQL_TYPE_NULL. `a` is the earlier of the enum. */
static sql_type wider_of(sql_type a, sql_type b) {
    if (a == b) return a;
    if (cnk_sql_counts(a) && b == SQL_TYPE_MILLIS) return a <= SQL_TYPE_INTEGER ? b : a;
    if (cnk_sql_counts(a) && cnk_sql_counts(b)) return b;
    if (is_moment(a) && is_moment(b)) return a == SQL_TYPE_MILLIS ? SQL_TYPE_TIMESTAMPTZ : b;
    return SQL_TYPE_NULL;
}

sql_type cnk_sql_type_common(sql_type so_far, sql_operand next) {
    if (next.type == SQL_TYPE_NULL) return so_far;
    if (next.type == SQL_TYPE_LITERAL) {
        if (so_far == SQL_TYPE_NULL || so_far == SQL_TYPE_LITERAL) return SQL_TYPE_TEXT;
        return so_far != SQL_TYPE_AMOUNT && literal_is(next.literal, so_far) ? so_far : SQL_TYPE_ANY;
    }
    if (so_far == SQL_TYPE_NULL) return next.type;
    const sql_type a = so_far < next.type ? so_far : next.type, b = so_far < next.type ? next.type : so_far;
    if (wider_of(a, b) != SQL_TYPE_NULL) return wider_of(a, b);
    /* A field keeps its own type, unless the other branch has one that would be lost. */
    if (is_dynamic(a) && ((b == SQL_TYPE_DECIMAL && a == SQL_TYPE_AMOUNT) || b == SQL_TYPE_FLOAT || b >= SQL_TYPE_DATE))
        return b;
    return a == SQL_TYPE_AMOUNT && is_numeric(b) ? a : SQL_TYPE_ANY;
}

/* Returns the type in which a literal is compared with another operand, or SQL_TYPE_NULL if only the values can tell. */
static sql_type beside_literal(cnk_text text, sql_type other) {
    if (other == SQL_TYPE_JSON) return literal_is(text, other) ? other : SQL_TYPE_ANY;
    /* A date is also a text, so '2026-12' and '2026-02-31' are bounds for it. */
    if (other == SQL_TYPE_DATE && !literal_is(text, other) && cnk_sql_begins_time(text)) return SQL_TYPE_TEXT;
    if (other == SQL_TYPE_INTEGER) return literal_is(text, other) ? other : SQL_TYPE_NUMBER;
    if (!is_dynamic(other)) return other == SQL_TYPE_LITERAL ? SQL_TYPE_TEXT : other;
    if (literal_is(text, SQL_TYPE_TIMESTAMPTZ)) return SQL_TYPE_TIMESTAMPTZ;
    const bool may_be_other = other == SQL_TYPE_AMOUNT ||
                              cnk_sql_time_read_leniently(text, &(int64_t){0}, &(sql_spelled_time){0}) ||
                              literal_is(text, SQL_TYPE_NUMBER) || literal_is(text, SQL_TYPE_BOOLEAN) ||
                              literal_is(text, SQL_TYPE_JSON) || cnk_sql_span_read(text, &(int64_t){0});
    return may_be_other ? SQL_TYPE_NULL : SQL_TYPE_LITERAL;
}

/* Returns the type in which two operands are compared, or SQL_TYPE_COUNT if there is none. `a` is the earlier of the enum. */
static sql_type compared_as(sql_operand a, sql_type b, sql_use use) {
    if (a.type == SQL_TYPE_NULL) return b == SQL_TYPE_LITERAL || b == SQL_TYPE_NULL ? SQL_TYPE_TEXT : b;
    if (a.type == SQL_TYPE_LITERAL) return beside_literal(a.literal, b);
    if (is_dynamic(a.type) && (is_dynamic(b) || b == SQL_TYPE_JSON))
        return use == SQL_USE_EQUAL ? SQL_TYPE_ANY : SQL_TYPE_NULL;
    if (a.type == SQL_TYPE_JSON && b == SQL_TYPE_JSON) return use == SQL_USE_EQUAL ? b : SQL_TYPE_NULL;
    /* Milliseconds stay as they are, so that the scan can take their bounds. */
    if (a.type == SQL_TYPE_MILLIS && is_moment(b)) return a.type;
    if (wider_of(a.type, b) != SQL_TYPE_NULL) return wider_of(a.type, b);
    if (a.type == SQL_TYPE_TEXT && (b == SQL_TYPE_BYTES || b == SQL_TYPE_JSON)) return b == SQL_TYPE_JSON ? a.type : b;
    const bool a_yields = is_dynamic(a.type) || a.type == SQL_TYPE_TEXT || a.type == SQL_TYPE_JSON;
    if (!a_yields && b != SQL_TYPE_TEXT && b != SQL_TYPE_JSON)
        return is_numeric(a.type) && cnk_sql_is_instant(b) ? SQL_TYPE_TIMESTAMPTZ : SQL_TYPE_COUNT;
    const sql_type firm = a_yields ? b : a.type;
    return firm == SQL_TYPE_INTEGER ? SQL_TYPE_NUMBER : cnk_sql_is_instant(firm) ? SQL_TYPE_TIMESTAMPTZ : firm;
}

bool cnk_sql_comparison_find(sql_operand left, sql_operand right, sql_use use, sql_comparison *ret) {
    const sql_operand a = left.type < right.type ? left : right, b = left.type < right.type ? right : left;
    const sql_type type = compared_as(a, b.type, use);
    if (type == SQL_TYPE_COUNT) return false;
    *ret = (sql_comparison){0};
    if (type == SQL_TYPE_NULL)
        ret->function = a.type != SQL_TYPE_LITERAL ? " compare"
                        : use == SQL_USE_EQUAL     ? " equal_literal"
                                                   : " compare_literal";
    for (int i = 0; i < 2; i++) {
        const sql_type from = i ? right.type : left.type;
        /* Beside a field, a text that is a time is compared as one. */
        const bool as_any = ret->function || (type == SQL_TYPE_TEXT && from == type && is_dynamic(a.type));
        const sql_type to = as_any ? SQL_TYPE_ANY : type == SQL_TYPE_LITERAL && from == type ? SQL_TYPE_TEXT : type;
        *(i ? &ret->right : &ret->left) =
            (sql_reading){.from = (uint8_t)from,
                          .to = (uint8_t)to,
                          .use = (uint8_t)(ret->function ? SQL_USE_VALUE : use),
                          .doubts_times = to == SQL_TYPE_LITERAL && cnk_sql_may_mean_time(a.literal)};
    }
    return true;
}
