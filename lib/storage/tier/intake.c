/* Writes a large pack from small takings; see intake.h.
 *
 * Each taking appends its DATA payloads to the pack's source (segment/pack.h, "In place"). Rows and the few other payloads wait in memory,
 * and the last taking writes them as the pack. So each byte is written once, and the pack is too large to be merged.
 *
 * Write order: source → sync → pack → sync → sync the directory → rename (copy.c). A crash before that leaves a source without a pack,
 * which the next start removes.
 *
 * Owner: the job that has the intake, else the home port's thread. `link` and `dropped` need the tier's mutex. */
#include "storage/tier/intake.h"

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

typedef struct tier_intake {
    cnk_list link; /* in tier->intakes */
    bool dropped;
    uint64_t stream, seq, failed_syncs;
    uint64_t next_index; /* of the next taking */
    cnk_pack_list list;
    cnk_writer control; /* the payloads that do not stay in the source */
    char *path;         /* of the source; NULL: there is none, or the job has it */
    chronik_file *file;
    uint64_t file_bytes;    /* before the taking at hand */
    uint64_t written_bytes; /* of that taking */
} tier_intake;

/* ---- home ---- */

static tier_intake *find_locked(cnk_tier *t, uint64_t stream) {
    CNK_LIST_EACH (it, &t->intakes)
        if (CNK_CONTAINER(it, tier_intake, link)->stream == stream) return CNK_CONTAINER(it, tier_intake, link);
    return NULL;
}

bool cnk_tier_intake_exists_locked(cnk_tier *t, uint64_t stream) { return find_locked(t, stream) != NULL; }

bool cnk_tier_intake_drop_locked(cnk_tier *t, uint64_t stream) {
    tier_intake *in = find_locked(t, stream);
    if (in) in->dropped = true;
    return in != NULL;
}

tier_intake *cnk_tier_intake_dropped(cnk_tier *t) {
    tier_intake *found = NULL;
    cnk_tier_lock(t);
    CNK_LIST_EACH (it, &t->intakes)
        if (CNK_CONTAINER(it, tier_intake, link)->dropped) found = CNK_CONTAINER(it, tier_intake, link);
    cnk_tier_unlock(t);
    return found;
}

int cnk_tier_intake_begin(cnk_tier *t, tier_job *j) {
    const cnk_tier_taking *x = j->taking;
    cnk_tier_lock(t);
    j->intake = find_locked(t, x->stream);
    cnk_tier_unlock(t);
    j->seq = j->intake ? j->intake->seq : t->next_seq++;
    if (j->intake || !x->more) return 0;
    tier_intake *in = j->intake = cnk_calloc(1, sizeof *in);
    if (!in) return CHRONIK_ENOMEM;
    *in = (tier_intake){
        .stream = x->stream, .seq = j->seq, .failed_syncs = t->failed_syncs, .next_index = x->first_index};
    cnk_pack_list_init(&in->list);
    cnk_pack_list_in_place(&in->list);
    cnk_writer_growing(&in->control, 0);
    cnk_tier_lock(t);
    cnk_list_push_back(&t->intakes, &in->link);
    cnk_tier_unlock(t);
    return 0;
}

static void intake_free(cnk_tier *t, tier_intake *in) {
    t->io->disk_ops->close(t->io->disk, in->file);
    cnk_pack_list_free(&in->list);
    cnk_writer_free(&in->control);
    cnk_free(in->path);
    cnk_free(in);
}

void cnk_tier_intake_end(cnk_tier *t, tier_job *j) {
    if (!j->intake || (j->code == 0 && j->taking->more)) return;
    cnk_tier_lock(t);
    cnk_list_remove(&j->intake->link);
    cnk_tier_unlock(t);
    intake_free(t, j->intake);
}

void cnk_tier_intakes_free(cnk_tier *t) {
    for (cnk_list *l; (l = cnk_list_pop_front(&t->intakes));) intake_free(t, CNK_CONTAINER(l, tier_intake, link));
}

/* ---- the job ---- */

static uint64_t padded(uint64_t bytes) { return (bytes + CNK_PACK_ALIGN - 1) / CNK_PACK_ALIGN * CNK_PACK_ALIGN; }

/* `at` is the payload's place in the taking. The pack's writer checks the CRCs of those that it copies. */
static int list_row(tier_job *j, cnk_pack_list *list, const cnk_pack_row *row, uint64_t at) {
    tier_intake *in = j->intake;
    if (!in || row->len == 0) return cnk_pack_list_row(list, row, at);
    const uint8_t *payload = j->taking->bytes + at;
    if (row->kind != CNK_PACK_KIND_DATA) {
        cnk_write_bytes(&in->control, payload, row->len);
        return in->control.error ? in->control.error : cnk_pack_list_row(list, row, in->control.len - row->len);
    }
    if (cnk_crc32c(0, payload, row->len) != row->crc)
        return cnk_error(&j->error, CHRONIK_ECORRUPT, 0, "entry %llu of a copy fails its checksum",
                         (unsigned long long)row->index);
    return cnk_pack_list_row(list, row, CNK_PACK_STAYS | (in->file_bytes + at));
}

/* The job's takings are the sources of its payloads. */
static const cnk_tier_taking *taking_of(const tier_job *j, uint64_t source) {
    return source == 0 ? j->taking : j->company[source - 1];
}

/* Where the first entry or the last one is gone an empty one stands in its place, as after compaction. */
static int list_taking(tier_job *j, cnk_pack_list *list, uint64_t source) {
    const cnk_tier_taking *x = taking_of(j, source);
    const bool begins = !list->open || source > 0;
    uint64_t at = source << TIER_SOURCE_SHIFT;
    int rc = begins ? cnk_pack_list_section(list, x->stream) : 0;
    if (rc == 0 && begins && (x->count == 0 || x->rows[0].entry.index > x->first_index))
        rc = cnk_pack_list_lost(list, x->first_index, x->count > 0 ? x->rows[0].entry.term : 1, x->first_offset,
                                x->first_offset);
    for (size_t i = 0; rc == 0 && i < x->count; i++) {
        const cnk_pack_row row = cnk_tier_row_of(&x->rows[i].entry, x->rows[i].crc);
        rc = list_row(j, list, &row, at);
        at += row.len;
    }
    if (rc || x->more || list->last.index >= x->last_index) return rc;
    return cnk_pack_list_lost(list, x->last_index, list->last.term, list->next_offset, list->next_offset);
}

static int list_rows(tier_job *j, cnk_pack_list *list) {
    int rc = 0;
    for (uint32_t source = 0; rc == 0 && source <= j->company_count; source++) rc = list_taking(j, list, source);
    if (rc || j->taking->more) return rc;

    j->lists[0] = list;
    j->list_count = 1;
    return cnk_pack_list_end(list);
}

static int source_open(tier_job *j) {
    const chronik_io *io = j->tier->io;
    const unsigned flags = CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE | CHRONIK_OPEN_EXCL | CHRONIK_OPEN_DIRECT;
    j->intake->path = cnk_pack_source_path(j->path);
    if (!j->intake->path) return CHRONIK_ENOMEM;
    return io->disk_ops->open(io->disk, j->intake->path, flags, &j->error, &j->intake->file);
}

static int source_write(tier_job *j) {
    const chronik_io *io = j->tier->io;
    tier_intake *in = j->intake;
    const uint64_t left = j->taking->bytes_len - in->written_bytes;
    const size_t len = left < j->step_bytes ? (size_t)left : j->step_bytes;
    const struct iovec iov = {j->buf, (size_t)padded(len)};
    memcpy(j->buf, j->taking->bytes + in->written_bytes, len);
    memset(j->buf + len, 0, iov.iov_len - len);
    int rc = in->file ? 0 : source_open(j);
    if (rc == 0) rc = io->disk_ops->write(io->disk, in->file, &iov, 1, in->file_bytes + in->written_bytes, &j->error);
    if (rc == 0) cnk_tier_written_add(j, iov.iov_len);
    in->written_bytes += len;
    j->moved_bytes += len;
    return rc ? rc : CHRONIK_EAGAIN;
}

/* From here on the job sees to the source, as to that of any pack. */
static int source_end(tier_job *j) {
    const chronik_io *io = j->tier->io;
    tier_intake *in = j->intake;
    if (in->list.source_bytes == 0) {
        cnk_tier_intake_remove(j);
        return 0;
    }
    j->source_path = in->path;
    j->source_unnamed = true;
    j->failed_syncs = in->failed_syncs;
    in->path = NULL;
    return io->disk_ops->sync(io->disk, in->file, &j->error);
}

int cnk_tier_intake_step(tier_job *j) {
    const cnk_tier_taking *x = j->taking;
    tier_intake *in = j->intake;
    if (!in) return list_rows(j, &j->list);
    if (x->first_index != in->next_index) return CHRONIK_EINVAL;
    if (in->written_bytes < x->bytes_len) return source_write(j);
    const int rc = list_rows(j, &in->list);
    in->next_index = x->last_index + 1;
    in->file_bytes += padded(x->bytes_len);
    in->written_bytes = 0;
    return rc || x->more ? rc : source_end(j);
}

size_t cnk_tier_intake_read(tier_job *j, uint64_t source, uint64_t pos, size_t len) {
    const cnk_tier_taking *x = taking_of(j, source);
    const uint8_t *bytes = j->intake ? j->intake->control.data : x->bytes;
    const uint64_t there = (j->intake ? j->intake->control.len : x->bytes_len) - pos;
    if (there < len) len = (size_t)there;
    memcpy(j->buf, bytes + pos, len);
    return len;
}

void cnk_tier_intake_remove(tier_job *j) {
    const chronik_io *io = j->tier->io;
    tier_intake *in = j->intake;
    io->disk_ops->close(io->disk, in->file);
    if (in->path) io->disk_ops->unlink(io->disk, in->path, NULL);
    cnk_free(in->path);
    in->file = NULL;
    in->path = NULL;
}
