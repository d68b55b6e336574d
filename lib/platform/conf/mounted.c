/* See mounted.h. A file never replaces an option that is given in another way. */
#include "platform/conf/mounted.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/internal.h"
#include "platform/conf/jaas.h"
#include "platform/conf/listener_options.h"
#include "platform/conf/text.h"

#define BITNAMI_MOUNTED "/bitnami/kafka/config"
#define BITNAMI_CONFIG "/opt/bitnami/kafka/config"
#define BITNAMI_OLD_CONFIG "/opt/bitnami/kafka/conf"
#define BLANKS " \t\r\n"

enum { PATH_BYTES = 4096 };

/* ---- files ------------------------------------------------------------------------------------------------------- */

/* Reads a text file, for cnk_free. `variable` begins the message. */
static int read_text(const cnk_conf_variables *list, const char *variable, const char *path, chronik_error *err,
                     char **ret_text) {
    chronik_error why = CHRONIK_ERROR_INIT;
    char *bytes = NULL;
    size_t len = 0;
    int rc = list->read_file ? list->read_file(NULL, path, &why, &bytes, &len)
                             : cnk_error(&why, CHRONIK_ENOTFOUND, 0, "%s is not there", path);
    if (!rc)
        rc = cnk_text_decode(bytes, len < CNK_TEXT_FILE_BYTES_MAX ? len : SIZE_MAX, true, path, &why, ret_text, &len);
    cnk_free(bytes);
    if (rc == 0 || rc == CHRONIK_ENOMEM) return rc;
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s: %s; mount a file there that this user can read", variable, why.text);
}

/* A file that cannot be read counts too, so that its error is reported. */
static bool exists(const cnk_conf_variables *list, const char *path) {
    char *bytes = NULL;
    size_t len = 0;
    const int rc = list->read_file ? list->read_file(NULL, path, NULL, &bytes, &len) : CHRONIK_ENOTFOUND;
    cnk_free(bytes);
    return rc != CHRONIK_ENOTFOUND;
}

/* Bitnami's image copies its mounted directory over its own, so the mounted one comes first. */
static bool find_bitnamis(const cnk_conf_variables *list, const char *name, char ret_path[PATH_BYTES]) {
    const char *dirs[] = {list->mounted_dir ? list->mounted_dir : BITNAMI_MOUNTED, BITNAMI_CONFIG, BITNAMI_OLD_CONFIG};
    for (size_t i = 0; i < sizeof dirs / sizeof *dirs; i++)
        if (snprintf(ret_path, PATH_BYTES, "%s/%s", dirs[i], name) < PATH_BYTES && exists(list, ret_path)) return true;
    return false;
}

/* Returns whether the path names such a copy, and where its original is. */
static bool find_original(const cnk_conf_variables *list, const char *path, char ret_path[PATH_BYTES]) {
    const size_t len = strlen(BITNAMI_CONFIG "/");
    return strncmp(path, BITNAMI_CONFIG "/", len) == 0 && find_bitnamis(list, path + len, ret_path);
}

/* ---- passwords --------------------------------------------------------------------------------------------------- */

static bool is_given(const cnk_conf_variables *list, const cnk_conf *conf, const char *key) {
    return cnk_conf_variables_find(list, key) || cnk_conf_text(conf, cnk_conf_option_find(key)->id)[0];
}

/* Adds the file's content as the variable `key`. */
static int add_content(cnk_conf_variables *list, const char *name, const char *key, const char *path,
                       chronik_error *err) {
    char *text = NULL;
    size_t len = 0;
    int rc = read_text(list, name, path, err, &text);
    const char *value = rc ? NULL : cnk_text_trim(text, false, &len);
    if (len > 0) rc = cnk_conf_variables_add(list, name, key, value, len);
    cnk_free(text);
    return rc;
}

/* Apache's and Confluent's images. A store that needs a missing password stops the start later. */
static int take_credentials(cnk_conf_variables *list, cnk_conf *conf, const char *key, const char *option) {
    const cnk_conf_variable *v = cnk_conf_variables_take(list, key);
    chronik_error why = CHRONIK_ERROR_INIT;
    char path[PATH_BYTES];
    if (!v || is_given(list, conf, option)) return 0;
    snprintf(path, sizeof path, CNK_CONF_SECRETS_DIR "%s", v->value);
    const int rc = add_content(list, v->name, option, path, &why);
    return rc == CHRONIK_EINVAL ? cnk_conf_note(conf, false, "%s", why.text) : rc;
}

/* Bitnami's image: X_FILE names a file with the value of X, and replaces X. */
static int take_file_of(cnk_conf_variables *list, const char *key, chronik_error *err) {
    char file_key[CNK_CONF_VARIABLE_BYTES];
    snprintf(file_key, sizeof file_key, "%s.file", key);
    const cnk_conf_variable *v = cnk_conf_variables_take(list, file_key);
    if (!v) return 0;
    cnk_conf_variables_take(list, key);
    return add_content(list, v->name, key, v->value, err);
}

/* ---- Bitnami's certificates -------------------------------------------------------------------------------------- */

static bool has_tls_listener(const cnk_conf_variables *list) {
    const char *map = cnk_conf_variables_value(list, "listener.security.protocol.map");
    cnk_conf_entry e;
    for (const char *p = cnk_conf_variables_value(list, "listeners"); cnk_conf_entry_next(&p, &e);) {
        const int protocol = cnk_conf_protocol_of(map, e.name, e.name_len);
        if (protocol >= 0 && (protocol & CNK_CONF_SSL)) return true;
    }
    return false;
}

static int add_path(cnk_conf_variables *list, const char *name, const char *key, const char *path) {
    return cnk_conf_variables_add(list, name, key, path, strlen(path));
}

/* KAFKA_TLS_TYPE decides where both forms are there. */
static bool find_store(const cnk_conf_variables *list, const char *store, char ret_path[PATH_BYTES], bool *ret_pem) {
    bool pem = strcasecmp(cnk_conf_variables_value(list, "ssl.keystore.type"), "PEM") == 0;
    for (int tries = 0; tries < 2; tries++, pem = !pem) {
        char name[64];
        snprintf(name, sizeof name, "certs/kafka.%s.%s", store, pem ? "pem" : "jks");
        *ret_pem = pem;
        if (find_bitnamis(list, name, ret_path)) return true;
    }
    return false;
}

static int take_keystore(cnk_conf_variables *list, const cnk_conf *conf) {
    static const char name[] = "Bitnami's directory of certificates";
    char path[PATH_BYTES];
    bool pem;
    if (is_given(list, conf, "ssl.keystore.location") || is_given(list, conf, "ssl.keystore.key") ||
        !find_store(list, "keystore", path, &pem))
        return 0;
    list->has_bitnamis_keystore = true;
    const int rc = add_path(list, name, "ssl.keystore.location", path);
    if (rc || !pem || is_given(list, conf, "tls.key") || !find_bitnamis(list, "certs/kafka.keystore.key", path))
        return rc;
    return add_path(list, name, "tls.key", path);
}

static int take_truststore(cnk_conf_variables *list, const cnk_conf *conf) {
    const cnk_conf_variable *v = cnk_conf_variables_take(list, "tls.truststore.file");
    char path[PATH_BYTES];
    bool pem;
    if (is_given(list, conf, "ssl.truststore.location") || is_given(list, conf, "ssl.truststore.certificates"))
        return 0;
    if (v) return add_path(list, v->name, "ssl.truststore.location", v->value);
    if (!find_store(list, "truststore", path, &pem)) return 0;
    return add_path(list, "Bitnami's directory of certificates", "ssl.truststore.location", path);
}

static int follow_copies(cnk_conf_variables *list) {
    for (cnk_conf_variable *v = list->items; v && v < list->items + list->count; v++) {
        char path[PATH_BYTES];
        if (!strstr(v->key, "store.location") || !find_original(list, v->value, path)) continue;
        char *copy = cnk_strdup(path);
        if (!copy) return CHRONIK_ENOMEM;
        cnk_free(v->value);
        v->value = copy;
    }
    return 0;
}

int cnk_conf_mounted_secrets(cnk_conf_variables *list, cnk_conf *conf, chronik_error *err) {
    static const char *const in_files[] = {"client.users", "client.passwords", "certificate.password"};
    static const char *const credentials[][2] = {{"ssl.keystore.credentials", "ssl.keystore.password"},
                                                 {"ssl.key.credentials", "ssl.key.password"},
                                                 {"ssl.truststore.credentials", "ssl.truststore.password"}};
    const cnk_conf_variable *dir = cnk_conf_variables_take(list, "mounted.conf.dir");
    int rc = 0;
    cnk_conf_variables_take(list, "jaas.file.first");
    list->mounted_dir = dir ? dir->value : NULL;
    for (size_t i = 0; !rc && i < sizeof in_files / sizeof *in_files; i++) rc = take_file_of(list, in_files[i], err);
    for (size_t i = 0; !rc && i < sizeof credentials / sizeof *credentials; i++)
        rc = take_credentials(list, conf, credentials[i][0], credentials[i][1]);
    if (!rc && has_tls_listener(list)) rc = take_keystore(list, conf);
    if (!rc && has_tls_listener(list)) rc = take_truststore(list, conf);
    return rc ? rc : follow_copies(list);
}

/* ---- the JAAS file ----------------------------------------------------------------------------------------------- */

typedef struct jaas_file {
    const char *variable; /* that names it; NULL: there is no file */
    char path[PATH_BYTES];
    char *text; /* NULL until a listener needs it */
} jaas_file;

/* The last flag counts. Its value may be a URL, and may follow two equals signs. */
static void find_flag(char *const *environment, const char *variable, jaas_file *f) {
    static const char flag[] = "-D" CNK_CONF_JAAS_PROPERTY "=";
    const size_t len = strlen(variable);
    for (; environment && *environment; environment++) {
        if (strncmp(*environment, variable, len) != 0 || (*environment)[len] != '=') continue;
        for (const char *p = *environment; (p = strstr(p, flag)) != NULL;) {
            p += strlen(flag);
            p += strspn(p, "=\"'");
            if (strncmp(p, "file:", strlen("file:")) == 0) p += strlen("file:");
            snprintf(f->path, sizeof f->path, "%.*s", (int)strcspn(p, BLANKS "\"'"), p);
            f->variable = variable;
        }
    }
}

/* The variables stand in the order in which the JVM gets them. Bitnami's image adds its own file behind KAFKA_OPTS. */
static void find_jaas_file(const cnk_conf_variables *list, char *const *environment, jaas_file *f) {
    static const char *const variables[] = {
        "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS",
        "KAFKA_JMX_OPTS",    "KAFKA_LOG4J_OPTS", "KAFKA_OPTS"};
    char path[PATH_BYTES];
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) find_flag(environment, variables[i], f);
    if (find_bitnamis(list, "kafka_jaas.conf", path)) {
        f->variable = "Bitnami's kafka_jaas.conf";
        memcpy(f->path, path, sizeof path);
    }
    find_flag(environment, "EXTRA_ARGS", f);
    find_flag(environment, "_JAVA_OPTIONS", f);
    if (find_original(list, f->path, path)) memcpy(f->path, path, sizeof path);
}

/* As in Kafka, a listener's own line comes first. A listener without PLAIN needs no section. */
static int apply_jaas_file(const cnk_conf_variables *list, cnk_conf *conf, jaas_file *f, const char *listener,
                           chronik_error *err) {
    char key[CNK_CONF_VARIABLE_BYTES], *line = NULL;
    cnk_conf *own = NULL;
    if (cnk_conf_of_listener(conf, listener, &own)) return CHRONIK_ENOMEM;
    const bool has_line = cnk_conf_text(own, CNK_CONF_JAAS)[0];
    const bool plain = cnk_conf_mechanisms(own) & cnk_conf_mechanisms_in("PLAIN");
    cnk_conf_free(own);
    if (has_line) return 0;
    int rc = f->text ? 0 : read_text(list, f->variable, f->path, err, &f->text);
    if (!rc) rc = cnk_conf_jaas_line_of_file(f->text, f->path, listener, err, &line);
    snprintf(key, sizeof key, CNK_CONF_LISTENER_PREFIX "%.128s.plain.sasl.jaas.config", listener);
    if (!rc && plain) rc = cnk_conf_set(conf, key, line, CNK_CONF_FROM_AMBIENT, f->variable, err);
    cnk_free(line);
    return rc == CHRONIK_ENOTFOUND ? (plain ? CHRONIK_EINVAL : 0) : rc;
}

/* The image's start script sets this variable for a node that began with Bitnami's file. Chronik's own options stay stronger. */
static bool comes_first(const cnk_conf *conf, char *const *environment) {
    for (; environment && *environment; environment++)
        if (strcmp(*environment, "KAFKA_JAAS_FILE_FIRST=true") == 0)
            return cnk_conf_source_of(conf, CNK_CONF_SASL_USERS) == CNK_CONF_FROM_AMBIENT;
    return false;
}

int cnk_conf_mounted_jaas(const cnk_conf_variables *list, cnk_conf *conf, char *const *environment,
                          chronik_error *err) {
    cnk_conf_listener listeners[CNK_CONF_LISTENERS_MAX];
    jaas_file f = {0};
    size_t count = 0;
    int rc = 0;
    find_jaas_file(list, environment, &f);
    if (!f.variable || cnk_conf_listeners(conf, listeners, &count, NULL)) return 0; /* cnk_conf_check reports those */
    if (cnk_conf_text(conf, CNK_CONF_SASL_USERS)[0] && !comes_first(conf, environment))
        return cnk_conf_note(conf, false, "%s: the JAAS file yields to %s; leave that out to admit the file's users",
                             f.variable, cnk_conf_origin(conf, CNK_CONF_SASL_USERS));
    for (size_t i = 0; !rc && i < count; i++)
        if (listeners[i].protocol & CNK_CONF_SASL_PLAINTEXT)
            rc = apply_jaas_file(list, conf, &f, listeners[i].name, err);
    if (!rc && !f.text)
        rc = cnk_conf_note(conf, false, "%s: the JAAS file is not read, since no listener takes its logins from it",
                           f.variable);
    cnk_free(f.text);
    return rc;
}
