/* Planted bugs, which show that the world finds bugs. All processes have them. */
#include <string.h>

#include "platform/base/assert.h"
#include "sim/bugs.h"
#include "world/world.h"

static const sim_bug bugs[] = {
    {"ack-before-sync", .wal = CNK_WAL_BUG_ACK_BEFORE_SYNC},
    {"erased-reused", .wal = CNK_WAL_BUG_ERASED_REUSED},
    {"expires-deleted", .broker = CNK_BROKER_BUG_EXPIRES_DELETED},
    {"expires-hidden", .coord = CNK_COORD_BUG_EXPIRES_HIDDEN},
    {"marker-dropped", .broker = CNK_BROKER_BUG_MARKER_DROPPED},
    {"no-key", .broker = CNK_BROKER_BUG_SCHEDULE_NO_KEY},
    {"no-read-back", .broker = CNK_BROKER_BUG_SCHEDULE_NO_READ_BACK},
    {"no-search", .broker = CNK_BROKER_BUG_SCHEDULE_NO_SEARCH},
    {"purges-on-jump", .broker = CNK_BROKER_BUG_PURGES_ON_JUMP},
    {"shared-reused", .wal = CNK_WAL_BUG_SHARED_REUSED},
    {"source-first", .tier = CNK_TIER_BUG_SOURCE_FIRST},
    {"trims-beyond", .broker = CNK_BROKER_BUG_SCHEDULE_TRIMS_BEYOND},
    {"unwritten-synced", .wal = CNK_WAL_BUG_UNWRITTEN_SYNCED},
};

void world_plant(const char *name) {
    for (size_t i = 0; i < sizeof bugs / sizeof *bugs; i++) {
        if (strcmp(bugs[i].name, name) != 0) continue;

        cnk_invariants_are_off = true; /* or they could hide a blind model */
        cnk_wal_bug = bugs[i].wal;
        cnk_tier_bug = bugs[i].tier;
        cnk_broker_bug = bugs[i].broker;
        cnk_coord_bug = bugs[i].coord;
        return;
    }
    halt("there is no bug %s", name);
}
