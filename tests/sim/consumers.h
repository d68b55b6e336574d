/* The clients of one group, for sim_group and sim_cluster. consumers.c says what is checked. */
#ifndef SIM_CONSUMERS_H
#define SIM_CONSUMERS_H

#include "broker/core/broker.h"
#include "platform/base/rng.h"
#include "sim/io_sim.h"

#define SIM_CONSUMERS_GROUP "members"

typedef struct sim_place { /* a shard that takes calls */
    sim_world *world;      /* NULL: it is down */
    unsigned loop;
    cnk_shard *shard;
} sim_place;

typedef struct sim_consumers_host {
    cnk_rng *rng;
    bool trace;
    unsigned places;
    int32_t session_ms;
    sim_place (*place)(unsigned number);
    uint64_t (*now_ms)(void); /* no broker's clock runs faster */
    bool (*step)(void);       /* time passes, and sim_consumers_step runs. False: the run is over */
    void (*wrong)(const char *text);
} sim_consumers_host;

typedef struct sim_consumers sim_consumers;

extern uint64_t sim_consumers_moves; /* partitions that clients have got, in all runs */

bool sim_consumers_wanted(uint64_t seed); /* from 4,000,000 to 4,999,999, and in some seeds of `make hunt` */
/* For free(), after the brokers. The second half of each million seeds has a streams group. */
sim_consumers *sim_consumers_new(const sim_consumers_host *host, uint64_t seed);
void sim_consumers_options(sim_consumers *s, cnk_broker_options *options);
void sim_consumers_step(sim_consumers *s);
void sim_consumers_ask_at(sim_consumers *s, unsigned place); /* all idle members send a heartbeat there */

/* The rest is for a time without faults, in this order. */
void sim_consumers_upgrade(sim_consumers *s);    /* all come to rest and none is classic */
void sim_consumers_hold_still(sim_consumers *s); /* at rest; from then on, no partition may move */
uint64_t sim_consumers_digest(sim_consumers *s); /* of the coordinator's state */
void sim_consumers_end(sim_consumers *s);        /* a consumer group becomes classic */

#endif
