/* Proves a cluster: three whole brokers, each in a simulated world with its disk, log and packs, and between them connections that delay, take little,
 * stand still one way, and break. Nodes are killed, lose their power, stand still, and come back; one may lose its disk. In every other seed there are
 * four, and partitions move between them. In some seeds a single node lets the others in while it serves.
 *
 *     sim_cluster [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * Clients make topics at any node, and write to whichever leads; what was not answered they send again, with the same sequence. Checked:
 *  - while it runs: no node finds its log damaged, and nobody is told that an acknowledged batch is missing, or lies behind the end;
 *  - a copy that has taken part in its group outlives a crash;
 *  - when nothing is in the way: within a bounded time every topic is there, every partition has one leader, and every client is answered;
 *  - a copy that replaces a replica has its vote, and one of the two outlives a crash;
 *  - clients are answered while one node's disk hangs, and while one is gone and another lacks deleted records;
 *  - records that are damaged on one node's disk reach no reader, and its replicas are replaced;
 *  - damage that looks like a torn end, or like an earlier one, loses nothing that another node has;
 *  - damaged metadata is replaced by a copy of the leader's state, and in the end all nodes have the same;
 *  - in the end all nodes say that all replicas are in sync, and all replicas of the compacted topic are compacted;
 *  - where old records are deleted, all replicas begin at the same one in the end;
 *  - in the end each partition is led by its first replica;
 *  - a cluster without a secret that gets one, node by node, wants proofs of all in the end;
 *  - where nobody asks for anything, partitions sleep, and whoever dies then is missed all the same;
 *  - each acknowledged batch is at its offset, once, and in order, whichever node is asked: one after the other is taken away, and the next leader read.
 * In half of the seeds there are transactions, too: cluster_txn.c. In some, keys are deleted (cluster_keys.c), disks fill
 * (cluster_full.c), they rot (cluster_damage.c), or a partition has just two replicas (cluster_pair.c). Some end with the loss
 * of a majority (cluster_unclean.c). From seed 2,500,000 to 2,999,999, any node forwards calls to coordinators (cluster_groups.c);
 * those that end in 99 play the scenes of cluster_forward.c.
 * From seed 4,000,000 to 4,999,999, a group has members of both protocols (cluster_consumers.c).
 * From seed 2,250,000 to 2,499,999, producers on every node leave the retries to it (cluster_senders.c). From
 * 2,400,000 on, half of them have idempotency keys, and retry on any node.
 * From seed 2,000,000 to 2,249,999, readers ask any node (cluster_readers.c).
 * From seed 1,900,000 to 1,999,999, the cluster lets nodes in by itself (cluster_admission.c).
 * From seed 6,000,000, readers have racks (cluster_racks.c); from 6,500,000, a leader's disk pauses (cluster_pauses.c); from
 * 6,800,000, lines are slow or long (cluster_distance.c); from 6,900,000, slow nodes get thousands of topics (cluster_crowd.c).
 * From seed 6,700,000 to 6,799,999, all nodes have slow disks, or pause (cluster_slow.c).
 * From seed 7,000,000 to 7,999,999, a share group works off its queues (cluster_queues.c).
 * From seed 10,000,000 to 20,999,999, nodes have several shards (cluster_shards.c).
 * With --bug a known mistake is put back; the run then succeeds when it is found, and says after how many seeds.
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include "sim/bugs.h"
#include "sim/cluster_world.h"

/* `make hunt` takes its seeds from the clock, in microseconds. Half of those forward, and some others have readers. */
static void choose_forwarding(sim *t, uint64_t seed) {
    const bool hunted = seed >= UINT64_C(1000000000000000);
    t->forwards = hunted ? seed % 17 < 8 : seed >= FORWARDING_SEEDS_FROM && seed < FORWARDING_SEEDS_END;
    if (hunted ? seed % 17 >= 14 : t->forwards && seed < SENDER_SEEDS_FROM) cluster_readers_new(t);
    if (t->forwards && (hunted ? seed % 17 < 4 : seed >= COORDINATOR_SEEDS_FROM)) cluster_groups_new(t);
    if (t->forwards && !t->groups && seed >= SENDER_SEEDS_FROM)
        cluster_senders_new(t, hunted ? seed % 17 == 7 : seed >= KEYED_SEEDS_FROM);
}

static bool run_seed(sim_run *run) {
    sim *t = calloc(1, sizeof *t);
    the_sim = t;
    t->run = run;
    const uint64_t seed = run->seed;
    run->seed = cluster_shards_choose(t, seed);
    cnk_rng_seed(&t->rng, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 31);
    t->count = run->seed % 2 ? NODES : REPLICAS;
    if (run->seed % 3 == 1) { /* all nodes have an object store */
        t->store = sim_store_new(run->seed);
        t->local_bytes = run->seed / 3 % 2 ? 1 : 50000;
        t->segment_bytes = run->seed / 6 % 2 ? 1000 : 20000;
    }
    cluster_nodes_new(t);
    cnk_snapshot_shift = sim_seed_is_paced(run->seed) ? 7 : 0;
    choose_forwarding(t, run->seed);
    t->admits = run->seed >= ADMISSION_SEEDS_FROM && run->seed < FORWARDING_SEEDS_FROM;
    t->secrets = run->seed / 2 % 3;
    if (run->seed >= QUEUE_SEEDS_FROM && run->seed < QUEUE_SEEDS_END) cluster_queues_new(t);
    if (run->seed >= RACK_SEEDS_FROM && run->seed < PAUSE_SEEDS_FROM) cluster_racks_new(t);
    t->nodes[0].rots = run->seed % 5 == 0;
    if (run->seed / 2 % 2) cluster_txns_new(t);
    if (run->seed % 4 == 1 || run->seed % 16 == 12) cluster_keys_new(t);
    t->fills = run->seed % 8 == 6 && !t->nodes[0].rots;
    if (t->fills)
        t->segment_bytes = 200000; /* the entries that record hundreds of small ones would use up the reserve */
    t->small = chance(t, 1, 2);
    t->sleep_ticks = (uint16_t)(5 + below(t, 60));
    t->naps = chance(t, 1, 3);
    t->renews = run->seed % 13 < 4;
    t->cutting.so = run->seed / 4 % 3 == 2;
    t->scrub_ms = run->seed / 5 % 2 ? 500 : 0;
    if (t->count == REPLICAS && !t->nodes[0].rots && run->seed / 2 % 7 < 2) {
        t->grows.so = true;
        if (t->secrets == CHANGES) t->secrets = SECRET; /* a cluster that grows from one node has a secret */
        t->grows.at = below(t, CHAOS_STEPS / 2);
        t->grows.nodes = 1;
        for (int i = 1; i < t->count; i++) t->nodes[i].back_at = UINT64_MAX;
    }
    for (int i = 0; i < LANES; i++) {
        t->lanes[i].topic = i / PARTITIONS;
        t->lanes[i].partition = i % PARTITIONS;
        cnk_writer_growing(&t->lanes[i].bytes, 0);
    }
    if (t->shards && cluster_shards_scene(t)) {
        for (int l = 0; l < LANES && !t->failed; l++) cluster_read_all(t, &t->lanes[l]);
    } else if (t->groups && !t->shards && run->seed % 100 == 99) { /* four nodes, with transactions */
        cluster_forward_scenes(t);
    } else if (run->seed >= SLOW_SEEDS_FROM && run->seed < LINE_SEEDS_FROM) {
        cluster_slow(t);
    } else if (run->seed >= LINE_SEEDS_FROM && run->seed < CROWD_SEEDS_FROM) {
        cluster_distance(t);
    } else if (run->seed >= PAUSE_SEEDS_FROM && run->seed < QUEUE_SEEDS_FROM) {
        (run->seed < CROWD_SEEDS_FROM ? cluster_pauses : cluster_crowd)(t);
    } else if (sim_seed_is_paced(run->seed) && run->seed % 12 == 9 && t->keys &&
               !t->shards) { /* four nodes without a store */
        cluster_resume_scenes(t);
        cnk_snapshot_shift = 0;
        cluster_keys_end(t);
    } else if (sim_consumers_wanted(run->seed)) {
        cluster_consumers_begin(t);
        cluster_heal(t);
    } else if (t->senders && run->seed / 1000 % 2) {
        cluster_senders_storm(t);
    } else {
        cluster_steps(t, below(t, CHAOS_STEPS));
        cluster_heal(t);
    }
    const bool ok = !t->failed;
    t->failed = true; /* nothing more is said */
    for (int i = 0; i < t->count; i++) {
        cluster_shut(t, &t->nodes[i], SIM_CRASH_PROCESS);
        sim_disk_free(t->nodes[i].disk);
    }
    for (int i = 0; i < LANES; i++) cnk_writer_free(&t->lanes[i].bytes);
    queue_model_free(t->queues);
    cluster_senders_free(t);
    cluster_txns_free(t);
    cluster_keys_free(t);
    free(t->consumers);
    free(t->racks);
    free(t->groups);
    free(t->readers);
    free(t->shards);
    run->seed = seed;
    sim_store_free(t->store);
    free(t);
    return ok;
}

/* ---- the program -------------------------------------------------------------------------------------------------------------- */

static const sim_bug bugs[] = {{"sure", .broker = CNK_BROKER_BUG_SURE},
                               {"drops-early", .broker = CNK_BROKER_BUG_DROPS_EARLY},
                               {"hangs-on", .broker = CNK_BROKER_BUG_HANGS_ON},
                               {"marker-dropped", .broker = CNK_BROKER_BUG_MARKER_DROPPED},
                               {"old-image", .coord = CNK_COORD_BUG_OLD_IMAGE},
                               {"marker-early", .coord = CNK_COORD_BUG_MARKER_EARLY},
                               {"answers-deposed", .coord = CNK_COORD_BUG_ANSWERS_DEPOSED},
                               {"deposed-fences", .coord = CNK_COORD_BUG_DEPOSED_FENCES},
                               {"says-unsynced", .replica = CNK_REPLICA_BUG_SAYS_UNSYNCED},
                               {"commits-unsynced", .replica = CNK_REPLICA_BUG_COMMITS_UNSYNCED},
                               {"sleeps-on", .replica = CNK_REPLICA_BUG_SLEEPS_ON},
                               {"packs-uncommitted", .replica = CNK_REPLICA_BUG_PACKS_UNCOMMITTED},
                               {"all-wait", .replica = CNK_REPLICA_BUG_ALL_WAIT},
                               {"waits-on", .replica = CNK_REPLICA_BUG_WAITS_ON},
                               {"fills-late", .replica = CNK_REPLICA_BUG_FILLS_LATE},
                               {"same-name", .replica = CNK_REPLICA_BUG_SAME_NAME},
                               {"copy-early", .replica = CNK_REPLICA_BUG_COPY_EARLY},
                               {"succeeds-early", .replica = CNK_REPLICA_BUG_SUCCEEDS_EARLY},
                               {"forgets-vote", .replica = CNK_REPLICA_BUG_FORGETS_VOTE},
                               {"torn-votes", .replica = CNK_REPLICA_BUG_TORN_VOTES},
                               {"sure-by-shard", .replica = CNK_REPLICA_BUG_SURE_BY_SHARD},
                               {"pair-untold", .replica = CNK_REPLICA_BUG_PAIR_UNTOLD},
                               {"pair-trusted", .replica = CNK_REPLICA_BUG_PAIR_TRUSTED},
                               {"keeps-count", .replica = CNK_REPLICA_BUG_KEEPS_COUNT},
                               {"confirms-old", .broker = CNK_BROKER_BUG_CONFIRMS_OLD},
                               {"first-port", .broker = CNK_BROKER_BUG_FIRST_PORT},
                               {"end-unnoted", .wal = CNK_WAL_BUG_END_UNNOTED},
                               {"gives-undecided", .replica = CNK_REPLICA_BUG_GIVES_UNDECIDED},
                               {"full-no-ticks", .replica = CNK_REPLICA_BUG_FULL_NO_TICKS},
                               {"full-never-stands", .replica = CNK_REPLICA_BUG_FULL_NEVER_STANDS},
                               {"goes-alone", .broker = CNK_BROKER_BUG_GOES_ALONE},
                               {"replaces-any", .broker = CNK_BROKER_BUG_REPLACES_ANY},
                               {"replaces-gone", .broker = CNK_BROKER_BUG_REPLACES_GONE},
                               {"resumes-compacted", .broker = CNK_BROKER_BUG_RESUMES_COMPACTED},
                               {"resumes-old-state", .broker = CNK_BROKER_BUG_RESUMES_OLD_STATE},
                               {"wants-gap", .broker = CNK_BROKER_BUG_WANTS_GAP},
                               {"by-target", .broker = CNK_BROKER_BUG_BY_TARGET},
                               {"votes-at-once", .broker = CNK_BROKER_BUG_VOTES_AT_ONCE},
                               {"refounds", .broker = CNK_BROKER_BUG_REFOUNDS},
                               {"tells-late", .replica = CNK_REPLICA_BUG_TELLS_LATE},
                               {"trim-at-append", .replica = CNK_REPLICA_BUG_TRIMS_EARLY},
                               {"forward-overtakes", .broker = CNK_BROKER_BUG_FORWARD_OVERTAKES},
                               {"two-queues", .broker = CNK_BROKER_BUG_TWO_QUEUES},
                               {"local-overtakes", .broker = CNK_BROKER_BUG_LOCAL_OVERTAKES},
                               {"any-first", .broker = CNK_BROKER_BUG_ANY_FIRST},
                               {"wide-window", .broker = CNK_BROKER_BUG_WIDE_WINDOW},
                               {"refuses-open", .broker = CNK_BROKER_BUG_REFUSES_OPEN},
                               {"certain-times-out", .broker = CNK_BROKER_BUG_CERTAIN_TIMES_OUT},
                               {"conflicts-itself", .broker = CNK_BROKER_BUG_CONFLICTS_ITSELF},
                               {"conflicts-early", .broker = CNK_BROKER_BUG_CONFLICTS_EARLY},
                               {"keys-uncut", .log = CNK_LOG_BUG_KEYS_UNCUT},
                               {"keys-unwritten", .log = CNK_LOG_BUG_KEYS_UNWRITTEN},
                               {"takes-data", .broker = CNK_BROKER_BUG_TAKES_DATA},
                               {"sends-data", .replica = CNK_REPLICA_BUG_SENDS_DATA},
                               {"keeps-deleted", .broker = CNK_BROKER_BUG_KEEPS_DELETED},
                               {"spares-nothing", .broker = CNK_BROKER_BUG_SPARES_NOTHING},
                               {"sends-term-0", .broker = CNK_BROKER_BUG_SENDS_TERM_0},
                               {"two-voters", .broker = CNK_BROKER_BUG_TWO_VOTERS},
                               {"reads-early", .broker = CNK_BROKER_BUG_READS_EARLY},
                               {"acks-for-ever", .broker = CNK_BROKER_BUG_ACKS_FOR_EVER},
                               {"counts-unsynced", .broker = CNK_BROKER_BUG_COUNTS_UNSYNCED},
                               {"follower-resets", .broker = CNK_BROKER_BUG_FOLLOWER_RESETS},
                               {"stale-serves", .broker = CNK_BROKER_BUG_STALE_SERVES},
                               {"ticks-on", .replica = CNK_REPLICA_BUG_TICKS_ON},
                               {"repeats", .replica = CNK_REPLICA_BUG_REPEATS},
                               {"counts-entries", .replica = CNK_REPLICA_BUG_COUNTS_ENTRIES},
                               {"trims-needed", .replica = CNK_REPLICA_BUG_TRIMS_NEEDED},
                               {"fixed-timeout", .replica = CNK_REPLICA_BUG_FIXED_TIMEOUT},
                               {"doubts-anew", .replica = CNK_REPLICA_BUG_DOUBTS_ANEW},
                               {"ignores-fsyncs", .replica = CNK_REPLICA_BUG_IGNORES_FSYNCS},
                               {"ignores-pauses", .replica = CNK_REPLICA_BUG_IGNORES_PAUSES},
                               {"starves-acks", .replica = CNK_REPLICA_BUG_STARVES_ACKS},
                               {"resigns-in-vain", .replica = CNK_REPLICA_BUG_RESIGNS_IN_VAIN},
                               {"counts-pauses", .broker = CNK_BROKER_BUG_COUNTS_PAUSES},
                               {"slow-is-hung", .broker = CNK_BROKER_BUG_SLOW_IS_HUNG},
                               {"returns-to-slow", .broker = CNK_BROKER_BUG_RETURNS_TO_SLOW},
                               {"fixed-lapse", .broker = CNK_BROKER_BUG_FIXED_LAPSE},
                               {"any-epoch", .broker = CNK_BROKER_BUG_ANY_EPOCH},
                               {"any-image", .broker = CNK_BROKER_BUG_ANY_IMAGE},
                               {"trusts-caller", .broker = CNK_BROKER_BUG_TRUSTS_CALLER},
                               {"stop-is-final", .broker = CNK_BROKER_BUG_STOP_IS_FINAL},
                               {"unknown-early", .broker = CNK_BROKER_BUG_UNKNOWN_EARLY},
                               {"ends-unasked", .broker = CNK_BROKER_BUG_ENDS_UNASKED},
                               {"lost-return", .broker = CNK_BROKER_BUG_LOST_RETURN},
                               {"any-wins", .broker = CNK_BROKER_BUG_ANY_WINS},
                               {"deposed-delivers", .delivery = CNK_DELIVERY_BUG_DEPOSED_DELIVERS},
                               {"watch-reserves", .broker = CNK_BROKER_BUG_WATCH_RESERVES},
                               {"watch-lost", .broker = CNK_BROKER_BUG_WATCH_LOST},
                               {"aborted-untold", .broker = CNK_BROKER_BUG_ABORTED_UNTOLD},
                               {"no-gap", .broker = CNK_BROKER_BUG_NO_GAP},
                               {"leaves-open", .broker = CNK_BROKER_BUG_LEAVES_OPEN},
                               {.name = NULL}};

static void print_totals(void) {
    printf("%llu batches acknowledged, %llu of them sent again; %llu stops, %llu broken connections, "
           "%llu bytes from packs, %llu moves, %llu lost disks, %llu leaders died in their sleep, %llu replicas "
           "repaired, %llu transactions, %llu times two full disks, %llu recoveries",
           (unsigned long long)cluster_totals.acked, (unsigned long long)cluster_totals.repeated,
           (unsigned long long)cluster_totals.kills, (unsigned long long)cluster_totals.resets,
           (unsigned long long)cluster_totals.refilled, (unsigned long long)cluster_totals.moves,
           (unsigned long long)cluster_totals.disks, (unsigned long long)cluster_totals.woken,
           (unsigned long long)cluster_totals.repaired, (unsigned long long)cluster_totals.transactions,
           (unsigned long long)cluster_totals.filled, (unsigned long long)cluster_totals.recovered);
}

int main(int argc, char **argv) {
    return sim_main_of_broker(&(sim_program){"sim_cluster", 20, .run = run_seed, .print_totals = print_totals}, bugs,
                              argc, argv);
}
