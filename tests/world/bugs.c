/* Planted bugs, which show that the world finds bugs. All processes have them. */
#include <string.h>

#include "platform/io/bugs.h"
#include "sim/bugs.h"
#include "world/world.h"

static const sim_bug bugs[] = {
    {"ack-before-sync", .wal = CNK_WAL_BUG_ACK_BEFORE_SYNC},
    {"expires-deleted", .broker = CNK_BROKER_BUG_EXPIRES_DELETED},
    {"expires-hidden", .coord = CNK_COORD_BUG_EXPIRES_HIDDEN},
    {"marker-dropped", .broker = CNK_BROKER_BUG_MARKER_DROPPED},
    {"purges-on-jump", .broker = CNK_BROKER_BUG_PURGES_ON_JUMP},
};

static const char *const loop_bugs[] = {
    [CNK_IO_BUG_JOB_DROPPED] = "inline-job-dropped",
    [CNK_IO_BUG_REPORT_UNHEARD] = "inline-report-unheard",
    [CNK_IO_BUG_STANDIN_KEEPS_JOB] = "standin-keeps-job",
};

void world_plant(const char *name) {
    for (size_t i = 0; i < sizeof bugs / sizeof *bugs; i++) {
        if (strcmp(bugs[i].name, name) != 0) continue;

        cnk_wal_bug = bugs[i].wal;
        cnk_broker_bug = bugs[i].broker;
        cnk_coord_bug = bugs[i].coord;
        return;
    }

    for (size_t i = 1; i < sizeof loop_bugs / sizeof *loop_bugs; i++) {
        if (strcmp(loop_bugs[i], name) != 0) continue;

        cnk_io_bug = (enum cnk_io_bug)i;
        return;
    }
    halt("there is no bug %s", name);
}
