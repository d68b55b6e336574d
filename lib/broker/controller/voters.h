/* Chooses the voters of the metadata; reassignment.c brings the choice about. For shard 0's thread. */
#ifndef CNK_CONTROLLER_VOTERS_H
#define CNK_CONTROLLER_VOTERS_H

#include "broker/shard/peers.h"

typedef enum cnk_standing { /* the best first */
                            CNK_STANDING_VOTER,
                            CNK_STANDING_VOTER_DOWN,
                            CNK_STANDING_LEARNER,
                            CNK_STANDING_OBSERVER,
                            CNK_STANDING_VOTER_AWAY, /* down for longer than cluster.voter.timeout.ms */
                            CNK_STANDING_UNFIT       /* no voter, and down or with a bad disk */
} cnk_standing;

typedef struct cnk_candidate {
    cnk_voter who;
    uint8_t role, rack; /* rack: as cnk_admin_place_rack numbers them */
    cnk_standing standing;
} cnk_candidate;

/* Pure. Once the chosen ones vote, the choice stays the same. */
cnk_voters cnk_controller_voters_choose(const cnk_candidate *candidates, size_t count);
/* By this node's image, and its view of the others. Never empty on the leader. */
cnk_voters cnk_controller_voters_wanted(const cnk_nodes *nodes);

#endif
