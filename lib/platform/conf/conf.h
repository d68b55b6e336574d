/* conf: the options of a node, from every source, checked. The table is options.h; README.md has the rules.
 *
 * Threads: a cnk_conf belongs to its maker; once a node has it, nobody changes it. */
#ifndef CNK_CONF_CONF_H
#define CNK_CONF_CONF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

#include "platform/base/bytes.h"
#include "platform/conf/options.h"

typedef enum cnk_conf_id {
#define CNK_X(id, section, name, type, fallback, min, max, unit, flags, others, doc) CNK_CONF_##id,
    CNK_CONF_OPTIONS(CNK_X)
#undef CNK_X
        CNK_CONF_COUNT
} cnk_conf_id;

typedef enum cnk_conf_type {
    CNK_CONF_BOOL,
    CNK_CONF_INT,
    CNK_CONF_BYTES,
    CNK_CONF_MS,
    CNK_CONF_PORT,
    CNK_CONF_TEXT,
    CNK_CONF_CHOICE
} cnk_conf_type;

typedef enum cnk_conf_section {
    CNK_CONF_NODE,
    CNK_CONF_NET,
    CNK_CONF_STORAGE,
    CNK_CONF_TOPICS,
    CNK_CONF_CLIENTS,
    CNK_CONF_SECURITY,
    CNK_CONF_CLUSTER,
    CNK_CONF_SECTION_COUNT
} cnk_conf_section;

enum {
    CNK_CONF_NO_EFFECT = 1, /* accepted and documented so; told as a warning where it is set */
    CNK_CONF_HIDDEN = 4,    /* for developers: not in the help */
    CNK_CONF_SECRET = 8,    /* its value is never shown */
    CNK_CONF_DYNAMIC = 16,  /* may change while the node runs */
    CNK_CONF_LISTENER = 32  /* a listener may have its own: listener.name.NAME.OPTION */
};

typedef struct cnk_conf_option {
    cnk_conf_id id;
    cnk_conf_section section;
    const char *name; /* dotted */
    cnk_conf_type type;
    const char *fallback; /* the default, as text; "" for TEXT, and for numbers: unset */
    int64_t min, max;
    const char *unit; /* a CHOICE's choices, separated by | */
    unsigned flags;
    const char *others; /* other names, separated by blanks */
    const char *doc;
} cnk_conf_option;

/* Where a value comes from; the larger wins. */
typedef enum cnk_conf_source {
    CNK_CONF_FROM_DEFAULT,
    CNK_CONF_FROM_AMBIENT,
    CNK_CONF_FROM_FILE,
    CNK_CONF_FROM_ENV,
    CNK_CONF_FROM_FLAG,
    CNK_CONF_FROM_PROGRAM
} cnk_conf_source;

typedef struct cnk_conf cnk_conf;

const cnk_conf_option *cnk_conf_option_at(size_t index); /* NULL past the end */
const char *cnk_conf_section_title(cnk_conf_section section);
const cnk_conf_option *cnk_conf_option_find(const char *name); /* any spelling; NULL: unknown */
const char *cnk_conf_nearest(const char *name);                /* dotted; NULL where nothing is near */

int cnk_conf_new(cnk_conf **ret_conf);
void cnk_conf_free(cnk_conf *conf); /* NULL-safe */
int cnk_conf_copy(const cnk_conf *conf, cnk_conf **ret_conf);

/* Takes `value` for the option with this name, in any spelling. EINVAL with a sentence: unknown name, bad value, or a
 * different value from the same source. `where` names the place, for the sentence and for cnk_conf_origin; may be NULL.
 * A program's value is taken as it stands; around those of other sources blanks and quotes are dropped, and ~ is HOME. */
int cnk_conf_set(cnk_conf *conf, const char *name, const char *value, cnk_conf_source source, const char *where,
                 chronik_error *err);

/* All CHRONIK_ variables, and those that the table lists. `environment`: NULL-terminated "NAME=value". */
int cnk_conf_load_env(cnk_conf *conf, char *const *environment, chronik_error *err);
/* A file's contents, TOML or Kafka's server.properties; `path` is for error messages. */
int cnk_conf_load_file(cnk_conf *conf, const char *bytes, size_t len, const char *path, chronik_error *err);
/* --name value, --name=value, -x value, -xvalue; a BOOL may stand alone. Takes options out of argv: *ret_argc words that are none
 * stay, in order, argv[0] among them. After `--` all words stay. --help and --version stay too. */
int cnk_conf_load_args(cnk_conf *conf, int argc, char **argv, chronik_error *err, int *ret_argc);

/* What goes together and what does not: EINVAL with a sentence that names the remedy. Call after the last source. */
int cnk_conf_check(const cnk_conf *conf, chronik_error *err);

/* Values. Numbers that are unset are -1 (see cnk_conf_is_set). */
const char *cnk_conf_text(const cnk_conf *conf, cnk_conf_id id); /* as given; never NULL; borrowed */
int64_t cnk_conf_int(const cnk_conf *conf, cnk_conf_id id);      /* in ms, bytes, or as it is; CHOICE: its number */
bool cnk_conf_bool(const cnk_conf *conf, cnk_conf_id id);
cnk_conf_source cnk_conf_source_of(const cnk_conf *conf, cnk_conf_id id);
bool cnk_conf_is_set(const cnk_conf *conf, cnk_conf_id id); /* not the default, or a default other than "" */

/* Where the value comes from: "default", "program", "--kafka-port", "CHRONIK_KAFKA_PORT", "chronik.toml:3: kafka_port". */
const char *cnk_conf_origin(const cnk_conf *conf, cnk_conf_id id);
/* Returns whether the file is a server.properties, or Kafka's variables give the listeners or the users. */
bool cnk_conf_is_of_kafka(const cnk_conf *conf);
/* data.dir as it was typed, where blanks, quotes or ~ have been read out of it; else NULL. */
const char *cnk_conf_typed_dir(const cnk_conf *conf);

/* What the sources hold that is not taken, a sentence each; quiet: of interest to who looks for it alone. NULL past the end. */
const char *cnk_conf_note_at(const cnk_conf *conf, size_t index, bool *ret_quiet);

/* The value in its plain form, as DescribeConfigs shows it: bytes and milliseconds as numbers, true or false. A login or a query in a URL,
 * and a pasted key, are hidden; the caller hides SECRET options. */
int cnk_conf_format(const cnk_conf *conf, cnk_conf_id id, char *buf, size_t size);
/* Whether the value is a key itself, and not the name of a file. No message may repeat it. */
bool cnk_conf_is_pasted(const cnk_conf *conf, cnk_conf_id id);

/* What ssl.enabled.protocols and sasl.enabled.mechanisms allow, as bits; 0: nothing that is supported. */
enum { CNK_CONF_TLS_1_2 = 1, CNK_CONF_TLS_1_3 = 2 };
unsigned cnk_conf_tls_versions(const cnk_conf *conf);
unsigned cnk_conf_mechanisms(const cnk_conf *conf); /* 1 << cnk_mechanism */
/* Whether a list with commas has the word, in any case. */
bool cnk_conf_list_has(const char *list, const char *word);

/* The address that clients are told to come to: "host", "host:port", "[v6]:port", each also behind a listener's name ("PLAINTEXT://"). The host is copied, without
 * brackets; port 0: none was given. EINVAL with the remedy where no client can come there; `at` begins the sentence. */
int cnk_conf_address(const char *text, const char *at, char *host, size_t size, uint16_t *ret_port, chronik_error *err);

/* Looks an address up in max.connections.per.ip.overrides, and changes *limit if it is there. EINVAL: the list has a malformed entry, or a host
 * name; the other entries count all the same. */
int cnk_conf_address_limit(cnk_text list, const char *address, int64_t *limit, chronik_error *err);

/* ---- the listeners for Kafka clients (listeners.c) ---- */

#define CNK_CONF_LISTENERS_MAX 8
#define CNK_CONF_HOST_BYTES 256

typedef enum cnk_conf_protocol { /* bits: TLS, logins */
                                 CNK_CONF_PLAINTEXT,
                                 CNK_CONF_SSL,
                                 CNK_CONF_SASL_PLAINTEXT,
                                 CNK_CONF_SASL_SSL
} cnk_conf_protocol;

enum { CNK_CONF_NODES_AUTO = 4 }; /* the choice of security.inter.broker.protocol that follows those four */
const char *cnk_conf_protocol_name(cnk_conf_protocol protocol);

typedef struct cnk_conf_listener {
    char name[64];
    cnk_conf_protocol protocol;
    char host[CNK_CONF_HOST_BYTES]; /* to bind to; "": the node's (bind.h); "*": all addresses */
    uint16_t port;
    char told_host[CNK_CONF_HOST_BYTES]; /* that its clients are told; "", 0: advertised.listeners has none */
    uint16_t told_port;
    bool inner; /* inter.broker.listener.name names it, and there are others */
} cnk_conf_listener;

/* At least one, the inner one last; ret: room for CNK_CONF_LISTENERS_MAX. EINVAL, EUNSUPPORTED. */
int cnk_conf_listeners(const cnk_conf *conf, cnk_conf_listener *ret, size_t *ret_count, chronik_error *err);
/* Whether they are those of the option `listeners`; else there is one, that of kafka.port. */
bool cnk_conf_lists_listeners(const cnk_conf *conf);

/* ---- the nodes of a cluster (peers.c) ---- */

#define CNK_CONF_PEERS_MAX 128
#define CNK_CONF_SEEDS_MAX 15 /* a node without a cluster asks so many, the first of its list */

/* default.replication.factor, which is three in a cluster where nobody says otherwise. */
int64_t cnk_conf_replicas(const cnk_conf *conf, size_t nodes);
/* Whether min.insync.replicas exceeds the replicas that a new topic can get by default. */
bool cnk_conf_lacks_replicas(const cnk_conf *conf, size_t nodes);

typedef struct cnk_conf_peer {
    int32_t id; /* given, or its place in the list */
    char host[256];
    uint16_t kafka, wal, raft;
} cnk_conf_peer;

/* A list as in cluster.peers, of any length; `at` begins each message. EINVAL, EUNSUPPORTED. */
int cnk_conf_peers_read(const char *text, const char *at, cnk_conf_peer *ret_peers, size_t max, size_t *ret_count,
                        chronik_error *err);
/* Those of cluster.peers; none: this is a single node. EINVAL, EUNSUPPORTED. */
int cnk_conf_peers(const cnk_conf *conf, cnk_conf_peer *ret_peers, size_t max, size_t *ret_count, chronik_error *err);

#define CNK_CONF_SECRETS_MAX 2
/* Those of cluster.secret: the new one, and the old one while it changes; borrowed. EINVAL. */
int cnk_conf_secrets(const cnk_conf *conf, cnk_text ret_secrets[CNK_CONF_SECRETS_MAX], size_t *ret_count,
                     chronik_error *err);

#endif
