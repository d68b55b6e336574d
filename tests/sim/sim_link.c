/* Proves links: lib/links/link and lib/broker/kclient run on the nodes of sim_cluster, against a model of Kafka.
 *
 *     sim_link [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * The seeds play the scenes of link_follow.c, link_forward.c and link_moving.c in turn. Even rounds have one node, and odd
 * ones three. link_source.c and link_edge.c list the checks.
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include "mutations/switches.h"
#include "sim/link.h"

enum { SCENES_MAX = 64 };

static const struct mistake {
    const char *name;
    enum cnk_link_bug link;
    enum cnk_broker_bug broker;
} mistakes[] = {
    {.name = "none"},
    {"straddle-dropped", .link = CNK_LINK_BUG_STRADDLE_DROPPED},
    {"fills-empty", .link = CNK_LINK_BUG_FILLS_EMPTY},
    {"overtaken-untold", .link = CNK_LINK_BUG_OVERTAKEN_UNTOLD},
    {"skip-leaves-open", .link = CNK_LINK_BUG_SKIP_LEAVES_OPEN},
    {"epoch-unchecked", .link = CNK_LINK_BUG_EPOCH_UNCHECKED},
    {"tail-unchecked", .link = CNK_LINK_BUG_TAIL_UNCHECKED},
    {"by-name", .link = CNK_LINK_BUG_BY_NAME},
    {"misses-tombstone", .link = CNK_LINK_BUG_MISSES_TOMBSTONE},
    {"skips-damaged", .link = CNK_LINK_BUG_SKIPS_DAMAGED},
    {"start-for-all", .link = CNK_LINK_BUG_START_FOR_ALL},
    {"idle-behind", .link = CNK_LINK_BUG_IDLE_BEHIND},
    {"stays-ahead", .link = CNK_LINK_BUG_STAYS_AHEAD},
    {"doubt-resent", .link = CNK_LINK_BUG_DOUBT_RESENT},
    {"ends-early", .link = CNK_LINK_BUG_ENDS_EARLY},
    {"epoch-after-end", .link = CNK_LINK_BUG_EPOCH_AFTER_END},
    {"epoch-after-loss", .link = CNK_LINK_BUG_EPOCH_AFTER_LOSS},
    {"empty-decides", .link = CNK_LINK_BUG_EMPTY_DECIDES},
    {"any-abort", .link = CNK_LINK_BUG_ANY_ABORT},
    {"missing-is-sent", .link = CNK_LINK_BUG_MISSING_IS_SENT},
    {"position-by-name", .link = CNK_LINK_BUG_POSITION_BY_NAME},
    {"keeps-id", .link = CNK_LINK_BUG_KEEPS_ID},
    {"change-forgets", .link = CNK_LINK_BUG_CHANGE_FORGETS},
    {"never-splits", .link = CNK_LINK_BUG_NEVER_SPLITS},
    {"skips-batch", .link = CNK_LINK_BUG_SKIPS_BATCH},
    {"never-shrinks", .link = CNK_LINK_BUG_NEVER_SHRINKS},
    {"leads-on", .broker = CNK_BROKER_BUG_LINK_LEADS_ON},
    {"empty-opens", .broker = CNK_BROKER_BUG_LINK_EMPTY_OPENS},
    {"leaps", .broker = CNK_BROKER_BUG_LINK_LEAPS},
    {"takes-produce", .broker = CNK_BROKER_BUG_LINK_TAKES_PRODUCE},
    {"keeps-producers", .broker = CNK_BROKER_BUG_LINK_KEEPS_PRODUCERS},
    {"no-leap", .broker = CNK_BROKER_BUG_LINK_NO_LEAP},
    {"no-hold", .broker = CNK_BROKER_BUG_LINK_NO_HOLD},
    {"copies-epoch", .broker = CNK_BROKER_BUG_LINK_COPIES_EPOCH},
    {"commits-ahead", .broker = CNK_BROKER_BUG_LINK_COMMITS_AHEAD},
    {"overwrites", .broker = CNK_BROKER_BUG_LINK_OVERWRITES},
    {"moves-early", .broker = CNK_BROKER_BUG_LINK_MOVES_EARLY},
    {"ignores-start", .broker = CNK_BROKER_BUG_LINK_IGNORES_START},
    {"copies-fence", .broker = CNK_BROKER_BUG_LINK_COPIES_FENCE},
    {"unwatched", .broker = CNK_BROKER_BUG_LINK_UNWATCHED},
};

enum { MISTAKES = sizeof mistakes / sizeof mistakes[0] };

static void bug_set(size_t number) {
    cnk_link_bug = mistakes[number].link;
    cnk_broker_bug = mistakes[number].broker;
}

static bool run_seed(sim_run *run) {
    const link_scene *const tables[] = {link_follow_scenes, link_forward_scenes, link_moving_scenes};
    const link_scene *scenes[SCENES_MAX] = {link_follow_scenes};
    size_t count = 1;
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++)
        for (const link_scene *s = tables[i] + (i == 0); s->name; s++) scenes[count++] = s;
    const link_scene *scene = scenes[(run->seed - 1) % count];
    const int nodes = scene->single || (run->seed - 1) / count % 2 == 0 ? 1 : REPLICAS;
    sim *t = link_world_new(run, nodes);
    trace(t, "the scene is '%s', with Kafka %s", scene->name, kafka.old ? "2.8" : "4");
    scene->play(t);
    if (link_world_end(t)) return true;
    const size_t used = strlen(run->what);
    snprintf(run->what + used, sizeof run->what - used, " (%s; nodes: %d)", scene->name, nodes);
    return false;
}

static void print_totals(void) {
    printf("%llu records followed, %llu forwarded; %llu ranges in doubt, %llu promotions",
           (unsigned long long)link_totals.followed, (unsigned long long)link_totals.forwarded,
           (unsigned long long)link_totals.doubts, (unsigned long long)link_totals.promotions);
}

int main(int argc, char **argv) {
    const char *names[MISTAKES + 1] = {0};
    for (size_t i = 0; i < MISTAKES; i++) names[i] = mistakes[i].name;
    return sim_main(&(sim_program){"sim_link", 29, names, bug_set, run_seed, print_totals}, argc, argv);
}
