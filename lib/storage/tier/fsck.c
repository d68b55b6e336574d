/* fsck, while no node runs: checks every pack and the catalog file, and takes damaged packs out of use.
 *
 * A new pack with all whole entries replaces a damaged one. An empty entry stands for each lost one (segment/pack.h),
 * so readers skip its offsets, as after a repair of the WAL. After each step a node can start, and fsck can run again:
 *
 *     write the new pack under a temporary name → sync → rename it to a new name → sync the directory
 *     → link the old pack's WAL file, if it has one, to a second name that ends in .damaged
 *     → rename the old pack likewise → sync the directory → unlink the WAL file's first name → sync the directory
 *
 * After a crash before the old pack is renamed, both packs are there. The next start uses the new one, and deletes the
 * old one instead of keeping it aside.
 *
 * fsck omits sections that another pack has as well, if it found that pack sound in the same run. So after such a
 * crash, it only puts the old pack aside. And a pack that was merged or thinned out never comes back with losses.
 *
 * If a pack cannot be opened, the catalog file may know its sections; then rescue.c looks for their batches. If it does
 * not, fsck only puts the pack aside, and the range is missing.
 *
 * The packs are also compared with the WAL's streams. Packs that are newer than the WAL are replaced in the same way, by
 * packs that end where the WAL begins. A missing range gets a pack of empty entries. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"
#include "storage/tier/rescue.h"
#include "platform/io/small_file.h"

typedef unsigned long long ull;

typedef struct checker {
    const chronik_io *io;
    const char *dir;
    bool quarantine;
    void (*say)(void *arg, const char *sentence);
    void *arg;
    cnk_tier_names names;
    cnk_map told;            /* what the catalog file tells of packs, by number */
    cnk_map before;          /* likewise, the one that a start has kept: missed.c */
    cnk_map cleaned;         /* the compacted streams, by the catalog file */
    cnk_tier_rescue *rescue; /* of the pack that is being replaced */
    const cnk_map *outcomes; /* of transactions; may be NULL */
    uint64_t next_seq;
    uint64_t *sound; /* numbers of packs without any damage, ascending */
    size_t sound_count;
    cnk_map ends;        /* by stream: the last index that packs keep of it; UINT64_MAX: all. Empty: no pack is cut */
    uint64_t last_group; /* the highest that the WAL has */
} checker;

CHRONIK_PRINTF(2, 3) static void tell(const checker *k, const char *format, ...) {
    char text[1000];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (k->say) k->say(k->arg, text);
}

/* ---- putting aside ---- */

/* Has a file's name a second one, so that it can lose the first? Where files have but one, it is renamed in the end. */
static bool link_aside(const checker *k, const char *path, const char *aside) {
    int rc = k->io->disk_ops->link ? k->io->disk_ops->link(k->io->disk, path, aside, NULL) : CHRONIK_EUNSUPPORTED;
    return rc == 0 || rc == CHRONIK_EEXIST;
}

static int put_pack_aside(const checker *k, uint64_t seq, chronik_error *err) {
    const chronik_disk_ops *ops = k->io->disk_ops;
    void *disk = k->io->disk;
    char *path = cnk_tier_path(k->dir, seq, ".pack"), *aside = cnk_tier_path(k->dir, seq, ".pack" TIER_ASIDE);
    char *source = cnk_tier_path(k->dir, seq, ".wal"), *source_aside = cnk_tier_path(k->dir, seq, ".wal" TIER_ASIDE);
    bool has_source = false, linked = false;
    int rc = path && aside && source && source_aside
                 ? 0
                 : cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory for a name in it", k->dir);
    for (size_t i = 0; i < k->names.sources.count; i++) has_source |= k->names.sources.seqs[i] == seq;
    if (rc == 0 && has_source) linked = link_aside(k, source, source_aside);
    if (rc == 0) rc = ops->rename(disk, path, aside, err);
    if (rc == 0) rc = ops->sync_dir(disk, k->dir, err);
    if (rc == 0 && has_source)
        rc = linked ? ops->unlink(disk, source, err) : ops->rename(disk, source, source_aside, err);
    if (rc == 0 && has_source) rc = ops->sync_dir(disk, k->dir, err);
    if (rc == 0)
        tell(k, "%s: put aside as %s%s%s", path, aside, has_source ? ", with " : "", has_source ? source_aside : "");
    cnk_free(path);
    cnk_free(aside);
    cnk_free(source);
    cnk_free(source_aside);
    return rc;
}

/* ---- what is whole of a damaged pack ---- */

/* Marks those sections of the pack that another one, which is sound, has as well; and those that compaction has replaced. */
static void find_elsewhere(const checker *k, const cnk_pack *pack, bool *elsewhere) {
    for (uint32_t n = 0; n < pack->section_count; n++)
        elsewhere[n] = !cnk_tier_roster_admits(&k->names, pack, &pack->sections[n]);
    for (size_t i = 0; i < k->sound_count; i++) {
        char *path = cnk_tier_path(k->dir, k->sound[i], ".pack");
        cnk_pack *other = NULL;
        if (path && cnk_pack_open(k->io, path, NULL, &other) == 0)
            for (uint32_t n = 0; n < pack->section_count; n++) {
                const cnk_pack_section *s = &pack->sections[n], *x = cnk_pack_find(other, s->stream);
                if (!x || x->first_index > s->first_index || x->last_index < s->last_index) continue;

                const bool is_replaced = other->seq < pack->seq && x->data_bytes != s->data_bytes &&
                                         cnk_tier_lacks_roster(&k->names, &k->cleaned, s->stream);
                elsewhere[n] |= !is_replaced && cnk_tier_roster_admits(&k->names, other, x);
            }
        cnk_pack_unref(other);
        cnk_free(path);
    }
}

/* Writes what is listed, whose payloads are in `old`, as a pack of its own. */
static int write_pack(checker *k, cnk_pack *old, cnk_pack_list *list, uint64_t seq, chronik_error *err) {
    const chronik_disk_ops *ops = k->io->disk_ops;
    void *disk = k->io->disk;
    cnk_pack *made = NULL;
    tier_job j = {.what = JOB_REWRITE, .lists = {list}, .list_count = 1, .old = {old}, .old_count = 1};
    if (k->rescue) j.old[j.old_count++] = cnk_tier_rescue_rebuilt(k->rescue);
    j.step_bytes = CNK_TIER_READ_BYTES;
    cnk_pack_list_init(&j.list);
    j.path = cnk_tier_path(k->dir, seq, ".pack");
    j.temporary = cnk_tier_path(k->dir, seq, ".tmp");
    j.buf = cnk_pages_alloc(CNK_TIER_READ_BYTES);
    int rc =
        j.path && j.temporary && j.buf ? 0 : cnk_error(&j.error, CHRONIK_ENOMEM, 0, "%s: no memory for a pack", k->dir);
    if (rc == 0) rc = cnk_pack_writer_new(k->io, j.temporary, seq, j.lists, 1, 0, NULL, &j.error, &j.writer);
    const bool begun = rc == 0;
    if (rc == 0) do
            rc = cnk_tier_copy_step(&j);
        while (rc == CHRONIK_EAGAIN);
    if (rc == 0) do
            rc = cnk_tier_finish_step(&j);
        while (rc == CHRONIK_EAGAIN);
    cnk_pack_writer_free(j.writer);
    j.writer = NULL;
    if (rc == 0) rc = ops->rename(disk, j.temporary, j.path, &j.error);
    if (rc && begun) (void)ops->unlink(disk, j.temporary, NULL);
    if (rc == 0) rc = ops->sync_dir(disk, k->dir, &j.error);
    if (rc == 0) rc = cnk_pack_open(k->io, j.path, &j.error, &made);
    if (rc && err) *err = j.error;
    cnk_pack_unref(made);
    cnk_tier_job_clear(&j);
    return rc;
}

/* The WAL will give out the ids above its highest one again. So packs must keep nothing under them. */
static uint64_t end_kept(const checker *k, uint64_t stream) {
    const uint64_t *end = cnk_map_get(&k->ends, stream);
    return end ? *end : CNK_STREAM_GROUP(stream) > k->last_group ? 0 : UINT64_MAX;
}

static int salvage_older(const checker *k, cnk_pack *pack, bool *leave_out, chronik_error *err, cnk_pack_list *ret_list,
                         cnk_pack_report *ret_report) {
    uint64_t *up_to = cnk_calloc(pack->section_count, sizeof *up_to);
    if (!up_to) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to cut it", pack->path);
    for (uint32_t i = 0; i < pack->section_count; i++) {
        up_to[i] = end_kept(k, pack->sections[i].stream);
        leave_out[i] |= pack->sections[i].first_index > up_to[i];
    }
    const int rc = cnk_pack_salvage_up_to(pack, leave_out, up_to, err, ret_list, ret_report);
    cnk_free(up_to);
    return rc;
}

/* The pack can be read until rescue_end. One without a path stands for missing ranges, which the caller reports. */
static int rescue(checker *k, cnk_pack *pack, const bool *leave_out, chronik_error *err, cnk_pack_list *ret_list,
                  cnk_pack_report *ret_report) {
    const int rc = cnk_tier_rescue_begin(pack, k->outcomes, err, &k->rescue);
    const cnk_pack_rescuer rescuer = {cnk_tier_rescue_find, cnk_tier_rescue_rebuild, k->rescue,
                                      pack->path ? k->say : NULL, k->arg};
    return rc ? rc : cnk_pack_rescue(pack, leave_out, &rescuer, err, ret_list, ret_report);
}

static void rescue_end(checker *k) {
    cnk_tier_rescue_end(k->rescue);
    k->rescue = NULL;
}

static cnk_pack *description_of(const checker *k, uint64_t seq) {
    cnk_pack *pack = cnk_map_get(&k->told, seq);
    return pack ? pack : cnk_map_get(&k->before, seq);
}

/* Lists what there is to keep of the pack; ECORRUPT: nobody knows what was in it. */
static int salvage(checker *k, const char *path, uint64_t seq, chronik_error *err, cnk_pack_list *ret_list,
                   cnk_pack **ret_old, cnk_pack_report *ret_report) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = cnk_pack_open_damaged(k->io, path, &why, ret_old);
    if (rc && (rc != CHRONIK_ECORRUPT || !description_of(k, seq))) return cnk_error_because(err, rc, &why);
    if (rc) *ret_old = cnk_pack_ref(description_of(k, seq));

    cnk_pack *pack = *ret_old;
    bool *elsewhere = cnk_calloc(pack->section_count, sizeof *elsewhere);
    if (!elsewhere) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to salvage it", path);

    find_elsewhere(k, pack, elsewhere);
    if (k->ends.count > 0)
        rc = salvage_older(k, pack, elsewhere, err, ret_list, ret_report);
    else
        rc = rescue(k, pack, elsewhere, err, ret_list, ret_report);
    cnk_free(elsewhere);
    return rc;
}

/* Puts the pack aside, after its whole entries have gone to a new one. If its content is unknown, the comparison with the WAL
 * finds the missing ranges, and fills them. */
static int replace(checker *k, uint64_t seq, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_pack_report report = {0};
    cnk_pack *old = NULL;
    cnk_pack_list list;
    cnk_pack_list_init(&list);
    char *path = cnk_tier_path(k->dir, seq, ".pack");
    int rc = path ? salvage(k, path, seq, &why, &list, &old, &report)
                  : cnk_error(&why, CHRONIK_ENOMEM, 0, "%s: no memory", k->dir);
    const uint64_t new_seq = k->next_seq;
    const bool unknown = rc == CHRONIK_ECORRUPT;
    if (rc == 0 && list.section_count > 0) {
        k->next_seq++;
        rc = write_pack(k, old, &list, new_seq, &why);
        if (rc == 0 && k->ends.count > 0)
            tell(k, "%s: what is older than the WAL is in %016llx.pack now", path, (ull)new_seq);
        else if (rc == 0)
            tell(k, "%s: all that is whole of it is in %016llx.pack now; lost: %llu entries, and %llu row blocks", path,
                 (ull)new_seq, (ull)report.bad_entries, (ull)report.bad_blocks);
    } else if (rc == 0) {
        tell(k, "%s: %s", path, k->ends.count > 0 ? "nothing of it is kept" : "other packs have all of it");
    } else if (unknown) {
        tell(k, "%s: nobody knows what it held; its streams miss that", path);
    }
    rescue_end(k);
    cnk_pack_unref(old);
    if (rc == 0 || unknown) rc = put_pack_aside(k, seq, &why);
    if (rc && err) *err = why;
    cnk_pack_list_free(&list);
    cnk_free(path);
    return rc;
}

/* ---- looking ---- */

static int check_pack(const checker *k, uint64_t seq, chronik_error *err) {
    cnk_pack_report report;
    char *path = cnk_tier_path(k->dir, seq, ".pack");
    int rc = path ? cnk_pack_check(k->io, path, k->say, k->arg, err, &report)
                  : cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to check it", k->dir);
    if (rc == 0)
        tell(k, "%s: sound: %llu streams, %llu entries, %llu bytes of them", path, (ull)report.sections,
             (ull)report.entries, (ull)report.payload_bytes);
    cnk_free(path);
    return rc;
}

/* Checks all packs, and then, if that is asked for, replaces the damaged ones. */
static int check_packs(checker *k, chronik_error *err) {
    const size_t count = k->names.packs.count;
    uint64_t *damaged = cnk_calloc(count + 1, sizeof *damaged);
    size_t damaged_count = 0;
    int worst = 0, rc = 0;
    k->sound = cnk_calloc(count + 1, sizeof *k->sound);
    if (!damaged || !k->sound) rc = cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to check it", k->dir);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const uint64_t seq = k->names.packs.seqs[i];
        chronik_error why = CHRONIK_ERROR_INIT;
        rc = check_pack(k, seq, &why);
        if (rc == 0) k->sound[k->sound_count++] = seq;
        if (rc == CHRONIK_EIO) rc = CHRONIK_ECORRUPT; /* sectors that cannot be read */
        if (rc == CHRONIK_ECORRUPT) damaged[damaged_count++] = seq;
        if (rc && worst != CHRONIK_ECORRUPT && err) *err = why;
        if (rc != CHRONIK_ECORRUPT && rc != CHRONIK_EUNSUPPORTED) continue;
        if (worst != CHRONIK_ECORRUPT) worst = rc;
        rc = 0;
    }
    if (rc == 0 && damaged_count > 0 && !k->quarantine)
        tell(k, "remedy: restore the damaged packs from a copy or a backup, as in chronik-recovery(7); or `chronikd "
                "fsck quarantine`: it keeps all that is "
                "whole, and "
                "puts the damaged packs aside; offsets that are lost stay empty");
    if (rc == 0 && k->quarantine && worst == CHRONIK_ECORRUPT) worst = 0;
    for (size_t i = 0; rc == 0 && k->quarantine && i < damaged_count; i++) {
        rc = replace(k, damaged[i], err);
        if (rc != CHRONIK_ECORRUPT) continue;
        worst = rc;
        rc = 0;
    }
    cnk_free(damaged);
    cnk_free(k->sound);
    return rc ? rc : worst;
}

/* Does the catalog file tell of the pack as it is? One that cannot be opened is told of elsewhere. */
static bool told_right(const checker *k, cnk_pack *told, const char *catalog) {
    cnk_pack *opened = NULL;
    if (cnk_pack_open(k->io, told->path, NULL, &opened)) return true;
    bool right = cnk_pack_complete(told, opened) == 0;
    cnk_pack_unref(opened);
    if (!right) tell(k, "%s: it tells of another pack than %s", catalog, told->path);
    return right;
}

static int put_catalog_aside(const checker *k, const char *path, const char *suffix, chronik_error *err) {
    const chronik_disk_ops *ops = k->io->disk_ops;
    char *aside = cnk_tier_catalog_path(k->dir, suffix);
    int rc = aside ? ops->rename(k->io->disk, path, aside, err) : CHRONIK_ENOMEM;
    if (rc == 0) rc = ops->sync_dir(k->io->disk, k->dir, err);
    if (rc == 0) tell(k, "%s: put aside as %s; the next start writes it anew", path, aside);
    cnk_free(aside);
    return rc;
}

/* A file that ends early costs a start time, and nothing else; one that tells of other packs than there are keeps them from
 * being read. Either may have the only description of a pack, which later steps and later runs find in `catalog.before`. */
static int check_catalog(checker *k, chronik_error *err) {
    char *path = cnk_tier_catalog_path(k->dir, "");
    chronik_error why = CHRONIK_ERROR_INIT;
    tier_catalog c = {.cleaned = &k->cleaned};
    uint64_t seq_max = 0;
    size_t wrong = 0;
    int rc = path ? cnk_tier_catalog_read(k->io, k->dir, &c, &k->told, &seq_max, &why) : CHRONIK_ENOMEM;
    const bool cut = rc == CHRONIK_ECORRUPT || rc == CHRONIK_EUNSUPPORTED;
    k->next_seq = (k->names.seq_max > seq_max ? k->names.seq_max : seq_max) + 1;
    if (cut) tell(k, "%s; all from there on is ignored: the next start opens more packs, and writes it anew", why.text);
    for (size_t i = 0; (rc == 0 || cut) && i < k->names.packs.count; i++) {
        cnk_pack *pack = cnk_map_get(&k->told, k->names.packs.seqs[i]);
        if (pack && !told_right(k, pack, path)) wrong++;
    }
    if (rc == 0 && !wrong) tell(k, "%s: sound: it tells of %llu packs", path, (ull)k->told.count);
    if (rc && !cut && rc != CHRONIK_ENOTFOUND) cnk_error_because(err, rc, &why);
    if (cut || rc == CHRONIK_ENOTFOUND) rc = 0;
    if (rc == 0 && (cut || wrong) && k->quarantine)
        rc = put_catalog_aside(k, path, k->names.has_catalog_before ? TIER_ASIDE : TIER_BEFORE, err);
    else if (rc == 0 && wrong)
        rc = cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: it tells of %llu packs wrongly", path, (ull)wrong);
    cnk_free(path);
    return rc;
}

static void check_rosters(const checker *k) {
    for (size_t i = 0; i < k->names.roster_names.count; i++)
        if (!cnk_map_get(&k->names.rosters, k->names.roster_names.seqs[i]))
            tell(k, "%s/%016llx" TIER_ROSTER " is damaged; nothing is lost, and compaction writes it anew", k->dir,
                 (ull)k->names.roster_names.seqs[i]);
}

int cnk_tier_check(const chronik_io *io, const char *dir, const cnk_map *outcomes, bool quarantine,
                   void (*say)(void *arg, const char *sentence), void *say_arg, chronik_error *err) {
    checker k = {.io = io,
                 .dir = dir,
                 .outcomes = outcomes,
                 .quarantine = quarantine,
                 .say = say,
                 .arg = say_arg,
                 .names = {.io = io, .dir = dir}};
    int catalog = 0, rc = cnk_tier_names_list(&k.names, err);
    /* A repair that was killed may have put packs aside, which a power cut would bring back. */
    if (rc == 0 && quarantine) rc = io->disk_ops->sync_dir(io->disk, dir, err);
    if (rc == 0) rc = cnk_tier_rosters_read(&k.names, NULL, err);
    if (rc == 0) check_rosters(&k);
    if (rc == 0 && k.names.has_catalog_before) rc = cnk_tier_catalog_before_read(io, dir, &k.before, err);
    if (rc == 0) rc = catalog = check_catalog(&k, err);
    if (rc == 0 || rc == CHRONIK_ECORRUPT) rc = check_packs(&k, err);
    if (rc == 0) rc = catalog;
    for (size_t i = 0; i < k.names.temporary.count; i++)
        tell(&k, "%s/%016llx.tmp: of a pack that was not finished, or is deleted; the next start removes it", dir,
             (ull)k.names.temporary.seqs[i]);
    for (size_t i = 0; i < k.names.sources.count; i++)
        if (cnk_tier_source_alone(&k.names, i) && !description_of(&k, k.names.sources.seqs[i]))
            tell(&k, "%s/%016llx.wal: it has no pack; the next start removes it, unless it may hold missing records",
                 dir, (ull)k.names.sources.seqs[i]);
    size_t it = 0;
    for (tier_cleaned *c; (c = cnk_map_next(&k.cleaned, &it));) cnk_free(c);
    cnk_map_free(&k.cleaned);
    cnk_tier_catalog_packs_free(&k.told);
    cnk_tier_catalog_packs_free(&k.before);
    cnk_tier_names_free(&k.names);
    return rc;
}

/* ---- packs that are newer than the WAL ---- */

/* The WAL's own entries count, since it may have taken others than the packs have. But packs fill in those that a repair has
 * left empty. These are like a leader's first entry, and begin no term. */
static uint64_t last_index_needed(const cnk_wal_stream *stream) {
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    uint64_t needed = state->released_index;
    uint32_t term = state->released_term;
    cnk_wal_place place;
    for (uint64_t i = needed + 1; cnk_wal_find_index(stream, i, &place) == 0; i++) {
        if (place.entry.kind == CNK_ENTRY_LEADER && place.entry.term == term) needed = i;
        term = place.entry.term;
    }
    return needed;
}

/* In the order in which they are cut. So a start finds damage until the last one is done. */
typedef enum newness { NOT_NEWER, HAS_NEWER_STREAMS, HAS_NEWER_ENTRIES } newness;

static newness newness_of(const checker *k, const cnk_pack *pack) {
    newness found = NOT_NEWER;
    for (uint32_t i = 0; i < pack->section_count; i++) {
        const cnk_pack_section *x = &pack->sections[i];
        if (x->last_index <= end_kept(k, x->stream)) continue;
        if (cnk_map_get(&k->ends, x->stream)) return HAS_NEWER_ENTRIES;
        found = HAS_NEWER_STREAMS;
    }
    return found;
}

/* The catalog file goes first: it may say that a stream is compacted beyond the WAL's end. */
static int cut_packs(checker *k, cnk_tier *t, chronik_error *err) {
    char *catalog = cnk_tier_catalog_path(k->dir, "");
    int rc = catalog ? put_catalog_aside(k, catalog, TIER_ASIDE, err) : CHRONIK_ENOMEM;
    cnk_free(catalog);
    if (rc && rc != CHRONIK_ENOTFOUND) return rc;
    k->sound = cnk_calloc(t->stats.packs + 1, sizeof *k->sound);
    rc = k->sound ? 0 : CHRONIK_ENOMEM;
    for (newness turn = NOT_NEWER; turn <= HAS_NEWER_ENTRIES; turn++)
        for (cnk_list *l = t->packs.next; rc == 0 && l != &t->packs; l = l->next) {
            const cnk_pack *pack = CNK_CONTAINER(l, tier_pack, link)->pack;
            if (newness_of(k, pack) != turn) continue;
            if (turn == NOT_NEWER)
                k->sound[k->sound_count++] = pack->seq;
            else
                rc = replace(k, pack->seq, err);
        }
    cnk_free(k->sound);
    return rc;
}

static int cut_back(checker *k, cnk_tier *t, cnk_wal_stream *const *streams, size_t count, chronik_error *err) {
    uint64_t *ends = cnk_calloc(count, sizeof *ends);
    int rc = ends ? 0 : CHRONIK_ENOMEM;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const cnk_wal_state *state = cnk_wal_stream_state(streams[i]);
        const tier_stream *s = cnk_tier_stream_locked(t, state->id, false);
        const bool newer = cnk_tier_end_check(s, state, NULL) != 0;
        const int64_t end_offset = newer ? s->sections[s->count - 1].s->end_offset : 0;
        if (end_offset > state->next_offset)
            tell(k, "lost: stream %016llx, offsets %lld to %lld, which are newer than the WAL", (ull)state->id,
                 (long long)state->next_offset, (long long)(end_offset - 1));
        if (CNK_STREAM_GROUP(state->id) > k->last_group) k->last_group = CNK_STREAM_GROUP(state->id);
        ends[i] = newer ? last_index_needed(streams[i]) : UINT64_MAX;
        rc = cnk_map_put(&k->ends, state->id, &ends[i]);
    }
    if (rc == 0) rc = cut_packs(k, t, err);
    cnk_map_free(&k->ends);
    cnk_free(ends);
    return rc;
}

/* ---- missing ranges ---- */

/* Nobody knows the terms of its entries. They get the latest one that is possible. */
static cnk_pack_section first_hole(const cnk_tier *t, const tier_stream *s, const cnk_wal_state *state) {
    const tier_hole *h = &s->holes[0];
    const tier_section *next = cnk_tier_section_of_locked(t, s, s->id, h->last_index + 1);
    const uint32_t term = next && h->last_index < state->released_index ? next->s->first_term : state->released_term;
    return (cnk_pack_section){.stream = s->id,
                              .first_index = h->first_index,
                              .last_index = h->last_index,
                              .first_offset = h->first_offset < h->end_offset ? h->first_offset : h->end_offset,
                              .end_offset = h->end_offset,
                              .data_bytes = UINT64_MAX, /* unknown */
                              .first_term = term,
                              .last_term = term};
}

/* A missing pack leaves nothing to put aside. An empty file tells backups of the loss instead (backup/damage.c). */
static int mark_loss(const checker *k, chronik_error *err) {
    char name[40];
    cnk_small_file mark = cnk_small_file_of(k->io, k->dir, CNK_FILE_GAP);
    snprintf(name, sizeof name, "%016llx.gap" TIER_ASIDE, (unsigned long long)k->next_seq);

    mark.name = name;
    return cnk_small_file_mark(mark, true, err);
}

/* They may hold the missing records, and a start removes them once no hole is left. mark_loss syncs their new names. */
static int put_lone_sources_aside(const checker *k, chronik_error *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < k->names.sources.count; i++) {
        if (!cnk_tier_source_alone(&k->names, i)) continue;

        char *path = cnk_tier_path(k->dir, k->names.sources.seqs[i], ".wal");
        char *aside = cnk_tier_path(k->dir, k->names.sources.seqs[i], ".wal" TIER_ASIDE);
        rc = path && aside ? k->io->disk_ops->rename(k->io->disk, path, aside, err) : CHRONIK_ENOMEM;
        if (rc == 0) tell(k, "%s: it may hold missing records, and is put aside as %s", path, aside);
        cnk_free(path);
        cnk_free(aside);
    }
    return rc;
}

/* A pack has one section for a stream, so this fills the first hole of each. It is rescued like a pack in place that has lost
 * both files. */
static int fill_holes(checker *k, cnk_tier *t, cnk_wal_stream *const *streams, size_t count, chronik_error *err) {
    cnk_pack holes = {.io = k->io, .in_place = true, .sections = cnk_calloc(count, sizeof *holes.sections)};
    cnk_pack_list list;
    cnk_pack_report report;
    if (!holes.sections) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        const cnk_wal_state *state = cnk_wal_stream_state(streams[i]);
        const tier_stream *s = cnk_tier_stream_locked(t, state->id, false);
        if (s->hole_count > 0) holes.sections[holes.section_count++] = first_hole(t, s, state);
    }
    cnk_pack_list_init(&list);
    int rc = rescue(k, &holes, NULL, err, &list, &report);
    if (rc == 0) rc = put_lone_sources_aside(k, err);
    if (rc == 0) rc = mark_loss(k, err);
    if (rc == 0) rc = write_pack(k, NULL, &list, k->next_seq, err);
    rescue_end(k);
    for (const cnk_pack_section *x = holes.sections; rc == 0 && x < holes.sections + holes.section_count; x++)
        if (x->end_offset > x->first_offset)
            tell(k, "lost: stream %016llx, offsets %lld to %lld; they are empty in %016llx.pack", (ull)x->stream,
                 (long long)x->first_offset, (long long)(x->end_offset - 1), (ull)k->next_seq);
    cnk_pack_list_free(&list);
    cnk_free(holes.sections);
    return rc;
}

/* The source is renamed after the new pack is durable. A crash in between leaves it to the next start, which removes it. */
static int rebuild(checker *k, cnk_tier *t, cnk_pack *missed, chronik_error *err) {
    bool *leave_out = cnk_calloc(missed->section_count, sizeof *leave_out);
    char *aside = cnk_tier_path(k->dir, missed->seq, ".wal" TIER_ASIDE);
    cnk_pack_report report;
    cnk_pack_list list;
    cnk_pack_list_init(&list);
    int rc = leave_out && aside ? 0 : CHRONIK_ENOMEM;
    for (uint32_t i = 0; rc == 0 && i < missed->section_count; i++) {
        const cnk_pack_section *x = &missed->sections[i];
        const tier_stream *s = cnk_tier_stream_locked(t, x->stream, false);
        leave_out[i] = !s || s->hole_count == 0 || !cnk_tier_section_is_missing(t, x) ||
                       !cnk_tier_roster_admits(&k->names, missed, x);
    }

    if (rc == 0) rc = rescue(k, missed, leave_out, err, &list, &report);
    if (rc == 0 && list.section_count > 0) rc = write_pack(k, missed, &list, k->next_seq, err);
    rescue_end(k);

    if (rc == 0) rc = k->io->disk_ops->rename(k->io->disk, missed->source_path, aside, err);
    if (rc == 0) tell(k, "%s: made anew from its payloads, whose file is put aside as %s", missed->path, aside);
    cnk_pack_list_free(&list);
    cnk_free(leave_out);
    cnk_free(aside);
    return rc;
}

/* A missing pack whose source is there comes first. */
static int mend_holes(checker *k, cnk_tier *t, cnk_wal_stream *const *streams, size_t count, chronik_error *err) {
    for (size_t i = 0; i < k->names.sources.count; i++) {
        cnk_pack *missed = cnk_map_get(&t->missed, k->names.sources.seqs[i]);
        if (missed && missed->source_bytes > 0 && cnk_tier_source_alone(&k->names, i))
            return rebuild(k, t, missed, err);
    }
    return fill_holes(k, t, streams, count, err);
}

/* ---- comparing ---- */

typedef struct mismatches {
    size_t newer, lacking; /* streams */
} mismatches;

/* As cnk_tier_stream_attach does. Nobody else uses this tier, so its mutex is not needed. */
static int compare(const checker *k, cnk_tier *t, const cnk_wal_state *state, mismatches *found) {
    chronik_error why = CHRONIK_ERROR_INIT;
    tier_stream *s = cnk_tier_stream_locked(t, state->id, true);
    if (!s) return CHRONIK_ENOMEM;
    cnk_tier_sections_kill_locked(t, s, state->first_index);
    cnk_tier_holes_find(t, s, state, &why);
    found->lacking += why.code != 0;
    if (why.code && !k->quarantine) tell(k, "damage: %s", why.text);
    if (cnk_tier_end_check(s, state, &why) == 0) return 0;
    found->newer++;
    tell(k, "damage: %s", why.text);
    return 0;
}

static int repair(checker *k, cnk_tier *t, cnk_wal_stream *const *streams, size_t count, bool cuts,
                  chronik_error *err) {
    int rc = cnk_tier_dir_make(k->io, k->dir, err);
    if (rc == 0) rc = cnk_tier_names_list(&k->names, err);
    if (rc == 0) rc = cnk_tier_rosters_read(&k->names, t->wal, err);
    if (rc == 0) rc = cuts ? cut_back(k, t, streams, count, err) : mend_holes(k, t, streams, count, err);
    cnk_tier_names_free(&k->names);
    return rc;
}

int cnk_tier_check_streams(cnk_tier *t, cnk_wal_stream *const *streams, size_t count, const cnk_map *outcomes,
                           bool quarantine, void (*say)(void *arg, const char *sentence), void *say_arg,
                           chronik_error *err) {
    checker k = {.io = t->io, .dir = t->dir, .quarantine = quarantine, .say = say, .arg = say_arg};
    k.names = (cnk_tier_names){.io = t->io, .dir = t->dir};
    k.next_seq = t->next_seq;
    k.outcomes = outcomes;
    mismatches found = {0};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++) rc = compare(&k, t, cnk_wal_stream_state(streams[i]), &found);
    if (rc || found.newer + found.lacking == 0) return rc;
    if (quarantine && t->unread.count == 0) { /* a pack that could not be read may have what seems missing */
        rc = repair(&k, t, streams, count, found.newer > 0, err);
        return rc ? rc : CHRONIK_EAGAIN;
    }
    if (found.newer > 0)
        tell(&k, "remedy: the WAL is older than the packs, as in a copy of a running node. Restore a backup; or "
                 "`chronikd fsck quarantine`: it puts aside what is newer than the WAL");
    if (found.lacking > 0)
        tell(&k, "remedy: put the missing packs back, or restore a backup; or `chronikd fsck quarantine`: it leaves "
                 "the missing offsets empty, and consumers skip them");
    return cnk_error(err, CHRONIK_ECORRUPT, 0,
                     "%s does not fit the WAL; streams with missing entries: %zu, with newer ones: %zu", t->dir,
                     found.lacking, found.newer);
}
