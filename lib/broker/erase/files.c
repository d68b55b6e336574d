/* Lists the data directory, and so checks the steps before: no file from before the erasure may be left, unless it is known to be
 * clean. This finds what no module knows of: files that could not be deleted or opened, damaged ones, and those that a reader holds. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/erase/state.h"
#include "platform/base/error.h"
#include "platform/base/suffix.h"

enum { LIST, LISTED };

static int note_wal(void *arg, const char *name) {
    erase_run *r = arg;
    r->files.wal += cnk_ends_with(name, ".wal") && strtoull(name, NULL, 10) < r->wal_below;
    return 0;
}

/* The catalog file has no records. */
static int note_pack(void *arg, const char *name) {
    ((erase_run *)arg)->files.damaged += cnk_ends_with(name, ".damaged") && strcmp(name, "catalog.damaged") != 0;
    return 0;
}

static int note_damaged(void *arg, const char *name) {
    (void)name;
    ((erase_run *)arg)->files.damaged++;
    return 0;
}

static int note_index(void *arg, const char *name) {
    erase_run *r = arg;
    const uint64_t number = strtoull(name, NULL, 16);
    const bool is_split = cnk_ends_with(name, ".split") || cnk_ends_with(name, ".new");
    return is_split && number < r->index_below ? cnk_map_put(&r->files.index, number, r) : 0;
}

/* Numbers only grow, so the first listing tells the older files from later ones. */
static int note_first_scratch(void *arg, const char *name) {
    erase_run *r = arg;
    const uint64_t number = strtoull(name, NULL, 10);
    if (number >= r->files.scratch_below) r->files.scratch_below = number + 1;
    return 0;
}

static int note_scratch(void *arg, const char *name) {
    erase_run *r = arg;
    r->files.scratch += cnk_ends_with(name, ".scratch") && strtoull(name, NULL, 10) < r->files.scratch_below;
    return 0;
}

static void list(cnk_eraser *e, const char *dir, const char *below, int (*note)(void *arg, const char *name)) {
    const chronik_io *io = e->broker->io;
    erase_run *r = &e->run;
    chronik_error why = CHRONIK_ERROR_INIT;
    char path[4200];
    snprintf(path, sizeof path, "%s%s", dir, below);
    int rc = io->disk_ops->list(io->disk, path, note, r, &why);
    if (rc == 0) rc = io->disk_ops->sync_dir(io->disk, path, &why); /* a power cut must bring no file back */
    if (rc == 0 || rc == CHRONIK_ENOTFOUND) return;
    r->code = rc;
    r->error = why;
}

static int64_t list_step(chronik_job *job) {
    cnk_eraser *e = CNK_CONTAINER(job, cnk_eraser, job);
    erase_run *r = &e->run;
    const char *data = e->of.data_dir;
    r->files.wal = r->files.scratch = r->files.damaged = 0;
    cnk_map_free(&r->files.index);
    r->files.index = (cnk_map){0};
    r->code = cnk_tier_erase_strays(e->broker->options.tier, r->packs_below, &r->error, &r->files.packs);
    if (!r->files.listed) list(e, data, "/sql", note_first_scratch);
    r->files.listed = true;
    list(e, e->broker->options.wal_dir, "", note_wal);
    list(e, e->broker->options.wal_dir, "/damaged", note_damaged);
    list(e, data, "/packs", note_pack);
    list(e, data, "/index", note_index);
    list(e, data, "/sql", note_scratch);
    return CHRONIK_JOB_DONE;
}

static void tell(cnk_eraser *e, size_t splits) {
    const erase_run *r = &e->run;
    const int32_t node = cnk_erase_node(e);
    if (r->code)
        cnk_erase_remain(e, node, "node", "The data directory could not be listed: %s", cnk_erase_job_failure(e));
    if (r->files.wal > 0)
        cnk_erase_remain(e, node, "wal", "Files in wal/ could not be deleted (%zu). Restart the node, and erase again.",
                         r->files.wal);
    if (r->files.packs.count > 0)
        cnk_erase_remain(e, node, "pack",
                         "Files in packs/ belong to no pack in use (%zu), such as number %016" PRIx64
                         ". Erase again when no replica is being copied. "
                         "Restart the node if they stay, or run 'chronikd fsck'.",
                         r->files.packs.count, r->files.packs.first);
    if (splits > 0)
        cnk_erase_remain(e, node, "index",
                         "Older files in index/ stay (%zu): a search reads them, or this build has no search. "
                         "Erase again later, or delete them.",
                         splits);
    if (r->files.scratch > 0)
        cnk_erase_remain(e, node, "scratch",
                         "Scratch files in sql/ stay (%zu) until their statements or cursors end. Erase again then.",
                         r->files.scratch);
    if (r->files.damaged > 0)
        cnk_erase_remain(e, node, "damaged",
                         "Damaged files stay (%zu), in wal/damaged or as packs/*.damaged. Delete them when you "
                         "need them no more.",
                         r->files.damaged);
}

bool cnk_erase_files_step(cnk_eraser *e) {
    erase_run *r = &e->run;
    if (r->stage == LIST) return cnk_erase_job(e, CHRONIK_LANE_BACKGROUND, list_step, LISTED);
    (void)e->of.index.advance(e->of.indexer); /* it deletes the files that searches have given back */
    const size_t splits = e->of.index.strays(e->of.indexer, &r->files.index);
    const size_t left = r->files.wal + r->files.packs.count + splits + r->files.scratch;
    r->stage = LIST;
    if (left > 0 && cnk_erase_wait(e, left, "older files to be deleted") < ERASE_SHORT_PATIENCE_MS) return false;
    tell(e, splits);
    return true;
}
