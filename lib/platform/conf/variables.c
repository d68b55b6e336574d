/* See variables.h. In a name, _ stands for a dot, __ for _, and ___ for a hyphen. Only mounted.c reads files. */
#include "platform/conf/variables.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/port.h"
#include "platform/base/put.h"
#include "platform/conf/internal.h"
#include "platform/conf/mounted.h"
#include "platform/conf/scope.h"
#include "platform/conf/text.h"

#define PREFIX "KAFKA_"
#define BITNAMI_PREFIX "KAFKA_CFG_"
/* The image's start script makes a variable KAFKA_NAME of each line of a file, and gives the line's place in KAFKA_LINE_OF_NAME. */
#define LINE_PREFIX "KAFKA_LINE_OF_"

enum { VALUE_BYTES_MAX = 1 << 20 };

static bool begins(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

/* ---- the list ---------------------------------------------------------------------------------------------------- */

cnk_conf_variable *cnk_conf_variables_find(const cnk_conf_variables *list, const char *key) {
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i].key, key) == 0) return &list->items[i];
    return NULL;
}

const char *cnk_conf_variables_value(const cnk_conf_variables *list, const char *key) {
    const cnk_conf_variable *v = cnk_conf_variables_find(list, key);
    return v ? v->value : "";
}

const cnk_conf_variable *cnk_conf_variables_take(cnk_conf_variables *list, const char *key) {
    cnk_conf_variable *v = cnk_conf_variables_find(list, key);
    if (v) v->key[0] = '\0';
    return v;
}

void cnk_conf_variables_free(cnk_conf_variables *list) {
    for (size_t i = 0; i < list->count; i++) cnk_free(list->items[i].value);
    cnk_free(list->items);
}

int cnk_conf_variables_add(cnk_conf_variables *list, const char *name, const char *key, const char *value, size_t len) {
    cnk_conf_variable v = {.value = cnk_calloc(len + 1, 1)};
    void *items = list->items;
    snprintf(v.name, sizeof v.name, "%s", name);
    snprintf(v.key, sizeof v.key, "%s", key);
    if (!v.value || cnk_array_reserve(&items, &list->capacity, list->count + 1, sizeof v)) {
        cnk_free(v.value);
        return CHRONIK_ENOMEM;
    }
    if (len) memcpy(v.value, value, len);
    list->items = items;
    list->items[list->count++] = v;
    return 0;
}

/* Frees the writer. */
static int add_written(cnk_conf_variables *list, const char *name, const char *key, cnk_writer *w) {
    const int rc = w->error ? CHRONIK_ENOMEM : cnk_conf_variables_add(list, name, key, (const char *)w->data, w->len);
    cnk_writer_free(w);
    return rc;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* For the JVM, its log, the installation or a client. KAFKA_OPTS counts where it names a file of users. */
static bool is_for_others(const char *name, const char *value) {
    static const char *const patterns[] = {
        "OPTS", "*_OPTS", "JMX_*", "*LOG4J*", "DEBUG", "HOME", "VERSION", "BOOTSTRAP_SERVER*", "BROKERS"};
    if (strstr(value, CNK_CONF_JAAS_PROPERTY)) return false;
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        if (fnmatch(patterns[i], name + strlen(PREFIX), 0) == 0) return true;
    return cnk_conf_is_of_service(name, value);
}

static void key_of(const char *name, char *key) {
    const char *p = name + strlen(begins(name, BITNAMI_PREFIX) ? BITNAMI_PREFIX : PREFIX);
    while (*p) {
        const size_t run = begins(p, "___") ? 3 : begins(p, "__") ? 2 : 1;
        *key++ = (char)(*p == '_' ? "._-"[run - 1] : tolower((unsigned char)*p));
        p += run;
    }
    *key = '\0';
}

typedef struct entry { /* of the environment */
    char name[CNK_CONF_VARIABLE_BYTES], key[CNK_CONF_VARIABLE_BYTES];
    cnk_text value;
    const char *line; /* NULL: it comes from no file */
} entry;

static const char *line_of(char *const *environment, const char *name) {
    char wanted[2 * CNK_CONF_VARIABLE_BYTES];
    snprintf(wanted, sizeof wanted, LINE_PREFIX "%s=", name + strlen(PREFIX));
    for (; *environment; environment++)
        if (begins(*environment, wanted)) return *environment + strlen(wanted);
    return NULL;
}

/* Returns false unless the text, NAME=VALUE, may be an option of a broker. */
static bool read_entry(char *const *environment, const char *text, entry *ret) {
    const size_t len = strcspn(text, "=");
    if (!begins(text, PREFIX) || begins(text, LINE_PREFIX) || !text[len]) return false;

    snprintf(ret->name, sizeof ret->name, "%.*s", (int)len, text);
    ret->value.p = cnk_text_trim(text + len + 1, true, &ret->value.len);
    if (is_for_others(ret->name, ret->value.p)) return false;

    key_of(ret->name, ret->key);
    ret->line = line_of(environment, ret->name);
    return true;
}

/* For any other option, an empty value is the default, or would stop the start. */
static bool may_be_empty(const char *key) {
    return cnk_conf_is_among("log.cleanup.policy errors.deadletterqueue.topic.name.prefix", key);
}

static bool counts(const entry *e) { return e->value.len > 0 || (e->line && may_be_empty(e->key)); }

int cnk_conf_variables_read(cnk_conf_variables *list, char *const *environment) {
    for (char *const *text = environment; text && *text; text++) {
        entry e;
        list->of_bitnami |= begins(*text, BITNAMI_PREFIX) || begins(*text, "ALLOW_PLAINTEXT_LISTENER=");
        if (!read_entry(environment, *text, &e) || !counts(&e)) continue;
        if (cnk_conf_variables_add(list, e.line ? e.line : e.name, e.key, e.value.p, e.value.len))
            return CHRONIK_ENOMEM;
    }
    return 0;
}

int cnk_conf_variables_note(cnk_conf *conf, char *const *environment, bool tells_empty) {
    int rc = 0;
    for (char *const *text = environment; !rc && text && *text; text++) {
        entry e;
        char scope[CNK_CONF_SCOPE_BYTES];
        if (!read_entry(environment, *text, &e)) continue;
        cnk_conf_note_retract(conf, e.name);
        if (counts(&e) || !tells_empty) continue;

        const cnk_conf_option *o = cnk_conf_option_find(e.key);
        if (!o) o = cnk_conf_scope_split(e.key, scope);
        if (may_be_empty(e.key))
            rc = cnk_conf_note(conf, false, "%s is empty, and counts as unset; for an empty value, write %s= in a file",
                               e.name, e.key);
        else if (e.line && o && (o->type != CNK_CONF_TEXT || o->fallback[0] || o->min > 0))
            rc = cnk_conf_note(conf, false, "%s is empty, and counts as unset", e.line);
    }
    return rc;
}

/* ---- the start scripts ------------------------------------------------------------------------------------------- */

/* Without `listeners`, the images listen at the advertised ports, on all addresses. bind.addr narrows "all". */
static int complete_listeners(cnk_conf_variables *list, const cnk_conf *conf) {
    const cnk_conf_variable *given = cnk_conf_variables_take(list, "listeners");
    const cnk_conf_variable *from = given ? given : cnk_conf_variables_find(list, "advertised.listeners");
    const char *host = cnk_conf_text(conf, CNK_CONF_BIND_ADDR);
    const bool bound = host[0] != '\0';
    cnk_conf_entry e;
    cnk_writer w;
    if (!from) return 0;
    cnk_writer_growing(&w, VALUE_BYTES_MAX);
    for (const char *p = from->value; cnk_conf_entry_next(&p, &e);) {
        const char *port = cnk_memrchr(e.value, ':', e.value_len), *rest = e.value;
        if (w.len) cnk_put(&w, ",");
        cnk_write_bytes(&w, e.name, (size_t)(e.value - e.name));
        if (port &&
            (!given || port == e.value || (bound && (begins(e.value, "0.0.0.0:") || begins(e.value, "[::]:"))))) {
            cnk_putf(&w, strchr(host, ':') ? "[%s]" : "%s", host);
            rest = port;
        }
        cnk_write_bytes(&w, rest, (size_t)(e.value + e.value_len - rest));
    }
    return add_written(list, from->name, "listeners", &w);
}

static bool is_spelling_of(const char *text, const cnk_conf_entry *listener) {
    for (size_t i = 0; i < listener->name_len; i++)
        if (text[i] != tolower((unsigned char)listener->name[i]) &&
            (text[i] != '.' || !strchr("_-", listener->name[i])))
            return false;
    return text[listener->name_len] == '.';
}

static bool begins_option(const char *text) {
    static const char *const words[] = {"ssl.",         "sasl.", "plain.",      "scram",
                                        "connections.", "max.",  "advertised.", "principal."};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (begins(text, words[i])) return true;
    return false;
}

/* listener.name.sasl.ssl.… means the listener SASL_SSL, if there is one. The longest name that an option follows wins. */
static void mend_listener_name(char *key, const char *listeners) {
    cnk_conf_entry e, best = {0};
    if (!begins(key, CNK_CONF_LISTENER_PREFIX)) return;
    char *name = key + strlen(CNK_CONF_LISTENER_PREFIX);
    while (cnk_conf_entry_next(&listeners, &e)) {
        if (!is_spelling_of(name, &e) || e.name_len <= best.name_len) continue;
        if (!cnk_conf_key_is_of(key, e.name, e.name_len) && !begins_option(name + e.name_len + 1)) continue;
        best = e;
    }
    for (size_t i = 0; i < best.name_len; i++) name[i] = (char)tolower((unsigned char)best.name[i]);
}

/* Other names of options, such as Bitnami's KAFKA_TLS_OUTSIDE_CLIENT_AUTH. */
static void rename_key(cnk_conf_variable *v) {
    static const char *const names[][2] = {{"tls.client.auth", "ssl.client.auth"},
                                           {"broker.id", "node.id"},
                                           {"tls.type", "ssl.keystore.type"},
                                           {"initial.controllers", "controller.quorum.voters"}};
    char listener[CNK_CONF_VARIABLE_BYTES];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(v->key, names[i][0]) == 0) snprintf(v->key, sizeof v->key, "%s", names[i][1]);
    if (fnmatch("tls.*.client.auth", v->key, 0) != 0) return;
    snprintf(listener, sizeof listener, "%.*s", (int)(strlen(v->key) - strlen("tls..client.auth")),
             v->key + strlen("tls."));
    snprintf(v->key, sizeof v->key, CNK_CONF_LISTENER_PREFIX "%s.ssl.client.auth", listener);
}

static int place_secret(cnk_conf_variables *list, const char *key, const char *option) {
    const cnk_conf_variable *file = cnk_conf_variables_take(list, key);
    cnk_writer w;
    if (!file || cnk_conf_variables_find(list, option)) return 0;
    cnk_writer_growing(&w, VALUE_BYTES_MAX);
    cnk_put(&w, CNK_CONF_SECRETS_DIR);
    cnk_put(&w, file->value);
    return add_written(list, file->name, option, &w);
}

/* Bitnami's image has one password for both stores and the key. */
static int share_password(cnk_conf_variables *list) {
    static const char *const options[] = {"ssl.keystore.password", "ssl.truststore.password", "ssl.key.password"};
    const cnk_conf_variable *given = cnk_conf_variables_take(list, "certificate.password");
    if (!given) return 0;
    const cnk_conf_variable v = *given;
    int rc = 0;
    for (size_t i = 0; !rc && i < sizeof options / sizeof *options; i++)
        if (!cnk_conf_variables_find(list, options[i]))
            rc = cnk_conf_variables_add(list, v.name, options[i], v.value, strlen(v.value));
    return rc;
}

/* Bitnami's image asks the clients of an SSL listener for certificates, unless it is told otherwise. */
static int require_certificates(cnk_conf_variables *list) {
    const cnk_conf_variable *listeners = cnk_conf_variables_find(list, "listeners");
    const char *map = cnk_conf_variables_value(list, "listener.security.protocol.map");
    cnk_conf_entry e;
    if (!listeners || !(begins(listeners->name, BITNAMI_PREFIX) || list->has_bitnamis_keystore) ||
        cnk_conf_variables_find(list, "ssl.client.auth"))
        return 0;
    for (const char *p = listeners->value; cnk_conf_entry_next(&p, &e);)
        if (cnk_conf_protocol_of(map, e.name, e.name_len) == CNK_CONF_SSL)
            return cnk_conf_variables_add(list, "the default of KAFKA_TLS_CLIENT_AUTH", "ssl.client.auth", "required",
                                          strlen("required"));
    return 0;
}

/* Bitnami's images 3.4 and 3.5 give the listener CONTROLLER to the controller by default. One that is advertised is for clients. */
static int name_controller(cnk_conf_variables *list) {
    static const char key[] = "controller.listener.names", name[] = "CONTROLLER";
    const char *listeners = cnk_conf_variables_value(list, "listeners");
    cnk_conf_entry e;
    if (cnk_conf_variables_find(list, key) || !strchr(listeners, ',') ||
        !cnk_conf_entry_find(listeners, name, strlen(name), &e) ||
        cnk_conf_entry_find(cnk_conf_variables_value(list, "advertised.listeners"), name, strlen(name), &e))
        return 0;
    return cnk_conf_variables_add(list, "the default of KAFKA_CONTROLLER_LISTENER_NAMES", key, name, strlen(name));
}

/* Moves a word of Bitnami's list into the form of sasl.users. */
static void put_word(cnk_writer *w, const char **p) {
    static const char separators[] = ",; ";
    for (; **p && !strchr(separators, **p); ++*p) {
        if (**p == ':' || **p == '\\') cnk_put(w, "\\");
        cnk_write_bytes(w, *p, 1);
    }
    *p += strspn(*p, separators);
}

static int pair_users(cnk_conf_variables *list, chronik_error *err) {
    const cnk_conf_variable *users = cnk_conf_variables_take(list, "client.users");
    const cnk_conf_variable *passwords = users ? cnk_conf_variables_take(list, "client.passwords") : NULL;
    cnk_writer w;
    if (!users) return 0;
    const char *user = users->value, *password = passwords ? passwords->value : "";
    cnk_writer_growing(&w, VALUE_BYTES_MAX);
    while (*user && *password) {
        if (w.len) cnk_put(&w, ",");
        put_word(&w, &user);
        cnk_put(&w, ":");
        put_word(&w, &password);
    }
    if (!*user && !*password) return add_written(list, users->name, "sasl.users", &w);
    cnk_writer_free(&w);
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s: give one password for each user in KAFKA_CLIENT_PASSWORDS",
                     users->name);
}

/* wurstmeister's image lets the user choose the character between two topics. */
static void separate_topics(cnk_conf_variables *list) {
    const cnk_conf_variable *separator = cnk_conf_variables_take(list, "create.topics.separator");
    const cnk_conf_variable *topics = cnk_conf_variables_find(list, "create.topics");
    if (!separator || !topics) return;
    for (char *p = topics->value; *p; p++)
        if (*p != ',' && !isalnum((unsigned char)*p) && !strchr(":._-", *p) && strchr(separator->value, *p)) *p = ' ';
}

/* The options for which a wrong guess could widen access, or lose records. */
static bool is_delicate(const char *key) {
    static const char *const words[] = {"listener",  "ssl.",  "tls.",   "sasl.",      "secur",  "auth",     "user",
                                        "password",  "acl",   ".class", "connection", "quota",  "host.",    "providers",
                                        "retention", "clean", "delet",  ".dir",       "voters", "timestamp"};
    const cnk_conf_option *o = cnk_conf_option_find(key);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strstr(key, words[i])) return true;
    return o && (o->section == CNK_CONF_SECURITY || o->id == CNK_CONF_NODE_ID || o->id == CNK_CONF_BIND_ADDR);
}

/* Each image reads only one of the two prefixes. The variables for listeners tell which image the file was written for. */
static bool prefers_bitnamis(const cnk_conf_variables *list) {
    int balance = 0;
    for (const cnk_conf_variable *v = list->items; v < list->items + list->count; v++)
        if (strstr(v->name, "LISTENERS") || strstr(v->name, "listeners"))
            balance += begins(v->name, BITNAMI_PREFIX) ? 1 : -1;
    return balance >= 0;
}

/* The environment has no order, so neither of two values can be the last. */
static int merge_twins(cnk_conf_variables *list, cnk_conf *conf, chronik_error *err) {
    for (size_t i = 0; i < list->count; i++) {
        cnk_conf_variable *v = &list->items[i];
        cnk_conf_variable *first = v->key[0] ? cnk_conf_variables_find(list, v->key) : NULL;
        if (!first || first == v) continue;
        const bool differs = strcmp(first->value, v->value) != 0, bitnamis = begins(v->name, BITNAMI_PREFIX);
        if (differs && (bitnamis == begins(first->name, BITNAMI_PREFIX) || is_delicate(v->key)))
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s and %s give one option two values; leave one of them out",
                             first->name, v->name);
        cnk_conf_variable *loser = differs && bitnamis == prefers_bitnamis(list) ? first : v;
        loser->key[0] = '\0';
        if (differs && cnk_conf_note(conf, false, "%s yields to %s", loser->name, (loser == v ? first : v)->name))
            return CHRONIK_ENOMEM;
    }
    return 0;
}

int cnk_conf_variables_translate(cnk_conf_variables *list, cnk_conf *conf, chronik_error *err) {
    int rc = merge_twins(list, conf, err);
    if (!rc) rc = complete_listeners(list, conf);
    for (size_t i = 0; !rc && i < list->count; i++) {
        rename_key(&list->items[i]);
        mend_listener_name(list->items[i].key, cnk_conf_variables_value(list, "listeners"));
    }
    if (!rc) rc = place_secret(list, "ssl.keystore.filename", "ssl.keystore.location");
    if (!rc) rc = place_secret(list, "ssl.truststore.filename", "ssl.truststore.location");
    if (!rc) rc = cnk_conf_mounted_secrets(list, conf, err);
    if (!rc) rc = share_password(list);
    if (!rc) rc = name_controller(list);
    if (!rc) rc = require_certificates(list);
    if (!rc) rc = pair_users(list, err);
    separate_topics(list);
    return rc ? rc : merge_twins(list, conf, err);
}
