/* Deletes packs. A separate job then frees their space a piece at a time (io/cut.h). Meanwhile the tier does other
 * work, but deletes no further packs unless room is short.
 *
 *   open for writing ─► unlink ─► sync the directory ─► cut, cut, … ─► close
 *
 * A file is cut only if all of this holds:
 *   - No crash can bring its name back.
 *   - Nobody reads from it.
 *   - It is a pack that this tier has written since its start. A source has had a name in the WAL, and an older pack
 *     may have been linked while the node was down. No link count overrules this.
 *   - Its link count is 0, since a user may have linked a copy meanwhile.
 *
 * All other files are just closed. So are files that remain when the tier stops, and files deleted while the disk is
 * full, since their space is needed at once. A source without readers goes back to the WAL, if that wants it (wal/reuse.h). */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "storage/tier/internal.h"
#include "storage/wal/reuse.h"

enum { WAITS_MAX = 100 };

/* The ballast gets its loan back in the step that frees the pack. If a reader freed it later, the WAL could take the space. */
bool cnk_tier_delete_waits(tier_job *j) {
    if (atomic_load(&j->tier->ballast.lent_bytes) == 0 || j->waits++ == WAITS_MAX) return false;

    cnk_tier_lock(j->tier);
    const bool is_read = j->old[0]->users > 1 && ((tier_pack *)j->old[0]->owner)->backups == 0;
    cnk_tier_unlock(j->tier);
    return is_read;
}

/* Opens a pack that is about to be deleted. NULL: it is not to be cut. */
static chronik_file *open_to_cut(const tier_job *j, const cnk_pack *pack) {
    const chronik_io *io = j->tier->io;
    chronik_file *file = NULL;
    if (j->cuts && pack->seq >= j->tier->first_own_seq && pack->file_bytes > CNK_CUT_BYTES)
        io->disk_ops->open(io->disk, pack->path, CHRONIK_OPEN_WRITE, NULL, &file);
    return file;
}

static bool sync_names(cnk_tier *t) { return cnk_tier_sync_dir(t, NULL) == 0; }

static bool offer_source(cnk_tier *t, const cnk_pack *pack) {
    char *to = cnk_tier_path(t->dir, pack->seq, ".tmp");
    if (to && cnk_wal_reuse_offer(t->wal, pack->source_path, to)) return true;

    cnk_free(to);
    return false;
}

/* It is opened first, since readers may have found it before it died. A deletion that a crash undoes is done again at the
 * next start; so the WAL file that has stayed with it goes only when it is gone for good. Where that cannot be had it is
 * left to the next start: after a sync that failed a later one proves nothing. */
int cnk_tier_delete_step(tier_job *j) {
    cnk_tier *t = j->tier;
    const chronik_disk_ops *ops = t->io->disk_ops;
    void *disk = t->io->disk;
    cnk_pack *pack = j->old[0];
    int rc = cnk_tier_job_source(j, cnk_tier_pack_load(t, pack, &j->error));
    if (rc) return rc;

    chronik_file *file = open_to_cut(j, pack);
    rc = ops->unlink(disk, pack->path, &j->error);
    const bool is_unlinked = rc == 0; /* a missing file may have been renamed */
    if (rc == CHRONIK_ENOTFOUND) rc = 0;

    const bool gone = rc == 0 && (file || pack->source) && sync_names(t);
    const bool frees_source = gone && pack->source;
    const bool is_unused = rc == 0 && cnk_tier_pack_close(t, pack) && gone && is_unlinked;

    if (frees_source && !(is_unused && offer_source(t, pack))) ops->unlink(disk, pack->source_path, NULL);
    if (rc == 0) cnk_tier_catalog_note(t, NULL, pack);

    if (is_unused)
        cnk_cut_add(&t->cutting.cut, t->io, file);
    else
        ops->close(disk, file);
    return rc;
}

/* ---- the job that cuts ---- */

static int64_t cut_step(chronik_job *job) {
    tier_cutting *c = CNK_CONTAINER(job, tier_cutting, job);
    cnk_tier *t = CNK_CONTAINER(c, cnk_tier, cutting);
    if (atomic_load_explicit(&t->stopping, memory_order_relaxed)) cnk_cut_end(&c->cut, t->io);
    return cnk_cut_step(&c->cut, t->io);
}

static void cut_done(chronik_job *job) {
    tier_cutting *c = CNK_CONTAINER(job, tier_cutting, job);
    cnk_tier *t = CNK_CONTAINER(c, cnk_tier, cutting);
    c->busy = false;
    c->then(t);
    CNK_INVARIANTS(cnk_tier_home_check(t));
}

void cnk_tier_cut(cnk_tier *t, void (*then)(cnk_tier *tier)) {
    tier_cutting *c = &t->cutting;
    if (c->busy || c->cut.count == 0) return;
    c->busy = true;
    c->then = then;
    c->job = (chronik_job){.loop = t->ports[0]->loop, .step = cut_step, .done = cut_done};
    t->io->jobs_ops->submit(t->io->jobs, CHRONIK_LANE_BACKGROUND, &c->job);
}
