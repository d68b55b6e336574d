/* Queues on a single node of one to three shards. The node is killed and loses its power, its disk hangs, its streams
 * refuse proposals, and memory fails. queue_model.h has the clients and the checks. */
#include <stdio.h>

#include "sim/bugs.h"
#include "sim/node_sim.h"
#include "sim/queue_model.h"

static bool alive(void *self, int place) {
    (void)place;
    return !sim_node_dead(self);
}

static cnk_shard *shard_at(void *self, int place) {
    const sim_node *node = self;
    return sim_node_dead(node) ? NULL : cnk_broker_shard(node->broker, (unsigned)place % node->shards);
}

static void on(void *self, int place, void (*run)(void *arg), void *arg) {
    const sim_node *node = self;
    sim_world_on(node->world, (unsigned)place % node->shards, run, arg);
}

static bool pass(void *self) {
    const sim_node *node = self;
    sim_world_run(node->world, 5 * SIM_MILLISECOND);
    return !node->failed;
}

static void wrong(void *self, const char *what) { sim_node_wrong(self, "%s", what); }

static int64_t now_ms(void *self, int place) {
    (void)place;
    return (int64_t)(sim_world_now_ns(((const sim_node *)self)->world) / SIM_MILLISECOND);
}

static void work(sim_node *node, queue_model *model) {
    cnk_rng *rng = node->rng;
    const uint64_t steps = cnk_rng_below(rng, cnk_rng_chance(rng, 1, 2) ? 100 : 600);
    const uint64_t hangs_from = cnk_rng_chance(rng, 1, 2) ? steps - cnk_rng_below(rng, 60) : steps;
    if (cnk_rng_chance(rng, 1, 2)) sim_world_crash_in(node->world, 1 + cnk_rng_below(rng, 600));
    for (uint64_t i = 0; i < steps && !node->failed && !sim_node_dead(node); i++) {
        sim_world_hang(node->world, i >= hangs_from);
        queue_model_step(model);
        sim_node_refuse(node);
        const uint64_t most_ms = cnk_rng_chance(rng, 1, 400) ? 7000 : 4;
        sim_world_run(node->world, cnk_rng_below(rng, most_ms * SIM_MILLISECOND));
    }
    sim_world_hang(node->world, false);
    sim_node_refuse_no_more(node);
    if (cnk_rng_chance(rng, 1, 6)) sim_node_stop(node);
}

static bool run_seed(sim_run *run) {
    sim_node node;
    cnk_rng rng;
    cnk_rng_seed(&rng, run->seed);
    sim_node_init(&node, run, &rng);
    queue_model_options(&node.options);
    node.refusals = true;
    if (cnk_rng_chance(&rng, 1, 3)) node.options.fetch_cold_bytes_max = 4096; /* reads are put off */
    const queue_host host = {&node, false, SIM_NODE_SHARDS_MAX, shard_at, alive, on, pass, wrong, now_ms};
    queue_model *model = queue_model_new(&host, run->seed, run->trace);
    for (int left = 6; left >= 0 && !node.failed; left--) {
        sim_node_boot(&node);
        const bool serves = sim_node_open(&node);
        if (serves && left > 0) work(&node, model);
        if (serves && left == 0) queue_model_finish(model);
        sim_node_kill(&node);
        sim_node_end(&node);
        sim_node_free(&node);
        for (int place = 0; place < host.places; place++) queue_model_lost(model, place);
    }
    queue_model_free(model);
    return sim_node_over(&node);
}

static const sim_bug bugs[] = {{"repeat-ack-early", .delivery = CNK_DELIVERY_BUG_REPEAT_ACK_EARLY},
                               {"update-after-unknown", .delivery = CNK_DELIVERY_BUG_UPDATE_AFTER_UNKNOWN},
                               {"reset-unseen", .delivery = CNK_DELIVERY_BUG_RESET_UNSEEN},
                               {"latest-unwritten", .delivery = CNK_DELIVERY_BUG_LATEST_UNWRITTEN},
                               {"put-off-is-gap", .delivery = CNK_DELIVERY_BUG_PUT_OFF_IS_GAP},
                               {"letter-dropped", .delivery = CNK_DELIVERY_BUG_LETTER_DROPPED},
                               {"close-frees-successor", .delivery = CNK_DELIVERY_BUG_CLOSE_FREES_SUCCESSOR},
                               {"wake-lost", .delivery = CNK_DELIVERY_BUG_WAKE_LOST},
                               {"count-unwritten", .delivery = CNK_DELIVERY_BUG_COUNT_UNWRITTEN},
                               {"answer-before-lock", .delivery = CNK_DELIVERY_BUG_ANSWER_BEFORE_LOCK},
                               {"running-unmarked", .delivery = CNK_DELIVERY_BUG_RUNNING_UNMARKED},
                               {"disconnect-frees", .delivery = CNK_DELIVERY_BUG_DISCONNECT_FREES},
                               {"delayed-head-passed", .delivery = CNK_DELIVERY_BUG_DELAYED_HEAD_PASSED},
                               {"letter-for-stopped", .delivery = CNK_DELIVERY_BUG_LETTER_FOR_STOPPED},
                               {"doubt-uncounted", .delivery = CNK_DELIVERY_BUG_DOUBT_UNCOUNTED},
                               {.name = NULL}};

static void print_totals(void) {
    printf("%llu deliveries, %llu of them repeated; %llu dead letters; %llu stopped jobs retried, %llu skipped",
           queue_totals.delivered, queue_totals.again, queue_totals.letters, queue_totals.retried,
           queue_totals.skipped);
}

int main(int argc, char **argv) {
    return sim_main_of_broker(&(sim_program){"sim_share", 5, .run = run_seed, .print_totals = print_totals}, bugs, argc,
                              argv);
}
