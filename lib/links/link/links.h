/* link: follows the topics of another Kafka, or forwards topics to one. README.md has the rules.
 *
 * This header opens and stops the links of a node. They need a broker, and no chronik_node. Without links and marked
 * topics there is no timer, no job and no connection. */
#ifndef CNK_LINK_LINKS_H
#define CNK_LINK_LINKS_H

#include "broker/core/broker.h"

typedef struct cnk_links cnk_links;

typedef struct cnk_links_options {
    const chronik_io *io;
    cnk_broker *broker;
    const cnk_meta_config
        *options; /* the node's options link.NAME.*, with their whole names; the texts are borrowed until `free` */
    size_t option_count;
    const char *host_name; /* the default of `edge`; copied */
    bool open_to_all;      /* this node's clients need no login */
    bool has_registry_url; /* schema.registry.url is set */
    uint64_t buffer_bytes; /* 0: CNK_LINK_BUFFER_BYTES */
    uint64_t directory;    /* differs in a copy of the data directory; 0: unknown, as in a cluster */
    /* Counts the work that a stop has to wait for. */
    _Atomic uint64_t *calls_open;
    /* Takes a line for the log, on any shard's thread. */
    void (*log)(void *arg, bool warning, const char *text);
    void *arg;
} cnk_links_options;

/* Checks the options, reads their files, and sets the broker's hooks. Call it after cnk_broker_open, before the loops
 * run. It blocks. Returns EINVAL, ENOMEM or a file's error, with a text. */
int cnk_links_open(const cnk_links_options *options, chronik_error *err, cnk_links **ret_links);
/* Begins to look for topics. Call it on shard 0's thread, once the broker is ready. */
void cnk_links_start(cnk_links *links);
/* Ends all work of one shard, and begins to abort its transactions. Call it on each shard's thread, before
 * cnk_broker_stop. The loops must run on until `calls_open` is 0. NULL-safe, and may be repeated. */
void cnk_links_stop(cnk_links *links, cnk_shard *shard);
/* Frees the links while the loops are at rest, before cnk_broker_free. NULL-safe. */
void cnk_links_free(cnk_links *links);

#endif
