/* A data directory from the copies of a lost cluster's nodes.
 *
 *     each copy is restored into recovering.{number}/ ─► datadir/rebuild.c makes wal/ and packs/ of them ─► these directories go
 *
 * It happens under the crash rule of restore.c. Runs on the thread that starts the node, with a loop of its own. */
#include "node/datadir/restore_cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "node/datadir/fsck.h"
#include "node/datadir/identity.h"
#include "node/datadir/rebuild.h"
#include "node/datadir/restore.h"
#include "node/runtime/store.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/event.h"
#include "platform/io/system.h"

#define FILE_BYTES (UINT64_C(16) << 20) /* little is written to the logs */
#define LOOK_NS UINT64_C(500000)

enum { LOG_LOSSES = CNK_BACKUP_LOST_LOG | CNK_BACKUP_LOST_CHECKPOINT };
enum { RECENT_MS = 1800000 }; /* an older copy may be of a node that has left */

typedef struct rebuilding {
    cnk_recovery *r;
    cnk_event_loop *loop;
    chronik_timer *timer;
    char dirs[CNK_REBUILD_SOURCES_MAX][RECOVER_PATH_BYTES + 32];
    const char *sources[CNK_REBUILD_SOURCES_MAX];
    int64_t moments_ms[CNK_REBUILD_SOURCES_MAX];
    bool used[CNK_REBUILD_SOURCES_MAX];
    size_t count;
} rebuilding;

static void on_look(void *arg) { cnk_event_loop_stop(((rebuilding *)arg)->loop); }

static void wait_for(void *arg, bool (*is_over)(void *what), void *what) {
    rebuilding *b = arg;
    const chronik_loop *loop = cnk_event_loop_get(b->loop);
    while (!is_over(what)) {
        loop->ops->timer_set(loop->self, b->timer, loop->ops->now_ns(loop->self) + LOOK_NS);
        cnk_event_loop_run(b->loop);
    }
}

static void say(void *arg, const char *text) {
    const cnk_recovery *r = ((const rebuilding *)arg)->r;
    r->line(r->arg, text);
}

/* Also those of an earlier try. A host's disk may keep the empty directories. */
static void remove_sources(const rebuilding *b) {
    static const char *const names[] = {"/wal", "/packs", ""};
    char path[sizeof b->dirs[0] + 8];
    for (size_t i = 0; i < CNK_REBUILD_SOURCES_MAX; i++) {
        if (cnk_backup_empty(b->r->io, b->dirs[i], NULL)) continue;
        for (size_t n = 0; n < sizeof names / sizeof names[0]; n++) {
            snprintf(path, sizeof path, "%s%s", b->dirs[i], names[n]);
            if (b->r->io->disk_ops->sync_dir(b->r->io->disk, path, NULL) == 0) (void)rmdir(path);
        }
    }
}

static int restore_source(rebuilding *b, const cnk_backup_copy *copy, cnk_backup_result *sum, chronik_error *err) {
    const cnk_recovery *r = b->r;
    const char *dir = b->sources[b->count] = b->dirs[b->count];
    char text[200], when[CNK_TIME_TEXT], id[CNK_UUID_TEXT_SIZE];
    cnk_backup_result one;
    int rc = r->io->disk_ops->mkdir(r->io->disk, dir, err);
    if (!rc || rc == CHRONIK_EEXIST) rc = r->io->disk_ops->sync_dir(r->io->disk, r->path, err);
    if (!rc) rc = cnk_backup_restore(r->io, dir, r->store.ops, r->store.self, copy, err, &one);
    if (!rc && (copy->losses & LOG_LOSSES))
        rc = cnk_directory_repair(r->io, dir, &(cnk_identity){.founding.stage = CNK_FOUND_BEGUN}, say, b, err);
    if (rc) return rc;
    b->moments_ms[b->count] = copy->moment_ms;
    sum->files += one.files;
    sum->bytes += one.bytes;
    cnk_uuid_format(&copy->directory_id, id);
    snprintf(text, sizeof text, "backup %zu is of directory %s: %llu MB, as of %s", ++b->count, id,
             (unsigned long long)((one.bytes + 999999) / 1000000), cnk_runtime_time_text(copy->moment_ms, when));
    say(b, text);
    return 0;
}

/* A repaired log has empty entries, which could win against the intact ones of another replica. */
static bool leave_out(rebuilding *b, const cnk_backup_copy *copy) {
    const cnk_backup_copies *all = &b->r->copies;
    bool has_better = false;
    for (const cnk_backup_copy *c = all->at; c < all->at + all->listed; c++)
        has_better |= !(c->losses & LOG_LOSSES) && c->recoveries >= copy->recoveries &&
                      c->moment_ms >= copy->moment_ms - RECENT_MS;
    if (!(copy->losses & LOG_LOSSES) || !has_better) return false;

    char text[200], id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&copy->directory_id, id);
    snprintf(text, sizeof text, "the backup of directory %s is left out, since its log is damaged", id);
    say(b, text);
    return true;
}

/* Those of a cluster's nodes first, so that one of them names the cluster. Single nodes' copies are of its time before or after.
 * Of equal replicas the first counts, so copies with losses follow the intact ones. */
static int restore_sources(rebuilding *b, cnk_backup_result *sum, chronik_error *err) {
    const cnk_recovery *r = b->r;
    int rc = 0;
    if (r->copies.listed > CNK_REBUILD_SOURCES_MAX)
        return cnk_error(err, CHRONIK_ETOOLARGE, 0, "it has backups of more than %u directories; move the oldest away",
                         CNK_REBUILD_SOURCES_MAX);
    for (int turn = 0; turn < 3; turn++)
        for (size_t i = 0; !rc && i < r->copies.listed; i++) {
            const cnk_backup_copy *copy = &r->copies.at[i];
            cnk_backup_result one;
            rc = cnk_backup_look(r->store.ops, r->store.self, copy, err, &one);
            if (rc || turn != (one.single ? 2 : copy->losses != 0)) continue;
            if (!leave_out(b, copy)) rc = restore_source(b, copy, sum, err);
        }
    return rc;
}

/* As identity.c has it. The metadata has features. */
static void write_identity(const cnk_voter *self, const cnk_uuid *cluster_id, cnk_backup_result *result) {
    char directory[CNK_UUID_TEXT_SIZE], cluster[CNK_UUID_TEXT_SIZE], *text = result->identity;
    cnk_uuid_format(&self->directory, directory);
    cnk_uuid_format(cluster_id, cluster);
    const size_t len = (size_t)snprintf(text, sizeof result->identity,
                                        "chronik-directory=2\nnode.id=%" PRId32
                                        "\ndirectory.id=%s\ncluster.id=%s\nexpiring.since=0\nwal=made\n",
                                        self->node, directory, cluster);
    snprintf(text + len, sizeof result->identity - len, "crc32c=%08" PRIx32 "\n", cnk_crc32c(0, text, len));
}

static int rebuild(rebuilding *b, cnk_backup_result *result, chronik_error *err) {
    const cnk_recovery *r = b->r;
    const bool named = cnk_conf_source_of(r->conf, CNK_CONF_NODE_ID) != CNK_CONF_FROM_DEFAULT;
    cnk_rebuild_options o = {.io = r->io,
                             .loop = cnk_event_loop_get(b->loop),
                             .wait = wait_for,
                             .line = say,
                             .arg = b,
                             .dir = r->path,
                             .sources = b->sources,
                             .source_count = b->count,
                             .used = b->used,
                             .file_bytes = FILE_BYTES,
                             .self.node = named ? (int32_t)cnk_conf_int(r->conf, CNK_CONF_NODE_ID) : 1,
                             .recoveries = r->recoveries,
                             .now_ms = cnk_wall_ms()};
    cnk_objects *objects = NULL;
    cnk_uuid cluster_id;
    uint8_t entropy[16];
    r->io->entropy(r->io->entropy_self, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &o.self.directory);
    int rc = o.loop->ops->timer_new(o.loop->self, on_look, b, &b->timer);
    if (!rc) rc = cnk_objects_new(r->io, &r->store, false, &objects);
    if (rc) cnk_error(err, rc, 0, "out of memory");
    if (!rc) o.objects = cnk_objects_io(objects);
    if (!rc) rc = cnk_datadir_rebuild(&o, err, &cluster_id);
    b->r->rebuilt_id = o.self.directory;
    if (!rc) write_identity(&o.self, &cluster_id, result);
    cnk_objects_free(objects);
    o.loop->ops->timer_free(o.loop->self, b->timer);
    return rc;
}

/* The oldest copy of which something is taken. That of a node that has left long ago is not among them. */
static int64_t moment_of(const rebuilding *b) {
    int64_t ms = INT64_MAX;
    for (size_t i = 0; i < b->count; i++)
        if (b->used[i] && b->moments_ms[i] < ms) ms = b->moments_ms[i];
    return ms;
}

int cnk_datadir_restore_cluster(cnk_recovery *r, chronik_error *err, cnk_backup_result *ret_result) {
    rebuilding *b = cnk_calloc(1, sizeof *b);
    if (!b) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    b->r = r;
    *ret_result = (cnk_backup_result){0};
    for (size_t i = 0; i < CNK_REBUILD_SOURCES_MAX; i++)
        snprintf(b->dirs[i], sizeof b->dirs[i], "%s/" CNK_DIRECTORY_RECOVERING ".%zu", r->path, i + 1);
    remove_sources(b);
    int rc = restore_sources(b, ret_result, err);
    if (!rc) rc = cnk_event_loop_new(NULL, err, &b->loop);
    if (!rc) rc = rebuild(b, ret_result, err);
    if (!rc) r->moment_ms = moment_of(b);
    cnk_event_loop_free(b->loop);
    remove_sources(b);
    cnk_free(b);
    return rc;
}
