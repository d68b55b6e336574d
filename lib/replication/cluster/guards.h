/* The options that guard a node. Each node tells its own in its beats, so that a difference is noticed. The roster takes the
 * others' to the further shards. */
#ifndef CNK_CLUSTER_GUARDS_H
#define CNK_CLUSTER_GUARDS_H

#include "platform/base/bytes.h"
#include "replication/meta/keeps.h"

enum { CNK_NAME_SET_MAX = 64, CNK_GUARDS_TEXT_BYTES = 320 };

struct cnk_cluster;

/* Names, by their hashes. It lists the first CNK_NAME_SET_MAX; the sum covers all, in any order. */
typedef struct cnk_name_set {
    uint32_t sum, count;
    uint32_t hashes[CNK_NAME_SET_MAX];
} cnk_name_set;

typedef struct cnk_guards {
    bool told;                         /* false: the node has not been heard */
    bool enforced, open, multi_tenant; /* as in cnk_authorizer */
    uint32_t token_secret;             /* a hash of delegation.token.secret.key */
    cnk_name_set super_users;          /* principals */
    cnk_name_set users;                /* of sasl.users. Nothing about a password is told */
    bool keeps_told;
    cnk_keeps keeps; /* that it was started with */
} cnk_guards;

/* Returns a hash of the text that is the same on every node. */
uint32_t cnk_guards_hash(cnk_text text);
/* Adds a name, unless the set lists it already. */
void cnk_name_set_add(cnk_name_set *set, cnk_text name);
/* Returns whether the name's hash is among the listed ones. */
bool cnk_name_set_lists(const cnk_name_set *set, cnk_text name);

/* Appends the guards as a beat carries them. */
void cnk_guards_write(const cnk_guards *guards, cnk_writer *out);
/* Reads the guards from a beat. A failure is left in the reader. */
void cnk_guards_read(cnk_reader *in, cnk_guards *ret_guards);
/* Returns whether `node`, which has `its`, differs from this node. If so, ret_text names the options and the remedy. */
bool cnk_guards_differ(const cnk_guards *own, const cnk_guards *its, int32_t node,
                       char ret_text[CNK_GUARDS_TEXT_BYTES]);

/* Sets this node's guards. Call it on shard 0, before the first beat. */
void cnk_cluster_guards_set(struct cnk_cluster *cluster, const cnk_guards *own);
/* Returns the guards that a node has told last, also while it is down. It never returns NULL. */
const cnk_guards *cnk_cluster_guards(const struct cnk_cluster *cluster, int32_t node);

#endif
