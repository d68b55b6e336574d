/* An expression of ECMA-262 is rewritten in RE2's syntax. A format is such an expression, and for some a further test. */
#include "schemas/schema/json_pattern.h"

#include <stdlib.h>

#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "schemas/schema/names.h"
#include "schemas/schema/scalar.h"

#define SPACES "\\t-\\r \\xa0\\x{1680}\\x{2000}-\\x{200a}\\x{2028}\\x{2029}\\x{202f}\\x{205f}\\x{3000}\\x{feff}"
#define NO_SPACES                                                                                                      \
    "\\x00-\\x08\\x0e-\\x1f!-\\x9f\\xa1-\\x{167f}\\x{1681}-\\x{1fff}\\x{200b}-\\x{2027}\\x{202a}-\\x{202e}"            \
    "\\x{2030}-\\x{205e}\\x{2060}-\\x{2fff}\\x{3001}-\\x{fefe}\\x{ff00}-\\x{10ffff}"
#define ALL "\\x00-\\x{10ffff}"

/* Reads \uXXXX. Returns -1 for anything else. */
static int32_t unit_at(const char *p, const char *end) {
    uint64_t unit;
    if (end - p < 6 || p[0] != '\\' || p[1] != 'u') return -1;
    return cnk_schema_read_integer((cnk_text){p + 2, 4}, 16, 32, false, &unit) ? (int32_t)unit : -1;
}

/* Takes a backslash and its letters. Returns their end. */
static const char *rewrite_escape(const char *p, const char *end, bool in_set, cnk_writer *to) {
    const int32_t unit = unit_at(p, end), low = unit >> 10 == 0x36 ? unit_at(p + 6, end) : -1;
    if (unit >= 0) {
        const bool pair = low >= 0xdc00 && low <= 0xdfff;
        cnk_putf(to, "\\x{%x}", (unsigned)(pair ? 0x10000 + ((unit & 0x3ff) << 10) + (low & 0x3ff) : unit));
        return p + (pair ? 12 : 6);
    }
    if (p[1] == 'c' && end - p > 2) {
        cnk_putf(to, "\\x%02x", (unsigned)p[2] & 31);
        return p + 3;
    }
    if (p[1] == 's' || p[1] == 'S')
        cnk_putf(to, in_set ? "%s" : "[%s]", p[1] == 's' ? SPACES : NO_SPACES);
    else if (p[1] == 'b' && in_set)
        cnk_put(to, "\\x08");
    else if (p[1] >= '1' && p[1] <= '9')
        cnk_put(to, "\\k"); /* a reference to a group, which RE2 might take for an octal number */
    else
        cnk_write_bytes(to, p[1] == 'u' ? "\\x" : p, 2);
    return p + 2;
}

static void rewrite(const char *p, const char *end, cnk_writer *to) {
    for (bool in_set = false; p < end;) {
        const bool negated = end - p > 1 && p[1] == '^';
        if (*p == '\\' && end - p > 1) {
            p = rewrite_escape(p, end, in_set, to);
        } else if (!in_set && *p == '[' && end - p > 1 + negated && p[1 + negated] == ']') {
            cnk_put(to, negated ? "[" ALL "]" : "[^" ALL "]");
            p += 2 + negated;
        } else if (*p == (in_set ? '[' : '.')) {
            cnk_put(to, in_set ? "\\[" : "[^\\n\\r\\x{2028}\\x{2029}]");
            p++;
        } else {
            in_set = in_set ? *p != ']' : *p == '[';
            cnk_write_u8(to, (uint8_t)*p++);
        }
    }
}

/* Returns the first `sought` outside of sets and groups, or the NUL behind the rewritten text. */
static const char *find_outside(const char *p, char sought) {
    bool in_set = false;
    for (int depth = 0; *p && (in_set || depth > 0 || *p != sought); p++) {
        if (*p == '\\' && p[1])
            p++;
        else if (in_set || *p == '[')
            in_set = *p != ']';
        else
            depth += (*p == '(') - (*p == ')');
    }
    return p;
}

static const char *obstacle_in(const char *p) {
    if (strstr(p, "(?=") || strstr(p, "(?!") || strstr(p, "(?<=") || strstr(p, "(?<!"))
        return "the pattern has a lookaround, and only lookaheads right behind a leading ^ are offered";
    if (strstr(p, "\\p") || strstr(p, "\\P")) return "the pattern has \\p";
    return strstr(p, "\\k") ? "the pattern refers to a group" : "the pattern is too large, or not of ECMA-262";
}

/* Compiles the three texts as one. Returns false without memory. */
static bool add_part(cnk_json_pattern *pattern, const char *before, cnk_text part, const char *after) {
    cnk_writer text;
    cnk_writer_growing(&text, 0);
    cnk_put(&text, before);
    cnk_write_bytes(&text, part.p, part.len);
    cnk_write_bytes(&text, after, strlen(after) + 1);
    const cnk_text whole = {(const char *)text.data, text.len - 1};
    const int rc = text.error ? CHRONIK_ENOMEM : cnk_regex_new_re2(whole, NULL, &pattern->parts[pattern->count]);
    pattern->count += rc == 0;
    if (rc && rc != CHRONIK_ENOMEM) pattern->obstacle = obstacle_in(whole.p);
    cnk_writer_free(&text);
    return rc != CHRONIK_ENOMEM;
}

/* A NUL stands at `end`. In ^(?!a)b|c the lookahead belongs to one branch, so it stays in its place. */
static bool add_parts(cnk_json_pattern *pattern, const char *p, const char *end) {
    const bool is_anchored = *p == '^' && find_outside(p, '|') == end;
    for (p += is_anchored; is_anchored && pattern->count < CNK_JSON_PATTERN_PARTS_MAX - 1;) {
        const char *close = strncmp(p, "(?=", 3) == 0 || strncmp(p, "(?!", 3) == 0 ? find_outside(p + 3, ')') : end;
        if (close == end || (close[1] && strchr("*+?{", close[1]))) break;
        pattern->is_negated[pattern->count] = p[2] == '!';
        if (!add_part(pattern, "^(?:", (cnk_text){p + 3, (size_t)(close - p - 3)}, ")")) return false;
        p = close + 1;
    }
    return add_part(pattern, is_anchored ? "^" : "(?:)", (cnk_text){p, (size_t)(end - p)}, "");
}

static bool add_expression(cnk_json_pattern *pattern, cnk_text expression) {
    cnk_writer text;
    cnk_writer_growing(&text, 0);
    rewrite(expression.p, expression.p + expression.len, &text);
    cnk_write_u8(&text, 0);
    const bool ok = !text.error && add_parts(pattern, (const char *)text.data, (const char *)text.data + text.len - 1);
    cnk_writer_free(&text);
    return ok;
}

void cnk_json_pattern_free(cnk_json_pattern *pattern) {
    for (size_t i = 0; pattern && i < pattern->count; i++) cnk_regex_free(pattern->parts[i]);
    cnk_free(pattern);
}

static int32_t classify(void *arg, int32_t character, int32_t *ret_other_case) {
    (void)arg;
    return *ret_other_case = character;
}

static bool count_work(void *w, size_t steps) { return cnk_schema_step(w, (steps + 7) / 8); }

bool cnk_json_pattern_finds(cnk_schema_walk *w, const cnk_json_pattern *pattern, cnk_text text) {
    cnk_text groups[CNK_REGEX_GROUPS_MAX + 1];
    for (size_t i = 0; i < pattern->count; i++) {
        const int rc = cnk_regex_find(pattern->parts[i], text, 0, &(cnk_regex_host){classify, count_work, w}, groups);
        if ((rc != CHRONIK_ENOTFOUND && !cnk_schema_ok(w, rc)) || (rc == 0) == pattern->is_negated[i]) return false;
    }
    return true;
}

/* ---- formats ------------------------------------------------------------------------------------------------------ */

#define DATE "\\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\\d|3[01])"
#define HOUR "([01]\\d|2[0-3]):[0-5]\\d"
#define TIME HOUR ":([0-5]\\d|60)(\\.\\d+)?([Zz]|[+-]" HOUR ")"
#define PERIOD "T(\\d+H(\\d+M(\\d+S)?)?|\\d+M(\\d+S)?|\\d+S)"
#define HEX "[\\da-fA-F]"
#define OCTET "(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)"
#define IPV4 "(" OCTET "\\.){3}" OCTET
#define H HEX "{1,4}"
#define IPV6                                                                                                           \
    "((" H ":){6}|::(" H ":){5}|(" H ")?::(" H ":){4}|((" H ":)?" H ")?::(" H ":){3}|((" H ":){0,2}" H ")?::(" H       \
    ":){2}|((" H ":){0,3}" H ")?::" H ":|((" H ":){0,4}" H ")?::)(" H ":" H "|" IPV4 ")|((" H ":){0,5}" H ")?::" H     \
    "|((" H ":){0,6}" H ")?::"
#define LABEL "[a-zA-Z\\d]([a-zA-Z\\d-]{0,61}[a-zA-Z\\d])?"
#define HOST LABEL "(\\." LABEL ")*"
#define ATOM "[\\w!#$%&'*+/=?^`{|}~-]+"
#define POINTER "(/([^/~]|~[01])*)*"
/* RFC 3986. `wide` adds the characters of an IRI. */
#define WIDE "\\xa0-\\x{10ffff}"
#define CHAR(more) "([\\w.~!$&'()*+,;=" more "-]|%" HEX HEX ")"
#define AUTHORITY(wide)                                                                                                \
    "//(" CHAR(":" wide) "*@)?(\\[(" IPV6 "|[vV]" HEX                                                                  \
                         "+\\." CHAR(":") "+)\\]|" CHAR(wide) "*)(:\\d*)?(/" CHAR(":@/" wide) "*)?"
#define PATH(wide) "/?(" CHAR(":@" wide) CHAR(":@/" wide) "*)?"
#define TAIL(wide) "(\\?" CHAR(":@/?" wide) "*)?(#" CHAR(":@/?" wide) "*)?"
#define SCHEME "[a-zA-Z][a-zA-Z\\d+.-]*:"
#define URI(wide) SCHEME "(" AUTHORITY(wide) "|" PATH(wide) ")" TAIL(wide)
#define REFERENCE(wide)                                                                                                \
    "((" SCHEME ")?" AUTHORITY(wide) "|(" SCHEME "|" CHAR("@" wide) "*)/(" CHAR(":@" wide)                             \
        CHAR(":@/" wide) "*)?|" SCHEME                                                                                 \
        PATH(wide) "|" CHAR("@" wide) "+/" CHAR(":@/" wide) "*|" CHAR("@" wide) "*)" TAIL(wide)
#define VARIABLE "(\\w|%" HEX HEX ")(\\.?(\\w|%" HEX HEX "))*(:[1-9]\\d{0,3}|\\*)?"

static const struct {
    const char *name, *expression; /* NULL: it cannot be checked */
} formats[] = {
    {"date", DATE},
    {"time", TIME},
    {"date-time", DATE "[Tt]" TIME},
    {"duration", "P((\\d+Y(\\d+M(\\d+D)?)?|\\d+M(\\d+D)?|\\d+D)(" PERIOD ")?|" PERIOD "|\\d+W)"},
    {"email",
     "(" ATOM "(\\." ATOM ")*|\"([ !#-\\[\\]-~]|\\\\[ -~])*\")@(" HOST "|\\[(" IPV4 "|(?i:IPv6):(" IPV6 "))\\])"},
    {"hostname", HOST},
    {"ipv4", IPV4},
    {"ipv6", IPV6},
    {"uri", URI("")},
    {"iri", URI(WIDE)},
    {"uri-reference", REFERENCE("")},
    {"iri-reference", REFERENCE(WIDE)},
    {"uri-template", "([^\\x00- \"%<>\\\\^`{|}\\x7f]|%" HEX HEX "|\\{[+#./;?&=,!@|]?" VARIABLE "(," VARIABLE ")*\\})*"},
    {"uuid", HEX "{8}(-" HEX "{4}){3}-" HEX "{12}"},
    {"json-pointer", POINTER},
    {"relative-json-pointer", "(0|[1-9]\\d*)(#|" POINTER ")"},
    {"idn-email", NULL},
    {"idn-hostname", NULL},
    {"regex", NULL},
};
enum { FORMATS = sizeof formats / sizeof *formats, HOSTNAME_BYTES_MAX = 253, DAY_MINUTES = 24 * 60 };

static size_t format_number(cnk_text name) {
    size_t i = 0;
    while (i < FORMATS && !cnk_text_is(name, formats[i].name)) i++;
    return i;
}

bool cnk_json_format_is_defined(cnk_text format) { return format_number(format) < FORMATS; }

static bool add_format(cnk_json_pattern *pattern, cnk_text format) {
    const size_t i = format_number(format);
    if (i < FORMATS && formats[i].expression) return add_part(pattern, "^(", cnk_text_of(formats[i].expression), ")$");
    pattern->obstacle = "this format is not offered";
    return true;
}

cnk_json_pattern *cnk_json_pattern_new(cnk_text text, bool is_format) {
    cnk_json_pattern *pattern = cnk_calloc(1, sizeof *pattern);
    if (!pattern || (is_format ? add_format : add_expression)(pattern, text)) return pattern;
    cnk_json_pattern_free(pattern);
    return NULL;
}

static int two_digits(const char *p) { return (p[0] - '0') * 10 + p[1] - '0'; }

static bool day_exists(const char *date) {
    const int year = two_digits(date) * 100 + two_digits(date + 2), month = two_digits(date + 5);
    const int leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return two_digits(date + 8) <= (month == 2 ? 28 + leap : 30 + (month + month / 8) % 2);
}

/* A leap second ends a day of UTC. */
static bool second_exists(const char *time, const char *end) {
    const int sign = (end[-1] | 32) == 'z' ? 0 : end[-6] == '+' ? 1 : -1;
    const int zone = sign ? sign * (two_digits(end - 5) * 60 + two_digits(end - 2)) : 0;
    return time[6] != '6' || (two_digits(time) * 60 + two_digits(time + 3) - zone + 1) % DAY_MINUTES == 0;
}

bool cnk_json_format_holds(cnk_schema_walk *w, cnk_text format, const cnk_json_pattern *pattern, cnk_text text) {
    const bool has_date = cnk_schema_name_in(format, "date date-time");
    if (!cnk_json_pattern_finds(w, pattern, text) || (has_date && !day_exists(text.p))) return false;
    if (cnk_schema_name_in(format, "time date-time"))
        return second_exists(text.p + (has_date ? sizeof "2000-01-01" : 0), text.p + text.len);
    return !cnk_text_is(format, "hostname") || text.len <= HOSTNAME_BYTES_MAX;
}
