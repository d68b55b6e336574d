/* Known mistakes by name; bugs.h says what for. */
#ifdef CNK_TEST_HOOKS
#include "sim/bugs.h"

#include "platform/base/assert.h"

static const sim_bug *table;

static void bug_set(size_t number) {
    if (number == 0) return;
    const sim_bug *bug = &table[number - 1];
    cnk_wal_bug = bug->wal;
    cnk_log_bug = bug->log;
    cnk_tier_bug = bug->tier;
    cnk_replica_bug = bug->replica;
    cnk_coord_bug = bug->coord;
    cnk_broker_bug = bug->broker;
    cnk_delivery_bug = bug->delivery;
}

int sim_main_of_broker(sim_program *program, const sim_bug *bugs, int argc, char **argv) {
    static const char *names[SIM_BUGS_MAX + 2] = {"none"};
    for (size_t i = 0; bugs[i].name; i++) {
        CNK_ASSERT(i < SIM_BUGS_MAX);
        names[i + 1] = bugs[i].name;
    }
    table = bugs;
    program->bugs = names;
    program->bug_set = bug_set;
    return sim_main(program, argc, argv);
}
#else
typedef int sim_no_bugs; /* ISO C forbids an empty file */
#endif
