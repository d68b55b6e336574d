/* The listeners for Kafka clients, each with a name and a protocol: those of Kafka's options `listeners`, `advertised.listeners` and
 * `listener.security.protocol.map`, or the one of bind.addr, kafka.port and kafka.protocol. Pure. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/conf/advertised.h"
#include "platform/conf/internal.h"
#include "platform/conf/listener_options.h"
#include "platform/conf/text.h"

/* ---- one listener ------------------------------------------------------------------------------------------------ */

typedef struct context {
    const cnk_conf *conf;
    const char *at; /* where the list comes from */
    chronik_error *err;
} context;

static int bad(const context *c, const cnk_conf_entry *e, const char *why) {
    char shown[CNK_TEXT_SHOWN_MAX];
    return cnk_error(c->err, CHRONIK_EINVAL, 0, "%s: '%s' %s", c->at,
                     cnk_text_show(e->name, (size_t)(e->value + e->value_len - e->name), shown), why);
}

/* "host:port", the host perhaps empty or in brackets. */
static int read_bind(const context *c, const cnk_conf_entry *e, cnk_conf_listener *l) {
    char text[CNK_CONF_HOST_BYTES + 8];
    char *end = NULL;
    if (e->value_len >= sizeof text) return bad(c, e, "is too long");
    memcpy(text, e->value, e->value_len);
    text[e->value_len] = '\0';
    char *colon = strrchr(text, ':'), *host = text;
    const long port = colon && colon[1] ? strtol(colon + 1, &end, 10) : -1;
    if (port < 0 || port > UINT16_MAX || *end) return bad(c, e, "has no port; give NAME://host:port");
    *colon = '\0';
    if (host[0] == '[' && colon[-1] == ']') host++, colon[-1] = '\0';
    if (strlen(host) >= sizeof l->host) return bad(c, e, "has too long a host");
    memcpy(l->host, host, strlen(host) + 1);
    l->port = (uint16_t)port;
    return 0;
}

static int read_told(const context *c, cnk_conf_listener *l) {
    char text[CNK_CONF_HOST_BYTES + 16];
    cnk_conf_entry e;
    if (!cnk_conf_entry_find(cnk_conf_text(c->conf, CNK_CONF_ADVERTISED_LISTENERS), l->name, strlen(l->name), &e))
        return 0;
    if (e.value_len >= sizeof text) return bad(c, &e, "is too long");
    memcpy(text, e.value, e.value_len);
    text[cnk_conf_entry_told_len(&e)] = '\0';
    if (strrchr(text, ':') == text) { /* a port alone */
        const context told = {c->conf, cnk_conf_origin(c->conf, CNK_CONF_ADVERTISED_LISTENERS), c->err};
        cnk_conf_listener address = {.port = 0};
        const int rc = read_bind(&told, &e, &address);
        l->told_port = address.port;
        return rc;
    }
    return cnk_conf_address(text, cnk_conf_origin(c->conf, CNK_CONF_ADVERTISED_LISTENERS), l->told_host,
                            sizeof l->told_host, &l->told_port, c->err);
}

static int read_one(const context *c, const cnk_conf_entry *e, cnk_conf_listener *l) {
    const int protocol = cnk_conf_protocol_of(cnk_conf_text(c->conf, CNK_CONF_PROTOCOL_MAP), e->name, e->name_len);
    if (!e->name_len || e->name_len >= sizeof l->name || e->name[e->name_len] != ':')
        return bad(c, e, "has no name; give NAME://host:port");
    if (protocol < 0)
        return bad(c, e,
                   "has no protocol; name the listener PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, or give its name "
                   "one with listener.security.protocol.map");
    memcpy(l->name, e->name, e->name_len);
    l->name[e->name_len] = '\0';
    l->protocol = (cnk_conf_protocol)protocol;
    const int rc = read_bind(c, e, l);
    return rc ? rc : read_told(c, l);
}

/* ---- all of them ------------------------------------------------------------------------------------------------- */

bool cnk_conf_lists_listeners(const cnk_conf *conf) {
    return cnk_conf_text(conf, CNK_CONF_LISTENERS)[0] &&
           cnk_conf_source_of(conf, CNK_CONF_LISTENERS) >= cnk_conf_source_of(conf, CNK_CONF_KAFKA_PORT);
}

/* Unless somebody says otherwise, users ask for logins, and a certificate for TLS. */
static cnk_conf_protocol own_protocol(const cnk_conf *conf) {
    const int64_t said = cnk_conf_int(conf, CNK_CONF_KAFKA_PROTOCOL);
    if (said > 0) return (cnk_conf_protocol)(said - 1);
    const bool tls = cnk_conf_has_keystore(conf);
    const bool login = cnk_conf_text(conf, CNK_CONF_SASL_USERS)[0] || cnk_conf_text(conf, CNK_CONF_JAAS)[0] ||
                       cnk_conf_has_token_keys(conf);
    return (cnk_conf_protocol)((tls ? CNK_CONF_SSL : 0) | (login ? CNK_CONF_SASL_PLAINTEXT : 0));
}

static int take_own(const context *c, cnk_conf_listener *l) {
    const cnk_conf *conf = c->conf;
    const char *name = cnk_conf_text(conf, CNK_CONF_LISTENER_NAME);
    l->protocol = own_protocol(conf);
    snprintf(l->name, sizeof l->name, "%s", name[0] ? name : cnk_conf_protocol_name(l->protocol));
    snprintf(l->host, sizeof l->host, "%s", cnk_conf_text(conf, CNK_CONF_BIND_ADDR));
    l->port = (uint16_t)cnk_conf_int(conf, CNK_CONF_KAFKA_PORT);
    if (cnk_conf_text(conf, CNK_CONF_ADVERTISED_ADDR)[0]) return 0;
    if (name[0]) return read_told(c, l);

    /* A bad address does not stop this start; kafka_rules.c warns of it. */
    cnk_conf_listener told = *l;
    if (!cnk_conf_text(conf, CNK_CONF_LISTENERS)[0] && read_told(&(context){conf, c->at, NULL}, &told) == 0) *l = told;
    return 0;
}

static int check_pair(const context *c, const cnk_conf_listener *a, const cnk_conf_listener *b) {
    if (strcasecmp(a->name, b->name) == 0)
        return cnk_error(c->err, CHRONIK_EINVAL, 0, "%s: two listeners are called %s; give each a name of its own",
                         c->at, a->name);
    if (a->port == b->port && a->port && strcmp(a->host, b->host) == 0)
        return cnk_error(c->err, CHRONIK_EINVAL, 0, "%s: %s and %s have the same port; give each one of its own", c->at,
                         a->name, b->name);
    return 0;
}

/* False if a test's defaults have set bind.addr, or if it is only the host of another listener in the same server.properties. */
static bool bind_addr_covers_list(const cnk_conf *conf) {
    const cnk_conf_source source = cnk_conf_source_of(conf, CNK_CONF_BIND_ADDR);
    const char *origin = cnk_conf_origin(conf, CNK_CONF_BIND_ADDR);

    if (strcmp(origin, cnk_conf_option_at(CNK_CONF_TEST_CONTROLS)->name) == 0) return false;
    return source == CNK_CONF_FROM_DEFAULT || source > CNK_CONF_FROM_FILE ||
           strcmp(origin, cnk_conf_origin(conf, CNK_CONF_LISTENERS)) != 0;
}

static int take_list(const context *c, cnk_conf_listener *ret, size_t *ret_count) {
    const char *list = cnk_conf_text(c->conf, CNK_CONF_LISTENERS);
    cnk_conf_entry e;
    size_t count = 0;
    int rc = 0;
    while (!rc && cnk_conf_entry_next(&list, &e)) {
        if (count == CNK_CONF_LISTENERS_MAX)
            return cnk_error(c->err, CHRONIK_EINVAL, 0, "%s: there can be %d listeners", c->at, CNK_CONF_LISTENERS_MAX);
        rc = read_one(c, &e, &ret[count]);
        for (size_t i = 0; !rc && i < count; i++) rc = check_pair(c, &ret[i], &ret[count]);
        count++;
    }
    if (!rc && !count) rc = cnk_error(c->err, CHRONIK_EINVAL, 0, "%s: no listener is named", c->at);

    for (size_t i = 0; i < count && !bind_addr_covers_list(c->conf); i++)
        if (!ret[i].host[0]) ret[i].host[0] = '*';
    *ret_count = count;
    return rc;
}

static void put_inner_last(const cnk_conf *conf, cnk_conf_listener *all, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (strcasecmp(all[i].name, cnk_conf_text(conf, CNK_CONF_INNER_LISTENER)) != 0) continue;
        const cnk_conf_listener inner = all[i];
        memmove(&all[i], &all[i + 1], (count - i - 1) * sizeof *all);
        all[count - 1] = inner;
        all[count - 1].inner = true;
        return;
    }
}

/* If a server.properties has one listener besides the inner one, stronger sources change it as they change a single one. */
static int apply_stronger(const cnk_conf *conf, cnk_conf_listener *all, size_t count, chronik_error *err) {
    const cnk_conf_source listed = cnk_conf_source_of(conf, CNK_CONF_LISTENERS);
    const char *told = cnk_conf_text(conf, CNK_CONF_ADVERTISED_ADDR);
    if (cnk_conf_source_of(conf, CNK_CONF_LISTENER_NAME) != listed) return 0;
    for (size_t i = 0; i < count && cnk_conf_source_of(conf, CNK_CONF_BIND_ADDR) > listed; i++)
        snprintf(all[i].host, sizeof all[i].host, "%s", cnk_conf_text(conf, CNK_CONF_BIND_ADDR));
    all->protocol = own_protocol(conf);
    return told[0] ? cnk_conf_advertised_parse(told, all->told_host, sizeof all->told_host, &all->told_port, err) : 0;
}

int cnk_conf_listeners(const cnk_conf *conf, cnk_conf_listener *ret, size_t *ret_count, chronik_error *err) {
    const context c = {conf, cnk_conf_origin(conf, CNK_CONF_LISTENERS), err};
    size_t count = 1;
    memset(ret, 0, CNK_CONF_LISTENERS_MAX * sizeof *ret);
    int rc = cnk_conf_lists_listeners(conf) ? take_list(&c, ret, &count) : take_own(&c, ret);
    if (!rc && count > 1) put_inner_last(conf, ret, count);
    if (!rc && count > 1) rc = apply_stronger(conf, ret, count, err);
    if (!rc) *ret_count = count;
    return rc;
}
