/* Kafka's own server.properties as a file of options. Those that have a counterpart are taken, the others are told in one
 * sentence; guards.c judges those of them that narrow access. What says where Kafka keeps its data is never taken: two programs would write there.
 *
 * The format is java.util.Properties': `key=value`, `key: value` or `key value`; # and ! begin comments; a backslash at the
 * end of a line joins it with the next; the last of several values of one key counts. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/port.h"
#include "platform/base/put.h"
#include "platform/base/utf8.h"
#include "platform/conf/fit.h"
#include "platform/conf/internal.h"
#include "platform/conf/nodes.h"
#include "platform/conf/properties.h"
#include "platform/conf/role.h"
#include "platform/conf/scope.h"
#include "platform/conf/text.h"
#include "platform/conf/variables.h"

enum { PROPERTIES_MAX = 10000, WHERE_BYTES = 256, LISTENERS_BYTES = 4000 };

typedef struct property {
    char *key, *value;
    int line;
    const char *variable; /* that it comes from; NULL: from a file */
} property;

typedef struct properties {
    property *items;
    size_t count, capacity;
    const char *path;
    cnk_conf_source source;
    bool untrimmed;
    bool for_variables; /* sasl.users keeps its escapes, which are its own in a variable */
} properties;

/* ---- reading --------------------------------------------------------------------------------------------------- */

/* Joins a line with those that continue it, and moves *p behind them. To be freed; NULL: no memory. There is room for one
 * more NUL. */
static char *read_line(const char **p, int *line) {
    size_t len = 0, n = 0;
    for (; (*p)[len] && (*p)[len] != '\n'; len++) len += (*p)[len] == '\\' && (*p)[len + 1];
    char *text = cnk_malloc(len + 2);
    if (!text) return NULL;
    while (**p && **p != '\n') {
        if ((*p)[0] == '\\' && (*p)[1] == '\n') {
            for (*p += 2, ++*line; **p == ' ' || **p == '\t';) ++*p;
            continue;
        }
        if ((*p)[0] == '\\' && (*p)[1]) text[n++] = *(*p)++;
        text[n++] = *(*p)++;
    }
    *p += **p == '\n';
    text[n] = '\0';
    return text;
}

/* Returns the number of "uXXXX", or -1. */
static int32_t unit_at(const char *p) {
    if (*p != 'u' || strspn(p + 1, "0123456789abcdefABCDEF") < 4) return -1;

    const char digits[5] = {p[1], p[2], p[3], p[4], 0};
    return (int32_t)strtol(digits, NULL, 16);
}

/* A backslash and what follows it, as one character. Java writes a character beyond U+FFFF as two surrogates. */
static void read_escape(const char **p, char **to) {
    static const char from[] = "tnrf", into[] = "\t\n\r\f";
    const char *known = **p ? strchr(from, **p) : NULL;
    int32_t c = unit_at(*p);
    if (c >= 0) {
        *p += 5;
        const int32_t low = c >= 0xd800 && c < 0xdc00 && **p == '\\' ? unit_at(*p + 1) : -1;
        if (low >= 0xdc00 && low < 0xe000) {
            c = 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
            *p += 6;
        }

        if (c) *to += cnk_utf8_put(c, (uint8_t *)*to);
        return;
    }
    if (**p) *(*to)++ = known ? into[known - from] : **p;
    *p += **p != '\0';
}

/* `to` may be `p`, or lie before it. */
static void unescape(const char *p, char *to) {
    while (*p)
        if (*p == '\\')
            p++, read_escape(&p, &to);
        else
            *to++ = *p++;
    *to = '\0';
}

/* Splits `text` in place: a word up to a '=', ':' or blank that no backslash precedes, and the rest. */
static void split(const properties *f, char *text, char **ret_key, char **ret_value) {
    const char *p = text;
    char *to = text;
    while (*p == ' ' || *p == '\t' || *p == '\f') p++;
    *ret_key = to;
    while (*p && !strchr("=: \t\f", *p))
        if (*p == '\\')
            p++, read_escape(&p, &to);
        else
            *to++ = *p++;
    while (*p == ' ' || *p == '\t' || *p == '\f') p++;
    if (*p == '=' || *p == ':') p++;
    while (*p == ' ' || *p == '\t' || *p == '\f') p++;
    *to++ = '\0';
    *ret_value = to;
    if (f->for_variables && strcmp(text, "sasl.users") == 0)
        memmove(to, p, strlen(p) + 1);
    else
        unescape(p, to);
}

static property *find(const properties *f, const char *key) {
    for (size_t i = 0; i < f->count; i++)
        if (strcmp(f->items[i].key, key) == 0) return &f->items[i];
    return NULL;
}

static int add(properties *f, const char *key, const char *value, int line) {
    size_t len = strlen(value);
    const char *from = f->untrimmed ? value : cnk_text_trim(value, true, &len);
    char *copy = cnk_malloc(len + 1);
    if (!copy) return CHRONIK_ENOMEM;
    memcpy(copy, from, len);
    copy[len] = '\0';
    property *old = find(f, key);
    if (old) {
        cnk_free(old->value);
        old->value = copy;
        old->line = line;
        return 0;
    }
    void *items = f->items;
    char *name = cnk_strdup(key);
    if (!name || cnk_array_reserve(&items, &f->capacity, f->count + 1, sizeof *f->items)) {
        cnk_free(name);
        cnk_free(copy);
        return CHRONIK_ENOMEM;
    }
    f->items = items;
    f->items[f->count++] = (property){name, copy, line, NULL};
    return 0;
}

static int read_all(properties *f, const char *text, chronik_error *err) {
    int line = 1, rc = 0;
    for (const char *p = text; *p && !rc; line++) {
        int first = line;
        char *key, *value;
        size_t blanks = strspn(p, " \t\f");
        if (p[blanks] == '#' || p[blanks] == '!' || p[blanks] == '\n' || !p[blanks]) {
            p += strcspn(p, "\n");
            p += *p == '\n';
            continue;
        }
        if (f->count >= PROPERTIES_MAX)
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s:%d: too many options", f->path, line);
        char *joined = read_line(&p, &line);
        if (joined) split(f, joined, &key, &value);
        rc = joined ? add(f, key, value, first) : CHRONIK_ENOMEM;
        cnk_free(joined);
    }
    return rc ? cnk_error(err, rc, 0, "%s: out of memory", f->path) : 0;
}

static void properties_free(properties *f) {
    for (size_t i = 0; i < f->count; i++) {
        cnk_free(f->items[i].key);
        cnk_free(f->items[i].value);
    }
    cnk_free(f->items);
}

int cnk_conf_property_write(const char *text, const char *path, const char *key, cnk_writer *out, chronik_error *err) {
    properties f = {.path = path};
    int rc = read_all(&f, text, err);
    const property *p = rc ? NULL : find(&f, key);
    if (p && p->value[0])
        cnk_write_bytes(out, p->value, strlen(p->value));
    else if (!rc)
        rc = cnk_error(err, CHRONIK_EINVAL, 0, "%s has no value for '%s'; add it", path, key);
    properties_free(&f);
    return rc;
}

int cnk_conf_properties_each(const char *text, const char *path, cnk_conf_pair_taker *take, void *arg,
                             chronik_error *err) {
    properties f = {.path = path, .untrimmed = true};
    int rc = read_all(&f, text, err);
    for (size_t i = 0; !rc && i < f.count; i++) {
        chronik_error why = CHRONIK_ERROR_INIT;
        rc = take(arg, f.items[i].key, f.items[i].value, &why);
        if (rc) cnk_error(err, rc, 0, "%s:%d: %s", path, f.items[i].line, why.text);
    }
    properties_free(&f);
    return rc;
}

static void put_escaped(cnk_writer *out, const char *text) {
    for (const unsigned char *p = (const unsigned char *)text; *p; p++)
        if (*p == '\\')
            cnk_put(out, "\\\\");
        else if (*p < ' ')
            cnk_putf(out, "\\u%04x", (unsigned)*p);
        else
            cnk_write_u8(out, *p);
}

int cnk_conf_properties_list(const char *text, const char *path, cnk_writer *out, chronik_error *err) {
    properties f = {.path = path, .for_variables = true};
    const int rc = read_all(&f, text, err);
    for (size_t i = 0; !rc && i < f.count; i++) {
        const property *p = &f.items[i];
        if (!p->key[0]) continue;

        cnk_putf(out, "%d\t", p->line);
        put_escaped(out, p->key);
        cnk_put(out, "\t");
        if (strcmp(p->key, "sasl.users") == 0)
            cnk_put(out, p->value);
        else
            put_escaped(out, p->value);
        cnk_put(out, "\n");
    }

    properties_free(&f);
    return out->error ? cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", path) : rc;
}

/* ---- the file as a whole ---------------------------------------------------------------------------------------- */

static bool is_one_of(const char *const *words, const char *from, size_t len) {
    for (; *words; words++)
        if (strlen(*words) == len && strncasecmp(*words, from, len) == 0) return true;
    return false;
}

/* By keys that only Kafka has, with values that would stand in quotes in TOML. A name in .properties is enough where nothing
 * speaks for TOML, and with such a key even then. */
bool cnk_conf_is_kafkas(const char *text, size_t len, const char *path) {
    static const char *const keys[] = {"listeners",
                                       "advertised.listeners",
                                       "listener.security.protocol.map",
                                       "inter.broker.listener.name",
                                       "controller.listener.names",
                                       "process.roles",
                                       "controller.quorum.voters",
                                       "controller.quorum.bootstrap.servers",
                                       "zookeeper.connect",
                                       NULL};
    static const char *const dirs[] = {"log.dirs", "log.dir", NULL};
    size_t n = strlen(path);
    bool toml = false, named = false, java = n > 11 && strcasecmp(path + n - 11, ".properties") == 0;
    for (const char *p = text, *end = text + len, *next; p < end; p = next) {
        next = memchr(p, '\n', (size_t)(end - p));
        next = next ? next + 1 : end;
        while (*p == ' ' || *p == '\t') p++;
        size_t key = strcspn(p, "=: \t\n#!");
        const char *value = p + key;
        value += strspn(value, " \t");
        if (*value == '=' || *value == ':') value++;
        value += strspn(value, " \t");
        bool bare = *value && !strchr("\n#\"'[", *value);
        if ((bare || java) && is_one_of(keys, p, key)) return true;
        named = named || (bare && is_one_of(dirs, p, key));
        toml = toml || (key && (*p == '[' || *value == '"' || *value == '\'' || *value == '['));
    }
    return !toml && (named || java);
}

/* ---- listeners -------------------------------------------------------------------------------------------------- */

static const char *value_of(const properties *f, const char *key) {
    const property *p = find(f, key);
    return p ? p->value : "";
}

/* Listeners to leave out of a list: the one between brokers, and those with TLS for which the file has no keystore. */
enum { LEAVE_NONE = 0, LEAVE_BROKERS = 1, LEAVE_TLS = 2 };

/* The type PEM is enough, since a flag may name the file. */
static bool has_keystore(const properties *f, const cnk_conf_entry *e) {
    if (f->source == CNK_CONF_FROM_AMBIENT) return true; /* another source may have it; else the start stops */
    for (size_t i = 0; i < f->count; i++) {
        const char *key = f->items[i].key, *value = f->items[i].value;
        if (cnk_conf_key_is_of(key, e->name, e->name_len)) key += strlen(CNK_CONF_LISTENER_PREFIX) + e->name_len + 1;

        const cnk_conf_option *o = value[0] ? cnk_conf_option_find(key) : NULL;
        if (o && (o->id == CNK_CONF_SSL_KEYSTORE || o->id == CNK_CONF_SSL_KEYSTORE_KEY)) return true;
    }
    return strcasecmp(value_of(f, "ssl.keystore.type"), "PEM") == 0;
}

static bool is_served(const properties *f, const cnk_conf_entry *e, int leave) {
    const char *between = value_of(f, "inter.broker.listener.name");
    cnk_conf_entry controller;
    if (cnk_conf_entry_find(value_of(f, "controller.listener.names"), e->name, e->name_len, &controller)) return false;
    if ((leave & LEAVE_BROKERS) && strlen(between) == e->name_len && strncasecmp(between, e->name, e->name_len) == 0)
        return false;
    const int protocol = cnk_conf_protocol_of(value_of(f, "listener.security.protocol.map"), e->name, e->name_len);
    return protocol >= 0 && !((leave & LEAVE_TLS) && (protocol & CNK_CONF_SSL) && !has_keystore(f, e));
}

/* Their number; `list`: they themselves, `names`: their names, both with commas. */
static int choose(const properties *f, const char *from, int leave, char list[LISTENERS_BYTES],
                  char names[LISTENERS_BYTES]) {
    int count = 0, listed = 0, named = 0;
    cnk_conf_entry e;
    while (cnk_conf_entry_next(&from, &e)) {
        const int len = (int)(e.value + e.value_len - e.name);
        if (!is_served(f, &e, leave) || listed + len + 2 > LISTENERS_BYTES) continue;
        listed += snprintf(list + listed, (size_t)(LISTENERS_BYTES - listed), "%s%.*s", count ? "," : "", len, e.name);
        named += snprintf(names + named, (size_t)(LISTENERS_BYTES - named), "%s%.*s", count ? ", " : "",
                          (int)e.name_len, e.name);
        count++;
    }
    return count;
}

static void place_of(const properties *f, const property *p, char where[WHERE_BYTES]) {
    if (p->variable)
        snprintf(where, WHERE_BYTES, "%s", p->variable);
    else
        snprintf(where, WHERE_BYTES, "%s:%d: %s", f->path, p->line, p->key);
}

/* As cnk_conf_set, with a note where fit.c replaces the value. */
static int set_fitted(cnk_conf *conf, const char *name, const char *value, cnk_conf_source source, const char *where,
                      chronik_error *err) {
    char scope[CNK_CONF_SCOPE_BYTES], buf[CNK_CONF_FIT_BYTES], shown[CNK_TEXT_SHOWN_MAX];
    const cnk_conf_option *o = cnk_conf_option_find(name);
    if (!o) o = cnk_conf_scope_split(name, scope);
    const char *fitted = o ? cnk_conf_fit(o, value, buf) : value;
    if (fitted == value) return cnk_conf_set(conf, name, value, source, where, err);
    const bool never = o->id == CNK_CONF_IDLE_MS || o->id == CNK_CONF_REAUTH_MS;
    if (cnk_conf_note(conf, o->id == CNK_CONF_CLEANUP_POLICY, "%s: '%s' counts as %s%s", where,
                      cnk_text_show(value, strlen(value), shown), fitted ? fitted : "unset",
                      never ? ", which means never" : ", since Chronik does not take that value"))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", where);
    return fitted ? cnk_conf_set(conf, name, fitted, source, where, err) : 0;
}

static int set(cnk_conf *conf, const properties *f, const char *name, const char *value, const char *where,
               chronik_error *err) {
    const property *own = find(f, strcmp(name, "advertised.addr") == 0 ? "advertised.listeners" : name);
    if (own && own->variable) where = own->variable;
    return value[0] ? set_fitted(conf, name, value, f->source, where, err) : 0;
}

/* One is what bind.addr, kafka.port, kafka.protocol and advertised.addr say, so that flags may change each. */
static int take_one(cnk_conf *conf, const properties *f, const char *list, bool binds, const char *where,
                    chronik_error *err) {
    char host[LISTENERS_BYTES] = "", port[8] = "", told[LISTENERS_BYTES] = "", name[LISTENERS_BYTES];
    cnk_conf_entry e = {0}, advertised;
    (void)cnk_conf_entry_next(&list, &e);
    const char *map = value_of(f, "listener.security.protocol.map");
    const int protocol = cnk_conf_protocol_of(map, e.name, e.name_len);
    const char *colon = binds ? cnk_memrchr(e.value, ':', e.value_len) : NULL;
    if (binds && !colon)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: a listener has no port; give NAME://host:port", where);
    if (binds) snprintf(host, sizeof host, "%.*s", (int)(colon - e.value), e.value);
    if (binds) snprintf(port, sizeof port, "%.*s", (int)(e.value + e.value_len - colon - 1), colon + 1);
    if (cnk_conf_entry_find(value_of(f, "advertised.listeners"), e.name, e.name_len, &advertised))
        snprintf(told, sizeof told, "%.*s", (int)cnk_conf_entry_told_len(&advertised), advertised.value);
    snprintf(name, sizeof name, "%.*s", (int)e.name_len, e.name);
    int rc = set(conf, f, "bind.addr", host, where, err);
    if (!rc && binds && !host[0]) rc = set(conf, f, "bind.default", "all", where, err);
    if (!rc) rc = set(conf, f, "kafka.listener.name", name, where, err);
    if (!rc) rc = set(conf, f, "kafka.port", port, where, err);
    if (!rc) rc = set(conf, f, "kafka.protocol", cnk_conf_protocol_name((cnk_conf_protocol)protocol), where, err);
    if (!rc && strrchr(told, ':') == told) /* advertised.addr cannot name a port alone */
        return set(conf, f, "advertised.listeners", value_of(f, "advertised.listeners"), where, err);
    return rc ? rc : set(conf, f, "advertised.addr", told, where, err);
}

/* `list`: those that are served; it stays as it is where the file names none. */
static int take_listeners(cnk_conf *conf, const properties *f, char list[LISTENERS_BYTES], chronik_error *err) {
    char where[WHERE_BYTES], names[LISTENERS_BYTES], outer[LISTENERS_BYTES];
    const property *bind = find(f, "listeners"), *told = find(f, "advertised.listeners"), *first = bind ? bind : told;
    if (!first || !first->value[0]) return 0;
    const int all = choose(f, first->value, LEAVE_NONE, list, names);
    const int outer_count = choose(f, first->value, LEAVE_TLS | LEAVE_BROKERS, outer, names);
    const int count =
        choose(f, first->value, bind || !outer_count ? LEAVE_TLS : LEAVE_TLS | LEAVE_BROKERS, list, names);
    place_of(f, first, where);
    if (!count)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "%s: no listener can be served: none is for clients, or they speak TLS without a keystore. "
                         "Set ssl.keystore.location, or add a listener such as PLAINTEXT://:9092",
                         where);
    if (count < all && cnk_conf_note(conf, false, "%s: %s alone %s served", where, names, count > 1 ? "are" : "is"))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", where);
    if (count == 1) return take_one(conf, f, list, bind != NULL, where, err);
    int rc = outer_count == 1 ? take_one(conf, f, outer, bind != NULL, where, err) : 0;
    if (!rc) rc = set(conf, f, "listeners", list, where, err);
    if (!rc) rc = set(conf, f, "inter.broker.listener.name", value_of(f, "inter.broker.listener.name"), where, err);
    if (!rc) rc = set(conf, f, "advertised.listeners", value_of(f, "advertised.listeners"), where, err);
    return rc ? rc
              : set(conf, f, "listener.security.protocol.map", value_of(f, "listener.security.protocol.map"), where,
                    err);
}

/* ---- the options ------------------------------------------------------------------------------------------------ */

/* What take_listeners reads. */
static bool is_of_listeners(const char *key) {
    static const char *const keys[] = {"listeners",
                                       "advertised.listeners",
                                       "listener.security.protocol.map",
                                       "inter.broker.listener.name",
                                       "controller.listener.names",
                                       NULL};
    return is_one_of(keys, key, strlen(key));
}

/* Kafka 2's advertised.host.name and advertised.port, which count only without advertised.listeners. False: they give no address. */
static bool old_address(const properties *f, char ret[LISTENERS_BYTES]) {
    const char *host = value_of(f, "advertised.host.name"), *port = value_of(f, "advertised.port");
    const bool bare_v6 = strchr(host, ':') != strrchr(host, ':') && host[0] != '[';
    char unused[CNK_CONF_HOST_BYTES];
    snprintf(ret, LISTENERS_BYTES, bare_v6 ? "[%s]%s%s" : "%s%s%s", host, port[0] ? ":" : "", port);
    return !value_of(f, "advertised.listeners")[0] && !find(f, "advertised.addr") &&
           cnk_conf_address(ret, "", unused, sizeof unused, &(uint16_t){0}, NULL) == 0;
}

static bool has_http_scheme(const char *url) {
    return strncmp(url, "http://", strlen("http://")) == 0 || strncmp(url, "https://", strlen("https://")) == 0;
}

/* Kafka ignores the option. To assume http would send a password in the clear, and the note must not show one either. */
static int note_bare_registry(cnk_conf *conf, const char *where, chronik_error *err) {
    const int rc = cnk_conf_note(conf, false,
                                 "%s is not applied: to decode records with that registry, begin its address with "
                                 "http:// or https://",
                                 where);
    return rc ? cnk_error(err, rc, 0, "%s: out of memory", where) : 0;
}

/* 1: it has no counterpart. */
static int take_property(cnk_conf *conf, const properties *f, const property *p, chronik_error *err) {
    static const char *const dirs[] = {"log.dirs", "log.dir", NULL};
    static const char implied[] = "config.providers config.providers.file.class ssl.truststore.type";
    char where[WHERE_BYTES], scope[CNK_CONF_SCOPE_BYTES], address[LISTENERS_BYTES];
    const char *key = strcmp(p->key, "port") == 0        ? "kafka.port"
                      : strcmp(p->key, "host.name") == 0 ? "bind.addr"
                                                         : p->key;
    const cnk_conf_option *o = cnk_conf_option_find(key);
    place_of(f, p, where);
    if (is_of_listeners(p->key) || cnk_conf_is_among(implied, p->key)) return 0;
    if (strcmp(p->key, "port") == 0 && value_of(f, "listeners")[0]) return 0; /* the listeners have the ports */
    if (cnk_conf_is_among("advertised.host.name advertised.port", key) && old_address(f, address))
        return strcmp(key, "advertised.port") ? cnk_conf_set(conf, "advertised.addr", address, f->source, where, err)
                                              : 0;
    const char *role = strcmp(key, "process.roles") == 0 && !find(f, "node.role") ? cnk_conf_role_of(p->value) : NULL;
    if (role) return cnk_conf_set(conf, "node.role", role, f->source, where, err);
    if (cnk_conf_links_row(key)) return cnk_conf_set(conf, key, p->value, f->source, where, err);
    const cnk_conf_option *own = cnk_conf_scope_split(key, scope);
    if (own && own->id == CNK_CONF_SASL_MECHANISMS) /* an empty list counts too */
        return cnk_conf_set(conf, key, p->value, f->source, where, err);
    if (own) return set(conf, f, key, p->value, where, err);
    if (is_one_of(dirs, p->key, strlen(p->key)))
        return cnk_conf_set_foreign_dir(conf, where) ? cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", where)
                                                     : 0;
    if (!o || o->id == CNK_CONF_CONFIG) return 1;
    if (o->id == CNK_CONF_NODE_ID && strcmp(p->value, "-1") == 0) return 0; /* Kafka's word for "choose one" */
    if (o->id == CNK_CONF_REGISTRY_URL && p->value[0] && !has_http_scheme(p->value))
        return note_bare_registry(conf, where, err);
    return set_fitted(conf, key, p->value, f->source, where, err);
}

static bool is_of_one(const char *key, const char *listeners) {
    cnk_conf_entry e;
    while (cnk_conf_entry_next(&listeners, &e))
        if (cnk_conf_key_is_of(key, e.name, e.name_len)) return true;
    return false;
}

/* `served`: the file's listeners; "": it names none. The place has no directory, so that an error has room for the remedy. */
static int keep_guards(cnk_conf *conf, const properties *f, const char *served, chronik_error *err) {
    const char *slash = strrchr(f->path, '/'), *controllers = value_of(f, "controller.listener.names");
    for (const property *p = f->items; p && p < f->items + f->count; p++) {
        char where[WHERE_BYTES];
        if (cnk_conf_option_find(p->key) || cnk_conf_links_row(p->key)) continue;
        snprintf(where, sizeof where, "%s:%d", slash ? slash + 1 : f->path, p->line);
        const cnk_conf_guard guard = {p->key, p->value, p->variable ? p->variable : where,
                                      served[0] ? is_of_one(p->key, served) : !is_of_one(p->key, controllers)};
        if (cnk_conf_guard_add(conf, &guard)) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", where);
    }
    return 0;
}

/* Keeps the listeners that an option names for nodes.c, if they have logins or TLS. */
static int keep_nodes_listeners(cnk_conf *conf, const properties *f, const char *key, chronik_error *err) {
    for (const char *name = value_of(f, key); *(name += strspn(name, ", ")); name += strcspn(name, ", ")) {
        char value[WHERE_BYTES];
        const size_t len = strcspn(name, ", ");
        const int protocol = cnk_conf_protocol_of(value_of(f, "listener.security.protocol.map"), name, len);
        if (protocol <= (int)CNK_CONF_PLAINTEXT) continue;
        snprintf(value, sizeof value, "%.*s:%s", (int)(len < CNK_CONF_SCOPE_BYTES ? len : CNK_CONF_SCOPE_BYTES), name,
                 cnk_conf_protocol_name((cnk_conf_protocol)protocol));
        if (cnk_conf_guard_add(conf, &(cnk_conf_guard){CNK_CONF_NODES_LISTENER, value, key, false}))
            return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", f->path);
    }
    return 0;
}

/* Adds the key to a list with commas; *list is NULL first. */
static int note_key(char **list, const char *key) {
    char shown[CNK_TEXT_SHOWN_MAX];
    cnk_text_show(key, strlen(key), shown);
    size_t n = *list ? strlen(*list) : 0, len = strlen(shown);
    char *more = cnk_realloc(*list, n + len + 3);
    if (!more) return CHRONIK_ENOMEM;
    memcpy(more + n, ", ", 2);
    memcpy(more + (n ? n + 2 : 0), shown, len + 1);
    *list = more;
    return 0;
}

static int take_all(cnk_conf *conf, const properties *f, chronik_error *err) {
    char *left = NULL, served[LISTENERS_BYTES] = "";
    int rc = 0;
    for (size_t i = 0; !rc && i < f->count; i++) {
        const property *p = &f->items[i];
        rc = take_property(conf, f, p, err);
        if (rc == 1 && (rc = note_key(&left, p->variable ? p->variable : p->key)))
            cnk_error(err, rc, 0, "%s: out of memory", f->path);
    }
    if (!rc) rc = take_listeners(conf, f, served, err);
    if (!rc) rc = keep_guards(conf, f, served, err);
    if (!rc) rc = keep_nodes_listeners(conf, f, "controller.listener.names", err);
    if (!rc) rc = keep_nodes_listeners(conf, f, "inter.broker.listener.name", err);
    if (!rc) rc = keep_nodes_listeners(conf, f, "security.inter.broker.protocol", err);
    if (!rc && left &&
        (rc = cnk_conf_note(conf, false, "%s: Kafka's options without a counterpart are left out: %s", f->path, left)))
        cnk_error(err, rc, 0, "%s: out of memory", f->path);
    cnk_free(left);
    return rc;
}

int cnk_conf_load_kafkas(cnk_conf *conf, const char *text, const char *path, chronik_error *err) {
    properties f = {.path = path, .source = CNK_CONF_FROM_FILE};
    cnk_conf_mark_of_kafka(conf);
    int rc = read_all(&f, text, err);
    if (!rc) rc = take_all(conf, &f, err);
    properties_free(&f);
    return rc;
}

/* The images write the values into a file, so its escapes count. sasl.users has escapes of its own. */
int cnk_conf_load_variables(cnk_conf *conf, const cnk_conf_variables *list, chronik_error *err) {
    properties f = {.path = "the environment", .source = CNK_CONF_FROM_AMBIENT};
    int rc = 0;
    for (size_t i = 0; !rc && i < list->count; i++) {
        const cnk_conf_variable *v = &list->items[i];
        if (!v->key[0] || (rc = add(&f, v->key, v->value, 0))) continue;
        property *p = find(&f, v->key);
        p->variable = v->name;
        if (strcmp(v->key, "sasl.users") != 0) unescape(p->value, p->value);
    }

    /* A variable that only tunes the node must not change who administers it. */
    if (find(&f, "listeners") || find(&f, "sasl.users")) cnk_conf_mark_of_kafka(conf);
    if (!rc) rc = take_all(conf, &f, err);
    properties_free(&f);
    return rc;
}
