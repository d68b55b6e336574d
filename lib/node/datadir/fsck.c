/* Checking a data directory while no node uses it: identity, key, write-ahead log, packs. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <chronik/io_posix.h>
#include <chronik/wal.h>

#include "node/datadir/fsck.h"
#include "node/datadir/copied.h"
#include "node/datadir/identity.h"
#include "node/datadir/mixed.h"
#include "node/datadir/review.h"
#include "node/runtime/runtime.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/meta/stream_names.h"
#include "replication/replica/fsck.h"
#include "storage/tier/tier.h"
#include "platform/io/file_kinds.h"
#include "platform/io/lock_holder.h"
#include "platform/net/node_key.h"

enum { PATH_BYTES = 4300 };

/* Lines name topics. So those about the log are held until its metadata has been read. */
typedef struct teller {
    void (*line)(void *arg, const char *text);
    void *arg;
    cnk_review review;
    const char *dir;   /* that gets the marks of a loss; NULL in a restore, which skips offsets itself */
    bool has_outcomes; /* of all transactions, in the review */
    bool holds;
    cnk_writer held; /* lines, each with its NUL */
} teller;

static void say(void *arg, const char *text) {
    teller *t = arg;
    char named[CNK_META_NAMED_BYTES];
    if (!t->line) return;

    if (t->holds) cnk_write_bytes(&t->held, text, strlen(text) + 1);
    if (t->holds && t->held.error == 0) return;

    const cnk_meta_image *image = t->review.meta ? cnk_meta_image_now(t->review.meta) : NULL;
    t->line(t->arg, cnk_meta_name_streams(image, 0, text, named));
}

static void say_held(teller *t) {
    const char *lines = (const char *)t->held.data;
    if (!t->holds) return;

    t->holds = false;
    for (size_t at = 0; at < t->held.len; at += strlen(lines + at) + 1) say(t, lines + at);
    cnk_writer_free(&t->held);
}

/* Takes over a step's result where it is worse than what there was: corruption is what was looked for, anything else kept
 * us from looking. */
static void take(int *rc, chronik_error *err, int step, const chronik_error *why) {
    if (step == 0 || (*rc && (*rc != CHRONIK_ECORRUPT || step == CHRONIK_ECORRUPT))) return;
    *rc = step;
    *err = *why;
}

static int stop_at_once(void *arg, const char *name) {
    (void)arg;
    (void)name;
    return 1;
}

/* Also true for one that cannot be read, so that its check reports the error. */
static bool is_directory(const chronik_io *io, const char *path) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = io->disk_ops->list(io->disk, path, stop_at_once, NULL, &why);
    return rc != CHRONIK_ENOTFOUND && why.sys_errno != ENOTDIR;
}

static bool is_file(const chronik_io *io, const char *path) {
    chronik_file *file = NULL;
    int rc = io->disk_ops->open(io->disk, path, CHRONIK_OPEN_READ, NULL, &file);
    io->disk_ops->close(io->disk, file);
    return rc == 0;
}

typedef struct listing {
    teller *teller;
    const char *folder;
} listing;

/* Users may keep their own files beside wal/ and packs/. */
static int describe_file(void *arg, const char *name) {
    const listing *l = arg;
    const cnk_file_kind *kind = cnk_file_kind_find(l->folder, name);
    char text[PATH_BYTES] = "";

    if (kind && (kind->flags & CNK_FILE_MARK))
        snprintf(text, sizeof text, "%s: the next start acts on this mark: %s", kind->path, kind->contents);
    else if (!kind && l->folder[0] && name[0] != '.' && strcmp(name, "lost+found") != 0)
        snprintf(text, sizeof text, "%s/%s: the node does not use this file, and no backup has it", l->folder, name);

    for (char *c = text; *c; c++)
        if (*c < ' ' || *c > '~') *c = '?';
    if (text[0]) say(l->teller, text);
    return 0;
}

/* The later checks report a folder that cannot be listed. */
static void describe_files(const chronik_io *io, const char *dir, teller *t) {
    static const char *const folders[] = {"", "wal", "packs"};
    char path[PATH_BYTES];

    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
        snprintf(path, sizeof path, "%s/%s", dir, folders[i]);
        (void)io->disk_ops->list(io->disk, i > 0 ? path : dir, describe_file, &(listing){t, folders[i]}, NULL);
    }
}

static int review(void *arg, cnk_fsck *k, chronik_error *err) {
    teller *t = arg;
    int rc = cnk_review_markers(&t->review, k);
    t->has_outcomes = rc == 0;
    if (rc == 0) rc = cnk_directory_review(&t->review, k, err);
    say_held(t);
    return rc;
}

/* Leaves out the offsets that the newer packs show to have been given out. The log has been checked, so its lines say nothing new. */
static int leap(void *arg, cnk_tier *packs, const char *wal, chronik_error *err) {
    teller *t = arg;
    t->review.newer_packs = packs;
    t->review.repaired_dir = t->dir;
    const int rc = cnk_wal_fsck_locking(t->review.io, wal, CHRONIK_WAL_FSCK_CUT, review, NULL, t, err);
    t->review.newer_packs = NULL;
    return rc;
}

static int check_log(const chronik_io *io, const char *dir, unsigned flags, const cnk_identity *id, teller *t,
                     chronik_error *err) {
    char wal[PATH_BYTES];
    int rc = cnk_directory_log_check(io, dir, id, err);
    snprintf(wal, sizeof wal, "%s/wal", dir);
    if (rc) say(t, err->text);
    if (rc || !is_directory(io, wal)) return rc; /* a data directory that has just been made has none */

    t->review.repaired_dir = flags & CHRONIK_FSCK_CUT ? t->dir : NULL;
    t->holds = true;
    cnk_writer_growing(&t->held, 0);
    rc = cnk_wal_fsck_locking(io, wal, flags & CHRONIK_FSCK_CUT ? (unsigned)CHRONIK_WAL_FSCK_CUT : 0u, review, say, t,
                              err);
    say_held(t);
    return rc;
}

static int check_both(const chronik_io *io, const char *dir, bool quarantine, teller *t, chronik_error *err) {
    char wal[PATH_BYTES], packs[PATH_BYTES];
    snprintf(wal, sizeof wal, "%s/wal", dir);
    snprintf(packs, sizeof packs, "%s/packs", dir);
    if (!is_directory(io, wal)) return 0;
    const int rc = cnk_replica_fsck(io, wal, packs, CNK_META_STREAM, quarantine ? leap : NULL, say, t, err);
    if (rc == 0) say(t, "the packs fit the WAL");
    return rc;
}

static int check_files(const chronik_io *io, const char *dir, unsigned flags, cnk_identity id, teller *t, int rc,
                       chronik_error *err);

static int check(const chronik_io *io, const char *dir, unsigned flags, teller *t, chronik_error *err) {
    char path[PATH_BYTES], packs[PATH_BYTES];
    chronik_file *lock = NULL;
    cnk_identity id = {0};
    snprintf(path, sizeof path, "%s/identity", dir);
    snprintf(packs, sizeof packs, "%s/wal", dir);
    if (!is_file(io, path) && !is_directory(io, packs))
        return cnk_error(err, CHRONIK_ENOTFOUND, 0, "%s: this is not a node's data directory", dir);
    int rc = cnk_directory_take(io, dir, -1, err, &lock, &id);
    if (rc == CHRONIK_EBUSY) {
        const cnk_holder_name holder = cnk_lock_holder_name(dir);
        return cnk_error(err, rc, 0, "%.110s is in use by another node%s; stop that process first", dir, holder.text);
    }
    if (rc && rc != CHRONIK_ECORRUPT) return rc;

    const bool is_older = !rc && cnk_directory_is_older(io, dir);
    const int mixed = rc                  ? 0
                      : is_older && flags ? cnk_directory_demand_gap(io, dir, err)
                                          : cnk_directory_mixed_check(io, dir, flags != 0, err);
    if (mixed) {
        say(t, err->text);
        io->disk_ops->close(io->disk, lock);
        return mixed;
    }

    /* Only the identity tells a cluster's directory from a single node's, whose repair must leave out offsets. */
    if (rc && flags) {
        say(t, "nothing is repaired while the identity is damaged");
        flags = 0;
    }
    if (flags && !(flags & CHRONIK_FSCK_ANYWAY) && id.founding.stage == CNK_FOUND_BEGUN) {
        io->disk_ops->close(io->disk, lock);
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s belongs to a cluster, and a repair here discards records that other nodes may have. Start "
                         "the node, or replace it; if no replica is intact, add the word 'anyway'",
                         dir);
    }
    say(t, rc ? err->text : "identity: sound");
    if (is_older)
        say(t, "this is a backup, or a copy of a running node: its start leaves a gap in the offsets");
    else if (cnk_directory_is_copy(io, dir))
        say(t, CNK_DIRECTORY_COPY_TEXT);
    describe_files(io, dir, t);

    chronik_error why = CHRONIK_ERROR_INIT;
    const int key = cnk_node_key_check(io, dir, &why);
    if (key) say(t, why.text);
    take(&rc, err, key, &why);

    t->dir = dir;
    rc = check_files(io, dir, flags, id, t, rc, err);
    io->disk_ops->close(io->disk, lock);
    return rc;
}

/* `rc` is the result so far. */
static int check_files(const chronik_io *io, const char *dir, unsigned flags, cnk_identity id, teller *t, int rc,
                       chronik_error *err) {
    char packs[PATH_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    t->review = (cnk_review){.io = io, .identity = &id, .is_restore = t->dir == NULL, .say = say, .arg = t};
    const int log = check_log(io, dir, flags, &id, t, &why);
    take(&rc, err, log, &why);

    /* A pack that is repaired without the outcomes may lose the marker of an abort. */
    const bool quarantine = (flags & CHRONIK_FSCK_QUARANTINE) && (log == 0 || t->has_outcomes);
    if ((flags & CHRONIK_FSCK_QUARANTINE) && !quarantine) say(t, "no pack is repaired while the WAL cannot be read");
    snprintf(packs, sizeof packs, "%s/packs", dir);
    if (is_directory(io, packs))
        take(&rc, err, cnk_tier_check(io, packs, &t->review.outcomes, quarantine, say, t, &why), &why);

    /* A damaged log cannot tell what the packs should have. */
    const bool has_failed = rc && rc != CHRONIK_ECORRUPT;
    if (log == 0) take(&rc, err, check_both(io, dir, quarantine && !has_failed, t, &why), &why);
    cnk_meta_free(t->review.meta);
    cnk_log_outcomes_free(&t->review.outcomes);
    t->review = (cnk_review){0};
    return rc;
}

int cnk_directory_repair(const chronik_io *io, const char *dir, const cnk_identity *identity,
                         void (*line)(void *arg, const char *text), void *arg, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    teller t = {.line = line, .arg = arg};

    const int rc = check_files(io, dir, CHRONIK_FSCK_CUT | CHRONIK_FSCK_QUARANTINE, *identity, &t, 0, &why);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

int chronik_fsck(const char *data_dir, unsigned flags, void (*line)(void *arg, const char *text), void *arg,
                 chronik_error *err) {
    CNK_DEFER_CANCEL();
    teller t = {.line = line, .arg = arg};
    chronik_io *io;
    chronik_error own = CHRONIK_ERROR_INIT;
    if (!data_dir || (flags & ~(unsigned)(CHRONIK_FSCK_CUT | CHRONIK_FSCK_QUARANTINE | CHRONIK_FSCK_ANYWAY)))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "a directory is needed, and the only valid flags are CUT, QUARANTINE and ANYWAY");
    int rc = chronik_io_posix_new(NULL, err, &io);
    if (rc) return rc;
    rc = check(io, data_dir, flags, &t, &own);
    chronik_io_posix_free(io);
    return cnk_error_if_failed(err, rc, &own);
}
