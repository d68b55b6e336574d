/* See option_text.h. */
#include "replication/meta/option_text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"

enum { NUMBER_BYTES = 40, DECIMALS_MAX = 20 };
enum { COMPARED_BYTES_MAX = 1024 }; /* of a list: the search for a repeated entry takes quadratic time */

cnk_text cnk_meta_option_trim(cnk_text text) {
    while (text.len > 0 && isspace((unsigned char)text.p[0])) text.p++, text.len--;
    while (text.len > 0 && isspace((unsigned char)text.p[text.len - 1])) text.len--;
    return text;
}

/* Gives a list's entries in turn. *at begins as 0. */
static bool next_entry(cnk_text list, size_t *at, cnk_text *ret_entry) {
    if (list.len == 0 || *at > list.len) return false;
    const char *from = list.p + *at, *comma = memchr(from, ',', list.len - *at);
    const size_t len = comma ? (size_t)(comma - from) : list.len - *at;
    *ret_entry = cnk_meta_option_trim((cnk_text){from, len});
    *at += len + 1;
    return true;
}

static void write_list(cnk_text list, char *to) {
    cnk_text entry;
    for (size_t at = 0; next_entry(list, &at, &entry);) {
        memcpy(to, entry.p, entry.len);
        to += entry.len;
        *to++ = at > list.len ? '\0' : ',';
    }
}

static void rewrite_integer(char *text) {
    char *end;
    errno = 0;
    const long long number = strtoll(text, &end, 10);
    if (end > text && !*end && errno == 0) cnk_snprintf(text, NUMBER_BYTES, "%lld", number);
}

/* Java prints the fewest decimals that keep the number, and one at least. It has an exponent outside this range. */
static void rewrite_double(char *text) {
    char *end;
    const double number = strtod(text, &end);
    if (end == text || *end || strpbrk(text, "xX") || !(number == 0 || (number >= 1e-3 && number < 1e7))) return;

    for (int decimals = 1; decimals <= DECIMALS_MAX; decimals++) {
        cnk_snprintf(text, NUMBER_BYTES, "%.*f", decimals, number);
        if (strtod(text, NULL) == number) return;
    }
}

cnk_text cnk_meta_option_normalize(const cnk_topic_option *option, cnk_text value, cnk_arena *arena) {
    if (value.len > CNK_META_CONFIG_VALUE_MAX || memchr(value.p, '\0', value.len)) return value;
    char *text = cnk_arena_alloc(arena, value.len + NUMBER_BYTES);
    if (!text) return value;

    value = cnk_meta_option_trim(value);
    memcpy(text, value.p, value.len);
    text[value.len] = '\0';

    switch (option->type) {
    case CNK_CONFIG_BOOLEAN:
        if (strcasecmp(text, "true") == 0) return cnk_text_of("true");
        if (strcasecmp(text, "false") == 0) return cnk_text_of("false");
        break;
    case CNK_CONFIG_SHORT:
    case CNK_CONFIG_INT:
    case CNK_CONFIG_LONG: rewrite_integer(text); break;
    case CNK_CONFIG_DOUBLE: rewrite_double(text); break;
    case CNK_CONFIG_LIST: write_list(value, text); break;
    default: break;
    }
    return cnk_text_of(text);
}

int cnk_meta_option_check_entries(const cnk_topic_option *option, cnk_text value, chronik_error *err) {
    cnk_text entry, later;
    if (strcmp(option->name, "config.providers") == 0) return 0; /* Kafka does not check it */

    for (size_t at = 0; option->type == CNK_CONFIG_LIST && next_entry(value, &at, &entry);) {
        const char *fault = entry.len == 0 ? "empty" : NULL;
        for (size_t rest = at; !fault && rest < COMPARED_BYTES_MAX && next_entry(value, &rest, &later);)
            if (cnk_text_equal(entry, later)) fault = "duplicated";
        if (fault)
            return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, "Configuration '%s' values must not be %s.", option->name,
                             fault);
    }
    return 0;
}
