/* A JAAS line, as Kafka reads it with Java's StreamTokenizer. Pure.
 *
 *     MODULE FLAG { KEY = VALUE } ;
 *
 * A word is bare, or in single or double quotes; a backslash escapes there. Comments are Java's. The key user_NAME makes a user; the other
 * keys are the broker's own login, which nodes do not need. */
#include "conf/jaas.h"

#include <string.h>

#include "base/bytes.h"
#include "base/error.h"

#define MODULE "org.apache.kafka.common.security.plain.PlainLoginModule"
#define USER "user_"
#define BLANKS " \t\r\n"

static const char *skip(const char *p) {
    for (;;) {
        p += strspn(p, BLANKS);
        const char *end = strncmp(p, "/*", 2) == 0 ? strstr(p + 2, "*/") : NULL;
        if (end)
            p = end + 2;
        else if (strncmp(p, "//", 2) == 0)
            p += strcspn(p, "\n");
        else
            return p;
    }
}

static bool read_sign(const char **p, char sign) {
    *p = skip(*p);
    if (**p != sign) return false;
    ++*p;
    return true;
}

/* Without its quotes, and with its backslashes. */
static bool read_word(const char **p, cnk_text *ret) {
    const char *from = skip(*p), *to = from + 1;
    if (*from != '"' && *from != '\'') {
        *ret = (cnk_text){from, strcspn(from, BLANKS "=;\"'\\/")};
        *p = from + ret->len;
        return ret->len > 0;
    }
    while (*to && *to != *from) to += to[0] == '\\' && to[1] ? 2 : 1;
    if (!*to) return false;
    *ret = (cnk_text){from + 1, (size_t)(to - from - 1)};
    *p = to + 1;
    return true;
}

static char *put_word(char *to, cnk_text word, char end) {
    static const char letters[] = "abfnrtv", controls[] = "\a\b\f\n\r\t\v";
    for (size_t i = 0; i < word.len; i++) {
        const char *letter = word.p[i] == '\\' ? strchr(letters, word.p[++i]) : NULL;
        if (strchr(",:\\", word.p[i])) *to++ = '\\';
        *to++ = *(letter ? &controls[letter - letters] : &word.p[i]);
    }
    *to++ = end;
    return to;
}

static bool read_options(const char *p, char *to) {
    const size_t prefix = strlen(USER);
    while (!read_sign(&p, ';')) {
        cnk_text key, value;
        if (!read_word(&p, &key) || !read_sign(&p, '=') || !read_word(&p, &value)) return false;
        if (key.len < prefix || memcmp(key.p, USER, prefix) != 0) continue;
        if (key.len == prefix || value.len == 0) return false;
        to = put_word(to, (cnk_text){key.p + prefix, key.len - prefix}, ':');
        to = put_word(to, value, ',');
    }
    *to = '\0';
    return !*skip(p);
}

int cnk_conf_jaas_users(const char *line, const char *at, chronik_error *err, char *ret_users) {
    cnk_text module, flag;
    if (!read_word(&line, &module) || !cnk_text_equal(module, (cnk_text){MODULE, strlen(MODULE)}))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "%s: Java classes cannot be loaded; use Kafka's PlainLoginModule, or sasl.users", at);
    if (read_word(&line, &flag) && read_options(line, ret_users)) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s: the line is malformed; write MODULE required user_NAME=\"PASSWORD\";",
                     at);
}
