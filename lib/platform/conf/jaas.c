/* A JAAS line or file, as Kafka reads it with Java's StreamTokenizer. Pure.
 *
 *     line   MODULE FLAG { KEY = VALUE } ;
 *     file   { SECTION '{' { line } '}' ; }
 *
 * A word is bare, or in single or double quotes; a backslash escapes there. Comments are Java's. The key user_NAME makes a user; the other
 * keys are the broker's own login, which nodes do not need. */
#include "platform/conf/jaas.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/bytes.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/base/utf8.h"

#define SECURITY "org.apache.kafka.common.security."
#define MODULE SECURITY "plain.PlainLoginModule"
#define USER "user_"
#define SERVER "KafkaServer"
#define CLOSED                                                                                                         \
    "chronik.closed" /* this key begins a line that is made of a file: PLAIN admits its users alone, even if it has none */
#define BLANKS " \t\r\n"

enum { FILE_USERS_MAX = 4096 };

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

/* Reads the octal digits of an escape, and leaves *i at the last. */
static int32_t read_octal(cnk_text word, size_t *i) {
    int32_t c = word.p[*i] - '0';
    for (int n = 1; n < 3 && c < 040 && *i + 1 < word.len && word.p[*i + 1] >= '0' && word.p[*i + 1] <= '7'; n++)
        c = c * 8 + word.p[++*i] - '0';
    return c;
}

static char *put_word(char *to, cnk_text word, char end) {
    static const char letters[] = "abfnrtv", controls[] = "\a\b\f\n\r\t\v";
    for (size_t i = 0; i < word.len; i++) {
        const bool escaped = word.p[i] == '\\';
        const char *letter = escaped ? strchr(letters, word.p[++i]) : NULL;
        if (escaped && word.p[i] >= '0' && word.p[i] <= '7') {
            const int32_t c = read_octal(word, &i);
            if (c == 0) return NULL; /* PLAIN cannot carry it */
            if (c == ',' || c == ':' || c == '\\') *to++ = '\\';
            to += cnk_utf8_put(c, (uint8_t *)to);
            continue;
        }
        if (strchr(",:\\", word.p[i])) *to++ = '\\';
        *to++ = *(letter ? &controls[letter - letters] : &word.p[i]);
    }
    *to++ = end;
    return to;
}

static bool comes_again(const char *p, cnk_text key) {
    cnk_text later, value;
    while (read_word(&p, &later) && read_sign(&p, '=') && read_word(&p, &value))
        if (cnk_text_equal(key, later)) return true;
    return false;
}

/* As in Kafka, a user's last password counts. */
static bool read_options(const char *p, char *to) {
    const size_t prefix = strlen(USER);
    while (!read_sign(&p, ';')) {
        cnk_text key, value;
        if (!read_word(&p, &key) || !read_sign(&p, '=') || !read_word(&p, &value)) return false;
        if (cnk_text_is(key, CLOSED)) *to++ = ',';
        if (key.len < prefix || memcmp(key.p, USER, prefix) != 0 || comes_again(p, key)) continue;
        if (key.len == prefix || value.len == 0) return false;
        to = put_word(to, (cnk_text){key.p + prefix, key.len - prefix}, ':');
        if (to) to = put_word(to, value, ',');
        if (!to) return false;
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

/* ---- files ------------------------------------------------------------------------------------------------------- */

typedef struct jaas_user {
    cnk_text key, password; /* with their backslashes */
    size_t module;          /* the number of the module that names it */
} jaas_user;

typedef struct jaas_section {
    jaas_user *users;
    size_t count, capacity, modules;
    const char *refused; /* the place of something that cannot hold here; NULL: none */
    const char *why;
} jaas_section;

/* Within a module the last password counts, but among modules the first. */
static int add_user(jaas_section *s, cnk_text key, cnk_text password) {
    void *items = s->users;
    for (size_t i = 0; i < s->count; i++) {
        if (!cnk_text_equal(s->users[i].key, key)) continue;
        if (s->users[i].module == s->modules) s->users[i].password = password;
        return 0;
    }
    if (s->count == FILE_USERS_MAX) return CHRONIK_ETOOLARGE;
    if (cnk_array_reserve(&items, &s->capacity, s->count + 1, sizeof *s->users)) return CHRONIK_ENOMEM;
    s->users = items;
    s->users[s->count++] = (jaas_user){key, password, s->modules};
    return 0;
}

static bool has(cnk_text text, const char *part) {
    for (size_t i = 0, len = strlen(part); i + len <= text.len; i++)
        if (memcmp(text.p + i, part, len) == 0) return true;
    return false;
}

static void refuse(jaas_section *s, cnk_text at, const char *why) {
    s->refused = at.p;
    s->why = why;
}

static bool is_flag(cnk_text word) {
    static const char *const flags[] = {"required", "requisite", "sufficient", "optional"};
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (word.len == strlen(flags[i]) && strncasecmp(word.p, flags[i], word.len) == 0) return true;
    return false;
}

/* Kerberos is not offered, so its module admits nobody. Kafka's modules for SCRAM and OAuth name no users. */
static bool is_known(cnk_text module) {
    return cnk_text_is(module, MODULE) || cnk_text_is(module, SECURITY "scram.ScramLoginModule") ||
           cnk_text_is(module, SECURITY "oauthbearer.OAuthBearerLoginModule") ||
           cnk_text_is(module, "com.sun.security.auth.module.Krb5LoginModule");
}

/* In Java a quoted word ends with its line, so a missing quote would give it other users than it gives us. */
static int read_module(const char **p, jaas_section *s) {
    cnk_text module, flag, key, value;
    int rc = 0;
    if (!read_word(p, &module) || !read_word(p, &flag) || !is_flag(flag)) return CHRONIK_EINVAL;
    if (!is_known(module))
        refuse(s, module, "Java classes cannot be loaded; use Kafka's PlainLoginModule or ScramLoginModule");
    s->modules++;
    while (!rc && !read_sign(p, ';')) {
        if (!read_word(p, &key) || !read_sign(p, '=') || !read_word(p, &value)) return CHRONIK_EINVAL;
        if (has(key, "\n") || has(value, "\n")) {
            *p = key.p;
            return CHRONIK_EINVAL;
        }
        if (has(key, "RequiredScope")) refuse(s, key, "a token's scope is not checked; use ACLs, and leave this out");
        if (!cnk_text_is(module, MODULE) || key.len <= strlen(USER) || memcmp(key.p, USER, strlen(USER)) != 0) continue;
        if (has(key, "${") || has(value, "${"))
            refuse(s, key, "Java's ${…} is not expanded; write the password itself");
        rc = add_user(s, key, value);
    }
    return rc;
}

static bool read_name(const char **p, cnk_text *ret) {
    *p = skip(*p);
    if (**p == '"') return read_word(p, ret);
    *ret = (cnk_text){*p, strcspn(*p, BLANKS "=;\"'/{}")};
    *p += ret->len;
    return ret->len > 0;
}

/* Returns whether this is NAME.KafkaServer, with the listener's name in lower case. */
static bool is_listeners(cnk_text name, const char *listener) {
    const size_t len = strlen(listener);
    for (size_t i = 0; i < len; i++)
        if (i == name.len || name.p[i] != tolower((unsigned char)listener[i])) return false;
    return cnk_text_is((cnk_text){name.p + len, name.len - len}, "." SERVER);
}

/* Fills the listener's section and the common one. Java refuses a name that comes twice. */
static int read_sections(const char **p, const char *listener, jaas_section *own, jaas_section *common) {
    int rc = 0;
    while (!rc && *(*p = skip(*p))) {
        jaas_section other = {0};
        cnk_text name;
        if (!read_name(p, &name) || !read_sign(p, '{')) return CHRONIK_EINVAL;
        jaas_section *s = is_listeners(name, listener) ? own : cnk_text_is(name, SERVER) ? common : &other;
        if (s->modules > 0) return CHRONIK_EEXIST;
        while (!rc && !read_sign(p, '}')) rc = read_module(p, s);
        cnk_free(other.users);
        if (!rc && !read_sign(p, ';') && **p) rc = CHRONIK_EINVAL;
    }
    return rc;
}

static void put_quoted(cnk_writer *w, cnk_text word) {
    cnk_put(w, "\"");
    for (size_t i = 0; i < word.len; i++) {
        if (word.p[i] == '"') cnk_put(w, "\\");
        if (word.p[i] == '\\') cnk_write_u8(w, (uint8_t)word.p[i++]);
        cnk_write_u8(w, (uint8_t)word.p[i]);
    }
    cnk_put(w, "\"");
}

/* Kafka refuses a login with an empty password. */
static int write_line(const jaas_section *s, char **ret_line) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_put(&w, MODULE " required " CLOSED "=true");
    for (size_t i = 0; i < s->count; i++) {
        if (s->users[i].password.len == 0) continue;
        cnk_put(&w, " ");
        put_quoted(&w, s->users[i].key);
        cnk_put(&w, "=");
        put_quoted(&w, s->users[i].password);
    }
    cnk_write_bytes(&w, ";", sizeof ";");
    char *line = w.error ? NULL : cnk_strdup((const char *)w.data);
    cnk_writer_free(&w);
    if (line) *ret_line = line;
    return line ? 0 : CHRONIK_ENOMEM;
}

static int fail_at(const char *text, const char *at, const char *path, int rc, const char *why, chronik_error *err) {
    int line = 1;
    for (; text < at; text++) line += *text == '\n';
    return cnk_error(err, rc, 0, "%s:%d: %s", path, line, why);
}

int cnk_conf_jaas_line_of_file(const char *text, const char *path, const char *listener, chronik_error *err,
                               char **ret_line) {
    jaas_section own = {0}, common = {0};
    const char *p = text;
    int rc = read_sections(&p, listener, &own, &common);
    const jaas_section *s = own.modules > 0 ? &own : &common;
    if (rc == CHRONIK_EINVAL)
        fail_at(text, p, path, rc,
                "the JAAS file is malformed; write " SERVER " { MODULE required user_NAME=\"PASSWORD\"; };", err);
    else if (rc == CHRONIK_EEXIST)
        rc = fail_at(text, p, path, CHRONIK_EINVAL, "this section comes twice; join the two", err);
    else if (rc == CHRONIK_ETOOLARGE)
        rc = fail_at(text, p, path, CHRONIK_EINVAL, "there are too many users; make users for SCRAM instead", err);
    else if (!rc && s->refused)
        rc = fail_at(text, s->refused, path, CHRONIK_EUNSUPPORTED, s->why, err);
    else if (!rc && s->modules == 0)
        rc = cnk_error(err, CHRONIK_ENOTFOUND, 0, "%s has no logins for the listener %s; add the section " SERVER, path,
                       listener);
    else if (!rc)
        rc = write_line(s, ret_line);
    cnk_free(own.users);
    cnk_free(common.users);
    return rc == CHRONIK_ENOMEM ? cnk_error(err, rc, 0, "%s: out of memory", path) : rc;
}

/* ---- a client's line --------------------------------------------------------------------------------------------- */

/* Reads a word without any escapes. Returns the place behind its NUL, or NULL. */
static char *read_plain_word(const char **p, char *to) {
    cnk_text word;
    if (!read_word(p, &word) || !put_word(to, word, '\0')) return NULL;
    for (const char *from = to; *from; *to++ = *from++) from += *from == '\\';
    *to = '\0';
    return to + 1;
}

int cnk_conf_jaas_client_options(const char *line, cnk_conf_pair_taker *take, void *arg, chronik_error *err) {
    cnk_text module, flag;
    if (!read_word(&line, &module) || !is_known(module) || !has(module, SECURITY))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "sasl.jaas.config: Java classes cannot be loaded; use Kafka's PlainLoginModule, "
                         "ScramLoginModule or OAuthBearerLoginModule");
    char *key = cnk_calloc(2, strlen(line) + 1);
    if (!key) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    bool valid = read_word(&line, &flag) && is_flag(flag);
    int rc = 0;
    while (valid && !rc && !read_sign(&line, ';')) {
        char *value = read_plain_word(&line, key);
        valid = value && read_sign(&line, '=') && read_plain_word(&line, value);
        if (valid) rc = take(arg, key, value, err);
    }
    cnk_free(key);
    if (rc || (valid && !*skip(line))) return rc;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "sasl.jaas.config is malformed; write MODULE required username=\"NAME\" password=\"PASSWORD\";");
}
