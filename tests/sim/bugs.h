/* Known mistakes by name, for simulations that put them back in several modules. */
#ifndef SIM_BUGS_H
#define SIM_BUGS_H

#include "broker/coord/machine.h"
#include "broker/core/broker.h"
#include "mutations/switches.h"
#include "replication/replica/replica.h"
#include "sim/program.h"
#include "storage/tier/tier.h"
#include "storage/wal/internal.h"

enum { SIM_BUGS_MAX = 128 };

typedef struct sim_bug {
    const char *name; /* NULL: the table's end */
    enum cnk_wal_bug wal;
    enum cnk_log_bug log;
    enum cnk_tier_bug tier;
    enum cnk_replica_bug replica;
    enum cnk_coord_bug coord;
    enum cnk_broker_bug broker;
    enum cnk_delivery_bug delivery;
} sim_bug;

/* As sim_main, with the table in the place of the program's `bugs` and `bug_set`. */
int sim_main_of_broker(sim_program *program, const sim_bug *bugs, int argc, char **argv);

#endif
