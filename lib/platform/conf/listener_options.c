/* See listener_options.h. Pure. */
#include "platform/conf/listener_options.h"

#include "platform/conf/scope.h"

enum { REQUIRED = 2 }; /* among the choices of ssl.client.auth */

/* Two ways to say one thing: a listener that sets the first does not inherit the second. */
static const cnk_conf_id rivals[][2] = {
    {CNK_CONF_SSL_KEYSTORE, CNK_CONF_TLS_KEY},
    {CNK_CONF_SSL_KEYSTORE, CNK_CONF_SSL_KEYSTORE_KEY},
    {CNK_CONF_SSL_KEYSTORE, CNK_CONF_SSL_KEYSTORE_CHAIN},
    {CNK_CONF_SSL_KEYSTORE_KEY, CNK_CONF_TLS_KEY},
    {CNK_CONF_SSL_KEYSTORE_CHAIN, CNK_CONF_SSL_KEYSTORE},
    {CNK_CONF_SSL_TRUSTSTORE, CNK_CONF_SSL_AUTHORITIES},
    {CNK_CONF_SSL_AUTHORITIES, CNK_CONF_SSL_TRUSTSTORE},
    {CNK_CONF_SSL_CLIENT_AUTH, CNK_CONF_TLS_REQUIRE},
};

static const cnk_conf *own_of(const cnk_conf *conf, const char *listener) {
    const cnk_conf_scope *scope;
    for (size_t i = 0; (scope = cnk_conf_scope_at(conf, i)); i++)
        if (cnk_conf_scope_equal(scope->name, listener, SIZE_MAX)) return scope->own;
    return NULL;
}

/* An empty value sets nothing: an empty list of versions would allow all. But an empty list of mechanisms admits nobody. */
static bool sets(const cnk_conf *own, cnk_conf_id id) {
    return own && cnk_conf_source_of(own, id) != CNK_CONF_FROM_DEFAULT &&
           (cnk_conf_text(own, id)[0] || id == CNK_CONF_SASL_MECHANISMS);
}

static int assign_of_tokens(cnk_conf *copy, const cnk_conf *conf, const char *listener) {
    const cnk_conf_scope *scope;
    int rc = 0;
    for (size_t i = 0; (scope = cnk_conf_scope_at(conf, i)); i++)
        for (cnk_conf_id id = CNK_CONF_OAUTH_KEYS; !rc && id <= CNK_CONF_OAUTH_AUTHORITIES; id++)
            if (cnk_conf_scope_is_of_tokens(scope->name, id, listener) && sets(scope->own, id))
                rc = cnk_conf_assign(copy, id, scope->own);
    return rc;
}

int cnk_conf_of_listener(const cnk_conf *conf, const char *listener, cnk_conf **ret_conf) {
    const cnk_conf *own = own_of(conf, listener);
    cnk_conf *copy = NULL;
    int rc = cnk_conf_copy(conf, &copy);
    for (size_t i = 0; !rc && i < sizeof rivals / sizeof *rivals; i++)
        if (sets(own, rivals[i][0])) rc = cnk_conf_assign(copy, rivals[i][1], NULL);
    for (int id = 0; !rc && id < CNK_CONF_COUNT; id++)
        if (sets(own, (cnk_conf_id)id)) rc = cnk_conf_assign(copy, (cnk_conf_id)id, own);
    if (!rc) rc = assign_of_tokens(copy, conf, listener);
    if (rc)
        cnk_conf_free(copy);
    else
        *ret_conf = copy;
    return rc;
}

bool cnk_conf_listener_sets(const cnk_conf *conf, const char *listener, cnk_conf_id id) {
    return sets(own_of(conf, listener), id);
}

bool cnk_conf_listener_authenticates(const cnk_conf *conf, const char *listener, cnk_conf_protocol protocol) {
    const cnk_conf *own = own_of(conf, listener);
    if (protocol != CNK_CONF_SSL) return protocol != CNK_CONF_PLAINTEXT;
    return cnk_conf_client_auth(sets(own, CNK_CONF_SSL_CLIENT_AUTH) ? own : conf) == REQUIRED;
}

const cnk_conf *cnk_conf_listener_lookup(const cnk_conf *conf, const char *name, const cnk_conf_option **ret_option) {
    char scope[CNK_CONF_SCOPE_BYTES];
    const cnk_conf_option *o = cnk_conf_scope_split(name, scope);
    if (!o) return NULL;
    const cnk_conf *own = own_of(conf, scope);
    *ret_option = o;
    return sets(own, o->id) ? own : conf;
}

int64_t cnk_conf_reauth_ms(const cnk_conf *conf, const char *listener, int mechanism) {
    const cnk_conf_scope *scope;
    for (size_t i = 0; (scope = cnk_conf_scope_at(conf, i)); i++)
        if (cnk_conf_scope_mechanism(scope->name, listener) == mechanism && sets(scope->own, CNK_CONF_REAUTH_MS))
            return cnk_conf_int(scope->own, CNK_CONF_REAUTH_MS);
    return cnk_conf_int(conf, CNK_CONF_REAUTH_MS);
}

int cnk_conf_client_auth(const cnk_conf *conf) {
    return cnk_conf_bool(conf, CNK_CONF_TLS_REQUIRE) ? REQUIRED : (int)cnk_conf_int(conf, CNK_CONF_SSL_CLIENT_AUTH);
}

void cnk_conf_client_auth_clear(cnk_conf *conf) {
    (void)cnk_conf_assign(conf, CNK_CONF_TLS_REQUIRE, NULL); /* a default needs no memory */
    (void)cnk_conf_assign(conf, CNK_CONF_SSL_CLIENT_AUTH, NULL);
}

bool cnk_conf_has_keystore(const cnk_conf *conf) {
    return sets(conf, CNK_CONF_SSL_KEYSTORE) || sets(conf, CNK_CONF_SSL_KEYSTORE_CHAIN) ||
           sets(conf, CNK_CONF_SSL_KEYSTORE_KEY);
}

bool cnk_conf_has_truststore(const cnk_conf *conf) {
    return sets(conf, CNK_CONF_SSL_TRUSTSTORE) || sets(conf, CNK_CONF_SSL_AUTHORITIES);
}
