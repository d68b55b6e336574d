/* Lets a host in this library go on when one voter of a set of two is gone for good.
 *
 * Every majority of such a set has both voters. So the remaining voter alone overlaps them all, and may count as a majority
 * of that set. The other set of a joint configuration keeps its rule. */
#ifndef CNK_RAFT_PAIR_H
#define CNK_RAFT_PAIR_H

#include <chronik/raft.h>

/* Leaves the voter out of each set of two, until the configuration changes or commits. The caller knows that no member ever excuses
 * the set's other voter. Returns false if the voter is unknown, or is excused already. */
bool cnk_raft_excuse_voter(chronik_raft *group, uint64_t voter);

#endif
