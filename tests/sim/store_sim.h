/* An object store in the simulated world. It outlives every world, and may say that it has not done what it has done. */
#ifndef SIM_STORE_SIM_H
#define SIM_STORE_SIM_H

#include <chronik/store.h>

#include "platform/base/rng.h"
#include "sim/io_sim.h"
#include "storage/store/store.h"

typedef struct sim_store sim_store;

sim_store *sim_store_new(uint64_t seed);
void sim_store_free(sim_store *store); /* NULL-safe */
/* From now on a request that has failed may arrive later, also in another world. */
void sim_store_delay(sim_store *store);
void sim_store_settle(sim_store *store);            /* all of these arrive */
uint64_t sim_store_changes(const sim_store *store); /* requests to put or to delete, so far */
uint64_t sim_store_gets(const sim_store *store);
/* The object keeps only so many bytes; 0: it is gone. */
void sim_store_lose(sim_store *store, const char *key, uint64_t left);
/* A world's way to it: each call takes time there, and ends with it. While *faulty, some fail, before or after they have had their effect. */
typedef struct sim_store_door {
    sim_store *store;
    sim_world *world; /* NULL: the checker's, for reading; it takes no time and never fails */
    const bool *faulty;
} sim_store_door;
cnk_store sim_store_of(sim_store_door *door);
size_t sim_store_count(const sim_store *store, const char *prefix);

#endif
