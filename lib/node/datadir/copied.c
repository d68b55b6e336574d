/* An accepted copy is treated like a log that has lost its end (review.c). It does not count as a recovery, since only a
 * store gives out those numbers. So a store that it meets later still compares it with its backups.
 *
 * The copy cannot know of the gaps that its original has left since. So the operator may write a number of gaps into the file.
 *
 * Crash rule: the file accept-loss goes last. To accept the loss twice only leaves out more offsets. */
#include "node/datadir/copied.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <chronik/wal.h>

#include "node/datadir/identity.h"
#include "node/datadir/mixed.h"
#include "node/datadir/review.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/text_file.h"
#include "platform/io/file_system.h"
#include "platform/io/small_file.h"

enum { PATH_BYTES = 4300, CONSENT_BYTES_MAX = 256, GAPS_MAX = 60 };

static bool is_single_with_data(const cnk_identity *id) {
    return id->log_made && id->founding.stage == CNK_FOUND_FRESH;
}

bool cnk_directory_is_copy(const chronik_io *io, const char *dir) {
    char wal[PATH_BYTES];
    snprintf(wal, sizeof wal, "%s/wal", dir);

    const uint64_t birth_ns = cnk_file_birth_ns(wal), noted_ns = cnk_directory_noted_birth_ns(io, dir);
    return birth_ns != 0 && noted_ns != 0 && birth_ns != noted_ns;
}

bool cnk_directory_is_older(const chronik_io *io, const char *dir) {
    const bool has_sign =
        cnk_directory_is_backup(io, dir) ||
        (cnk_small_file_may_exist(cnk_small_file_of(io, dir, CNK_FILE_RUNNING)) && cnk_directory_is_copy(io, dir));

    cnk_identity id = {0};
    int64_t read_only_ms = 0;
    return has_sign && cnk_directory_peek(io, dir, &id) == 0 && is_single_with_data(&id) &&
           cnk_directory_read_only(io, dir, NULL, &read_only_ms) == 0 && read_only_ms == 0;
}

int cnk_directory_demand_gap(const chronik_io *io, const char *dir, chronik_error *err) {
    const cnk_small_file consent = cnk_small_file_of(io, dir, CNK_FILE_ACCEPT_LOSS);

    int rc = cnk_small_file_may_exist(consent) ? 0 : cnk_small_file_mark(consent, true, err);
    if (!rc) rc = cnk_small_file_remove(cnk_small_file_of(io, dir, CNK_FILE_RUNNING), err);
    return rc ? rc : cnk_directory_mixed_check(io, dir, true, err);
}

static void log_line(void *rt, const char *text) { cnk_runtime_log(rt, CHRONIK_LOG_WARN, "%s", text); }

/* The consent covers newer records, and not damaged ones. */
static int review(void *arg, cnk_fsck *k, chronik_error *err) {
    if (cnk_fsck_has_damage(k)) return cnk_error(err, CHRONIK_ECORRUPT, 0, "the log is damaged; see chronikd fsck");
    return cnk_directory_review(arg, k, err);
}

/* Gives 0 if the file has no such number. Other contents are no error, since any file counts as consent. */
static int read_gaps(cnk_runtime *rt, cnk_small_file consent, chronik_error *err, uint32_t *ret_gaps) {
    char bytes[CONSENT_BYTES_MAX], *text = NULL, *end = NULL;
    size_t len;
    const int64_t got = cnk_small_file_read(consent, bytes, sizeof bytes, err);
    if (got < 0) return (int)got;

    const int rc =
        cnk_text_file_decode((cnk_text){bytes, (size_t)got}, CNK_TEXT_LATIN_1, consent.name, NULL, &text, &len);
    if (rc == CHRONIK_ENOMEM) return cnk_error(err, rc, 0, "out of memory");

    const long number = rc == 0 ? strtol(text, &end, 10) : 0;
    const bool is_whole = rc == 0 && end[strspn(end, " \t\n")] == '\0';
    const bool is_empty = is_whole && end == text;
    cnk_free(text);

    *ret_gaps = is_whole && number >= 1 && number <= GAPS_MAX ? (uint32_t)number : 0;
    if (*ret_gaps == 0 && !is_empty)
        cnk_runtime_log(rt, CHRONIK_LOG_WARN, "%s/%s has no number of gaps from 1 to %d, so it counts as empty",
                        consent.dir, consent.name, GAPS_MAX);
    return 0;
}

static int skip_offsets(cnk_runtime *rt, const char *dir, uint32_t gaps, chronik_error *err) {
    cnk_identity id = {0};
    if (cnk_directory_peek(rt->io, dir, &id) || !is_single_with_data(&id))
        return cnk_error(err, CHRONIK_EINVAL, 0, "it needs a single node's directory with data");

    int64_t read_only_ms = 0;
    int rc = cnk_directory_read_only(rt->io, dir, err, &read_only_ms);
    if (read_only_ms) rc = cnk_error(err, CHRONIK_EINVAL, 0, "the directory is read-only");
    if (!rc) rc = cnk_directory_log_check(rt->io, dir, &id, err);
    if (!rc) rc = cnk_directory_mixed_check(rt->io, dir, true, err);
    if (rc) return rc;

    char wal[PATH_BYTES];
    cnk_review r = {.io = rt->io, .identity = &id, .copy_gaps = gaps, .repaired_dir = dir, .say = log_line, .arg = rt};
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
    uint32_t gaps = 0;
    rc = read_gaps(rt, consent, &why, &gaps);
    if (!rc) rc = skip_offsets(rt, dir, gaps > 0 ? gaps : 1, &why);
    if (!rc) rc = cnk_small_file_remove(consent, &why);
    io->disk_ops->close(io->disk, lock);
    if (rc)
        return cnk_error(err, rc, 0, "%s/%s cannot be obeyed: %s. Fix that, or delete the file", dir, consent.name,
                         why.text);

    cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                    "%s/%s: each partition skips a multiple of 2^30 offsets, and transactional producers are fenced",
                    dir, consent.name);
    if (gaps == 0)
        cnk_runtime_log(
            rt, CHRONIK_LOG_WARN,
            "this copy cannot know whether its original was repaired or restored after the copy was made. If so, "
            "offsets are used again. To prevent that, stop this node before any client writes, write the number "
            "of those recoveries into a new file %s, and start it again",
            consent.name);
    return 0;
}
