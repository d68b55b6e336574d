/* The nodes of a cluster as people write them: [ID@]HOST[:KAFKA[:WAL:RAFT]], with commas between them, in the same order on each node. Pure. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/conf/conf.h"
#include "platform/conf/pattern.h"
#include "platform/conf/text.h"

enum { SECRET_CHARACTERS_MIN = 16 };

static int bad(chronik_error *err, const char *at, const char *text, size_t len, const char *why) {
    char shown[CNK_TEXT_SHOWN_MAX];
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s: '%s' %s; give host:kafka-port:wal-port:raft-port, such as node1:9092:9291:5001", at,
                     cnk_text_show(text, len, shown), why);
}

/* 1 to 65535, and *p behind it; 0: none. */
static uint16_t read_port(const char **p, const char *end) {
    unsigned long n = 0;
    const char *from = *p;
    while (*p < end && isdigit((unsigned char)**p) && *p - from < 6) n = n * 10 + (unsigned long)(*(*p)++ - '0');
    return *p > from && n <= 65535 ? (uint16_t)n : 0;
}

/* Letters, digits, and what stands between them: no blank, and no other sign that people put between two nodes. */
static bool is_host(const char *p, size_t len, bool brackets) {
    for (size_t i = 0; i < len; i++)
        if (!isalnum((unsigned char)p[i]) && !strchr(brackets ? ".:%-_" : ".-_", p[i])) return false;
    return len > 0 && len < sizeof((cnk_conf_peer *)0)->host;
}

static int read_one(const char *text, size_t len, const char *at, cnk_conf_peer *ret, chronik_error *err) {
    const char *p = text, *end = text + len, *sign = memchr(text, '@', len);
    uint16_t *const ports[] = {&ret->kafka, &ret->wal, &ret->raft};
    *ret = (cnk_conf_peer){.id = -1, .kafka = 9092, .wal = 9291, .raft = 5001};
    if (sign) {
        char *stop;
        const long id = strtol(p, &stop, 10);
        if (stop != sign || stop == p || id < 0 || id > INT32_MAX)
            return bad(err, at, text, len, "has no id from 0 on before its @");
        ret->id = (int32_t)id;
        p = sign + 1;
    }
    const char *host = p, *host_end;
    const bool brackets = p < end && *p == '[';
    if (brackets) {
        host = p + 1;
        host_end = memchr(host, ']', (size_t)(end - host));
        if (!host_end) return bad(err, at, text, len, "has no closing bracket");
        p = host_end + 1;
    } else {
        while (p < end && *p != ':') p++;
        host_end = p;
    }
    if (!brackets && end - p >= 2 && p[0] == ':' && p[1] == ':')
        return bad(err, at, text, len, "needs brackets around its IPv6 address");
    if (!is_host(host, (size_t)(host_end - host), brackets)) return bad(err, at, text, len, "names no host");
    memcpy(ret->host, host, (size_t)(host_end - host));
    int count = 0;
    for (; p < end && count < 3; count++) {
        if (*p++ != ':' || (*ports[count] = read_port(&p, end)) == 0)
            return bad(err, at, text, len, "has no port there");
    }
    if (p < end || count == 2) return bad(err, at, text, len, "has not one port or three");
    return 0;
}

/* 0: there is none. */
static int shared_port(const cnk_conf_peer *a, const cnk_conf_peer *b) {
    if (strcasecmp(a->host, b->host) != 0) return 0;
    return a->kafka == b->kafka ? a->kafka : a->wal == b->wal ? a->wal : a->raft == b->raft ? a->raft : 0;
}

int cnk_conf_peers_read(const char *text, const char *at, cnk_conf_peer *ret, size_t max, size_t *ret_count,
                        chronik_error *err) {
    *ret_count = 0;
    for (const char *p = text; *p;) {
        size_t len = strcspn(p, ","), all = len;
        const char *from = p;
        while (len > 0 && isspace((unsigned char)*from)) from++, len--;
        while (len > 0 && isspace((unsigned char)from[len - 1])) len--;
        if (len > 0 && *ret_count == max)
            return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s: a cluster has at most %zu nodes", at, max);
        if (len > 0) {
            const int rc = read_one(from, len, at, &ret[*ret_count], err);
            if (rc) return rc;
            ++*ret_count;
        }
        p += all + (p[all] == ',');
    }
    for (size_t i = 0; i < *ret_count; i++) {
        const bool has = ret[i].id >= 0;
        if (has != (ret[0].id >= 0))
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "%s: some nodes have ids and others have none; give all of them one, or none", at);
        if (!has) ret[i].id = -(int32_t)(i + 1);
        for (size_t j = 0; j < i; j++) {
            const int port = shared_port(&ret[i], &ret[j]);
            if (ret[j].id == ret[i].id)
                return cnk_error(err, CHRONIK_EINVAL, 0, "%s: two nodes have the id %d", at, (int)ret[i].id);
            if (port)
                return cnk_error(err, CHRONIK_EINVAL, 0,
                                 "%s: two nodes have the address %s:%d; on one machine each needs ports of its own", at,
                                 ret[i].host, port);
        }
    }
    for (size_t i = 0; i < *ret_count; i++) ret[i].id = ret[i].id < 0 ? -ret[i].id : ret[i].id;
    return 0;
}

static int read_pattern(const cnk_conf *conf, cnk_conf_peer *ret, size_t max, size_t *ret_count, chronik_error *err) {
    const char *at = cnk_conf_origin(conf, CNK_CONF_CLUSTER_PATTERN);
    cnk_writer list;
    cnk_writer_growing(&list, 0);
    int rc = cnk_conf_pattern_list(conf, &list, err);
    if (!rc) rc = cnk_conf_peers_read((const char *)list.data, at, ret, max, ret_count, err);
    if (!rc && *ret_count > CNK_CONF_SEEDS_MAX)
        ret[CNK_CONF_SEEDS_MAX].id = (int32_t)cnk_conf_int(conf, CNK_CONF_NODE_ID);
    cnk_writer_free(&list);
    return rc;
}

int cnk_conf_peers(const cnk_conf *conf, cnk_conf_peer *ret, size_t max, size_t *ret_count, chronik_error *err) {
    const char *text = cnk_conf_text(conf, CNK_CONF_CLUSTER_PEERS), *at = cnk_conf_origin(conf, CNK_CONF_CLUSTER_PEERS);
    const bool off = cnk_conf_source_of(conf, CNK_CONF_CLUSTER_ENABLED) != CNK_CONF_FROM_DEFAULT &&
                     !cnk_conf_bool(conf, CNK_CONF_CLUSTER_ENABLED);
    if (!off && cnk_conf_has_pattern(conf)) return read_pattern(conf, ret, max, ret_count, err);
    const int rc = cnk_conf_peers_read(off ? "" : text, at, ret, max, ret_count, err);
    if (rc) return rc;
    if (*ret_count == 0 && cnk_conf_bool(conf, CNK_CONF_CLUSTER_ENABLED))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "cluster.enabled is set, but cluster.peers names no node; name all, this one too");
    if (*ret_count == 1 || *ret_count == 2)
        return cnk_error(
            err, CHRONIK_EUNSUPPORTED, 0,
            "%s: a cluster has three nodes at least; name all, this one too, or leave it out to run a single node", at);
    return 0;
}

int cnk_conf_secrets(const cnk_conf *conf, cnk_text ret[CNK_CONF_SECRETS_MAX], size_t *ret_count, chronik_error *err) {
    const char *at = cnk_conf_origin(conf, CNK_CONF_CLUSTER_SECRET);
    *ret_count = 0;
    for (const char *p = cnk_conf_text(conf, CNK_CONF_CLUSTER_SECRET); *p;) {
        const size_t len = strcspn(p, ",");
        if (len < SECRET_CHARACTERS_MIN)
            return cnk_error(
                err, CHRONIK_EINVAL, 0,
                "%s: a secret has 16 characters at least, and no comma; 'openssl rand -hex 16' makes a good one", at);
        if (*ret_count == CNK_CONF_SECRETS_MAX)
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s: give one secret, or two while it changes", at);
        ret[(*ret_count)++] = (cnk_text){p, len};
        p += len + (p[len] == ',');
    }
    return 0;
}

int64_t cnk_conf_replicas(const cnk_conf *c, size_t nodes) {
    const bool set = cnk_conf_source_of(c, CNK_CONF_REPLICATION_FACTOR) != CNK_CONF_FROM_DEFAULT;
    return set || nodes == 0 ? cnk_conf_int(c, CNK_CONF_REPLICATION_FACTOR) : 3;
}

bool cnk_conf_lacks_replicas(const cnk_conf *c, size_t nodes) {
    const int64_t minimum = cnk_conf_int(c, CNK_CONF_MIN_INSYNC);
    return minimum > cnk_conf_replicas(c, nodes) || minimum > (nodes > 0 ? (int64_t)nodes : 1);
}
