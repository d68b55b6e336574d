/* Damage in sim_cluster: bits flip in records and in the metadata's commands. */
#include "broker/shard/damage.h"
#include "sim/cluster_world.h"
#include "storage/wal/internal.h"

enum { LOOKED_AT = 14, FLIPPED = LOOKED_AT / 2 };
static const char *const places[] = {"              ", CHURN_TOPIC}; /* in records' values; in commands */

typedef struct rot {
    const sim_disk *disk;
    bool of_metadata;
    uint64_t seen, pos;
    char path[200];
} rot;

/* Draws one of all places. Records' values are mostly blanks, so few are looked at. */
static void look_for_places(void *arg, const char *path, uint64_t size) {
    rot *r = arg;
    char *bytes = malloc(size + 1);
    const bool read = (strstr(path, ".wal") || strstr(path, ".pack")) && sim_disk_peek(r->disk, path, 0, bytes, size);
    for (uint64_t pos = r->of_metadata ? 0 : below(the_sim, 1000); read && pos + LOOKED_AT < size;
         pos += r->of_metadata ? 1 : 997) {
        if (memcmp(bytes + pos, places[r->of_metadata], LOOKED_AT) != 0 || below(the_sim, ++r->seen) != 0) continue;
        r->pos = pos + FLIPPED;
        snprintf(r->path, sizeof r->path, "%s", path);
    }
    free(bytes);
}

void cluster_flip_a_bit(sim *t, node *n, bool of_metadata) {
    rot r = {.disk = n->disk, .of_metadata = of_metadata};
    sim_disk_each(n->disk, look_for_places, &r);
    if (r.seen > 0 && sim_disk_flip(n->disk, r.path, r.pos, 0))
        trace(t, "node %d: a bit flips in %s at %llu", n->index + 1, r.path, (unsigned long long)r.pos);
}

/* In the newest record before `end`. */
static void flip_the_last(sim *t, node *n, const char *path, uint64_t end) {
    char bytes[LOOKED_AT];
    for (uint64_t pos = end; pos > LOOKED_AT; pos--) {
        if (!sim_disk_peek(n->disk, path, pos - LOOKED_AT, bytes, sizeof bytes)) continue;
        if (memcmp(bytes, places[0], LOOKED_AT) != 0) continue;
        if (sim_disk_flip(n->disk, path, pos - LOOKED_AT + FLIPPED, 0))
            trace(t, "node %d: a bit flips in its last record", n->index + 1);
        return;
    }
}

static struct { /* the end of a file, as it was before it was zeroed */
    char path[200], bytes[200000];
    uint64_t pos, len;
} erased;

/* From the block with the newest record before `end` on. */
static void zero_the_end(sim *t, node *n, const char *path, uint64_t end) {
    static const char zeros[sizeof erased.bytes];
    if (end > sizeof erased.bytes || !sim_disk_peek(n->disk, path, 0, erased.bytes, end)) return;
    uint64_t pos = end;
    while (pos > LOOKED_AT && memcmp(erased.bytes + pos - LOOKED_AT, places[0], LOOKED_AT) != 0) pos--;
    pos -= pos % CNK_WAL_ALIGN;
    while (pos > 0 && memcmp(erased.bytes + pos, erased.bytes + CNK_WAL_ALIGN, 4) != 0) pos -= CNK_WAL_ALIGN;
    if (pos == 0 || !sim_disk_poke(n->disk, path, pos, zeros, end - pos)) return;
    snprintf(erased.path, sizeof erased.path, "%s", path);
    erased.pos = pos;
    erased.len = end - pos;
    trace(t, "node %d: the last %llu bytes of its log are zeroed", n->index + 1, (unsigned long long)erased.len);
}

static void power_off(sim *t, node *n) {
    cluster_shut(t, n, SIM_CRASH_POWER);
    n->back_at = UINT64_MAX;
}

/* The two that lack the record come back first, and have time for several elections. In some seeds the record is zeroed with all that
 * follows it, after a pause in which the log has noted its sync. */
void cluster_false_tear(sim *t) {
    node *first = &t->nodes[0], *away = &t->nodes[1 + below(t, (uint64_t)t->count - 1)];
    char path[200] = "";
    trace(t, "node %d goes, and then the lights go out", away->index + 1);
    power_off(t, away);
    cluster_steps(t, 200 + below(t, 100));
    const bool zeroes = t->run->seed / 5 % 3 == 1;
    for (int i = 0; zeroes && i < 2; i++) { /* a checkpoint falls into the first pause, and proves all before it */
        cluster_steps(t, 10);
        t->quiet_until = UINT64_MAX;
        cluster_steps(t, 2 * CNK_WAL_NOTE_MS * 1000 / STEP_US);
        t->quiet_until = 0;
    }
    if (t->failed) return;
    const cnk_wal_file *open = cnk_wal_files_open(first->wal);
    const uint64_t end = open ? open->used : 0;
    if (open) snprintf(path, sizeof path, "%s", open->path);
    for (int i = 0; i < t->count; i++) power_off(t, &t->nodes[i]);
    if (zeroes)
        zero_the_end(t, first, path, end);
    else
        flip_the_last(t, first, path, end);
    first->back_at = away->back_at = 0;
    cluster_steps(t, 300);
    erased.len = 0;
    if (chance(t, 1, 2)) cluster_shut(t, first, SIM_CRASH_PROCESS); /* the next start sees nothing torn */
    cluster_steps(t, 300);
    for (int i = 0; i < t->count; i++) t->nodes[i].back_at = 0;
    cluster_until_well(t, -1, "after the last block was damaged");
}

static void flip_back(void *disk, const char *path, uint64_t size) {
    char bytes[LOOKED_AT];
    for (uint64_t pos = 0; strstr(path, ".wal") && pos + LOOKED_AT < size; pos++) {
        if (!sim_disk_peek(disk, path, pos, bytes, sizeof bytes)) continue;
        bytes[FLIPPED] ^= 1;
        if (memcmp(bytes, places[0], LOOKED_AT) == 0 || memcmp(bytes, places[1], LOOKED_AT) == 0)
            (void)sim_disk_flip(disk, path, pos + FLIPPED, 0);
    }
}

/* A flipped bit in the last block, before anything has proved its sync, looks like a torn end. If a checkpoint knows the block's entries, the WAL
 * rightly refuses to open. The operator restores its files. */
void cluster_flip_back(node *n) {
    if (erased.len > 0) (void)sim_disk_poke(n->disk, erased.path, erased.pos, erased.bytes + erased.pos, erased.len);
    sim_disk_each(n->disk, flip_back, n->disk);
}

static void run_doubt(void *arg) { cnk_shard_damage_found(((node *)arg)->broker, CNK_META_STREAM); }

/* Then it has no old entries any more. Where it leads, nodes that were away need copies, too. */
void cluster_doubt_metadata(sim *t, node *n) {
    trace(t, "node %d takes its metadata for damaged", n->index + 1);
    sim_world_on(n->world, 0, run_doubt, n);
}

static bool is_same(const cnk_meta *a, const cnk_meta *b) {
    cnk_writer x, y;
    cnk_writer_growing(&x, 0);
    cnk_writer_growing(&y, 0);
    if (cnk_meta_snapshot((void *)(uintptr_t)a, &x) != 0 || cnk_meta_snapshot((void *)(uintptr_t)b, &y) != 0) abort();
    const bool same = x.len == y.len && memcmp(x.data, y.data, x.len) == 0;
    cnk_writer_free(&x);
    cnk_writer_free(&y);
    return same;
}

bool cluster_metadata_is_alike(const sim *t) {
    for (int i = 0; i < t->count; i++) {
        const cnk_broker *broker = t->nodes[i].broker;
        if (broker->nodes->renewal.damaged ||
            !is_same(cnk_publisher_meta(broker->publisher), cnk_publisher_meta(t->nodes[0].broker->publisher)))
            return false;
    }
    return true;
}
