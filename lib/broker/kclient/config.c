/* The table of properties, and what follows from them together. A security property that would have no effect is refused.
 * One thread, until the configuration is finished. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/kclient/ignored.h"
#include "broker/kclient/properties.h"
#include "platform/base/error.h"
#include "platform/base/put.h"
#include "platform/base/text_file.h"
#include "platform/conf/jaas.h"
#include "platform/conf/properties.h"
#include "platform/io/posix.h"
#include "platform/net/keystore.h"

#define OAUTH_PACKAGE "org.apache.kafka.common.security.oauthbearer."
#define BLANKS " \t\r\n"

enum { SERVERS_MAX = 256, DEFAULT_PORT = 9092, CLIENT_ID_BYTES_MAX = 255 };

typedef struct property {
    const char *name;
    cnk_kclient_property id;
    const char *choices; /* NULL: any value */
} property;

static const property properties[] = {
    {"bootstrap.servers", CNK_KCLIENT_SERVERS, NULL},
    {"metadata.broker.list", CNK_KCLIENT_SERVERS, NULL},
    {"client.id", CNK_KCLIENT_CLIENT_ID, NULL},
    {"receive.message.max.bytes", CNK_KCLIENT_RESPONSE_LIMIT, NULL},
    {"security.protocol", CNK_KCLIENT_PROTOCOL, "PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL"},
    {"sasl.mechanism", CNK_KCLIENT_MECHANISM, "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER"},
    {"sasl.mechanisms", CNK_KCLIENT_MECHANISM, "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER"},
    {"sasl.username", CNK_KCLIENT_USER, NULL},
    {"sasl.password", CNK_KCLIENT_PASSWORD, NULL},
    {"sasl.jaas.config", CNK_KCLIENT_JAAS, NULL},
    {"chronik.token.location", CNK_KCLIENT_TOKEN_FILE, NULL},
    {"sasl.oauthbearer.token.endpoint.url", CNK_KCLIENT_TOKEN_URL, NULL},
    {"sasl.oauthbearer.client.id", CNK_KCLIENT_OAUTH_ID, NULL},
    {"sasl.oauthbearer.client.credentials.client.id", CNK_KCLIENT_OAUTH_ID, NULL},
    {"sasl.oauthbearer.client.secret", CNK_KCLIENT_OAUTH_SECRET, NULL},
    {"sasl.oauthbearer.client.credentials.client.secret", CNK_KCLIENT_OAUTH_SECRET, NULL},
    {"sasl.oauthbearer.scope", CNK_KCLIENT_OAUTH_SCOPE, NULL},
    {"sasl.oauthbearer.extensions", CNK_KCLIENT_OAUTH_EXTENSIONS, NULL},
    {"sasl.oauthbearer.header.urlencode", CNK_KCLIENT_OAUTH_URLENCODE, "true, false"},
    {"sasl.oauthbearer.method", CNK_KCLIENT_NO_EFFECT, "oidc"},
    {"sasl.oauthbearer.grant.type", CNK_KCLIENT_NO_EFFECT, "client_credentials"},
    {"sasl.login.callback.handler.class", CNK_KCLIENT_NO_EFFECT,
     OAUTH_PACKAGE "OAuthBearerLoginCallbackHandler, " OAUTH_PACKAGE "secured.OAuthBearerLoginCallbackHandler"},
    {"https.ca.location", CNK_KCLIENT_OAUTH_CA, NULL},
    {"ssl.truststore.location", CNK_KCLIENT_CA_FILE, NULL},
    {"ssl.ca.location", CNK_KCLIENT_CA_FILE, NULL},
    {"ssl.truststore.certificates", CNK_KCLIENT_CA_PEM, NULL},
    {"ssl.ca.pem", CNK_KCLIENT_CA_PEM, NULL},
    {"ssl.truststore.password", CNK_KCLIENT_CA_PASSWORD, NULL},
    {"ssl.truststore.type", CNK_KCLIENT_NO_EFFECT, "PEM, JKS, PKCS12"},
    {"ssl.keystore.location", CNK_KCLIENT_CHAIN_FILE, NULL},
    {"ssl.certificate.location", CNK_KCLIENT_CHAIN_FILE, NULL},
    {"ssl.keystore.certificate.chain", CNK_KCLIENT_CHAIN_PEM, NULL},
    {"ssl.certificate.pem", CNK_KCLIENT_CHAIN_PEM, NULL},
    {"ssl.keystore.password", CNK_KCLIENT_STORE_PASSWORD, NULL},
    {"ssl.keystore.type", CNK_KCLIENT_NO_EFFECT, "PEM, JKS, PKCS12"},
    {"ssl.key.location", CNK_KCLIENT_KEY_FILE, NULL},
    {"ssl.keystore.key", CNK_KCLIENT_KEY_PEM, NULL},
    {"ssl.key.pem", CNK_KCLIENT_KEY_PEM, NULL},
    {"ssl.key.password", CNK_KCLIENT_KEY_PASSWORD, NULL},
    {"ssl.endpoint.identification.algorithm", CNK_KCLIENT_NAME_CHECK, "https, none"},
    {"enable.ssl.certificate.verification", CNK_KCLIENT_VERIFICATION, "true, false"},
    {"ssl.enabled.protocols", CNK_KCLIENT_TLS_VERSIONS, NULL},
    {"ssl.protocol", CNK_KCLIENT_NO_EFFECT, "TLS, TLSv1.2, TLSv1.3"},
    {"ssl.provider", CNK_KCLIENT_TLS_PROVIDER, "openssl, mbedtls"},
    {NULL, CNK_KCLIENT_NO_EFFECT, NULL}};

static const property jaas_options[] = {{"username", CNK_KCLIENT_USER, NULL},
                                        {"password", CNK_KCLIENT_PASSWORD, NULL},
                                        {"tokenauth", CNK_KCLIENT_DELEGATED, "true, false"},
                                        {"clientId", CNK_KCLIENT_OAUTH_ID, NULL},
                                        {"clientSecret", CNK_KCLIENT_OAUTH_SECRET, NULL},
                                        {"scope", CNK_KCLIENT_OAUTH_SCOPE, NULL},
                                        {"serviceName", CNK_KCLIENT_NO_EFFECT, NULL},
                                        {NULL, CNK_KCLIENT_NO_EFFECT, NULL}};

cnk_kclient_config *cnk_kclient_config_new(const chronik_io *io) {
    cnk_kclient_config *c = cnk_calloc(1, sizeof *c);
    if (!c || !(c->credentials = cnk_calloc(1, sizeof *c->credentials))) {
        cnk_free(c);
        return NULL;
    }
    c->io = io;
    pthread_mutex_init(&c->credentials->context_mutex, NULL);
    pthread_mutex_init(&c->credentials->token_mutex, NULL);
    return c;
}

void cnk_kclient_config_free(cnk_kclient_config *c) {
    if (!c) return;
    for (int id = 0; id < CNK_KCLIENT_PROPERTIES; id++) cnk_kclient_secret_free(c->values[id]);
    cnk_kclient_secret_free(c->credentials->token);
    cnk_net_tls_drop(c->credentials->context);
    pthread_mutex_destroy(&c->credentials->context_mutex);
    pthread_mutex_destroy(&c->credentials->token_mutex);
    cnk_free(c->credentials);
    cnk_kclient_secret_free(c->ignored);
    cnk_free(c->file);
    cnk_free(c->servers);
    cnk_free(c);
}

const char *cnk_kclient_config_ignored(const cnk_kclient_config *c) { return c->ignored ? c->ignored : ""; }

bool cnk_kclient_config_logs_in(const cnk_kclient_config *c) {
    return c->login || (c->tls && (c->values[CNK_KCLIENT_CHAIN_FILE] || c->values[CNK_KCLIENT_CHAIN_PEM]));
}

void cnk_kclient_config_token_source(cnk_kclient_config *c, const char *(*token)(void)) { c->token_source = token; }

/* ---- setting ------------------------------------------------------------------------------------------------------ */

static int no_memory(chronik_error *err) { return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory"); }
static bool begins(const char *text, const char *start) { return cnk_strncasecmp(text, start, strlen(start)) == 0; }

static const property *find(const property *table, const char *name) {
    while (table->name && strcmp(table->name, name) != 0) table++;
    return table->name ? table : NULL;
}

static bool is_choice(const char *choices, cnk_text value) {
    for (size_t len; (len = strcspn(choices, ",")) > 0; choices += len + strspn(choices + len, ", "))
        if (len == value.len && cnk_strncasecmp(choices, value.p, len) == 0) return true;
    return false;
}

/* Only a password may end with a blank. An empty value unsets a property, but it turns Java's check of the host name off. */
static int store(cnk_kclient_config *c, const property *p, cnk_text value, chronik_error *err) {
    while (!strstr(p->name, "password") && value.len > 0 && strchr(BLANKS, value.p[value.len - 1])) value.len--;
    if (value.len == 0 && p->id == CNK_KCLIENT_NAME_CHECK) value = cnk_text_of("none");
    if (value.len > 0 && p->choices && !is_choice(p->choices, value))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s must be one of: %s", p->name, p->choices);
    const bool is_set = value.len > 0 || p->id == CNK_KCLIENT_USER || p->id == CNK_KCLIENT_PASSWORD;
    char *copy = is_set ? cnk_calloc(1, value.len + 1) : NULL;
    if (is_set && !copy) return no_memory(err);
    if (value.len > 0) memcpy(copy, value.p, value.len);
    cnk_kclient_secret_free(c->values[p->id]);
    c->values[p->id] = copy;
    return 0;
}

/* Without a proper separator a password is a part of the name, so the message ends the name early. */
int cnk_kclient_config_set(cnk_kclient_config *c, const char *name, const char *value, chronik_error *err) {
    const property *p = find(properties, name);
    if (p && c->file) c->overrides_file[p->id] = true;
    if (p) return store(c, p, cnk_text_of(value), err);
    const bool of_security =
        begins(name, "ssl.") || begins(name, "sasl.") || begins(name, "security.") || begins(name, "https.");
    const char *secret = strstr(name, "password");
    size_t len = 0;
    while ((cnk_isalnum(name[len]) || name[len] == '.') && !(secret && name + len == secret + strlen("password")))
        len++;
    return cnk_error(err, of_security ? CHRONIK_EINVAL : CHRONIK_ENOTFOUND, 0,
                     "the client property %.*s%s is not supported; correct it, or leave it out", (int)len, name,
                     name[len] ? "…" : "");
}

static int ignore(cnk_kclient_config *c, const char *name, chronik_error *err) {
    const size_t size = strlen(cnk_kclient_config_ignored(c)) + strlen(name) + sizeof ",";
    char *names = cnk_malloc(size);
    if (!names) return no_memory(err);

    snprintf(names, size, "%s%s,", cnk_kclient_config_ignored(c), name);
    cnk_kclient_secret_free(c->ignored);
    c->ignored = names;
    return 0;
}

static int set_from_file(void *arg, const char *name, const char *value, chronik_error *err) {
    if (find(properties, name) && (strstr(value, "${file:") || strstr(value, "${env:")))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: ${…} is not expanded here; write the value itself", name);
    const int rc = cnk_kclient_config_set(arg, name, value, err);
    return rc == CHRONIK_ENOTFOUND ? ignore(arg, name, err) : rc;
}

int cnk_kclient_config_read(cnk_kclient_config *c, const char *path, chronik_error *err) {
    char *bytes = NULL, *text = NULL;
    size_t len = 0;
    int rc = cnk_net_file_read(c->io, path, err, &bytes, &len);
    if (!rc) rc = cnk_text_file_decode((cnk_text){bytes, len}, CNK_TEXT_LATIN_1, path, err, &text, &len);
    if (!rc) rc = cnk_conf_properties_each(text, path, set_from_file, c, err);
    if (!rc && !c->file && !(c->file = cnk_strdup(path))) rc = no_memory(err);
    cnk_kclient_secret_free(bytes);
    cnk_kclient_secret_free(text);
    return rc;
}

/* ---- finishing ---------------------------------------------------------------------------------------------------- */

static bool parse_number(const char *text, long most, long *ret) {
    char *end = NULL;
    *ret = strtol(text, &end, 10);
    return *end == '\0' && *ret >= 1 && *ret <= most;
}

/* HOST, HOST:PORT or [ADDRESS]:PORT, perhaps behind a scheme. It cuts the word up. */
static bool parse_address(char *word, cnk_kclient_address *ret) {
    char *scheme = strstr(word, "://"), *host = scheme ? scheme + 3 : word, *colon = strrchr(host, ':');
    long port = DEFAULT_PORT;
    if (colon && (strchr(host, ':') == colon || colon[-1] == ']')) {
        *colon = '\0';
        if (!parse_number(colon + 1, UINT16_MAX, &port)) return false;
    }
    host += *host == '[';
    const size_t len = strcspn(host, "]");
    if (len == 0 || len >= sizeof ret->host || strchr(host, '@')) return false;
    *ret = (cnk_kclient_address){.port = (uint16_t)port};
    memcpy(ret->host, host, len);
    return true;
}

static int parse_servers(cnk_kclient_config *c, chronik_error *err) {
    char *list = cnk_strdup(c->values[CNK_KCLIENT_SERVERS] ? c->values[CNK_KCLIENT_SERVERS] : ""), *rest = NULL;
    size_t capacity = 0;
    int rc = 0;
    if (!list) return no_memory(err);
    for (char *word = strtok_r(list, "," BLANKS, &rest); word && !rc; word = strtok_r(NULL, "," BLANKS, &rest)) {
        void *items = c->servers;
        rc = cnk_array_reserve(&items, &capacity, c->server_count + 1, sizeof *c->servers);
        c->servers = items;
        if (!rc && (c->server_count == SERVERS_MAX || !parse_address(word, &c->servers[c->server_count++])))
            rc = CHRONIK_EINVAL;
    }
    cnk_free(list);
    if (rc == CHRONIK_ENOMEM) return no_memory(err);
    if (!rc && c->server_count > 0) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "bootstrap.servers needs HOST:PORT, or up to %d of them with commas",
                     SERVERS_MAX);
}

static int add_extension(cnk_kclient_config *c, const char *name, const char *value, chronik_error *err) {
    const char *old = c->values[CNK_KCLIENT_OAUTH_EXTENSIONS];
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_put(&w, old ? old : "");
    cnk_putf(&w, "%s%.200s=", old ? "," : "", name);
    for (; *value; value++) cnk_putf(&w, strchr(",\\", *value) ? "\\%c" : "%c", *value);
    const int rc = w.error ? no_memory(err)
                           : store(c, find(properties, "sasl.oauthbearer.extensions"),
                                   (cnk_text){(const char *)w.data, w.len}, err);
    cnk_writer_free(&w);
    return rc;
}

/* A property of its own counts before an option of the line. */
static int set_from_jaas(void *arg, const char *name, const char *value, chronik_error *err) {
    cnk_kclient_config *c = arg;
    const property *p = find(jaas_options, name);
    if (p) return c->values[p->id] ? 0 : store(c, p, cnk_text_of(value), err);
    if (begins(name, "extension_")) return add_extension(c, name + strlen("extension_"), value, err);
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "sasl.jaas.config has an option that is not supported; it takes username, password, tokenauth, "
                     "clientId, clientSecret, scope and extension_NAME");
}

cnk_kclient_config *cnk_kclient_config_reread(const cnk_kclient_config *c) {
    cnk_kclient_config *fresh = c->rereads ? cnk_kclient_config_new(c->io) : NULL;
    if (!fresh) return NULL;

    chronik_error err = CHRONIK_ERROR_INIT;
    char **v = fresh->values;
    int rc = cnk_kclient_config_read(fresh, c->file, &err);
    for (int id = 0; !rc && id < CNK_KCLIENT_PROPERTIES; id++) {
        if (!c->overrides_file[id]) continue;
        cnk_kclient_secret_free(v[id]);
        v[id] = c->values[id] ? cnk_strdup(c->values[id]) : NULL;
        if (c->values[id] && !v[id]) rc = CHRONIK_ENOMEM;
    }
    if (!rc && v[CNK_KCLIENT_JAAS]) rc = cnk_conf_jaas_client_options(v[CNK_KCLIENT_JAAS], set_from_jaas, fresh, &err);

    /* The secret for another address must not go to the one in force. */
    const bool bearer = c->mechanism == CNK_OAUTHBEARER;
    const cnk_kclient_property address = bearer ? CNK_KCLIENT_TOKEN_URL : CNK_KCLIENT_SERVERS;
    const bool whole = bearer ? v[CNK_KCLIENT_OAUTH_ID] && v[CNK_KCLIENT_OAUTH_SECRET]
                              : v[CNK_KCLIENT_USER] && v[CNK_KCLIENT_PASSWORD];
    if (!rc && whole && v[address] && cnk_kclient_property_is(c, address, v[address])) return fresh;

    cnk_kclient_config_free(fresh);
    return NULL;
}

static int follow_login(cnk_kclient_config *c, chronik_error *err) {
    char *const *v = c->values;
    const char *jaas = v[CNK_KCLIENT_JAAS];
    const int rc = jaas ? cnk_conf_jaas_client_options(jaas, set_from_jaas, c, err) : 0;
    if (rc) return rc;
    c->mechanism = v[CNK_KCLIENT_TOKEN_FILE] || v[CNK_KCLIENT_TOKEN_URL] ? CNK_OAUTHBEARER
                   : jaas && strstr(jaas, ".PlainLoginModule")           ? CNK_PLAIN
                                                                         : CNK_SCRAM_SHA_512;
    for (int m = 0; m < CNK_MECHANISM_COUNT; m++)
        if (cnk_kclient_property_is(c, CNK_KCLIENT_MECHANISM, cnk_mechanism_name((cnk_mechanism)m)))
            c->mechanism = (cnk_mechanism)m;
    if (c->mechanism == CNK_OAUTHBEARER) return cnk_kclient_token_check(c, err);
    if (v[CNK_KCLIENT_USER] && v[CNK_KCLIENT_PASSWORD]) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "a login with %s needs sasl.username and sasl.password, or sasl.jaas.config",
                     cnk_mechanism_name(c->mechanism));
}

/* Without security.protocol, the other properties and the schemes of the addresses say it. */
static void follow_protocol(cnk_kclient_config *c) {
    const char *protocol = c->values[CNK_KCLIENT_PROTOCOL];
    if (protocol) {
        c->login = begins(protocol, "SASL");
        c->tls = begins(protocol, "SSL") || begins(protocol, "SASL_SSL");
        return;
    }
    for (int id = CNK_KCLIENT_MECHANISM; id < CNK_KCLIENT_CA_FILE; id++) c->login |= c->values[id] != NULL;
    for (int id = CNK_KCLIENT_CA_FILE; id < CNK_KCLIENT_NO_EFFECT; id++) c->tls |= c->values[id] != NULL;
    for (const char *p = c->values[CNK_KCLIENT_SERVERS]; p && *p; p++) c->tls |= begins(p, "SSL://");
}

static int anchor(const cnk_kclient_config *c, char **value, const char *scheme, chronik_error *err) {
    char base[PATH_MAX], whole[2 * PATH_MAX + 8];
    if (!*value || !begins(*value, scheme)) return 0;
    const char *path = *value + strlen(scheme);
    if (path[0] == '/' || cnk_disk_absolute(c->io->disk_ops, c->io->disk, ".", base, sizeof base) != 0) return 0;

    snprintf(whole, sizeof whole, "%s%s/%.*s", scheme, base, PATH_MAX, path);
    char *copy = cnk_strdup(whole);
    if (!copy) return no_memory(err);

    cnk_free(*value);
    *value = copy;
    return 0;
}

int cnk_kclient_config_anchor(cnk_kclient_config *c, chronik_error *err) {
    static const cnk_kclient_property files[] = {CNK_KCLIENT_TOKEN_FILE, CNK_KCLIENT_OAUTH_CA, CNK_KCLIENT_CHAIN_FILE,
                                                 CNK_KCLIENT_KEY_FILE};
    int rc = anchor(c, &c->values[CNK_KCLIENT_TOKEN_URL], "file:", err);
    for (size_t i = 0; !rc && i < sizeof files / sizeof *files; i++) rc = anchor(c, &c->values[files[i]], "", err);
    if (!rc && !cnk_kclient_property_is(c, CNK_KCLIENT_CA_FILE, CNK_KCLIENT_SYSTEM_CAS))
        rc = anchor(c, &c->values[CNK_KCLIENT_CA_FILE], "", err);

    c->rereads = c->file != NULL;
    return rc ? rc : anchor(c, &c->file, "", err);
}

int cnk_kclient_config_finish(cnk_kclient_config *c, chronik_error *err) {
    char *const *v = c->values;
    cnk_net_tls *context = NULL;
    long limit = 0;
    if (v[CNK_KCLIENT_RESPONSE_LIMIT] && !parse_number(v[CNK_KCLIENT_RESPONSE_LIMIT], INT32_MAX, &limit))
        return cnk_error(err, CHRONIK_EINVAL, 0, "receive.message.max.bytes must be a number from 1 to %d", INT32_MAX);
    if (cnk_text_of(v[CNK_KCLIENT_CLIENT_ID]).len > CLIENT_ID_BYTES_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "client.id may have up to %d bytes", CLIENT_ID_BYTES_MAX);
    c->response_bytes_max = (size_t)limit;
    follow_protocol(c);
    int rc = parse_servers(c, err);
    if (!rc && c->login) rc = follow_login(c, err);
    if (!rc && c->login && !c->tls && !v[CNK_KCLIENT_PROTOCOL] &&
        (c->mechanism == CNK_PLAIN || c->mechanism == CNK_OAUTHBEARER))
        rc = cnk_error(err, CHRONIK_EINVAL, 0,
                       "%s shows its secret to the network; set security.protocol to SASL_SSL, or to SASL_PLAINTEXT if "
                       "that is meant",
                       cnk_mechanism_name(c->mechanism));
    if (!rc && c->tls) rc = cnk_kclient_context_take(c, err, &context);
    cnk_net_tls_drop(context);
    return rc;
}
