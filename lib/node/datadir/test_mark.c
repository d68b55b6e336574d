/* See test_mark.h. A mark that a crash loses only turns the controls off, so only its deletion is fsynced. */
#include "node/datadir/test_mark.h"

#include "platform/io/small_file.h"

static cnk_small_file mark_of(const cnk_runtime *rt) {
    return cnk_small_file_of(rt->io, cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR), CNK_FILE_TEST);
}

static bool is_marked(const cnk_runtime *rt) {
    char own[CNK_UUID_TEXT_SIZE], marked[CNK_UUID_TEXT_SIZE] = "";

    cnk_uuid_format(&rt->identity.directory_id, own);
    return cnk_small_file_read(mark_of(rt), marked, sizeof marked - 1, NULL) > 0 && strcmp(own, marked) == 0;
}

static int stop_at_log(void *arg, const char *name) {
    const cnk_file_kind *kind = cnk_file_kind_find("wal", name);
    (void)arg;
    return kind && (kind->flags & CNK_FILE_HISTORY);
}

/* The identity of an early release does not say whether there is a log. */
static bool is_new(const cnk_runtime *rt) {
    const int found = rt->io->disk_ops->list(rt->io->disk, rt->wal_dir, stop_at_log, NULL, NULL);
    return !rt->identity.log_made && (found == 0 || found == CHRONIK_ENOTFOUND);
}

bool cnk_datadir_is_for_test(const cnk_runtime *rt) { return is_new(rt) || is_marked(rt); }

int cnk_datadir_test_mark_update(const cnk_runtime *rt, chronik_error *err) {
    const bool has_controls = cnk_shard_test_hooks(rt->shards[0].broker) != NULL;
    cnk_small_file mark = mark_of(rt);
    char own[CNK_UUID_TEXT_SIZE];
    if (has_controls == is_marked(rt)) return 0;

    cnk_uuid_format(&rt->identity.directory_id, own);
    if (has_controls) return cnk_small_file_write(mark, own, strlen(own), err);

    mark.flags |= CNK_FILE_SYNC_DIR;
    return cnk_small_file_remove(mark, err);
}
