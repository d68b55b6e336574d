/* Options of Kafka's that narrow access and have no counterpart here. To leave one out would admit clients that Kafka refuses, so it stops
 * the start, unless it narrows nothing: no served listener uses it, or its value allows all that the node allows.
 *
 * kafka.c keeps them while it reads a file. They are judged after the last source, since flags change the listeners. Pure.
 * An option that a listener may have (scope.h) is judged only if a flag has replaced that listener.
 *
 * Kafka's other options in ssl.* and sasl.* are about the broker's own key and login, or about mechanisms that are not offered. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/conf/internal.h"
#include "platform/conf/listener_options.h"
#include "platform/conf/scope.h"

#define PREFIX CNK_CONF_LISTENER_PREFIX
#define SECURITY "org.apache.kafka.common.security."

enum { ALWAYS = 0, TLS = CNK_CONF_SSL, LOGIN = CNK_CONF_SASL_PLAINTEXT, CERTIFICATES = 4 };

typedef struct rule {
    const char *name;
    unsigned needs;    /* of a listener, or the option has no effect in Kafka either */
    const char *stock; /* values that narrow nothing, separated by blanks */
    bool (*allows_all)(const cnk_conf *conf, const char *name, const char *value); /* or NULL */
    const char *why; /* NULL: there is such an option, for all listeners together */
} rule;

/* ---- values that allow all that the node allows ------------------------------------------------------------------ */

static bool asks_no_more(const cnk_conf *conf, const char *name, const char *value) {
    (void)name;
    const int asked = strcasecmp(value, "none") == 0 ? 0 : strcasecmp(value, "requested") == 0 ? 1 : 2;
    return asked <= cnk_conf_client_auth(conf);
}

static bool is_same(const cnk_conf *conf, const char *name, const char *value) {
    return strcmp(value, cnk_conf_text(conf, cnk_conf_option_find(name)->id)) == 0;
}

static bool is_no_lower(const cnk_conf *conf, const char *name, const char *value) {
    return strtoll(value, NULL, 10) >= cnk_conf_int(conf, cnk_conf_option_find(name)->id);
}

static bool expires_no_sooner(const cnk_conf *conf, const char *name, const char *value) {
    return cnk_conf_int(conf, CNK_CONF_REAUTH_MS) > 0 && is_no_lower(conf, name, value);
}

static bool has_versions(const cnk_conf *conf, const char *name, const char *value) {
    (void)name;
    return (cnk_conf_tls_versions(conf) & ~cnk_conf_versions_in(value)) == 0;
}

static bool has_mechanisms(const cnk_conf *conf, const char *name, const char *value) {
    (void)name;
    return (cnk_conf_mechanisms(conf) & ~cnk_conf_mechanisms_in(value)) == 0;
}

/* The suites of tls/mbedtls.c and tls/openssl.c. */
static bool has_suites(const cnk_conf *conf, const char *name, const char *value) {
    static const char *const forms[] = {"TLS_ECDHE_ECDSA_WITH_", "TLS_ECDHE_RSA_WITH_", "TLS_"};
    static const char *const ciphers[] = {"AES_128_GCM_SHA256", "AES_256_GCM_SHA384", "CHACHA20_POLY1305_SHA256"};
    (void)name;
    for (size_t f = 0; f < 3; f++)
        for (size_t c = 0; c < 3 && (cnk_conf_tls_versions(conf) & (f < 2 ? CNK_CONF_TLS_1_2 : CNK_CONF_TLS_1_3));
             c++) {
            char suite[64];
            snprintf(suite, sizeof suite, "%s%s", forms[f], ciphers[c]);
            if (!cnk_conf_list_has(value, suite)) return false;
        }
    return true;
}

static bool takes_as_much(const cnk_conf *conf, const char *name, const char *value) {
    (void)conf;
    (void)name;
    return strtoll(value, NULL, 10) >= 524288 || strcmp(value, "-1") == 0;
}

static bool takes_no_tokens(const cnk_conf *conf, const char *name, const char *value) {
    (void)name;
    (void)value;
    return !(cnk_conf_mechanisms(conf) & cnk_conf_mechanisms_in("OAUTHBEARER"));
}

static bool takes_same_tokens(const cnk_conf *conf, const char *name, const char *value) {
    return takes_no_tokens(conf, name, value) || is_same(conf, name, value);
}

/* Whether a JAAS line has `user_NAME=`. */
static bool names_user(const char *line, const char *name, size_t len) {
    for (const char *p = line; (p = strstr(p, "user_")) != NULL;) {
        p += strlen("user_");
        if (strncmp(p, name, len) == 0 && p[len + strspn(p + len, " \t")] == '=') return true;
    }
    return false;
}

/* Kafka's modules for SCRAM and OAuth admit every user. That for PLAIN admits the users in its line, so sasl.users must have no others. */
static bool admits_users(const cnk_conf *conf, const char *name, const char *value) {
    static const char scram[] = SECURITY "scram.ScramLoginModule", plain[] = SECURITY "plain.PlainLoginModule";
    static const char bearer[] = SECURITY "oauthbearer.OAuthBearerLoginModule";
    (void)name;
    if (strncmp(value, scram, strlen(scram)) == 0) return true;
    if (strncmp(value, bearer, strlen(bearer)) == 0) return !strstr(value, "RequiredScope");
    if (strncmp(value, plain, strlen(plain)) != 0) return false;
    for (const char *p = cnk_conf_text(conf, CNK_CONF_SASL_USERS); *(p += strspn(p, ", "));) {
        if (strstr(value, "user_") && !names_user(value, p, strcspn(p, ":"))) return false;
        while (*p && *p != ',') p += p[0] == '\\' && p[1] ? 2 : 1;
    }
    return true;
}

/* ---- the table --------------------------------------------------------------------------------------------------- */

#define JAVA "Java classes cannot be loaded, so this guard would not hold; "
#define NO_QUOTA "9223372036854775807"
#define QUOTA(key)                                                                                                     \
    "this quota would not hold; leave it out, and set " key                                                            \
    " with kafka-configs.sh --entity-type clients --entity-default"

static const rule rules[] = {
    {"alter.config.policy.class.name", ALWAYS, "", NULL, JAVA "use ACLs, and leave it out"},
    {"client.quota.callback.class", ALWAYS, "", NULL, JAVA "set quotas with kafka-configs.sh, and leave it out"},
    {"connections.max.reauth.ms", LOGIN, "0", expires_no_sooner, NULL},
    {"create.topic.policy.class.name", ALWAYS, "", NULL, JAVA "use ACLs, and leave it out"},
    {"max.connection.creation.rate", ALWAYS, "", is_no_lower, NULL},
    {"max.connections", ALWAYS, "", is_no_lower, NULL},
    {"principal.builder.class", ALWAYS, SECURITY "authenticator.DefaultKafkaPrincipalBuilder", NULL,
     JAVA "use ssl.principal.mapping.rules, and leave it out"},
    {"quota.consumer.default", ALWAYS, NO_QUOTA, NULL, QUOTA("consumer_byte_rate")},
    {"quota.producer.default", ALWAYS, NO_QUOTA, NULL, QUOTA("producer_byte_rate")},
    {"sasl.enabled.mechanisms", LOGIN, "", has_mechanisms, NULL},
    {"sasl.jaas.config", LOGIN, "", admits_users,
     "this line is not applied, and users that it refuses could log in; name the users in sasl.users, and leave it "
     "out"},
    {"sasl.oauthbearer.expected.audience", LOGIN, "", takes_same_tokens, NULL},
    {"sasl.oauthbearer.expected.issuer", LOGIN, "", takes_same_tokens, NULL},
    {"sasl.oauthbearer.jwks.endpoint.url", LOGIN, "", takes_same_tokens, NULL},
    {"sasl.oauthbearer.jwt.validator.class", LOGIN,
     SECURITY "oauthbearer.DefaultJwtValidator " SECURITY "oauthbearer.BrokerJwtValidator", takes_no_tokens,
     JAVA "see chronik-tokens(7), and leave it out"},
    {"sasl.server.callback.handler.class", LOGIN,
     SECURITY "plain.internals.PlainServerCallbackHandler " SECURITY
              "scram.internals.ScramServerCallbackHandler " SECURITY
              "oauthbearer.OAuthBearerValidatorCallbackHandler " SECURITY
              "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
     NULL, JAVA "name the users in sasl.users, and leave it out"},
    {"sasl.server.max.receive.size", LOGIN, "", takes_as_much,
     "the limit before a login is 524288 bytes, and cannot be lowered; leave it out"},
    {"security.providers", TLS, "", NULL, JAVA "see tls.provider, and leave it out"},
    {"ssl.cipher.suites", TLS, "", has_suites,
     "the suites cannot be narrowed: they are ECDHE with AES-GCM or ChaCha20; leave it out if these will do"},
    {"ssl.client.auth", TLS, "", asks_no_more, NULL},
    {"ssl.enabled.protocols", TLS, "", has_versions, NULL},
    {"ssl.engine.factory.class", TLS, SECURITY "ssl.DefaultSslEngineFactory", NULL, JAVA "leave it out"},
    {"ssl.principal.mapping.rules", TLS | CERTIFICATES, "", is_same, NULL},
    {"ssl.provider", TLS, "SunJSSE", NULL, JAVA "see tls.provider, and leave it out"},
    {"ssl.trustmanager.algorithm", TLS | CERTIFICATES, "PKIX SunPKIX SunX509 X509 X.509", NULL,
     "certificates are checked by PKIX alone; leave it out"},
    {"ssl.truststore.certificates", TLS | CERTIFICATES, "", is_same, NULL},
    {"ssl.truststore.location", TLS | CERTIFICATES, "", is_same, NULL},
};

/* ---- keys: NAME, or listener.name.LISTENER.[MECHANISM.]NAME ------------------------------------------------------ */

static bool has_prefix(const char *key) { return strncmp(key, PREFIX, strlen(PREFIX)) == 0; }

static bool ends_with(const char *text, size_t len, const char *name) {
    const size_t n = strlen(name);
    return len > n && text[len - n - 1] == '.' && strncasecmp(text + len - n, name, n) == 0;
}

/* Kafka's brokers ignore a JAAS line without a listener. */
static const rule *rule_of(const char *key) {
    if (strcmp(key, "sasl.jaas.config") == 0) return NULL;
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        if (has_prefix(key) ? ends_with(key, strlen(key), rules[i].name) : strcmp(key, rules[i].name) == 0)
            return &rules[i];
    return NULL;
}

static bool is_of_mechanism_not_offered(const cnk_conf *conf, const char *key, const rule *r) {
    static const char *const names[] = {"plain", "scram-sha-256", "scram-sha-512", "oauthbearer", "gssapi"};
    if (!has_prefix(key) || !(r->needs & LOGIN)) return false;
    const char *scope = key + strlen(PREFIX);
    if (strlen(scope) <= strlen(r->name)) return false;
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++)
        if (ends_with(scope, strlen(scope) - strlen(r->name) - 1, names[i]))
            return !(cnk_conf_mechanisms(conf) & 1u << i);
    return false;
}

/* ---- judging ----------------------------------------------------------------------------------------------------- */

static bool is_applied(const char *key, const cnk_conf_listener *l) {
    char scope[CNK_CONF_SCOPE_BYTES];
    const cnk_conf_option *o = cnk_conf_scope_split(key, scope);
    return o && cnk_conf_scope_applies(scope, o->id, l->name);
}

/* The nameless listener of kafka.port stands for all that the file names. */
static bool is_for(const cnk_conf *conf, const cnk_conf_guard *g, const cnk_conf_listener *l) {
    char scope[CNK_CONF_SCOPE_BYTES];
    if (!cnk_conf_lists_listeners(conf) && !cnk_conf_text(conf, CNK_CONF_LISTENER_NAME)[0])
        return g->served && !is_applied(g->key, l);
    return cnk_conf_key_is_of(g->key, l->name, strlen(l->name)) && !cnk_conf_scope_split(g->key, scope);
}

static bool is_used(const cnk_conf *conf, const cnk_conf_guard *g, const rule *r, const cnk_conf_listener *l) {
    const unsigned certificates = cnk_conf_client_auth(conf) > 0 ? CERTIFICATES : 0;
    const bool nodes_tls = cnk_conf_int(conf, CNK_CONF_INTER_BROKER) & CNK_CONF_SSL;
    if (!l) return !has_prefix(g->key) && (r->needs == ALWAYS || ((r->needs & TLS) && nodes_tls));
    return (!has_prefix(g->key) || is_for(conf, g, l)) &&
           (((unsigned)l->protocol | certificates) & r->needs) == r->needs;
}

/* An empty value means unset, but an empty list of mechanisms admits nobody. */
static bool is_stock(const rule *r, const char *value) {
    return value[0] ? cnk_conf_is_among(r->stock, value) : r->allows_all != has_mechanisms;
}

int cnk_conf_check_guards(const cnk_conf *conf, const cnk_conf_listener *listener, chronik_error *err) {
    const cnk_conf_guard *g;
    for (size_t i = 0; (g = cnk_conf_guard_at(conf, i)); i++) {
        const rule *r = rule_of(g->key);
        if (!r || is_stock(r, g->value) || !is_used(conf, g, r, listener) ||
            is_of_mechanism_not_offered(conf, g->key, r) || (r->allows_all && r->allows_all(conf, r->name, g->value)))
            continue;
        /* A place without a line number is a variable. It spells the key, and both would crowd out the remedy. */
        const char *key = strchr(g->where, ':') ? g->key : r->name;
        if (r->why) return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s: %s: %s", g->where, key, r->why);
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "%s: %s: this guard would not hold for that listener alone; set %s for all listeners",
                         g->where, key, r->name);
    }
    return 0;
}
