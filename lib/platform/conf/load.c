/* Names of options in their four spellings, and two of the outer sources: files and flags. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/edit_distance.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/internal.h"
#include "platform/conf/scope.h"
#include "platform/conf/text.h"
#include "platform/conf/toml.h"
#include "platform/conf/value.h"

enum { NAME_MAX_BYTES = CNK_CONF_NAME_BYTES };

/* ---- names ----------------------------------------------------------------------------------------------------- */

bool cnk_conf_is_among(const char *words, const char *word) {
    if (!*words || !*word) return false;
    for (const char *p = words; (p = strstr(p, word)); p++)
        if ((p == words || p[-1] == ' ') && strcspn(p, " ") == strlen(word)) return true;
    return false;
}

static bool is_short_flag(const char *name) { return name[0] == '-' && name[1] && name[1] != '-' && !name[2]; }

const cnk_conf_option *cnk_conf_option_find(const char *name) {
    char folded[NAME_MAX_BYTES];
    if (!name[0]) return NULL;
    bool exact = is_short_flag(name); /* short flags are not folded */
    if (!exact && !cnk_conf_fold(name, folded)) return NULL;
    const cnk_conf_option *o;
    for (size_t i = 0; (o = cnk_conf_option_at(i)); i++) {
        if (!exact && strcmp(o->name, folded) == 0) return o;
        if (cnk_conf_is_among(o->others, name) || (!exact && cnk_conf_is_among(o->others, folded))) return o;
    }
    return NULL;
}

const cnk_conf_option *cnk_conf_scope_split(const char *name, char ret_scope[CNK_CONF_SCOPE_BYTES]) {
    name += strncmp(name, "CHRONIK_", 8) == 0 ? 8 : strncmp(name, "--", 2) == 0 ? 2 : 0;
    if (!cnk_conf_scope_equal(name, CNK_CONF_LISTENER_PREFIX, strlen(CNK_CONF_LISTENER_PREFIX))) return NULL;
    name += strlen(CNK_CONF_LISTENER_PREFIX);
    for (size_t len = 0; name[len] && len < CNK_CONF_SCOPE_BYTES; len++) {
        if (len == 0 || !strchr("._-", name[len])) continue;
        const cnk_conf_option *o = cnk_conf_option_find(name + len + 1);
        if (!o || !(o->flags & CNK_CONF_LISTENER)) continue;
        memcpy(ret_scope, name, len);
        ret_scope[len] = '\0';
        return o;
    }
    return NULL;
}

/* Also behind the prefix of a listener or a link. */
static const cnk_conf_option *find_any(const char *name) {
    char scope[CNK_CONF_SCOPE_BYTES];
    const cnk_conf_option *o = cnk_conf_option_find(name);
    if (!o) o = cnk_conf_links_row(name);
    return o ? o : cnk_conf_scope_split(name, scope);
}

const char *cnk_conf_nearest(const char *name) {
    char folded[NAME_MAX_BYTES];
    if (!cnk_conf_fold(name, folded)) return NULL;
    const char *best = NULL;
    size_t best_distance = strlen(folded) / 3 + 2;
    const cnk_conf_option *o;
    for (size_t i = 0; (o = cnk_conf_option_at(i)); i++) {
        if (o->flags & CNK_CONF_HIDDEN) continue;
        size_t d = cnk_edit_distance(folded, o->name, best_distance);
        if (d < best_distance) best = o->name, best_distance = d;
    }
    return best;
}

/* Names of Kafka's that have counterparts, and are not like them. */
static const char *counterpart(const char *name) {
    static const struct {
        const char *name, *ours;
    } known[] = {{"port", "kafka.port"},
                 {"advertised.port", "advertised.addr"},
                 {"host.name", "bind.addr"},
                 {"advertised.host.name", "advertised.addr"},
                 {"role", "cluster.enabled"},
                 {"zookeeper.connect", "cluster.peers"},
                 {"host", "bind.addr"},
                 {"data", "data.dir"},
                 {"bootstrap.servers", "bind.addr"}};
    char folded[NAME_MAX_BYTES];
    for (size_t i = 0; cnk_conf_fold(name, folded) && i < sizeof known / sizeof *known; i++)
        if (strcmp(known[i].name, folded) == 0) return known[i].ours;
    return NULL;
}

/* The nearest option's name in the spelling of `like`: a flag for a flag, a variable for a variable. */
static const char *nearest_like(const char *like, char *buf, size_t size) {
    const char *near = counterpart(like);
    if (!near) near = cnk_conf_nearest(like);
    if (!near) return NULL;
    bool flag = like[0] == '-', variable = strncmp(like, "CHRONIK_", 8) == 0, dots = strchr(like, '.');
    int n = snprintf(buf, size, "%s%s", flag ? "--" : variable ? "CHRONIK_" : "", near);
    if (n < 0 || (size_t)n >= size) return NULL;
    for (char *p = buf + (variable ? 8 : flag ? 2 : 0); *p; p++) {
        if (*p == '.')
            *p = flag ? '-' : dots ? '.' : '_';
        else if (variable)
            *p = (char)toupper((unsigned char)*p);
    }
    return buf;
}

int cnk_conf_unknown(const char *where, const char *name, chronik_error *err) {
    char buf[NAME_MAX_BYTES + 16], shown[CNK_TEXT_SHOWN_MAX];
    const char *near = nearest_like(name, buf, sizeof buf);
    cnk_text_show(where, strlen(where), shown);

    if (strncmp(name, "--KAFKA_", strlen("--KAFKA_")) == 0)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s: there is no such option; that is a container's variable. Drop KAFKA_, and use lower case "
                         "with dots, as in num.partitions",
                         shown);
    return near ? cnk_error(err, CHRONIK_EINVAL, 0, "%s: there is no such option; did you mean %s?", shown, near)
                : cnk_error(err, CHRONIK_EINVAL, 0, "%s: there is no such option; %s lists them", shown,
                            name[0] == '-' ? "--help" : "chronik.toml(5)");
}

/* ---- file ------------------------------------------------------------------------------------------------------ */

typedef struct file_peer {        /* an element of [[peers]] */
    char id[12], address[3][300]; /* kafka, wal, raft */
    int line;
} file_peer;

typedef struct file_walk {
    cnk_conf *conf;
    size_t count; /* of keys */
    const char *path;
    chronik_error *err;
    file_peer *peers; /* CNK_CONF_PEERS_MAX of them, where there are any */
    int peer_count;
    char peers_at[256];
} file_walk;

/* `bind.kafka = "0.0.0.0:9092"` and the like: a listener's address and port in one. */
static int set_listener(file_walk *w, const cnk_toml_item *item, const char *where, const char *address_option,
                        const char *port_option) {
    char host[256];
    const char *colon = strrchr(item->value, ':');
    if (!colon || (size_t)(colon - item->value) >= sizeof host)
        return cnk_error(w->err, CHRONIK_EINVAL, 0, "%s: '%s' is not an address with a port; give host:port", where,
                         item->value);
    memcpy(host, item->value, (size_t)(colon - item->value));
    host[colon - item->value] = '\0';
    const char *address = host[0] ? host : "*";
    int rc = address_option ? cnk_conf_set(w->conf, address_option, address, CNK_CONF_FROM_FILE, where, w->err) : 0;
    return rc ? rc : cnk_conf_set(w->conf, port_option, colon + 1, CNK_CONF_FROM_FILE, where, w->err);
}

static int take_peer(file_walk *w, const cnk_toml_item *item, const char *where) {
    static const char *const keys[] = {"peers.kafka", "peers.wal", "peers.raft"};
    if (item->element >= CNK_CONF_PEERS_MAX)
        return cnk_error(w->err, CHRONIK_EUNSUPPORTED, 0, "%s: a cluster has at most %d nodes", where,
                         CNK_CONF_PEERS_MAX);
    if (!w->peers) {
        w->peers = cnk_calloc(CNK_CONF_PEERS_MAX, sizeof *w->peers);
        if (!w->peers) return cnk_error(w->err, CHRONIK_ENOMEM, 0, "%s: out of memory", where);
        snprintf(w->peers_at, sizeof w->peers_at, "%s", where);
    }
    if (item->element >= w->peer_count) w->peer_count = item->element + 1;
    file_peer *p = &w->peers[item->element];
    if (!p->line) p->line = item->line;
    char *to = strcmp(item->key, "peers.id") == 0 ? p->id : NULL;
    size_t size = sizeof p->id;
    for (int i = 0; i < 3 && !to; i++)
        if (strcmp(item->key, keys[i]) == 0) {
            to = p->address[i];
            size = sizeof p->address[i];
        }
    if (!to) return cnk_error(w->err, CHRONIK_EINVAL, 0, "%s: a peer has id, kafka, wal and raft", where);
    if (strlen(item->value) >= size) return cnk_error(w->err, CHRONIK_EINVAL, 0, "%s: the value is too long", where);
    memcpy(to, item->value, strlen(item->value) + 1);
    return 0;
}

/* The length of the host in host:port, where an IPv6 address has brackets; 0: it is something else. */
static size_t host_of(const char *address) {
    const char *colon = strrchr(address, ':');
    const size_t len = colon ? (size_t)(colon - address) : 0;
    if (len == 0 || strchr(address, ',') || !colon[1] || colon[1 + strspn(colon + 1, "0123456789")]) return 0;
    return address[0] == '[' ? (colon[-1] == ']' ? len : 0) : memchr(address, ':', len) ? 0 : len;
}

/* As cluster.peers has it: one host for all three. */
static int add_peer(const file_walk *w, const file_peer *p, char *text, size_t size) {
    static const char *const defaults[] = {"9092", "9291", "5001"};
    const char *first = NULL;
    for (int a = 0; a < 3; a++) {
        const char *address = p->address[a];
        char shown[CNK_TEXT_SHOWN_MAX];
        if (!address[0]) continue;
        if (host_of(address) == 0)
            return cnk_error(w->err, CHRONIK_EINVAL, 0,
                             "%s:%d: '%s' is not an address with a port; give host:port, or [host]:port for IPv6",
                             w->path, p->line, cnk_text_show(address, strlen(address), shown));
        if (!first) first = address;
        if (host_of(address) != host_of(first) || strncmp(address, first, host_of(first)) != 0)
            return cnk_error(w->err, CHRONIK_EUNSUPPORTED, 0, "%s:%d: the addresses of a peer must have the same host",
                             w->path, p->line);
    }
    if (!first)
        return cnk_error(w->err, CHRONIK_EINVAL, 0,
                         "%s: number %d of [[peers]] has no address; give it kafka = \"host:port\"", w->path,
                         (int)(p - w->peers) + 1);
    size_t n = (size_t)snprintf(text, size, "%s%s%.*s", p->id, p->id[0] ? "@" : "", (int)host_of(first), first);
    for (int a = 0; a < 3; a++)
        n += (size_t)snprintf(text + n, size - n, ":%s",
                              p->address[a][0] ? strrchr(p->address[a], ':') + 1 : defaults[a]);
    return 0;
}

static int set_peers(file_walk *w) {
    enum { PEER_BYTES = 1300 }; /* each address may be nothing but its port */
    char *text = cnk_calloc((size_t)w->peer_count + 1, PEER_BYTES);
    int rc = 0;
    if (!text) return cnk_error(w->err, CHRONIK_ENOMEM, 0, "%s: out of memory", w->path);
    for (int i = 0; i < w->peer_count && !rc; i++) {
        const size_t n = strlen(text);
        if (i > 0) memcpy(text + n, ",", 2);
        rc = add_peer(w, &w->peers[i], text + n + (i > 0), PEER_BYTES - 1);
    }
    if (!rc) rc = cnk_conf_set(w->conf, "cluster.peers", text, CNK_CONF_FROM_FILE, w->peers_at, w->err);
    cnk_free(text);
    return rc;
}

static int take_item(void *arg, const cnk_toml_item *item) {
    static const struct {
        const char *key, *address, *port;
    } listeners[] = {
        {"bind.kafka", "bind.addr", "kafka.port"}, {"bind.wal", NULL, "wal.port"},     {"bind.raft", NULL, "raft.port"},
        {"bind.metrics", NULL, "metrics.port"},    {"bind.search", NULL, "http.port"},
    };
    file_walk *w = arg;
    char where[256];
    w->count++;
    snprintf(where, sizeof where, "%s:%d: %s", w->path, item->line, item->key);
    for (size_t i = 0; i < sizeof listeners / sizeof *listeners; i++)
        if (strcmp(item->key, listeners[i].key) == 0)
            return set_listener(w, item, where, listeners[i].address, listeners[i].port);
    if (strcmp(item->key, "advertise.kafka") == 0)
        return cnk_conf_set(w->conf, "advertised.addr", item->value, CNK_CONF_FROM_FILE, where, w->err);
    if (strcmp(item->key, "advertise.wal") == 0 || strcmp(item->key, "advertise.raft") == 0) return 0; /* clusters' */
    if (item->element >= 0) {
        if (strncmp(item->key, "peers.", 6) == 0) return take_peer(w, item, where);
        return cnk_error(w->err, CHRONIK_EINVAL, 0, "%s: there is no such array of tables", where);
    }
    if (!find_any(item->key)) return cnk_conf_unknown(where, item->key, w->err);
    if (find_any(item->key)->id == CNK_CONF_CONFIG)
        return cnk_error(w->err, CHRONIK_EINVAL, 0, "%s: a file cannot name another; leave it out", where);
    return cnk_conf_set(w->conf, item->key, item->value, CNK_CONF_FROM_FILE, where, w->err);
}

int cnk_conf_load_toml(cnk_conf *conf, const char *text, size_t len, const char *path, chronik_error *err) {
    file_walk w = {.conf = conf, .path = path, .err = err};
    char *utf8 = NULL;
    size_t utf8_len = 0;
    int rc = cnk_text_decode(text, len, false, path, err, &utf8, &utf8_len);
    if (!rc) rc = cnk_toml_read(utf8, utf8_len, path, take_item, &w, err);
    cnk_free(utf8);
    if (!rc && w.peers) rc = set_peers(&w);
    cnk_free(w.peers);
    if (!rc && !w.count && (rc = cnk_conf_note(conf, false, "%s: there is no option in the file", path)))
        cnk_error(err, rc, 0, "%s: out of memory", path);
    return rc;
}

int cnk_conf_load_file(cnk_conf *conf, const char *bytes, size_t len, const char *path, chronik_error *err) {
    char *text = NULL;
    size_t text_len = 0;
    /* Java reads and writes these files in Latin-1. */
    int rc = cnk_text_decode(bytes, len, true, path, err, &text, &text_len);
    if (rc) return rc;
    if (cnk_conf_is_kafkas(text, text_len, path)) {
        rc = cnk_conf_load_kafkas(conf, text, path, err);
        cnk_free(text);
        return rc;
    }
    cnk_free(text);
    return cnk_conf_load_toml(conf, bytes, len, path, err);
}

/* ---- flags ----------------------------------------------------------------------------------------------------- */

/* A switch may stand alone, or be followed by a word that says which way. */
static bool is_switch_word(const char *word) {
    return word && (strcasecmp(word, "true") == 0 || strcasecmp(word, "false") == 0);
}

/* -p1, -d/x, -d=/x: what follows a short flag's letter, where it can be a value; NULL: it cannot, so that -data-dir is not
 * read as the directory ata-dir. */
static const char *value_behind(const cnk_conf_option *o, const char *rest) {
    int64_t number;
    if (rest[0] == '=') return rest + 1;
    if (o->type == CNK_CONF_TEXT) return strchr("/.~", rest[0]) ? rest : NULL;
    return cnk_value_parse(o, rest, &number) ? NULL : rest;
}

/* The option that a word names, and its value where the word holds one, else NULL. NULL: none. */
static const cnk_conf_option *read_flag(const char *word, char name[NAME_MAX_BYTES], const char **ret_value) {
    const char *equals = word[1] == '-' ? strchr(word, '=') : NULL;
    bool joined = word[1] != '-' && word[2];
    size_t len = equals ? (size_t)(equals - word) : joined ? 2 : strlen(word);
    *ret_value = equals ? equals + 1 : NULL;
    if (len >= NAME_MAX_BYTES) len = NAME_MAX_BYTES - 1; /* no option's name is so long */
    memcpy(name, word, len);
    name[len] = '\0';
    const cnk_conf_option *o = find_any(name);
    if (!joined || !o) return o;
    *ret_value = value_behind(o, word + 2);
    return *ret_value ? o : NULL;
}

/* Word processors make one long dash of the two. */
static bool is_long_dash(const char *word) {
    return strncmp(word, "\u2013", 3) == 0 || strncmp(word, "\u2014", 3) == 0 || strncmp(word, "\u2212", 3) == 0;
}

int cnk_conf_load_args(cnk_conf *conf, int argc, char **argv, chronik_error *err, int *ret_argc) {
    int kept = argc > 0 ? 1 : 0;
    for (int i = 1; i < argc; i++) {
        char *word = argv[i], name[NAME_MAX_BYTES];
        const char *value;
        if (strcmp(word, "--") == 0) {
            while (i < argc) argv[kept++] = argv[i++];
            break;
        }
        if (is_long_dash(word))
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s: that is a long dash; options begin with two short ones, --",
                             word);
        if (word[0] != '-' || !word[1] || strcmp(word, "--help") == 0 || strcmp(word, "--version") == 0 ||
            strcmp(word, "-h") == 0 || strcmp(word, "-V") == 0) {
            argv[kept++] = word;
            continue;
        }
        const cnk_conf_option *o = read_flag(word, name, &value);
        if (!o && strcmp(word, "-b") == 0)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "-b: there is no such option; chronik-ctl takes it, also for search and sql");
        if (!o) return cnk_conf_unknown(word[1] == '-' ? name : word, word[1] == '-' ? name : word, err);
        if (!value && o->type == CNK_CONF_BOOL && !is_switch_word(i + 1 < argc ? argv[i + 1] : NULL))
            value = "true";
        else if (!value && i + 1 < argc)
            value = argv[++i];
        if (!value)
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s: the value is missing; give it after a blank or a '='", name);
        int rc = cnk_conf_set(conf, name, value, CNK_CONF_FROM_FLAG, name, err);
        if (rc) return rc;
    }
    *ret_argc = kept;
    return 0;
}
