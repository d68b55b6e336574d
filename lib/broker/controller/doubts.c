/* A node that is up is not always a copy of its partitions. Its beats say so for the node as a whole, and node_loss.c goes by that.
 * Like the free space, this is told only by a broker that tells its release.
 *
 * After a restart the others compare this node with its last life, which was doubtful already. So two files in the data directory
 * keep the doubts. A job syncs each with its directory, and a node that starts waits for that.
 *
 *     older    the node has lost synced data, and has not caught up yet. The log's own mark (wal/marks.c) keeps its replicas unsure
 *     halted   the partitions that are only here are halted (halt.c)
 *
 * They are empty, but fsck writes "accepted" into `halted`. That consent goes with the mark, so it never covers a later loss.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/doubts.h"

#include <string.h>

#include "broker/controller/controller.h"
#include "broker/controller/halt.h"
#include "broker/controller/op_readiness.h"
#include "broker/controller/op_unclean.h"
#include "platform/base/error.h"
#include "platform/io/small_file.h"

#define ACCEPTED "accepted\n"

static void set_marks(cnk_nodes *n);

static cnk_small_file mark_of(const cnk_broker *broker, cnk_file_id mark) {
    return cnk_small_file_of(broker->io, broker->options.data_dir, mark);
}

static int64_t write_step(chronik_job *job) {
    cnk_controller *c = CNK_CONTAINER(job, cnk_controller, doubts.write.job);
    cnk_mark_write *w = &c->doubts.write;
    w->code = cnk_small_file_mark(mark_of(c->nodes.broker, w->mark), w->wanted, &w->why);
    return CHRONIK_JOB_DONE;
}

/* After a failure the next look tries again. */
static void on_written(chronik_job *job) {
    cnk_controller *c = CNK_CONTAINER(job, cnk_controller, doubts.write.job);
    const cnk_mark_write *w = &c->doubts.write;
    c->doubts.writing = false;
    if (w->code == 0) {
        *w->marked = w->wanted;
        set_marks(&c->nodes);
    } else if (w->wanted && !c->doubts.told) {
        c->doubts.told = true;
        cnk_shard_notice(c->nodes.shard, w->code,
                         "cannot record that this node has lost synced data, so a restart may forget it: %s",
                         w->why.text);
    }
    cnk_shard_release(c->nodes.shard);
}

static void set_mark(cnk_nodes *n, cnk_file_id mark, bool wanted, bool *marked) {
    cnk_controller *c = n->controller;
    const chronik_io *io = n->broker->io;
    if (wanted == *marked || c->doubts.writing || n->broker->options.data_dir == NULL) return;
    c->doubts.writing = true;
    c->doubts.write = (cnk_mark_write){.job = {.loop = n->shard->loop, .step = write_step, .done = on_written},
                                       .mark = mark,
                                       .wanted = wanted,
                                       .why = CHRONIK_ERROR_INIT};
    c->doubts.write.marked = marked;
    cnk_shard_hold(n->shard);
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_BACKGROUND, &c->doubts.write.job);
}

static void set_marks(cnk_nodes *n) {
    cnk_controller *c = n->controller;
    set_mark(n, CNK_FILE_HALTED, !cnk_controller_halt_is_whole(n), &c->doubts.marked_halted);
    set_mark(n, CNK_FILE_OLDER, c->doubts.older, &c->doubts.marked_older);
}

void cnk_controller_doubts_mark(cnk_nodes *n) {
    if (!n->shard->stopping) set_marks(n);
}

bool cnk_controller_doubts_are_unmarked(const cnk_nodes *n) {
    const cnk_controller *c = n->controller;
    return c->doubts.writing && c->doubts.write.wanted && !c->doubts.told;
}

/* `older` comes last, so that its fsync of the directory also covers the `halted` of an interrupted repair. */
int cnk_broker_mark_loss(const chronik_io *io, const char *data_dir, chronik_error *err) {
    cnk_small_file halted = cnk_small_file_of(io, data_dir, CNK_FILE_HALTED);
    halted.flags |= CNK_FILE_ATOMIC | CNK_FILE_SYNC;

    chronik_error why = CHRONIK_ERROR_INIT;
    const int64_t got = cnk_small_file_read(halted, &(char){0}, 1, &why);
    if (got < 0 && got != CHRONIK_ENOTFOUND) return cnk_error_because(err, (int)got, &why);

    const int rc = got < 0 ? cnk_small_file_write(halted, ACCEPTED, strlen(ACCEPTED), err) : 0;
    return rc ? rc : cnk_small_file_mark(cnk_small_file_of(io, data_dir, CNK_FILE_OLDER), true, err);
}

static bool is_accepted(const cnk_broker *broker) {
    char text[sizeof ACCEPTED] = "";
    const int64_t got = cnk_small_file_read(mark_of(broker, CNK_FILE_HALTED), text, sizeof text - 1, NULL);
    return got > 0 && strcmp(text, ACCEPTED) == 0;
}

void cnk_controller_doubts_recall(cnk_nodes *n) {
    cnk_controller *c = n->controller;
    if (n->broker->options.data_dir == NULL) return;
    c->doubts.marked_older = cnk_small_file_may_exist(mark_of(n->broker, CNK_FILE_OLDER));
    c->doubts.marked_halted = cnk_small_file_may_exist(mark_of(n->broker, CNK_FILE_HALTED));
    atomic_store(&n->accepts_loss, c->doubts.marked_halted && is_accepted(n->broker));

    /* The other nodes may have restarted too, and then only the log knows of its loss. */
    const bool is_short = n->broker->options.release != 0 && cnk_wal_was_short(n->broker->wal);
    const bool halts = c->doubts.marked_halted || is_short;
    c->doubts.older = c->doubts.marked_older || is_short;
    if (halts) atomic_store(&c->shared.halt, CNK_HALT_HALTED);
    atomic_store(&n->lacks_data, halts);

    /* The log's next write overwrites its proof. After a failure the first look tries again. */
    if (halts && !c->doubts.marked_halted)
        c->doubts.marked_halted = cnk_small_file_mark(mark_of(n->broker, CNK_FILE_HALTED), true, NULL) == 0;
}

/* Whoever leads a partition has all its records. Without a leader, nobody can tell what this node lacks. */
static bool shares_leaderless_partition(const cnk_nodes *n) {
    const cnk_meta_image *image = n->shard->image;
    for (size_t t = 0; t < image->held_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++) {
            const cnk_meta_partition *p = &image->by_id[t]->partitions[i];
            if (p->state != CNK_PARTITION_ONLINE || cnk_cluster_up(n->cluster, cnk_leader_of(p->leader).id)) continue;
            const cnk_meta_list previous = cnk_meta_move_begin(image->by_id[t], i).previous;
            if (cnk_meta_list_has(&previous, n->broker->options.node_id) ||
                (p->replica_count > 1 && cnk_shard_has(n->shard, p)))
                return true;
        }
    return false;
}

static bool has_unsure_replicas(const cnk_nodes *n) {
    bool unsure = cnk_replica_shard_unsure_count(n->shard->replicas) > 0;
    for (size_t i = 1; i < n->broker->shard_count; i++) unsure |= n->broker->shards[i].nodes->report.stats.unsure > 0;
    return unsure;
}

/* An older directory may lack a partition altogether, and then has no unsure replica of it. */
static uint8_t doubts_of(const cnk_nodes *n) {
    cnk_tier *tier = n->broker->options.tier;
    const bool older = n->controller->doubts.older || atomic_load(&cnk_controller_shared(n)->older);
    const bool unsure = !n->confirmed || ((older || has_unsure_replicas(n)) && shares_leaderless_partition(n));
    const bool halted = n->confirmed && cnk_controller_halt_count(n) > 0;
    bool damaged = n->damage.by_stream.count > 0 || (tier && cnk_tier_damage_count(tier) != n->damage.tier_found);
    for (size_t i = 1; i < n->broker->shard_count; i++) damaged |= n->broker->shards[i].nodes->report.stats.damaged > 0;
    return (uint8_t)((unsure ? CNK_DOUBT_UNSURE : 0) | (damaged ? CNK_DOUBT_DAMAGED : 0) |
                     (halted ? CNK_DOUBT_OLDER : 0));
}

void cnk_controller_doubts_look(cnk_nodes *n) {
    if (n->controller->doubts.older && cnk_broker_caught_up(n->broker) && !has_unsure_replicas(n) &&
        !shares_leaderless_partition(n))
        n->controller->doubts.older = false;
    cnk_controller_doubts_mark(n);
    if (n->broker->options.release == 0) return;
    cnk_condition own = cnk_cluster_condition(n->cluster, n->broker->options.node_id);
    const uint8_t doubts = doubts_of(n);
    if (own.doubts == doubts) return;
    own.doubts = doubts;
    cnk_cluster_condition_set(n->cluster, own);
}
