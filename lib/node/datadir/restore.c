/* A data directory from the object store: recover.from.
 *
 *     lock ─► `recovering` ─► wal/ and packs/ (lib/storage/backup; of a cluster: restore_cluster.c)
 *          ─► the old nodes are fenced ─► `identity` ─► `recovering` goes
 *
 * So a damaged backup, or a disk that is too small, stops no node. If a node finishes another backup before it is fenced, the
 * files are downloaded again.
 *
 * Crash rule: while `recovering` is there and `identity` is not, the next try deletes what there is, and begins anew. */
#include "node/datadir/restore.h"

#include <stdio.h>
#include <string.h>

#include <chronik/io_posix.h>

#include "node/datadir/fsck.h"
#include "node/datadir/copied.h"
#include "node/datadir/identity.h"
#include "node/datadir/living.h"
#include "node/datadir/restore_cluster.h"
#include "node/runtime/config.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/runtime/store.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "platform/base/offset_gap.h"
#include "storage/backup/behind.h"
#include "storage/backup/damage.h"
#include "storage/backup/kept.h"
#include "storage/backup/read_only.h"
#include "platform/io/small_file.h"

enum { DOWNLOADS_MAX = 5 }; /* while running nodes delete the backup that is being read */

typedef struct directory {
    cnk_recovery r;
    cnk_runtime *rt; /* that starts; NULL: none does */
    bool identity, data, recovering, accepts_loss;
    bool cluster;         /* the store has a cluster's backups */
    bool fenced;          /* the old nodes are superseded */
    uint64_t newest_hash; /* of the newest backups, when they were downloaded */
} directory;

static int note_name(void *arg, const char *name) {
    directory *d = arg;
    d->identity |= strcmp(name, "identity") == 0;
    d->recovering |= strcmp(name, CNK_DIRECTORY_RECOVERING) == 0;
    d->accepts_loss |= strcmp(name, CNK_BACKUP_ACCEPT_LOSS) == 0;
    d->data |= strcmp(name, "wal") == 0 || strcmp(name, "packs") == 0;
    return 0;
}

/* The data directory's name may be new, and so may those above it. These may be unreadable, and are old then. */
static int sync_names(const cnk_recovery *r, chronik_error *err) {
    char part[RECOVER_PATH_BYTES];
    int rc = r->io->disk_ops->sync_dir(r->io->disk, r->path[0] == '/' ? "/" : ".", err);
    for (size_t i = 1; r->path[i] && r->path[i + 1]; i++) {
        if (r->path[i] != '/' || r->path[i + 1] == '/') continue;
        snprintf(part, sizeof part, "%.*s", (int)i, r->path);
        rc = r->io->disk_ops->sync_dir(r->io->disk, part, err);
    }
    return rc;
}

static int begin(cnk_recovery *r, chronik_error *err) {
    int rc = r->unused_identity ? cnk_small_file_remove(cnk_small_file_of(r->io, r->path, CNK_FILE_IDENTITY), err) : 0;
    r->unused_identity = false;

    if (!rc) rc = cnk_small_file_mark(cnk_small_file_of(r->io, r->path, CNK_FILE_RECOVERING), true, err);
    if (!rc) rc = sync_names(r, err);
    return rc ? rc : cnk_backup_empty(r->io, r->path, err);
}

/* A mark that stays is ignored. */
static void end(const cnk_recovery *r) {
    (void)cnk_small_file_remove(cnk_small_file_of(r->io, r->path, CNK_FILE_RECOVERING), NULL);
}

static void tell(const cnk_recovery *r, const char *url, bool cluster, const cnk_backup_result *result) {
    char when[CNK_TIME_TEXT], text[RECOVER_PATH_BYTES + 500];
    snprintf(text, sizeof text,
             "the data directory has been recovered from %s: %llu files, %llu MB, as of %s. Data stored after that is "
             "lost. %s",
             url, (unsigned long long)result->files, (unsigned long long)((result->bytes + 999999) / 1000000),
             cnk_runtime_time_text(r->moment_ms, when),
             cluster ? "Old nodes that still run will stop. Keep their directories, which have the newer records. This "
                       "single node has all partitions of the cluster; "
                       "chronik-recovery(7) says how to add others"
                     : "If the node that made the backup still runs, it will stop. Keep its directory, which has the "
                       "newer records");
    r->line(r->arg, text);
    r->line(r->arg, CNK_OFFSET_GAP_ADVICE);
}

/* Reads all lists, before anything is changed. */
static int has_cluster(const cnk_recovery *r, chronik_error *err, bool *ret_has) {
    int rc = 0;
    for (size_t i = 0; !rc && i < r->copies.listed; i++) {
        cnk_backup_result result;
        rc = cnk_backup_look(r->store.ops, r->store.self, &r->copies.at[i], err, &result);
        *ret_has |= !rc && !result.single;
    }
    return rc;
}

/* A node that has only lost its disk, and has recover.from among its options, must not take the store from a living cluster. */
static int check_alone(const directory *d, chronik_error *err) {
    if (!d->rt || d->rt->peer_count == 0) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "it has a cluster's backups, and cluster.peers is set. If all nodes are lost, recover on one of "
                     "them without cluster.peers. To join the others, start without recover.from");
}

/* The other records are still worth having, so the directory is made all the same. A copy that is older than all used ones is no matter. */
static int tell_of_losses(const cnk_recovery *r, chronik_error *err) {
    bool lost = false;
    for (size_t i = 0; i < r->copies.listed && r->copies.at[i].moment_ms >= r->moment_ms; i++) {
        chronik_error why = CHRONIK_ERROR_INIT;
        const int rc = cnk_backup_segments_check(r->store.ops, r->store.self, &r->copies.at[i], r->line, r->arg, &why);
        if (rc && (rc != CHRONIK_ECORRUPT || cnk_backup_is_deleted(r->store.ops, r->store.self, &r->copies.at[i])))
            return cnk_error_because(err, rc, &why);
        if (rc) r->line(r->arg, why.text);
        lost |= rc != 0;

        const int damaged = cnk_backup_damage_tell(r->store.ops, r->store.self, &r->copies.at[i], r->line, r->arg, err);
        if (damaged < 0 && !(damaged == CHRONIK_ECORRUPT && r->copies.at[i].losses)) return damaged;
        if (damaged) r->line(r->arg, "an earlier backup may have these records. " CNK_BACKUP_SEE_DAMAGE);
    }
    if (lost) r->line(r->arg, "consumers get CORRUPT_MESSAGE at the missing offsets, and have to be moved past them");
    return 0;
}

static uint64_t hash_of(const cnk_backup_copies *copies) {
    uint64_t hash = 0;
    for (size_t i = 0; i < copies->listed; i++) hash += cnk_hash_bytes(copies->at[i].key, strlen(copies->at[i].key));
    return hash;
}

static bool any_deleted(const cnk_recovery *r) {
    for (size_t i = 0; i < r->copies.listed; i++)
        if (cnk_backup_is_deleted(r->store.ops, r->store.self, &r->copies.at[i])) return true;
    return false;
}

/* Repairs the files if a backup had losses. One that its node has deleted meanwhile only looks damaged. */
static int salvage(const directory *d, const cnk_identity *identity, chronik_error *err) {
    const cnk_recovery *r = &d->r;
    unsigned losses = 0;
    for (size_t i = 0; i < (d->cluster ? r->copies.listed : 1); i++) losses |= r->copies.at[i].losses;
    if (!losses) return 0;
    if (any_deleted(r)) return cnk_error(err, CHRONIK_EBUSY, 0, "a backup was deleted while it was read");

    r->line(r->arg, "a directory has no intact backup, so the intact records of a damaged one are saved");
    const int rc = cnk_directory_repair(r->io, r->path, identity, r->line, r->arg, err);
    if (rc) return rc;

    if (losses & CNK_BACKUP_LOST_LOG)
        r->line(r->arg, "a part of the write-ahead log is lost, so each partition may also lack its newest records");
    r->line(r->arg, "consumers skip the lost offsets. In compacted topics, deleted keys and older values may return. "
                    "Transactions may be split");
    return 0;
}

/* Makes wal/ and packs/ from the backups that were found last. It changes nothing in the store. */
static int download(directory *d, chronik_error *err, cnk_backup_result *ret_result) {
    cnk_recovery *r = &d->r;
    d->newest_hash = hash_of(&r->copies);
    int rc = d->accepts_loss ? cnk_backup_fall_back(r->store.ops, r->store.self, &r->copies, r->line, r->arg, err) : 0;
    if (!rc) rc = has_cluster(r, err, &d->cluster);
    if (!rc && d->cluster) rc = check_alone(d, err);
    if (!rc) rc = begin(r, err);
    if (rc) return rc;

    r->moment_ms = r->copies.at->moment_ms;
    rc = d->cluster ? cnk_datadir_restore_cluster(r, err, ret_result)
                    : cnk_backup_restore(r->io, r->path, r->store.ops, r->store.self, r->copies.at, err, ret_result);

    cnk_identity identity = {0};
    if (!rc) rc = cnk_directory_check_copied(ret_result->identity, err, &identity);
    if (!rc) rc = salvage(d, &identity, err);
    return rc ? rc : tell_of_losses(r, err);
}

/* A node that still runs may replace its backup meanwhile, which is no damage. */
static int download_unfenced(directory *d, chronik_error *err, cnk_backup_result *ret_result) {
    cnk_recovery *r = &d->r;
    for (int i = 0; i < DOWNLOADS_MAX; i++) {
        r->recoveries = cnk_backup_next_number(r->copies.at, r->copies.count);
        int rc = download(d, err, ret_result);
        if (!rc || !any_deleted(r)) return rc;

        rc = cnk_backup_find(r->store.ops, r->store.self, &r->copies, err);
        if (rc) return rc;
    }
    return cnk_error(err, CHRONIK_EBUSY, 0,
                     "a running node replaces its backup faster than it can be read. Stop that node");
}

/* The start must not obey the file a second time. */
static int remove_consent(const cnk_recovery *r, chronik_error *err) {
    return cnk_small_file_remove(cnk_small_file_of(r->io, r->path, CNK_FILE_ACCEPT_LOSS), err);
}

static int supersede(cnk_recovery *r, const cnk_backup_copy *copies, size_t count, chronik_error *err) {
    uint64_t nonce;
    r->io->entropy(r->io->entropy_self, &nonce, sizeof nonce);
    return cnk_backup_supersede(r->store.ops, r->store.self, copies, count, nonce, err, &r->recoveries);
}

static int take_over(directory *d, chronik_error *err, cnk_backup_result *result) {
    cnk_recovery *r = &d->r;
    const chronik_store_ops *store = r->store.ops;
    const uint32_t expected = r->recoveries; /* a rebuilt cluster's files have this number */
    int rc = cnk_backup_find(store, r->store.self, &r->copies, err);
    if (!rc) rc = supersede(r, r->copies.at, r->copies.count, err);
    if (rc) return rc;
    d->fenced = true;

    rc = cnk_backup_find(store, r->store.self, &r->copies, err);
    if (!rc && (hash_of(&r->copies) != d->newest_hash || (d->cluster && r->recoveries != expected))) {
        r->line(r->arg, "the store has changed during the download, so its newest backups are read again");
        rc = download(d, err, result);
    }

    if (!rc && d->cluster) rc = cnk_backup_announce(store, r->store.self, &r->rebuilt_id, r->recoveries, err);
    if (!rc && d->accepts_loss) rc = remove_consent(r, err);
    if (!rc) rc = cnk_directory_recovered(r->io, r->path, result->identity, r->recoveries, err);
    if (!rc) end(r);
    return rc;
}

static int recover(directory *d, const char *url, chronik_error *err) {
    cnk_recovery *r = &d->r;
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_store_options options;
    cnk_backup_result result = {0};
    cnk_store_options_of(r->conf, &options);
    options.host = d->rt ? d->rt->host_store : NULL;
    int rc = cnk_store_open(url, &options, &why, &r->store);
    const bool opened = rc == 0;
    if (!rc) rc = cnk_backup_find(r->store.ops, r->store.self, &r->copies, &why);
    const bool begins_empty =
        opened && rc == CHRONIK_ENOTFOUND && d->rt && cnk_conf_bool(r->conf, CNK_CONF_RECOVER_OPTIONAL);
    const int living = !rc && !d->rt ? cnk_datadir_living_check(r, &why) : 0;
    if (living) rc = living;
    if (!rc && d->rt) cnk_runtime_log(d->rt, CHRONIK_LOG_INFO, "recovering the data directory from %s", url);
    if (!rc) rc = download_unfenced(d, &why, &result);
    if (!rc) rc = take_over(d, &why, &result);
    if (!rc) tell(r, url, d->cluster, &result);
    if (!rc && d->rt) d->rt->recovered = true;
    cnk_store_close(&r->store);
    cnk_free(r->copies.at);
    if (living) return cnk_error_because(err, living, &why); /* with the URL, the remedy would be cut off */
    if (rc && d->fenced)
        return cnk_error(err, rc, 0, "the recovery has failed, but stops the old nodes; see chronik-recovery(7): %s",
                         why.text);
    if (rc == CHRONIK_ECORRUPT && !d->accepts_loss)
        return cnk_error(err, rc, 0,
                         "nothing is recovered: %s. To save the intact data, create the file " CNK_BACKUP_ACCEPT_LOSS
                         " in data.dir",
                         why.text);
    if (begins_empty) cnk_runtime_log(d->rt, CHRONIK_LOG_WARN, "%s has no backup, so this node begins empty", url);
    return rc && !begins_empty ? cnk_error(err, rc, 0, "nothing can be recovered from %s: %s", url, why.text) : 0;
}

/* ---- a read-only directory -------------------------------------------------------------------------------------------- */

static void tell_of_left_out(void *arg, const cnk_backup_copy *earliest) {
    const cnk_recovery *r = arg;
    char text[200], when[CNK_TIME_TEXT], id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&earliest->directory_id, id);
    snprintf(text, sizeof text, "directory %s is left out: its earliest backup is as of %s", id,
             cnk_runtime_time_text(earliest->moment_ms, when));
    r->line(r->arg, text);
}

/* A running node deletes older backups, and the failure would look like damage. */
static void explain_if_deleted(const cnk_recovery *r, int rc, chronik_error *err) {
    char when[CNK_TIME_TEXT];
    for (size_t i = 0; i < r->copies.listed; i++)
        if (cnk_backup_is_deleted(r->store.ops, r->store.self, &r->copies.at[i]))
            cnk_error(err, rc, 0,
                      "the backup as of %s was deleted while it was read. Run this again to use an earlier one",
                      cnk_runtime_time_text(r->copies.at[i].moment_ms, when));
}

/* It counts as one more recovery, so its first start aborts the open transactions. The store never hears of that number. */
static int restore_read_only(cnk_recovery *r, chronik_error *err) {
    cnk_backup_result result;
    bool cluster = false;
    int rc = has_cluster(r, err, &cluster);
    if (!rc) rc = begin(r, err);
    if (rc) return rc;
    r->recoveries = cnk_backup_next_number(r->copies.at, r->copies.count);
    r->moment_ms = r->copies.at->moment_ms;
    rc = cluster ? cnk_datadir_restore_cluster(r, err, &result)
                 : cnk_backup_restore(r->io, r->path, r->store.ops, r->store.self, r->copies.at, err, &result);
    if (!rc) rc = tell_of_losses(r, err);
    if (r->moment_ms < 1) r->moment_ms = 1; /* 0 would mean that it is not read-only */
    if (!rc) rc = cnk_directory_recovered_read_only(r->io, r->path, result.identity, r->recoveries, r->moment_ms, err);
    if (!rc) end(r);
    return rc;
}

static int recover_read_only(cnk_recovery *r, const char *url, chronik_error *err) {
    char when[CNK_TIME_TEXT], text[2 * RECOVER_PATH_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_store_options options;
    cnk_store_options_of(r->conf, &options);
    int rc = cnk_store_open(url, &options, &why, &r->store);
    if (!rc && (rc = cnk_backup_read_only_wrap(&r->store, r->at_ms)) != 0) cnk_error(&why, rc, 0, "out of memory");
    if (!rc) rc = cnk_backup_find_at(r->store.ops, r->store.self, r->at_ms, tell_of_left_out, r, &r->copies, &why);
    if (!rc && (rc = restore_read_only(r, &why)) != 0) explain_if_deleted(r, rc, &why);
    cnk_store_close(&r->store);
    cnk_free(r->copies.at);
    if (rc) return cnk_error(err, rc, 0, "nothing can be restored from %s: %s", url, why.text);
    snprintf(text, sizeof text,
             "%s is a read-only data directory as of %s. The store is unchanged. Start a node on it with "
             "--object-store-url %s and free ports",
             r->path, cnk_runtime_time_text(r->moment_ms, when), url);
    r->line(r->arg, text);
    return 0;
}

/* ---- which directory gets what ---------------------------------------------------------------------------------------- */

static bool has_data(const directory *d) { return d->identity || (d->data && !d->recovering); }

/* A start that has waited for its cluster, or was refused for cluster.expect.id, leaves only an identity behind. */
static bool has_unused_identity(const directory *d) {
    cnk_identity id = {0};
    if (!d->identity || d->data || (d->rt && d->rt->peer_count > 0)) return false;
    return cnk_directory_peek(d->r.io, d->r.path, &id) == 0 && !id.log_made && id.founding.stage == CNK_FOUND_FRESH;
}

static int recover_if_empty(directory *d, const char *url, chronik_error *err) {
    const chronik_io *io = d->r.io;
    chronik_file *lock = NULL;
    d->r.path = cnk_conf_text(d->r.conf, CNK_CONF_DATA_DIR);
    int rc = cnk_directory_lock(io, d->r.path, err, &lock);
    if (rc) return rc;
    rc = io->disk_ops->list(io->disk, d->r.path, note_name, d, err);
    d->r.unused_identity = !rc && has_unused_identity(d);
    if (d->r.unused_identity) d->identity = false;
    if (!rc && !has_data(d)) rc = d->r.at_ms ? recover_read_only(&d->r, url, err) : recover(d, url, err);
    io->disk_ops->close(io->disk, lock);
    return rc;
}

static void log_line(void *arg, const char *text) { cnk_runtime_log(arg, CHRONIK_LOG_WARN, "%s", text); }

/* The directory becomes the next recovery of itself. So its start leaves out offsets, and fences producers. */
static int supersede_self(cnk_recovery *r, const cnk_identity *id, chronik_error *err) {
    int rc = cnk_backup_find(r->store.ops, r->store.self, &r->copies, err);
    if (rc) return rc;
    const cnk_backup_copy *own = NULL;
    for (size_t i = 0; i < r->copies.listed; i++)
        if (cnk_uuid_equal(&r->copies.at[i].directory_id, &id->directory_id)) own = &r->copies.at[i];
    if (!own || r->copies.count > 1 || id->founding.stage != CNK_FOUND_FRESH || own->superseded < id->recoveries)
        return cnk_error(err, CHRONIK_EINVAL, 0, "it works only for a single node whose store has just its backups");
    rc = supersede(r, own, 1, err);
    return rc ? rc : cnk_directory_recovered(r->io, r->path, NULL, r->recoveries, err);
}

/* Crash rule: the file goes last, and before the start goes on. To accept the loss twice only leaves out more offsets. */
static int accept_loss(cnk_runtime *rt, cnk_recovery *r, chronik_error *err) {
    char url[RECOVER_PATH_BYTES], path[RECOVER_PATH_BYTES + 16];
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_store_options options;
    cnk_identity id = {0};
    chronik_file *lock = NULL;
    int64_t read_only_ms = 0;
    int rc = cnk_directory_lock(r->io, r->path, err, &lock);
    if (rc) return rc;
    snprintf(path, sizeof path, "%s/" CNK_BACKUP_ACCEPT_LOSS, r->path);
    cnk_store_options_of(r->conf, &options);
    options.host = rt->host_store;
    if (cnk_store_url_of(r->conf, url, sizeof url) || cnk_directory_peek(r->io, r->path, &id))
        rc = cnk_error(&why, CHRONIK_EINVAL, 0, "it needs a directory with data, and object.store.url");
    if (!rc) rc = cnk_directory_read_only(r->io, r->path, &why, &read_only_ms);
    if (read_only_ms) rc = cnk_error(&why, CHRONIK_EINVAL, 0, "a read-only directory cannot take the store over");
    if (!rc) rc = cnk_store_open(url, &options, &why, &r->store);
    if (!rc) rc = supersede_self(r, &id, &why);
    if (!rc) rc = r->io->disk_ops->unlink(r->io->disk, path, &why);
    if (!rc) rc = r->io->disk_ops->sync_dir(r->io->disk, r->path, &why);
    cnk_store_close(&r->store);
    cnk_free(r->copies.at);
    r->io->disk_ops->close(r->io->disk, lock);
    if (rc) return cnk_error(err, rc, 0, "%s cannot be obeyed: %s. Mend that, or delete the file", path, why.text);
    cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                    "%s: records that this directory lacks are given up, and its newer backups too", path);
    cnk_runtime_log(rt, CHRONIK_LOG_WARN, CNK_OFFSET_GAP_ADVICE);
    return 0;
}

static int accept_loss_if_asked(cnk_runtime *rt, chronik_error *err) {
    directory d = {.r = {.io = rt->io, .conf = rt->conf, .path = cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR)}};
    (void)rt->io->disk_ops->list(rt->io->disk, d.r.path, note_name, &d, NULL); /* the start reports a failure */
    if (!d.accepts_loss) return 0;
    return cnk_store_wanted(rt->conf) ? accept_loss(rt, &d.r, err) : cnk_directory_accept_copy(rt, err);
}

int cnk_datadir_skip_if_older(cnk_runtime *rt, chronik_error *err) {
    const char *dir = cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR);
    if (cnk_store_wanted(rt->conf) || !cnk_directory_is_older(rt->io, dir)) return 0;

    chronik_file *lock = NULL;
    int rc = cnk_directory_lock(rt->io, dir, err, &lock);
    if (rc) return rc;

    cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                    "%s is a backup, or a copy of a running node. The original may have used further offsets, so this "
                    "node continues after a gap",
                    dir);
    rc = cnk_directory_demand_gap(rt->io, dir, err);
    rt->io->disk_ops->close(rt->io->disk, lock);
    return rc ? rc : cnk_directory_accept_copy(rt, err);
}

/* With data but no identity, the start says what is wrong. */
int cnk_datadir_restore(cnk_runtime *rt, chronik_error *err) {
    const char *url = cnk_conf_text(rt->conf, CNK_CONF_RECOVER_FROM);
    directory d = {.r = {.io = rt->io, .conf = rt->conf, .line = log_line, .arg = rt}, .rt = rt};
    const int rc = url[0] ? recover_if_empty(&d, url, err) : 0;
    if (!rc && d.identity)
        cnk_runtime_log(rt, CHRONIK_LOG_INFO, "%s has data, so nothing is recovered from %s", d.r.path, url);
    return rc ? rc : accept_loss_if_asked(rt, err);
}

static int restore_configured(const chronik_config *config, const char *url, int64_t at_ms,
                              void (*line)(void *arg, const char *text), void *arg, chronik_error *err) {
    CNK_DEFER_CANCEL();
    char configured[RECOVER_PATH_BYTES];
    chronik_io *io = NULL;
    if (!config || !line) return cnk_error(err, CHRONIK_EINVAL, 0, "a config and a line callback are needed");
    directory d = {.r = {.conf = cnk_config_conf(config), .line = line, .arg = arg, .at_ms = at_ms}};
    if (!url && (!cnk_store_wanted(d.r.conf) || cnk_store_url_of(d.r.conf, configured, sizeof configured)))
        return cnk_error(err, CHRONIK_EINVAL, 0, "name the object store that has the backup");

    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = chronik_io_posix_new(NULL, &why, &io);
    d.r.io = io;
    if (!rc) rc = recover_if_empty(&d, url ? url : configured, &why);
    if (!rc && has_data(&d))
        rc = cnk_error(&why, CHRONIK_EEXIST, 0, "%s has data: restore into an empty data.dir", d.r.path);
    chronik_io_posix_free(io);
    return cnk_error_if_failed(err, rc, &why);
}

int chronik_store_restore(const chronik_config *config, const char *url, void (*line)(void *arg, const char *text),
                          void *arg, chronik_error *err) {
    return restore_configured(config, url, 0, line, arg, err);
}

int chronik_store_restore_at(const chronik_config *config, const char *url, int64_t at_ms,
                             void (*line)(void *arg, const char *text), void *arg, chronik_error *err) {
    if (at_ms <= 0) return cnk_error(err, CHRONIK_EINVAL, 0, "the time must be after 1970");
    return restore_configured(config, url, at_ms, line, arg, err);
}
