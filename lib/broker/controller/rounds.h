/* Chooses the partitions that a round of the controller looks at, a few in each turn of the loop. For the shard's thread. */
#ifndef CNK_CONTROLLER_ROUNDS_H
#define CNK_CONTROLLER_ROUNDS_H

#include "broker/shard/peers.h"

#define CNK_ROUNDS_IN_A_SWEEP 10u /* every partition has a look within so many */

typedef enum cnk_attention {
    CNK_PARTITION_QUIET,  /* its next look is that of the sweep */
    CNK_PARTITION_ACTIVE, /* it has one in every round */
    CNK_PARTITION_SUSPECT /* it has one in every round, and its group may have gone on without this replica */
} cnk_attention;

typedef struct cnk_rounds {
    cnk_list active, suspects, due; /* partitions; `due` have not had their look in this round */
    size_t topic;                   /* the sweep's place in the image */
    int32_t partition;
    size_t sweep_left; /* in this round */
    bool begun;
    uint32_t election_ms; /* the shard's timeout at the last round */
} cnk_rounds;

typedef cnk_attention cnk_rounds_look(cnk_nodes *nodes, const cnk_meta_topic *topic, int32_t partition);

/* Initializes the lists of a zeroed struct. */
void cnk_controller_rounds_init(cnk_rounds *rounds);
/* Looks at the next partitions. True: the round is over, and the next call begins another. */
bool cnk_controller_rounds_walk(cnk_nodes *nodes, cnk_rounds_look *look);
/* Makes the next round look at the partition. NULL-safe. */
void cnk_controller_rounds_watch(cnk_partition *partition);
/* Returns the next suspect of the round that is over, or NULL at the end. `after` is NULL at first. */
const cnk_partition *cnk_controller_rounds_suspect(const cnk_nodes *nodes, const cnk_partition *after);

extern const size_t cnk_controller_partition_bytes; /* of p->controller */
/* Initializes p->controller, which is zeroed. */
void cnk_controller_partition_init(cnk_partition *p);
/* Takes the partition out of the rounds, before it is freed. */
void cnk_controller_partition_close(cnk_partition *p);

#endif
