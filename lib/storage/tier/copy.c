/* The job that writes a pack, from sealed WAL files, from older packs, or from what other nodes have sent. The jobs of other files run here, too.
 *
 *   OPEN ─► COPY ─► FINISH (rows, directory, sync) ─► NAME (rename, sync the directory, open, note it) ─► END
 *     └───────┴────────┴─ any failure ──────────────────────────────────────────────────────────►
 *
 * A step of COPY does at most one read of CNK_TIER_READ_BYTES, copies from it, and writes to make room. Other jobs of
 * the lane run between steps. pacing.c spaces the steps, and makes them smaller. At full speed, a conversion reads on a second
 * thread while it writes.
 *
 * A failure before the rename leaves at most a temporary file and a source without a pack. They are removed here or at
 * the next start. After a later failure the pack may keep its name, so its source stays until the next start. */
#include <errno.h>
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/file_limits.h"
#include "platform/io/posix.h"
#include "storage/segment/pack_written.h"
#include "storage/tier/ballast.h"
#include "storage/tier/intake.h"
#include "storage/tier/internal.h"
#include "storage/tier/sheets.h"
#include "storage/tier/pacing.h"
#include "storage/tier/side.h"

#define GAP_BYTES (256u << 10) /* what is not wanted is read over, where it is shorter than this */
#define POLL_NS 50000u         /* between looks at a read, besides an eighth of its time so far */
#define READER_POLL_NS 10000000

static int64_t job_step(chronik_job *job);
static int step_open(tier_job *j);
static int step_name(tier_job *j);
static int step_note(tier_job *j);

/* A deletion must not run beside the WAL's own background job: see delete.c. Nor must a job that may borrow from the ballast, or the
 * WAL could take that space first. */
void cnk_tier_job_submit(cnk_tier *t) {
    tier_job *j = cnk_tier_side_place(t);
    const bool may_borrow = cnk_tier_job_thins(j) && !j->beside && atomic_load(&t->ballast.bytes) > 0;
    const unsigned lane =
        t->options.has_lane && j->what != JOB_DELETE && !may_borrow ? CNK_LANE_PACKS : CHRONIK_LANE_BACKGROUND;
    j->failed_syncs = t->failed_syncs;
    t->worked = true;
    j->tier = t;
    j->step = STEP_OPEN;
    j->code = 0;
    j->error = (chronik_error)CHRONIK_ERROR_INIT;
    j->job = (chronik_job){.loop = t->ports[0]->loop, .step = job_step, .done = cnk_tier_job_done};
    t->io->jobs_ops->submit(t->io->jobs, lane, &j->job);
}

/* Lets go of all that the job held but `made`. */
void cnk_tier_job_clear(tier_job *j) {
    cnk_pack_writer_free(j->writer);
    if (j->tier) cnk_tier_group_free(j->tier, j->group);
    if (j->tier) j->tier->io->disk_ops->close(j->tier->io->disk, j->catalog);
    if (j->buf) cnk_pages_free(j->buf, CNK_TIER_READ_BYTES);
    for (size_t i = 0; j->files && i < j->source_count; i++)
        if (j->files[i]) cnk_wal_file_unpin(j->files[i]);
    cnk_free(j->sources);
    cnk_free(j->files);
    cnk_free(j->path);
    cnk_free(j->temporary);
    cnk_free(j->source_path);
    cnk_pack_list_free(&j->list);
    cnk_pack *made = j->made;
    *j = (tier_job){.made = made};
    cnk_pack_list_init(&j->list);
}

static void remove_temporary(tier_job *j) {
    const chronik_io *io = j->tier->io;
    cnk_pack_writer_free(j->writer); /* closes the file */
    j->writer = NULL;
    io->disk_ops->close(io->disk, j->catalog);
    j->catalog = NULL;
    cnk_tier_group_free(j->tier, j->group);
    j->group = NULL;
    if (j->temporary) io->disk_ops->unlink(io->disk, j->temporary, NULL);
    /* A pack that may have had its name for good keeps its WAL file until the next start, or it would be damaged then. */
    if (j->step == STEP_NAME)
        io->disk_ops->unlink(io->disk, j->path, NULL);
    else if (j->source_path)
        io->disk_ops->unlink(io->disk, j->source_path, NULL);
}

static int step_run(tier_job *j) {
    static int (*const steps[])(tier_job *) = {step_open, cnk_tier_copy_step, cnk_tier_finish_step, step_name};
    if (atomic_load_explicit(&j->tier->stopping, memory_order_relaxed)) return CHRONIK_ESHUTDOWN;
    if (cnk_tier_pacing_gives_way(j)) return CHRONIK_EBUSY;
    j->step_bytes = cnk_tier_pacing_step(j);
    switch (j->what) {
    case JOB_DELETE: return cnk_tier_delete_step(j);
    case JOB_DISCARD: return CHRONIK_ECANCELED;
    case JOB_CATALOG: return cnk_tier_catalog_step(j);
    case JOB_ROSTERS: cnk_tier_lone_sources_remove(j->tier); return cnk_tier_rosters_step(j);
    case JOB_LOOK: return 0;
    case JOB_MAP: return cnk_tier_map_step(j);
    case JOB_NOTE: return step_note(j);
    default: return steps[j->step](j);
    }
}

static tier_result result_of(const tier_job *j) {
    switch (j->code) {
    case 0: return RESULT_DONE;
    case CHRONIK_ESHUTDOWN: return RESULT_STOPPED;
    case CHRONIK_EBUSY: return RESULT_PUT_OFF;
    case CHRONIK_ECANCELED: return RESULT_CANCELLED;
    case CHRONIK_ENOSPC:
    case CHRONIK_ENOMEM: return RESULT_NO_ROOM;
    default: break;
    }

    if (j->error.sys_errno == EFBIG || cnk_lacks_descriptors(j->error.sys_errno)) return RESULT_NO_ROOM;
    if (!j->has_failed_read) return RESULT_WRITE_FAILED;
    return j->code == CHRONIK_EIO ? RESULT_READ_FAILED : RESULT_SOURCE_DAMAGED;
}

static int64_t job_end(tier_job *j) {
    j->result = result_of(j);
    if (j->code && !j->error.code) j->error.code = j->code;
    if (j->code ? j->what != JOB_DELETE && !j->made : j->same) remove_temporary(j);
    if (j->code && j->intake) cnk_tier_intake_remove(j);
    const bool may_owe_ballast = j->code && !j->beside && atomic_load(&j->tier->ballast.lent_bytes) > 0;
    if (j->what == JOB_CONVERT || j->what == JOB_DELETE || j->what == JOB_LOOK || may_owe_ballast)
        cnk_tier_space_look(j->tier);
    j->step = STEP_END;
    return CHRONIK_JOB_DONE;
}

static bool writes_pack(const tier_job *j) {
    if (j->what == JOB_TAKE) return !j->taking->more;
    return j->what == JOB_CONVERT || j->what == JOB_REWRITE || (j->what == JOB_CLEAN && !j->same);
}

/* Nothing goes on, and the job does not end, while another thread reads into its buffer. */
static int64_t job_step(chronik_job *job) {
    tier_job *j = CNK_CONTAINER(job, tier_job, job);
    const uint64_t begun_ns = j->tier->io->jobs_ops->now_ns(j->tier->io->jobs);
    if (j->step == STEP_END) return CHRONIK_JOB_DONE; /* it has ended at the side */
    if (atomic_load(&j->read.busy)) return (int64_t)(POLL_NS + (begun_ns - j->read.begun_ns) / 8);
    if (j->code) return job_end(j);
    if (j->what == JOB_DELETE && cnk_tier_delete_waits(j)) return READER_POLL_NS;
    const int rc = step_run(j);
    if (j->writer) cnk_tier_written_add(j, cnk_pack_writer_take_written(j->writer));
    if (rc == CHRONIK_EAGAIN) return cnk_tier_pacing_wait(j, begun_ns);
    j->code = rc;
    if (rc && j->read.len > 0) return 0;
    if (rc || !writes_pack(j) || ++j->step == STEP_END) return job_end(j);
    return j->beside && j->step == STEP_NAME ? CHRONIK_JOB_DONE : 0;
}

/* ---- OPEN ---- */

/* The WAL frees a file if the listed entries have been trimmed or dropped since the walk. */
static int pin_sources(tier_job *j) {
    for (size_t i = 0; i < j->source_count; i++) {
        j->files[i] = cnk_wal_file_pin(j->tier->wal, j->sources[i]);
        if (!j->files[i]) return CHRONIK_ECANCELED;
    }
    return 0;
}

/* The WAL file that stays with the pack has its name there for good before the pack has its own. */
static int keep_source(tier_job *j) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < j->list_count; i++) bytes += j->lists[i]->source_bytes;
    if (bytes == 0) return 0;
    j->source_path = cnk_pack_source_path(j->path);
    if (!j->source_path) return CHRONIK_ENOMEM;
    int rc = cnk_wal_file_keep(j->files[0], j->source_path, &j->error);
    return rc ? rc : cnk_tier_sync_dir(j->tier, &j->error);
}

/* A section that is to be kept from an entry on, and whose it is. */
typedef struct kept {
    const cnk_pack_section *s;
    uint64_t first_index;
    uint32_t from;
} kept;

static int kept_order(const void *a, const void *b) {
    const cnk_pack_section *x = ((const kept *)a)->s, *y = ((const kept *)b)->s;
    if (x->stream != y->stream) return x->stream < y->stream ? -1 : 1;
    return x->first_index < y->first_index ? -1 : x->first_index > y->first_index;
}

/* What is wanted of the old packs, stream by stream. */
static int keep_live(tier_job *j, kept **ret_kept, size_t *ret_count) {
    size_t room = 0, count = 0;
    for (uint32_t i = 0; i < j->old_count; i++) room += j->old[i]->section_count;
    kept *all = cnk_calloc(room, sizeof *all);
    if (!all) return CHRONIK_ENOMEM;
    for (uint32_t i = 0; i < j->old_count; i++) {
        const cnk_pack *pack = j->old[i];
        cnk_tier_lock(j->tier);
        for (uint32_t k = 0; k < pack->section_count; k++) {
            const cnk_pack_section *s = &pack->sections[k];
            uint64_t first_index = cnk_tier_section_wanted_locked(j->tier, pack, s);
            if (first_index > 0) all[count++] = (kept){s, first_index, i};
        }
        cnk_tier_unlock(j->tier);
    }
    qsort(all, count, sizeof *all, kept_order);
    *ret_kept = all;
    *ret_count = count;
    return 0;
}

/* A pack has one section of a stream. If another pack has entries between two of these, the later ones stay where they are. */
static size_t stop_at_gaps(kept *all, size_t count) {
    size_t left = 0;
    for (size_t i = 0; i < count; i++) {
        const cnk_pack_section *before = left > 0 ? all[left - 1].s : NULL;
        if (!before || before->stream != all[i].s->stream || all[i].first_index <= before->last_index + 1)
            all[left++] = all[i];
    }
    return left;
}

/* Of the sections of several full packs, in order: those of the next streams that make a pack together. ECANCELED: most streams are in
 * one of the packs only, and nothing would be won. */
static int cut_streams(tier_job *j, kept *all, size_t *count) {
    size_t streams = 0, from = 0, end;
    uint64_t bytes = 0, entries = 0;
    for (size_t i = 0; i < *count; i++) streams += i == 0 || all[i].s->stream != all[i - 1].s->stream;
    /* A stream may end up in two packs: unless there are fewer sections afterwards, this would go on for ever. */
    if (j->stream_from == 0 && (streams * 2 > *count || streams + j->old_count + 1 >= *count)) {
        j->old_at = j->old_count - 1; /* these packs are not tried together again */
        return CHRONIK_ECANCELED;
    }
    while (from < *count && all[from].s->stream < j->stream_from) from++;
    if (from == *count) return CHRONIK_ECANCELED; /* the other streams were trimmed or compacted since the last job */
    for (end = from; end < *count; end++) {
        const cnk_pack_section *s = all[end].s;
        bytes += s->control_bytes + s->data_bytes;
        entries += s->entries;
        const bool full = bytes > j->tier->options.merge_bytes_max || entries > CNK_TIER_WALK_ROWS_MAX;
        if (full && end > from)
            break; /* perhaps within a stream: what has been written is dead in the old packs then */
    }
    j->stream_next = end < *count ? all[end].s->stream : 0;
    *count = end - from;
    memmove(all, all + from, *count * sizeof *all);
    return 0;
}

/* With many streams, dozens of row blocks lie in one sheet. Only a read of the block by itself reports damage. */
static int block_read(tier_job *j, const cnk_pack *pack, uint32_t block, uint8_t *buf, const uint8_t **ret_bytes) {
    cnk_tier_lock(j->tier);
    const tier_pack *owner = pack->owner;
    const uint32_t instance = owner ? owner->instance : 0;
    cnk_tier_unlock(j->tier);

    const cnk_pack_block_row *b = &pack->blocks[block];
    *ret_bytes = buf;
    if (owner && cnk_tier_sheets_read(j->tier, pack, instance, b->pos, b->len, buf) &&
        cnk_pack_block_check(pack, block, buf, NULL) == 0)
        return 0;

    return cnk_pack_block_read(pack, block, buf, &j->error, ret_bytes);
}

/* Neighbours may overlap, where an attempt that was taken for failed had worked; then the first one's rows count. What lies
 * between them must not be made invisible: ECANCELED. */
static int list_section(tier_job *j, const kept *k, const kept *before, uint8_t *buf) {
    const cnk_pack *pack = j->old[k->from];
    const cnk_pack_section *s = k->s;
    const bool goes_on = before && before->s->stream == s->stream;
    uint64_t next = goes_on ? before->s->last_index + 1 : k->first_index;
    j->old_at = k->from;
    if (k->first_index > next) {
        if (before->from > k->from) j->old_at = before->from;
        return CHRONIK_ECANCELED;
    }
    int rc = goes_on ? 0 : cnk_pack_list_section(&j->list, s->stream);
    for (uint32_t b = s->block_first; rc == 0 && b < s->block_first + s->block_count; b++) {
        const uint8_t *bytes = NULL;
        cnk_pack_cursor c;
        rc = block_read(j, pack, b, buf, &bytes);
        if (rc == 0) rc = cnk_pack_cursor_init(&c, pack, s, b, bytes);
        for (int64_t offset = s->first_offset; rc == 0 && (rc = cnk_pack_cursor_next(&c)) > 0; offset = c.next_offset) {
            rc = 0;
            if (c.row.index < next) continue;
            /* Compaction leaves gaps; the new section begins where the old one is wanted from, or the old one would have more. */
            if (!goes_on && j->list.sections[j->list.section_count].entries == 0 && c.row.index > next)
                rc = cnk_pack_list_lost(&j->list, next, c.row.term, offset, offset);
            if (rc == 0) rc = cnk_pack_list_row(&j->list, &c.row, (uint64_t)k->from << TIER_SOURCE_SHIFT | c.row.pos);
        }
    }
    return rc;
}

/* The rows of the old packs' sections that are to be kept. */
static int list_old(tier_job *j) {
    kept *all = NULL;
    size_t count = 0;
    uint8_t *buf = cnk_pages_alloc(CNK_PACK_BLOCK_BUFFER_BYTES);
    int rc = buf ? keep_live(j, &all, &count) : CHRONIK_ENOMEM;
    if (rc == 0 && j->stops_at_gaps) count = stop_at_gaps(all, count);
    if (rc == 0 && j->spreads) rc = cut_streams(j, all, &count);
    for (uint32_t i = 0; rc == 0 && i < j->old_count; i++)
        rc = cnk_tier_pack_load(j->tier, j->old[j->old_at = i], &j->error);
    for (size_t i = 0; rc == 0 && i < count; i++) rc = list_section(j, &all[i], i ? &all[i - 1] : NULL, buf);
    if (rc == 0) rc = cnk_pack_list_end(&j->list);
    cnk_pages_free(buf, CNK_PACK_BLOCK_BUFFER_BYTES);
    cnk_free(all);
    j->lists[0] = &j->list;
    j->list_count = 1;
    return cnk_tier_job_source(j, rc);
}

static int writer_new(tier_job *j) {
    return cnk_pack_writer_new(j->tier->io, j->temporary, j->seq, j->lists, j->list_count, j->tier->options.pool_bytes,
                               cnk_tier_job_pool(j), &j->error, &j->writer);
}

/* Thinning out has found no space. The copy's size is an estimate, so a second try takes all of the ballast. */
static int writer_new_from_ballast(tier_job *j) {
    cnk_tier *t = j->tier;
    const uint64_t loans[] = {atomic_load(&t->space.copy_bytes), UINT64_MAX};
    int rc = CHRONIK_ENOSPC;

    for (size_t i = 0; i < sizeof loans / sizeof *loans && rc == CHRONIK_ENOSPC; i++) {
        chronik_error why = j->error;
        (void)t->io->disk_ops->unlink(t->io->disk, j->temporary, NULL);
        cnk_pack_list_free(&j->list); /* the last writer has used it up */
        j->error = (chronik_error)CHRONIK_ERROR_INIT;
        if ((rc = list_old(j)) != 0) return rc;

        if (!cnk_tier_ballast_lend(t, loans[i])) return cnk_error_because(&j->error, CHRONIK_ENOSPC, &why);
        rc = writer_new(j);
    }
    return rc;
}

static int step_open(tier_job *j) {
    const char *dir = j->tier->dir;
    if (!j->path) j->path = cnk_tier_path(dir, j->seq, ".pack");
    if (!j->temporary) j->temporary = cnk_tier_path(dir, j->seq, ".tmp");
    if (!j->buf) j->buf = cnk_pages_alloc(CNK_TIER_READ_BYTES);
    if (!j->path || !j->temporary || !j->buf)
        return cnk_error(&j->error, CHRONIK_ENOMEM, 0, "no memory to write a pack");
    if (j->what == JOB_CLEAN) return cnk_tier_clean_step(j);
    int rc = j->what == JOB_REWRITE ? list_old(j) : j->what == JOB_TAKE ? cnk_tier_intake_step(j) : pin_sources(j);
    if (rc == 0 && j->what == JOB_CONVERT) rc = keep_source(j);
    if (rc == CHRONIK_EINVAL) rc = CHRONIK_ECORRUPT; /* the old rows break the rules of order */
    if (rc || !writes_pack(j)) return rc;
    rc = writer_new(j);
    const bool may_borrow = j->tier->ballast.enabled && cnk_tier_job_thins(j) && !j->beside;
    return rc == CHRONIK_ENOSPC && may_borrow ? writer_new_from_ballast(j) : rc;
}

/* ---- COPY ---- */

static uint64_t source_pos(const cnk_pack_copy *c) { return c->src & ((UINT64_C(1) << TIER_SOURCE_SHIFT) - 1); }

static int64_t source_read(tier_job *j, uint64_t source, uint64_t pos, size_t len) {
    if (j->what == JOB_CONVERT) return cnk_wal_file_read_raw(j->files[source], pos, len, j->buf, &j->error);
    if (j->what == JOB_TAKE) return (int64_t)cnk_tier_intake_read(j, source, pos, len);
    const cnk_pack *pack = j->old[source];
    uint64_t left = cnk_pack_bytes(pack) - pos;
    size_t skew, n = left < len ? (size_t)left : len;
    j->old_at = (uint32_t)source;
    int rc = cnk_pack_read(pack, pos, n, j->buf, &j->error, &skew);
    return rc ? rc : (int64_t)n;
}

/* The end of what is read next, from copy_next on: as far as the copies go without a long gap, within the buffer. */
static uint64_t read_end(const tier_job *j, uint64_t from) {
    uint64_t end = from;
    for (size_t i = j->copy_next; i < j->copy_count; i++) {
        const cnk_pack_copy *c = &j->copies[i];
        uint64_t pos = source_pos(c);
        if (c->src >> TIER_SOURCE_SHIFT != j->copies[j->copy_next].src >> TIER_SOURCE_SHIFT) break;
        if (i > j->copy_next && pos > end + GAP_BYTES) break;
        if (pos + c->len > end) end = pos + c->len;
        if (end >= from + j->step_bytes) return from + j->step_bytes;
    }
    return (end + CNK_PACK_ALIGN - 1) / CNK_PACK_ALIGN * CNK_PACK_ALIGN;
}

/* Makes room for what one read can bring. What is full goes to the disk, in the pack's order, round and round. */
static int make_room(tier_job *j) {
    while (cnk_pack_writer_room(j->writer) < j->step_bytes) {
        int64_t n = cnk_pack_writer_flush(j->writer, j->step_bytes, &j->error);
        if (n < 0) return (int)n;
        j->moved_bytes += (uint64_t)n;
        if (n == 0) break; /* nothing is full: the pool will grow */
    }
    return 0;
}

/* Puts what the buffer, which begins at `from`, has of the next copies. */
static int put_copies(tier_job *j, uint64_t source, uint64_t from, uint64_t end) {
    while (j->copy_next < j->copy_count) {
        const cnk_pack_copy *c = &j->copies[j->copy_next];
        uint64_t pos = source_pos(c) + j->copy_done;
        if (c->src >> TIER_SOURCE_SHIFT != source || pos >= end) break;
        CNK_ASSERT(pos >= from);
        uint32_t n = c->len - j->copy_done;
        if (n > end - pos) n = (uint32_t)(end - pos);
        int rc = cnk_pack_writer_put(j->writer, c, j->copy_done, j->buf + (pos - from), n, &j->copy_crc, &j->error);
        if (rc == CHRONIK_EAGAIN) {
            int64_t flushed = cnk_pack_writer_flush(j->writer, j->step_bytes, &j->error);
            if (flushed < 0) return (int)flushed;
            j->moved_bytes += (uint64_t)flushed;
            continue;
        }
        if (rc == CHRONIK_ECORRUPT) { /* the payload fails its checksum */
            j->bad_stream = cnk_pack_writer_stream_at(j->writer, c->dst);
            return cnk_tier_job_source(j, rc);
        }
        if (rc) return rc;
        j->copy_done += n;
        if (j->copy_done < c->len) break;
        j->copy_next++;
        j->copy_done = j->copy_crc = 0;
    }
    return 0;
}

/* `n` is the result of the read. */
static int put_read(tier_job *j, uint64_t source, uint64_t from, int64_t n) {
    if (n >= 0 && from + (uint64_t)n <= source_pos(&j->copies[j->copy_next]) + j->copy_done)
        n = cnk_error(&j->error, CHRONIK_ECORRUPT, 0, "the source of a pack ends at %llu, before its entries do",
                      (unsigned long long)(from + (uint64_t)n));
    if (n < 0) return cnk_tier_job_source(j, (int)n);

    if (j->what != JOB_TAKE) j->moved_bytes += (uint64_t)n;
    const int rc = put_copies(j, source, from, from + (uint64_t)n);
    return rc ? rc : CHRONIK_EAGAIN;
}

static int64_t read_step(chronik_job *job) {
    tier_job *j = CNK_CONTAINER(job, tier_job, read.job);
    j->read.result = cnk_wal_file_read_raw(j->files[j->read.source], j->read.pos, j->read.len, j->buf, &j->read.error);
    atomic_store(&j->read.busy, false);
    return CHRONIK_JOB_DONE;
}

static void read_begin(tier_job *j, uint64_t source, uint64_t pos, size_t len) {
    const chronik_io *io = j->tier->io;
    j->read.job = (chronik_job){.step = read_step};
    j->read.source = source;
    j->read.pos = pos;
    j->read.len = len;
    j->read.begun_ns = io->jobs_ops->now_ns(io->jobs);
    j->read.error = (chronik_error)CHRONIK_ERROR_INIT;
    atomic_store(&j->read.busy, true);
    io->jobs_ops->submit(io->jobs, CNK_LANE_PACKS, &j->read.job);
}

int cnk_tier_copy_step(tier_job *j) {
    if (j->read.len > 0) {
        j->read.len = 0;
        if (j->read.result < 0) j->error = j->read.error;
        return put_read(j, j->read.source, j->read.pos, j->read.result);
    }
    if (j->copy_next == j->copy_count) {
        j->copy_next = j->copy_count = 0;
        return cnk_pack_writer_pass_next(j->writer, &j->copies, &j->copy_count) ? CHRONIK_EAGAIN : 0;
    }
    const cnk_pack_copy *c = &j->copies[j->copy_next];
    const uint64_t source = c->src >> TIER_SOURCE_SHIFT, pos = source_pos(c) + j->copy_done;
    const uint64_t from = pos / CNK_PACK_ALIGN * CNK_PACK_ALIGN;
    const size_t len = (size_t)(read_end(j, from) - from);
    const bool overlaps = j->what == JOB_CONVERT && j->tier->options.has_lane && j->step_bytes == CNK_TIER_READ_BYTES;
    if (overlaps) read_begin(j, source, from, len);
    const int rc = make_room(j);
    if (rc) return rc;
    return overlaps ? CHRONIK_EAGAIN : put_read(j, source, from, source_read(j, source, from, len));
}

/* ---- FINISH, NAME ---- */

int cnk_tier_finish_step(tier_job *j) {
    int rc = cnk_pack_writer_finish(j->writer, j->step_bytes, &j->error);
    j->moved_bytes += j->step_bytes;
    if (rc == 0) rc = cnk_pack_writer_sync(j->writer, &j->error);
    return rc;
}

/* Where the directory cannot be synced, the pack may or may not be there after a crash: its source is kept. No later sync
 * need make the name durable then, nor the source's; so the next attempt has others. */
static int step_name(tier_job *j) {
    const chronik_io *io = j->tier->io;
    cnk_pack_writer_free(j->writer);
    j->writer = NULL;
    if (j->failed_syncs != j->tier->failed_syncs) /* by another job, since this one made its files */
        return cnk_error(&j->error, CHRONIK_EBUSY, 0, "%s could not be synced while a pack was written", j->tier->dir);
    int rc = j->source_unnamed ? cnk_tier_sync_dir(j->tier, &j->error) : 0;
    if (rc == 0) rc = io->disk_ops->rename(io->disk, j->temporary, j->path, &j->error);
    if (rc == 0) rc = cnk_tier_sync_dir(j->tier, &j->error);
    if (rc == 0) rc = cnk_pack_open(io, j->path, &j->error, &j->made);
    if (rc) return rc;
    cnk_tier_catalog_note(j->tier, j->made, NULL);
    return 0;
}

/* A stream that was dropped during its round gets no roster, since nothing would remove it. */
static int step_note(tier_job *j) {
    const tier_cleaned *c = &j->tier->round.cleaned;
    cnk_tier_lock(j->tier);
    const tier_stream *s = cnk_tier_stream_locked(j->tier, c->stream, false);
    const bool known = s != NULL, dropped = s && s->dropped;
    cnk_tier_unlock(j->tier);
    if (dropped) return 0;
    const int rc = known ? cnk_tier_roster_write(j, c->stream) : 0;
    if (rc == 0) cnk_tier_catalog_cleaned(j->tier, c);
    return rc;
}
