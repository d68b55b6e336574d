/* An accepted copy is treated like a log that has lost its end (review.c). It does not count as a recovery, since only a
 * store gives out those numbers. So a store that it meets later still compares it with its backups.
 *
 * Crash rule: the file accept-loss goes last. To accept the loss twice only leaves out more offsets. */
#include "node/datadir/copied.h"

#include <stdio.h>

#include <chronik/wal.h>

#include "node/datadir/identity.h"
#include "node/datadir/mixed.h"
#include "node/datadir/review.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"
#include "platform/io/file_system.h"
#include "platform/io/small_file.h"

enum { PATH_BYTES = 4300 };

bool cnk_directory_is_copy(const chronik_io *io, const char *dir) {
    char wal[PATH_BYTES];
    snprintf(wal, sizeof wal, "%s/wal", dir);

    const uint64_t birth_ns = cnk_file_birth_ns(wal), noted_ns = cnk_directory_noted_birth_ns(io, dir);
    return birth_ns != 0 && noted_ns != 0 && birth_ns != noted_ns;
}

static void log_line(void *rt, const char *text) { cnk_runtime_log(rt, CHRONIK_LOG_WARN, "%s", text); }

/* The consent covers newer records, and not damaged ones. */
static int review(void *arg, cnk_fsck *k, chronik_error *err) {
    if (cnk_fsck_has_damage(k)) return cnk_error(err, CHRONIK_ECORRUPT, 0, "the log is damaged; see chronikd fsck");
    return cnk_directory_review(arg, k, err);
}

static int skip_offsets(cnk_runtime *rt, const char *dir, chronik_error *err) {
    cnk_identity id = {0};
    if (cnk_directory_peek(rt->io, dir, &id) || !id.log_made || id.founding.stage != CNK_FOUND_FRESH)
        return cnk_error(err, CHRONIK_EINVAL, 0, "it needs a single node's directory with data");

    int64_t read_only_ms = 0;
    int rc = cnk_directory_read_only(rt->io, dir, err, &read_only_ms);
    if (read_only_ms) rc = cnk_error(err, CHRONIK_EINVAL, 0, "the directory is read-only");
    if (!rc) rc = cnk_directory_log_check(rt->io, dir, &id, err);
    if (!rc) rc = cnk_directory_mixed_check(rt->io, dir, true, err);
    if (rc) return rc;

    char wal[PATH_BYTES];
    cnk_review r = {.io = rt->io, .identity = &id, .is_older = true, .say = log_line, .arg = rt};
    snprintf(wal, sizeof wal, "%s/wal", dir);
    rc = cnk_wal_fsck_locking(rt->io, wal, CHRONIK_WAL_FSCK_CUT, review, NULL, &r, err);
    cnk_meta_free(r.meta);

    /* This drops the original's birth time. */
    return rc ? rc : cnk_directory_recovered(rt->io, dir, NULL, id.recoveries, err);
}

int cnk_directory_accept_copy(cnk_runtime *rt, chronik_error *err) {
    const chronik_io *io = rt->io;
    const char *dir = cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR);
    chronik_file *lock = NULL;
    int rc = cnk_directory_lock(io, dir, err, &lock);
    if (rc) return rc;

    const cnk_small_file consent = cnk_small_file_of(io, dir, CNK_FILE_ACCEPT_LOSS);
    chronik_error why = CHRONIK_ERROR_INIT;
    rc = skip_offsets(rt, dir, &why);
    if (!rc) rc = cnk_small_file_remove(consent, &why);
    io->disk_ops->close(io->disk, lock);
    if (rc)
        return cnk_error(err, rc, 0, "%s/%s cannot be obeyed: %s. Fix that, or delete the file", dir, consent.name,
                         why.text);

    cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                    "%s/%s: each partition skips 2^30 offsets, and transactional producers are fenced", dir,
                    consent.name);
    return 0;
}
