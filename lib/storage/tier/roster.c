/* A roster names the packs that hold a compacted stream.
 *
 * Sections that compaction has replaced stay on the disk while other streams need their packs. They must never count again: they have deleted keys,
 * and aborted records that the log has forgotten. Without a roster, only the catalog file shuts them out if the pack that replaced them
 * is lost too (replaced.c). So a start that misses a roster has the stream compacted again.
 *
 * packs/STREAM.roster. Integers are little-endian.
 *
 *     0 u64 magic "CHRNROST"   8 u32 version = 1   12 u32 CRC-32C of the bytes from 16 on
 *    16 u64 stream   24 u64 the number of the next pack   32 u64 the stream's last index in packs
 *    40 u64 for each pack, its number, ascending
 *
 * A section counts if its pack is named or newer, or if it begins behind that index.
 *
 * Write order: at the end of each round, NAME.tmp → sync → rename → sync the directory. Only then does the stream count as compacted.
 * A roster is removed once its stream's drop is durable. That is not synced: the next start would remove it again.
 * A start removes rosters that shut nothing out, and those that it cannot read.
 *
 * Owner: the job that writes one; who reads them. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/file_limits.h"
#include "storage/tier/internal.h"
#include "platform/io/small_file.h"

#define MAGIC UINT64_C(0x54534f524e524843) /* "CHRNROST" */
#define VERSION 1u
#define CRC_AT 12u
#define CHECKED_AT 16u
#define HEADER_BYTES 40u
#define BYTES_MAX (UINT64_C(64) << 20)
#define REMOVALS_MAX 256u /* in one job */

int cnk_tier_roster_parse(const uint8_t *bytes, size_t len, tier_roster **ret_roster) {
    cnk_reader r = cnk_reader_of(bytes, len);
    if (len < HEADER_BYTES || len % 8 != 0 || cnk_read_le64(&r) != MAGIC || cnk_read_le32(&r) != VERSION ||
        cnk_read_le32(&r) != cnk_crc32c(0, bytes + CHECKED_AT, len - CHECKED_AT))
        return CHRONIK_ECORRUPT;
    tier_roster *roster = cnk_calloc(1, sizeof *roster + len - HEADER_BYTES);
    if (!roster) return CHRONIK_ENOMEM;
    roster->stream = cnk_read_le64(&r);
    roster->next_seq = cnk_read_le64(&r);
    roster->last_index = cnk_read_le64(&r);
    bool sound = roster->next_seq <= INT64_MAX;
    for (uint64_t before = 0; sound && cnk_reader_left(&r) > 0; before = roster->seqs[roster->count++]) {
        roster->seqs[roster->count] = cnk_read_le64(&r);
        sound = roster->seqs[roster->count] >= before && roster->seqs[roster->count] < roster->next_seq;
    }
    if (sound)
        *ret_roster = roster;
    else
        cnk_free(roster);
    return sound ? 0 : CHRONIK_ECORRUPT;
}

enum { NAME_BYTES = 32 };

static cnk_small_file file_of(const chronik_io *io, const char *dir, uint64_t stream, char name[NAME_BYTES]) {
    cnk_small_file file = cnk_small_file_of(io, dir, CNK_FILE_ROSTER);
    snprintf(name, NAME_BYTES, "%016" PRIx64 TIER_ROSTER, stream);
    file.name = name;
    return file;
}

static int read_file(const cnk_tier_names *n, uint64_t stream, chronik_error *err, uint8_t **ret_bytes,
                     size_t *ret_len) {
    char name[NAME_BYTES];
    const int rc = cnk_small_file_load(file_of(n->io, n->dir, stream, name), BYTES_MAX, err, ret_bytes, ret_len);
    if (rc) return rc == CHRONIK_ETOOLARGE ? CHRONIK_ECORRUPT : rc;
    if (*ret_len >= HEADER_BYTES) return 0;

    cnk_free(*ret_bytes);
    *ret_bytes = NULL;
    return CHRONIK_ECORRUPT;
}

static int read_one(const cnk_tier_names *n, uint64_t stream, chronik_error *err, tier_roster **ret_roster) {
    uint8_t *bytes;
    size_t len;
    int rc = read_file(n, stream, err, &bytes, &len);
    if (rc == 0) rc = cnk_tier_roster_parse(bytes, len, ret_roster);
    if (rc == 0 && (*ret_roster)->stream != stream) {
        cnk_free(*ret_roster);
        rc = CHRONIK_ECORRUPT;
    }
    cnk_free(bytes);
    return rc;
}

/* A listing may show a name twice while it is renamed to. What has no roster's length would be of no use to a start.
 * One that has gone since the listing was of a dropped stream. */
int cnk_tier_rosters_take(cnk_tier *t, cnk_tier_roster_taker *take, void *arg, chronik_error *err) {
    if (!atomic_load(&t->has_rosters)) return 0;
    cnk_tier_names n = {.io = t->io, .dir = t->dir};
    int rc = cnk_tier_names_list(&n, err);
    uint64_t *streams = n.roster_names.seqs;
    if (streams) qsort(streams, n.roster_names.count, sizeof *streams, cnk_tier_seq_order);
    for (size_t i = 0; streams && rc == 0 && i < n.roster_names.count; i++) {
        uint8_t *bytes;
        size_t len;
        if (i > 0 && streams[i] == streams[i - 1]) continue;
        rc = read_file(&n, streams[i], err, &bytes, &len);
        if (rc == 0)
            rc = take(arg, streams[i], bytes, len);
        else if (rc == CHRONIK_ECORRUPT || rc == CHRONIK_ENOTFOUND)
            rc = 0;
    }
    cnk_tier_names_free(&n);
    return rc;
}

int cnk_tier_rosters_read(cnk_tier_names *n, cnk_wal *wal, chronik_error *err) {
    for (size_t i = 0; i < n->roster_names.count; i++) {
        tier_roster *roster = NULL;
        chronik_error why = CHRONIK_ERROR_INIT;
        int rc = read_one(n, n->roster_names.seqs[i], &why, &roster);
        if (rc == CHRONIK_EIO) {
            if (wal && (rc = cnk_wal_probe(wal, err)) != 0) return rc;
            rc = read_one(n, n->roster_names.seqs[i], &why, &roster);
        }

        if (rc && cnk_lacks_descriptors(why.sys_errno))
            return cnk_error_because(err, rc, &why); /* else it would be removed */
        if (rc == 0 && (rc = cnk_map_put(&n->rosters, roster->stream, roster)) != 0) cnk_free(roster);
        if (rc == CHRONIK_ENOMEM) return cnk_error(err, rc, 0, "%s: no memory for its rosters", n->dir);
        if (rc == 0 && roster->next_seq > n->seq_max + 1) n->seq_max = roster->next_seq - 1;
    }
    return 0;
}

bool cnk_tier_roster_admits(const cnk_tier_names *n, const cnk_pack *pack, const cnk_pack_section *x) {
    tier_roster *roster = n->rosters.count > 0 ? cnk_map_get(&n->rosters, x->stream) : NULL;
    if (!roster) return !cnk_tier_is_replaced(n, pack, x);
    if (pack->seq >= roster->next_seq || x->first_index > roster->last_index ||
        bsearch(&pack->seq, roster->seqs, roster->count, sizeof *roster->seqs, cnk_tier_seq_order))
        return true;
    roster->needed = true;
    return false;
}

int cnk_tier_rosters_remove(const cnk_tier_names *n, bool needless, chronik_error *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < n->roster_names.count; i++) {
        const tier_roster *roster = cnk_map_get(&n->rosters, n->roster_names.seqs[i]);
        if (needless ? roster && !roster->needed : !roster)
            rc = cnk_tier_name_remove(n, n->roster_names.seqs[i], TIER_ROSTER, err);
    }
    return rc;
}

void cnk_tier_roster_dead(cnk_tier *t, uint64_t stream) {
    if (atomic_load(&t->has_rosters)) (void)cnk_tier_name_add(&t->dead_rosters, stream);
}

/* Most streams have none. One that cannot be removed is left to the next start. */
int cnk_tier_rosters_step(tier_job *j) {
    tier_name_list *dead = &j->tier->dead_rosters;
    const cnk_tier_names n = {.io = j->tier->io, .dir = j->tier->dir};
    for (unsigned i = 0; i < REMOVALS_MAX && dead->count > 0; i++)
        (void)cnk_tier_name_remove(&n, dead->seqs[--dead->count], TIER_ROSTER, NULL);
    return 0;
}

/* Packs that the start could not open are named, too: they may have a part of the stream. */
static int describe(cnk_tier *t, uint64_t stream, uint64_t next_seq, cnk_writer *w) {
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_stream_locked(t, stream, false);
    const size_t live = s ? s->count : 0, count = live + t->unread.count;
    const uint64_t last_index = live > 0 ? s->sections[live - 1].s->last_index : 0;
    uint64_t *seqs = cnk_calloc(count + 1, sizeof *seqs);
    for (size_t i = 0; seqs && i < count; i++)
        seqs[i] = i < live ? s->sections[i].in->pack->seq : t->unread.seqs[i - live];
    cnk_tier_unlock(t);
    if (!seqs) return CHRONIK_ENOMEM;
    qsort(seqs, count, sizeof *seqs, cnk_tier_seq_order);
    cnk_write_le64(w, MAGIC);
    cnk_write_le32(w, VERSION);
    cnk_write_le32(w, 0);
    cnk_write_le64(w, stream);
    cnk_write_le64(w, next_seq);
    cnk_write_le64(w, last_index);
    for (size_t i = 0; i < count; i++) cnk_write_le64(w, seqs[i]);
    cnk_free(seqs);
    if (w->error) return CHRONIK_ENOMEM;
    cnk_store_le32(w->data + CRC_AT, cnk_crc32c(0, w->data + CHECKED_AT, w->len - CHECKED_AT));
    return 0;
}

int cnk_tier_roster_write(tier_job *j, uint64_t stream) {
    cnk_tier *t = j->tier;
    char name[NAME_BYTES], temporary[NAME_BYTES];
    cnk_small_file file = file_of(t->io, t->dir, stream, name);
    snprintf(temporary, sizeof temporary, "%016" PRIx64 ".tmp", j->seq); /* a start removes such files */
    file.temporary = temporary;

    cnk_writer w;
    cnk_writer_growing(&w, 0);
    atomic_store(&t->has_rosters, true);
    int rc = describe(t, stream, j->seq, &w);
    if (rc == 0) rc = cnk_small_file_write(file, w.data, w.len, &j->error);
    if (rc == 0) rc = cnk_tier_sync_dir(t, &j->error);

    cnk_writer_free(&w);
    return rc;
}
