/* A data directory from the object store: recover.from.
 *
 *     lock ─► `recovering` ─► wal/ and packs/ (lib/backup) ─► `identity` ─► `recovering` goes
 *
 * Crash rule: while `recovering` is there and `identity` is not, the next try deletes what there is, and begins anew. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "backup/backup.h"
#include "base/error.h"
#include "base/mem.h"
#include "node/internal.h"
#include "store/store.h"

enum { PATH_BYTES = 4200 };

typedef struct directory {
    const chronik_io *io;
    const cnk_conf *conf;
    const char *path;
    chronik_node *node; /* whose log is told; NULL: `line` is */
    void (*line)(void *arg, const char *text);
    void *arg;
    bool identity, data, recovering;
} directory;

static int note_name(void *arg, const char *name) {
    directory *d = arg;
    d->identity |= strcmp(name, "identity") == 0;
    d->recovering |= strcmp(name, CNK_DIRECTORY_RECOVERING) == 0;
    d->data |= strcmp(name, "wal") == 0 || strcmp(name, "packs") == 0;
    return 0;
}

static int first_name(void *arg, const char *name) {
    snprintf(arg, PATH_BYTES, "%s", name);
    return 1;
}

/* What an earlier try has left. */
static int empty(const directory *d, const char *name, chronik_error *err) {
    char dir[PATH_BYTES + 8], path[2 * PATH_BYTES + 16], found[PATH_BYTES];
    snprintf(dir, sizeof dir, "%s/%s", d->path, name);
    int rc;
    while ((rc = d->io->disk_ops->list(d->io->disk, dir, first_name, found, NULL)) > 0) {
        snprintf(path, sizeof path, "%s/%s", dir, found);
        rc = d->io->disk_ops->unlink(d->io->disk, path, err);
        if (rc) return rc;
    }
    return rc == CHRONIK_ENOTFOUND ? 0 : rc;
}

static int begin(const directory *d, chronik_error *err) {
    char path[PATH_BYTES + 16];
    chronik_file *file = NULL;
    snprintf(path, sizeof path, "%s/" CNK_DIRECTORY_RECOVERING, d->path);
    int rc = d->io->disk_ops->open(d->io->disk, path, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, err, &file);
    d->io->disk_ops->close(d->io->disk, file);
    if (!rc) rc = d->io->disk_ops->sync_dir(d->io->disk, d->path, err);
    if (!rc) rc = empty(d, "wal", err);
    return rc ? rc : empty(d, "packs", err);
}

static void end(const directory *d) {
    char path[PATH_BYTES + 16];
    snprintf(path, sizeof path, "%s/" CNK_DIRECTORY_RECOVERING, d->path);
    (void)d->io->disk_ops->unlink(d->io->disk, path, NULL); /* else it is ignored */
}

const char *cnk_node_time_text(int64_t ms, char ret_text[CNK_TIME_TEXT]) {
    const time_t seconds = (time_t)(ms / 1000);
    struct tm utc;
    strftime(ret_text, CNK_TIME_TEXT, "%Y-%m-%d %H:%M:%S UTC", gmtime_r(&seconds, &utc));
    return ret_text;
}

static void tell(const directory *d, const char *url, const cnk_backup_copy *copy, const cnk_backup_result *result) {
    char when[CNK_TIME_TEXT], text[PATH_BYTES + 256];
    snprintf(
        text, sizeof text,
        "the data directory has been recovered from %s: %llu files, %llu MB, as of %s. What was stored later is lost. "
        "The node that made the copy must not run any more",
        url, (unsigned long long)result->files, (unsigned long long)((result->bytes + 999999) / 1000000),
        cnk_node_time_text(copy->made_ms, when));
    if (d->node)
        cnk_node_log(d->node, CHRONIK_LOG_WARN, "%s", text);
    else
        d->line(d->arg, text);
}

static int recover(const directory *d, const char *url, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_store_options options;
    cnk_store store = {0};
    cnk_backup_copies copies = {0};
    cnk_backup_result result;
    uint32_t recoveries = 0;
    cnk_store_options_of(d->conf, &options);
    int rc = cnk_store_open(url, &options, &why, &store);
    if (!rc) rc = cnk_backup_find(store.ops, store.self, &copies, &why);
    if (!rc) rc = cnk_backup_look(store.ops, store.self, copies.at, false, &why, &result);
    if (!rc && d->node) cnk_node_log(d->node, CHRONIK_LOG_INFO, "recovering the data directory from %s", url);
    if (!rc) rc = begin(d, &why);
    if (!rc) rc = cnk_backup_supersede(store.ops, store.self, copies.at, 1, &why, &recoveries);
    if (!rc) rc = cnk_backup_find(store.ops, store.self, &copies, &why);
    if (!rc) rc = cnk_backup_restore(d->io, d->path, store.ops, store.self, copies.at, &why, &result);
    if (!rc) rc = cnk_directory_recovered(d->io, d->path, result.identity, recoveries, &why);
    cnk_store_close(&store);
    if (!rc) end(d);
    if (!rc) tell(d, url, copies.at, &result);
    cnk_free(copies.at);
    return rc ? cnk_error(err, rc, 0, "nothing can be recovered from %s: %s", url, why.text) : 0;
}

static bool has_data(const directory *d) { return d->identity || (d->data && !d->recovering); }

static int recover_if_empty(directory *d, const char *url, chronik_error *err) {
    chronik_file *lock = NULL;
    d->path = cnk_conf_text(d->conf, CNK_CONF_DATA_DIR);
    int rc = cnk_directory_lock(d->io, d->path, err, &lock);
    if (rc) return rc;
    rc = d->io->disk_ops->list(d->io->disk, d->path, note_name, d, err);
    if (!rc && !has_data(d)) rc = recover(d, url, err);
    d->io->disk_ops->close(d->io->disk, lock);
    return rc;
}

/* With data but no identity, the start says what is wrong. */
int cnk_node_recover(chronik_node *node, chronik_error *err) {
    const char *url = cnk_conf_text(node->conf, CNK_CONF_RECOVER_FROM);
    directory d = {.io = node->io, .conf = node->conf, .node = node};
    const int rc = url[0] ? recover_if_empty(&d, url, err) : 0;
    if (!rc && d.identity)
        cnk_node_log(node, CHRONIK_LOG_INFO, "%s has data, so nothing is recovered from %s", d.path, url);
    return rc;
}

int chronik_store_restore(const chronik_config *config, const char *url, void (*line)(void *arg, const char *text),
                          void *arg, chronik_error *err) {
    char configured[PATH_BYTES];
    chronik_io *io = NULL;
    if (!config || !line) return cnk_error(err, CHRONIK_EINVAL, 0, "a config and a function for lines are needed");
    directory d = {.conf = cnk_config_conf(config), .line = line, .arg = arg};
    if (!url && (!cnk_store_wanted(d.conf) || cnk_store_url_of(d.conf, configured, sizeof configured)))
        return cnk_error(err, CHRONIK_EINVAL, 0, "name the object store that has the copy");
    int rc = chronik_io_posix_new(NULL, err, &io);
    d.io = io;
    if (!rc) rc = recover_if_empty(&d, url ? url : configured, err);
    if (!rc && has_data(&d))
        rc = cnk_error(err, CHRONIK_EEXIST, 0, "%s has data: restore into an empty data.dir", d.path);
    chronik_io_posix_free(io);
    return rc;
}
