/* What a value says: numbers with their units as people write them, switches, choices. Pure; any thread. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/conf/conf.h"
#include "platform/conf/value.h"

typedef struct unit {
    const char *names; /* separated by blanks; an empty one: no unit */
    int64_t factor;
} unit;

static const unit byte_units[] = {{"b byte bytes", 1},
                                  {"k kb", 1000},
                                  {"m mb", 1000000},
                                  {"g gb", 1000000000},
                                  {"t tb", INT64_C(1000000000000)},
                                  {"ki kib", 1024},
                                  {"mi mib", 1048576},
                                  {"gi gib", 1073741824},
                                  {"ti tib", INT64_C(1099511627776)},
                                  {NULL, 0}};
static const unit time_units[] = {{"ms msec msecs millis millisecond milliseconds", 1},
                                  {"s sec secs second seconds", 1000},
                                  {"m min mins minute minutes", 60000},
                                  {"h hr hrs hour hours", 3600000},
                                  {"d day days", 86400000},
                                  {NULL, 0}};
static const unit no_units[] = {{NULL, 0}};

enum { FRACTION_DIGITS_MAX = 6 }; /* so that the product with the largest unit fits */

/* The factor of the unit at *p, which is moved behind it; 1 where there is none, 0 where it is unknown. */
static int64_t read_unit(const char **p, const char *end, const unit *units) {
    size_t len = 0;
    while (*p + len < end && isalpha((unsigned char)(*p)[len])) len++;
    if (!len) return 1;
    for (const unit *u = units; u->names; u++)
        for (const char *name = u->names; *name;) {
            size_t n = strcspn(name, " ");
            if (n == len && strncasecmp(*p, name, n) == 0) {
                *p += len;
                return u->factor;
            }
            name += n + (name[n] == ' ');
        }
    return 0;
}

static int read_digits(const char **p, const char *end, int base, int64_t *ret_number) {
    int64_t v = 0;
    const char *from = *p;
    for (; *p < end && (base == 16 ? isxdigit((unsigned char)**p) : isdigit((unsigned char)**p)); (*p)++) {
        int c = tolower((unsigned char)**p), digit = c <= '9' ? c - '0' : c - 'a' + 10;
        if (__builtin_mul_overflow(v, base, &v) || __builtin_add_overflow(v, digit, &v)) return CHRONIK_EINVAL;
    }
    if (*p == from) return CHRONIK_EINVAL;
    *ret_number = v;
    return 0;
}

/* ".5" behind a number: in thousandths and so on of what its unit will be. */
static int read_fraction(const char **p, const char *end, int64_t *ret_number, int64_t *ret_scale) {
    *ret_number = 0, *ret_scale = 1;
    if (*p == end || **p != '.') return 0;
    const char *from = ++*p;
    int rc = read_digits(p, end, 10, ret_number);
    if (rc || *p - from > FRACTION_DIGITS_MAX) return CHRONIK_EINVAL;
    for (; from < *p; from++) *ret_scale *= 10;
    return 0;
}

/* 1000, 0x10, 1.5GB, 100 MB; of times also several, each of a smaller unit: 1h30m. What is less than a byte or a millisecond
 * is dropped. */
static int parse_number(const char *p, const char *end, const unit *units, int64_t *ret_number) {
    int64_t sum = 0, before = INT64_MAX;
    int sign = p < end && *p == '-' ? -1 : 1;
    if (p < end && (*p == '-' || *p == '+')) p++;
    if (end - p > 2 && p[0] == '0' && tolower((unsigned char)p[1]) == 'x') {
        p += 2;
        int rc = read_digits(&p, end, 16, &sum);
        if (rc || p != end) return CHRONIK_EINVAL;
        *ret_number = sign * sum;
        return 0;
    }
    for (bool first = true; first || p < end; first = false) {
        int64_t whole, part, scale;
        if (read_digits(&p, end, 10, &whole)) return CHRONIK_EINVAL;
        bool fraction = p < end && *p == '.';
        if (read_fraction(&p, end, &part, &scale)) return CHRONIK_EINVAL;
        while (p < end && *p == ' ') p++;
        bool named = p < end && isalpha((unsigned char)*p);
        int64_t factor = read_unit(&p, end, units);
        if (!factor || factor >= before || (fraction && factor == 1) || (!first && !named)) return CHRONIK_EINVAL;
        if (__builtin_mul_overflow(whole, factor, &whole) ||
            __builtin_add_overflow(whole, part * factor / scale, &whole) || __builtin_add_overflow(sum, whole, &sum))
            return CHRONIK_EINVAL;
        while (p < end && *p == ' ') p++;
        before = units == time_units && named ? factor : 0;
    }
    *ret_number = sign * sum;
    return 0;
}

static int parse_bool(const char *text, size_t len, int64_t *ret_number) {
    static const char *const words[] = {"false", "true", "no", "yes", "off", "on", "0", "1", NULL};
    for (int i = 0; words[i]; i++)
        if (strlen(words[i]) == len && strncasecmp(text, words[i], len) == 0) {
            *ret_number = i & 1;
            return 0;
        }
    return CHRONIK_EINVAL;
}

static int parse_choice(const char *choices, const char *text, size_t len, int64_t *ret_number) {
    int64_t n = 0;
    for (const char *p = choices;; p++, n++) {
        size_t word = strcspn(p, "|");
        if (word == len && strncasecmp(p, text, len) == 0) {
            *ret_number = n;
            return 0;
        }
        p += word;
        if (!*p) return CHRONIK_EINVAL;
    }
}

static bool is_decimal(const cnk_conf_option *o) {
    return strcmp(o->unit, "ratio") == 0 || strcmp(o->unit, "rate") == 0;
}

static bool fits_decimal(const cnk_conf_option *o, const char *text) {
    char *end;
    const double number = strtod(text, &end);
    return !*end && number >= 0 && (number <= 1 || strcmp(o->unit, "rate") == 0);
}

int cnk_value_parse(const cnk_conf_option *o, const char *text, int64_t *ret_number) {
    int64_t v = -1;
    int rc = 0;
    size_t len = strlen(text);
    if (o->type == CNK_CONF_TEXT) {
        if ((int64_t)len < o->min || (int64_t)len > o->max) return CHRONIK_EINVAL;
        if (is_decimal(o) && !fits_decimal(o, text)) return CHRONIK_EINVAL;
        *ret_number = -1;
        return 0;
    }
    while (len && *text == ' ') text++, len--;
    while (len && text[len - 1] == ' ') len--;
    if (strcmp(o->unit, "N|auto") == 0 && parse_choice("auto", text, len, ret_number) == 0) return 0;
    switch (o->type) {
    case CNK_CONF_TEXT: break;
    case CNK_CONF_BOOL: return parse_bool(text, len, ret_number);
    case CNK_CONF_CHOICE: return parse_choice(o->unit, text, len, ret_number);
    case CNK_CONF_BYTES: rc = parse_number(text, text + len, byte_units, &v); break;
    case CNK_CONF_MS: rc = parse_number(text, text + len, time_units, &v); break;
    case CNK_CONF_INT:
    case CNK_CONF_PORT: rc = parse_number(text, text + len, no_units, &v); break;
    }
    if (rc) return rc;
    if (v < o->min || v > o->max) return CHRONIK_EINVAL;
    *ret_number = v;
    return 0;
}

void cnk_value_describe(const cnk_conf_option *o, char *buf, size_t size) {
    if (is_decimal(o)) {
        snprintf(buf, size, "a number %s", strcmp(o->unit, "ratio") == 0 ? "between 0 and 1" : "of at least 0");
        return;
    }
    switch (o->type) {
    case CNK_CONF_BOOL: snprintf(buf, size, "true or false"); break;
    case CNK_CONF_CHOICE: snprintf(buf, size, "one of %s", o->unit); break;
    case CNK_CONF_TEXT: snprintf(buf, size, "a text of %" PRId64 " to %" PRId64 " bytes", o->min, o->max); break;
    case CNK_CONF_BYTES:
        snprintf(buf, size, "a size between %" PRId64 " and %" PRId64 " bytes, such as 100MB", o->min, o->max);
        break;
    case CNK_CONF_MS:
        snprintf(buf, size, "a time between %" PRId64 " and %" PRId64 " ms, such as 30s", o->min, o->max);
        break;
    case CNK_CONF_INT:
    case CNK_CONF_PORT:
        snprintf(buf, size, "a whole number between %" PRId64 " and %" PRId64 "%s", o->min, o->max,
                 strcmp(o->unit, "N|auto") == 0 ? ", or auto" : "");
        break;
    }
}
