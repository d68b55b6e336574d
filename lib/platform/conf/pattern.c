/* See pattern.h. */
#include "platform/conf/pattern.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/put.h"
#include "platform/conf/scope.h"
#include "platform/conf/text.h"

enum { DIGITS_MAX = 5 };

/* Appends the option's text for the number n, and then the byte `end`. */
static int expand(const cnk_conf *conf, cnk_conf_id id, long n, uint8_t end, cnk_writer *out, chronik_error *err) {
    const char *p = cnk_conf_text(conf, id);
    for (const char *brace; (brace = strchr(p, '{')) != NULL;) {
        const size_t digits = strspn(brace + 1, "0123456789");
        const char *rest = digits ? "+n}" : "n}";
        if (digits > DIGITS_MAX || strncmp(brace + 1 + digits, rest, strlen(rest)) != 0)
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s: write a node's number as {n}, or as a sum such as {30092+n}",
                             cnk_conf_origin(conf, id));
        cnk_write_bytes(out, p, (size_t)(brace - p));
        cnk_putf(out, "%ld", strtol(brace + 1, NULL, 10) + n);
        p = brace + 1 + digits + strlen(rest);
    }
    cnk_put(out, p);
    cnk_write_u8(out, end);
    return out->error ? cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory") : 0;
}

int cnk_conf_pattern_list(const cnk_conf *conf, cnk_writer *list, chronik_error *err) {
    const char *text = cnk_conf_text(conf, CNK_CONF_CLUSTER_PATTERN),
               *at = cnk_conf_origin(conf, CNK_CONF_CLUSTER_PATTERN);
    int rc = 0;
    if (cnk_conf_text(conf, CNK_CONF_CLUSTER_PEERS)[0])
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: cluster.peers is set, too; give only one of them", at);
    if (!strchr(text, '{') || strpbrk(text, ",@"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: give one address with {n} in it and no id, such as node-{n}", at);
    const long own = (long)cnk_conf_int(conf, CNK_CONF_NODE_ID) - 1;
    const long last = own < CNK_CONF_SEEDS_MAX || own >= CNK_CONF_PEERS_MAX ? CNK_CONF_SEEDS_MAX - 1 : own;
    for (long n = 0; n < CNK_CONF_SEEDS_MAX && n < last && !rc; n++)
        rc = expand(conf, CNK_CONF_CLUSTER_PATTERN, n, ',', list, err);
    return rc ? rc : expand(conf, CNK_CONF_CLUSTER_PATTERN, last, 0, list, err);
}

static int set_id(cnk_conf *conf, const char *host, chronik_error *err) {
    const size_t end = strcspn(host, ".");
    size_t begin = end;
    char id[24], shown[CNK_TEXT_SHOWN_MAX];
    while (begin > 0 && isdigit((unsigned char)host[begin - 1])) begin--;
    const long n = strtol(host + begin, NULL, 10);
    if (begin == end || n >= CNK_CONF_PEERS_MAX)
        return cnk_error(
            err, CHRONIK_EINVAL, 0,
            "%s: the host name '%s' does not end in a number from 0 to %d; rename the host, or set node.id",
            cnk_conf_origin(conf, CNK_CONF_CLUSTER_PATTERN), cnk_text_show(host, end, shown), CNK_CONF_PEERS_MAX - 1);
    snprintf(id, sizeof id, "%ld", n + 1);
    return cnk_conf_set(conf, "node.id", id, CNK_CONF_FROM_AMBIENT, "the id from the host name", err);
}

static int rewrite(cnk_conf *conf, cnk_conf_id id, long n, chronik_error *err) {
    cnk_writer text;
    if (!strchr(cnk_conf_text(conf, id), '{')) return 0;
    cnk_writer_growing(&text, 0);
    int rc = expand(conf, id, n, 0, &text, err);
    if (!rc && cnk_conf_rewrite(conf, id, (const char *)text.data))
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    cnk_writer_free(&text);
    return rc;
}

int cnk_conf_pattern_apply(cnk_conf *conf, const char *host_name, chronik_error *err) {
    const cnk_conf_scope *scope;
    if (!cnk_conf_has_pattern(conf)) return 0;
    int rc = cnk_conf_source_of(conf, CNK_CONF_NODE_ID) == CNK_CONF_FROM_DEFAULT ? set_id(conf, host_name, err) : 0;
    const long n = (long)cnk_conf_int(conf, CNK_CONF_NODE_ID) - 1;
    if (!rc && (n < 0 || n >= CNK_CONF_PEERS_MAX))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: with cluster.peers.pattern, give an id from 1 to %d",
                         cnk_conf_origin(conf, CNK_CONF_NODE_ID), CNK_CONF_PEERS_MAX);
    if (!rc) rc = rewrite(conf, CNK_CONF_ADVERTISED_ADDR, n, err);
    if (!rc) rc = rewrite(conf, CNK_CONF_ADVERTISED_LISTENERS, n, err);
    if (!rc) rc = rewrite(conf, CNK_CONF_ADVERTISED_HTTP, n, err);
    for (size_t i = 0; !rc && (scope = cnk_conf_scope_at(conf, i)) != NULL; i++)
        rc = rewrite(scope->own, CNK_CONF_ADVERTISED_HTTP, n, err);
    return rc;
}
