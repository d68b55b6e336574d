/* Compares the options that guard this node with the other nodes' options, and with the metadata. Shard 0's thread.
 * `users` are those of sasl.users, and may be NULL. */
#ifndef CNK_RUNTIME_GUARDS_H
#define CNK_RUNTIME_GUARDS_H

#include "platform/auth/auth.h"
#include "node/runtime/runtime.h"

typedef struct cnk_guard_gaps {
    uint64_t differing_nodes;  /* that are up */
    uint64_t ignored_acls;     /* because no node has an authorizer */
    uint64_t hidden_passwords; /* users of sasl.users who also have a password in the metadata */
} cnk_guard_gaps;

typedef void cnk_guard_say(void *arg, const char *subject, const char *sentence);

/* Makes the beats carry this node's options. Call it when the broker has got its cluster. */
void cnk_runtime_guards_tell(cnk_runtime *rt, const cnk_users *users);
/* Counts the gaps. `say` gets a sentence about each, with the remedy, and may be NULL. */
cnk_guard_gaps cnk_runtime_guards_gaps(const cnk_runtime *rt, const cnk_users *users, cnk_guard_say *say, void *arg);
/* Raises a problem for each gap, and for each difference in retention. */
void cnk_runtime_guards_survey(cnk_runtime *rt, const cnk_users *users);
/* Gives `say` a sentence about each node that would keep records for another time than this one. */
void cnk_runtime_guards_keep_differences(const cnk_runtime *rt, cnk_guard_say *say, void *arg);
/* Takes from the asker each right that another node's options would refuse. Returns whether it took any. On the asker's shard. */
bool cnk_runtime_guards_narrow(cnk_asker *asker);
/* Returns a node whose sasl.users names the user, also if it is down, or -1. This node may be left out. On that shard. */
int32_t cnk_runtime_guards_naming_node(const cnk_shard *shard, cnk_text user);
/* Returns whether it is certain that no member's sasl.users names the user. Members that are down count too. */
bool cnk_runtime_guards_none_names(const cnk_runtime *rt, const cnk_users *users, cnk_text user);
/* Returns a number that changes with the names in any member's sasl.users, and when a member is first heard. */
uint64_t cnk_runtime_guards_names_sum(const cnk_runtime *rt);

#endif
