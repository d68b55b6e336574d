/* Runs the steps of an erasure on this node, one after the other. A timer ticks while one runs, and each step looks whether the
 * mechanism that it has asked is done. Nothing of an erasure is on the disk: a restart ends it, and it may be repeated. */
#include "broker/erase/erase.h"

#include "broker/erase/state.h"
#include "platform/base/mem.h"

static bool (*const steps[ERASE_DONE])(cnk_eraser *e) = {
    cnk_erase_metadata_step, cnk_erase_replicas_step, cnk_erase_wal_step,   cnk_erase_packs_step, cnk_erase_index_step,
    cnk_erase_files_step,    cnk_erase_backup_step,   cnk_erase_nodes_step, cnk_erase_store_step};

/* Frees all but the report. */
static void run_release(erase_run *r) {
    cnk_meta_image_unref(r->image);
    cnk_meta_image_unref(r->objects.image);
    cnk_free(r->logs);
    cnk_free(r->replicas.op.parts);
    cnk_map_free(&r->log_of);
    cnk_map_free(&r->files.index);
    cnk_writer_free(&r->objects.dead);
    cnk_erase_round_free(r->round);
    *r = (erase_run){.step = ERASE_DONE,
                     .remains = r->remains,
                     .warnings = r->warnings,
                     .remain_count = r->remain_count,
                     .unlisted = r->unlisted,
                     .backed_up = r->backed_up};
}

static void run_end(cnk_eraser *e) {
    cnk_tier_erase_end(e->broker->options.tier);
    e->of.index.end(e->of.indexer);
    run_release(&e->run);
}

static void run_begin(cnk_eraser *e) {
    run_end(e);
    cnk_writer_free(&e->run.remains);
    cnk_writer_free(&e->run.warnings);
    e->run = (erase_run){0};
    cnk_writer_growing(&e->run.remains, 0);
    cnk_writer_growing(&e->run.warnings, 0);
    e->begins = false;
    cnk_shard_notice(cnk_erase_shard(e), 0, "erasing the bytes of deleted records");
}

static void advance(cnk_eraser *e) {
    erase_run *r = &e->run;
    if (cnk_erase_shard(e)->fenced) {
        cnk_erase_remain(e, cnk_erase_node(e), "node",
                         "The node is fenced, and changes nothing any more. See its log.");
        r->step = ERASE_DONE;
    }
    while (r->step < ERASE_DONE && steps[r->step](e)) {
        r->step++;
        r->stage = 0;
        r->left = r->progress_ns = 0;
        r->waits_for[0] = '\0';
    }
    if (r->step < ERASE_DONE) return;
    run_end(e);
    cnk_shard_notice(cnk_erase_shard(e), 0, "this node's part of the erasure has ended; places where bytes remain: %zu",
                     r->remain_count);
}

static void on_tick(void *arg) {
    cnk_eraser *e = arg;
    if (cnk_erase_stops(e) || cnk_erase_shard(e)->stopping) return;
    if (!e->busy) {
        if (e->begins) run_begin(e);
        advance(e);
    }
    if (e->begins || e->run.step < ERASE_DONE) cnk_erase_tick_soon(e);
}

int cnk_erase_open(cnk_broker *broker, const cnk_erase_options *options, cnk_eraser **ret_eraser) {
    const chronik_loop *loop = broker->shards[0].loop;
    cnk_eraser *e = cnk_calloc(1, sizeof *e);
    if (!e || loop->ops->timer_new(loop->self, on_tick, e, &e->timer)) {
        cnk_free(e);
        return CHRONIK_ENOMEM;
    }
    e->broker = broker;
    e->of = *options;
    e->run.step = ERASE_DONE;
    *ret_eraser = e;
    return 0;
}

void cnk_erase_stop(cnk_eraser *e) {
    if (e) atomic_store(&e->stopped, true);
}

void cnk_erase_free(cnk_eraser *e) {
    if (!e) return;
    const chronik_loop *loop = cnk_erase_shard(e)->loop;
    loop->ops->timer_free(loop->self, e->timer);
    run_release(&e->run);
    cnk_writer_free(&e->run.remains);
    cnk_writer_free(&e->run.warnings);
    cnk_free(e);
}
