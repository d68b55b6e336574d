/* erase: removes the bytes of all deleted records from this node, its backups and the object store, and lists what remains.
 * README.md has the steps. Shard 0's thread. */
#ifndef CNK_ERASE_ERASE_H
#define CNK_ERASE_ERASE_H

#include <stdatomic.h>

#include "broker/shard/context.h"
#include "platform/base/map.h"
#include "replication/cluster/cluster.h"

struct cnk_indexer;
typedef struct cnk_eraser cnk_eraser;

typedef struct cnk_erase_options { /* all is borrowed */
    const char *data_dir;
    _Atomic uint64_t *calls_open; /* counts the work that a stop waits for */
    struct cnk_indexer *indexer;
    struct { /* the functions of indexer/erase.h, which stands above this module */
        uint64_t (*begin)(struct cnk_indexer *x);
        uint64_t (*advance)(struct cnk_indexer *x);
        size_t (*strays)(const struct cnk_indexer *x, const cnk_map *numbers);
        void (*end)(struct cnk_indexer *x);
    } index;
} cnk_erase_options;

/* Makes the node's eraser, which is idle until it gets an order. Returns 0 or ENOMEM. */
int cnk_erase_open(cnk_broker *broker, const cnk_erase_options *options, cnk_eraser **ret_eraser);
/* Keeps further work from beginning. NULL-safe. */
void cnk_erase_stop(cnk_eraser *eraser);
/* Frees the eraser, while the loops are at rest. NULL-safe. */
void cnk_erase_free(cnk_eraser *eraser);

/* Returns whether another node's question is for cnk_erase_serve. */
bool cnk_erase_is_question(const cnk_asked *asked);
/* Obeys another node's order, and answers with this node's report. An error is for the caller to answer with. */
int cnk_erase_serve(cnk_eraser *eraser, const cnk_asked *asked, cnk_reader question);

/* ---- asking all nodes ---- */

typedef enum cnk_erase_order { /* Nodes tell each other these numbers. */
                               CNK_ERASE_REPORT,
                               CNK_ERASE_JOIN, /* a node that has had no erasure since its start begins this one */
                               CNK_ERASE_BEGIN /* every node begins a new one, in the place of one that runs */
} cnk_erase_order;

enum { CNK_ERASE_KEYS_MAX = 500 };

/* The keys that the user has deleted. They are looked for where no partitioner proves that their tombstones have met them. */
typedef struct cnk_erase_keys {
    uint32_t count;
    bool has_binary; /* keys that were typed as text prove nothing about a topic with binary keys */
    uint64_t hashes[CNK_ERASE_KEYS_MAX];
} cnk_erase_keys;

/* Adds a key. Returns false if there are too many. Any thread. */
bool cnk_erase_keys_add(cnk_erase_keys *keys, const void *key, size_t len);

typedef struct cnk_erase_round cnk_erase_round;

/* Gives the order to this node and all others. Only CNK_ERASE_BEGIN reads the keys.
 * `done` comes later, unless cnk_erase_round_is_over is true at once. NULL: no memory. */
cnk_erase_round *cnk_erase_round_begin(cnk_eraser *eraser, cnk_erase_order order, const cnk_erase_keys *keys,
                                       void (*done)(void *arg), void *arg);
/* Returns whether no node's answer is outstanding. */
bool cnk_erase_round_is_over(const cnk_erase_round *round);
/* Writes the nodes' reports as the JSON of GET /admin/erase. */
void cnk_erase_round_write(const cnk_erase_round *round, cnk_writer *body);
/* Frees a round that is over, with its reports. NULL-safe. */
void cnk_erase_round_free(cnk_erase_round *round);

#endif
