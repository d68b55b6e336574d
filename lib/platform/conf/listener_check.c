/* See listener_check.h. Pure. */
#include "platform/conf/listener_check.h"

#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/advertised.h"
#include "platform/conf/internal.h"
#include "platform/conf/jaas.h"
#include "platform/conf/listener_options.h"
#include "platform/conf/scope.h"

static int check_tls(const cnk_conf *own, const cnk_conf_listener *l, chronik_error *err) {
    if (cnk_conf_has_keystore(own)) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "the listener %s speaks TLS, and there is no certificate; give the file with certificate and "
                     "key as ssl.keystore.location",
                     l->name);
}

/* A JAAS line with references is checked when the node reads their files. */
static int check_logins(const cnk_conf *own, const cnk_conf_listener *l, chronik_error *err) {
    const char *line = cnk_conf_text(own, CNK_CONF_JAAS);
    if (cnk_conf_listener_sets(own, l->name, CNK_CONF_SASL_MECHANISMS) &&
        !cnk_conf_mechanisms_in(cnk_conf_text(own, CNK_CONF_SASL_MECHANISMS)))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "%s names nothing that is supported: add PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512",
                         cnk_conf_origin(own, CNK_CONF_SASL_MECHANISMS));
    if (!line[0] || strstr(line, "${") || !(cnk_conf_mechanisms(own) & cnk_conf_mechanisms_in("PLAIN"))) return 0;
    char *users = cnk_malloc(2 * strlen(line) + 1);
    if (!users) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    const int rc = cnk_conf_jaas_users(line, cnk_conf_origin(own, CNK_CONF_JAAS), err, users);
    cnk_free(users);
    return rc;
}

static int check_one(const cnk_conf *conf, const cnk_conf_listener *l, chronik_error *err) {
    cnk_conf *copy = NULL;
    if (cnk_conf_scope_at(conf, 0) && cnk_conf_of_listener(conf, l->name, &copy))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    const cnk_conf *own = copy ? copy : conf;
    int rc = l->protocol & CNK_CONF_SSL ? check_tls(own, l, err) : 0;
    if (!rc && (l->protocol & CNK_CONF_SASL_PLAINTEXT)) rc = check_logins(own, l, err);
    if (!rc) rc = cnk_conf_check_enabled(own, l->protocol, err);
    if (!rc) rc = cnk_conf_check_guards(own, l, err);
    if (!rc)
        rc = cnk_conf_advertised_http_check(cnk_conf_text(own, CNK_CONF_ADVERTISED_HTTP),
                                            cnk_conf_origin(own, CNK_CONF_ADVERTISED_HTTP), err);
    cnk_conf_free(copy);
    return rc;
}

/* Kafka's files have options of listeners that are not served, such as the controllers'. guards.c judges those. */
static bool is_from_kafka(const cnk_conf *conf, const char *scope) {
    const cnk_conf_guard *g;
    for (size_t i = 0; (g = cnk_conf_guard_at(conf, i)); i++)
        if (cnk_conf_key_is_of(g->key, scope, strlen(scope))) return true;
    return false;
}

/* A mistyped name would leave a listener without its guard. */
static int check_scope(const cnk_conf_scope *scope, const cnk_conf_listener *all, size_t count, chronik_error *err) {
    const cnk_conf_option *o;
    for (size_t id = 0; (o = cnk_conf_option_at(id)); id++) {
        bool fine = cnk_conf_source_of(scope->own, o->id) == CNK_CONF_FROM_DEFAULT;
        for (size_t i = 0; !fine && i < count; i++) fine = cnk_conf_scope_applies(scope->name, o->id, all[i].name);
        if (!fine)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "%s: no listener is called %s; use a name from the option listeners",
                             cnk_conf_origin(scope->own, o->id), scope->name);
    }
    return 0;
}

int cnk_conf_check_listeners(const cnk_conf *conf, chronik_error *err) {
    cnk_conf_listener all[CNK_CONF_LISTENERS_MAX];
    const cnk_conf_scope *scope;
    size_t count = 0;
    int rc = cnk_conf_bool(conf, CNK_CONF_KAFKA_ENABLE) ? cnk_conf_listeners(conf, all, &count, err) : 0;
    for (size_t i = 0; !rc && i < count; i++) rc = check_one(conf, &all[i], err);
    if (!rc) rc = cnk_conf_check_enabled(conf, cnk_conf_int(conf, CNK_CONF_INTER_BROKER) & CNK_CONF_SSL, err);
    if (!rc) rc = cnk_conf_check_guards(conf, NULL, err);
    if (rc || count == 0) return rc;
    for (size_t i = 0; !rc && (scope = cnk_conf_scope_at(conf, i)); i++)
        if (!is_from_kafka(conf, scope->name)) rc = check_scope(scope, all, count, err);
    return rc ? rc : cnk_conf_check_overrides(conf, err);
}
