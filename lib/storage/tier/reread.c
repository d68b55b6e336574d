/* Direct reads take the least CPU. But groups that are too far apart for a shard's cache, or on different shards, would each
 * read a backlog from the disk that commits need. So payloads go through the page cache while producers are active and
 * data is read again within seconds.
 *
 * Packs and their sources never change, and their names are not used twice, so cached pages cannot be stale. The WAL's files
 * are written directly and recycled, so they are never read like this. */
#include "storage/tier/reread.h"

#define LATELY_NS UINT64_C(5000000000)
#define REREAD_BYTES_MIN (UINT64_C(2) << 20) /* less is a consumer that retries or seeks */

static uint64_t now_ns(const cnk_tier *t) { return t->io->jobs_ops->now_ns(t->io->jobs); }

/* Returns whether the stream's recent range has some of these offsets, and adds them. */
static bool repeats_locked(tier_stream *s, int64_t from, int64_t to, uint64_t now) {
    if (now >= s->recent.until_ns || from > s->recent.to || to < s->recent.from) s->recent.from = s->recent.to = from;
    const bool repeats = from < s->recent.to && to > s->recent.from;

    if (from < s->recent.from) s->recent.from = from;
    if (to > s->recent.to) s->recent.to = to;
    s->recent.until_ns = now + LATELY_NS;
    return repeats;
}

void cnk_tier_reread_note(cnk_tier *t, uint64_t stream, int64_t from, int64_t to, uint64_t bytes) {
    const uint64_t now = now_ns(t);
    const bool has_producers = t->wal && cnk_wal_busy(t->wal);

    cnk_tier_lock(t);
    if (now >= t->reread.counts_until_ns) {
        t->reread.counts_until_ns = now + LATELY_NS;
        t->reread.bytes = 0;
    }

    tier_stream *s = cnk_tier_found_locked(t, stream);
    if (s && repeats_locked(s, from, to, now) && has_producers) {
        t->reread.bytes += bytes;
        if (t->reread.bytes >= REREAD_BYTES_MIN) atomic_store(&t->reread.cached_until_ns, now + LATELY_NS);
    }
    cnk_tier_unlock(t);
}

/* Opens the file for this read alone, so that it takes no share of `open_files_max`. */
static bool read_buffered(const cnk_pack *pack, uint64_t pos, size_t len, void *buf) {
    const chronik_io *io = pack->io;
    const char *path = cnk_pack_where(pack, &pos);
    chronik_file *file = NULL;
    if (!path || io->disk_ops->open(io->disk, path, CHRONIK_OPEN_READ, NULL, &file) != 0) return false;

    const int64_t got = io->disk_ops->read(io->disk, file, buf, len, pos, NULL);
    io->disk_ops->close(io->disk, file);
    return got == (int64_t)len;
}

/* The pack may have lost its name. Only the read through its own descriptor reports errors. */
int cnk_tier_payloads_read(cnk_tier *t, const cnk_pack *pack, uint64_t pos, size_t len, void *buf, chronik_error *err,
                           size_t *ret_skew) {
    const bool is_shared = pack->io == t->io && now_ns(t) < atomic_load(&t->reread.cached_until_ns);
    if (!is_shared || !read_buffered(pack, pos, len, buf)) return cnk_pack_read(pack, pos, len, buf, err, ret_skew);

    *ret_skew = 0;
    return 0;
}
