/* backup: copies a data directory to an object store while a node uses it, and makes a directory from such a copy. README.md has
 * formats and orders. Everything here blocks: it belongs into jobs, or into a start. */
#ifndef CNK_BACKUP_BACKUP_H
#define CNK_BACKUP_BACKUP_H

#include <stdbool.h>
#include <stdint.h>

#include <chronik/io.h>
#include <chronik/store.h>

#include "platform/base/uuid.h"
#include "storage/tier/tier.h"
#include "storage/wal/wal.h"

typedef struct cnk_backup_options {
    const chronik_io *io;
    cnk_wal *wal;
    cnk_tier *tier;
    const char *wal_dir;  /* borrowed, like the next */
    const char *identity; /* a file to be copied, unless it is a cluster's; or NULL */
    const chronik_store_ops *store;
    void *store_self;
    cnk_uuid directory_id;
    uint32_t recoveries; /* of the directory, so far */

    const atomic_bool *is_cancelled; /* once set, the upload of a part fails with ECANCELED; may be NULL */
} cnk_backup_options;

typedef struct cnk_backup cnk_backup;
/* Makes the state of a directory's backup, and copies the options. It asks the store nothing. Returns 0 or ENOMEM. */
int cnk_backup_new(const cnk_backup_options *options, cnk_backup **ret_backup);
/* Frees that state, and abandons a copy that is under way. NULL-safe. */
void cnk_backup_free(cnk_backup *b);

/* Advances the backup by at most one object. Returns 1 while a copy is under way, and 0 once there is a whole one of a
 * moment after the first of these steps. A failure ends the copy, and the next step begins another one. now_ms: the
 * wall clock, not later than the call. EFENCED: the directory has been recovered elsewhere. */
int cnk_backup_step(cnk_backup *b, int64_t now_ms, chronik_error *err);
/* Abandons a copy that is under way, and releases its resources. The next step begins another, with the parts uploaded so far. */
void cnk_backup_abandon(cnk_backup *b);

/* Checks that the store belongs to this cluster, and takes it if it has no owner. directory_id: a single node's; NULL in a cluster.
 * ret_unprotected (may be NULL) costs one more request: true if the store ignores put if absent. EEXIST: it has another owner; or it has
 * none, and lacks the tier's segments. Else the store's errors. */
int cnk_backup_claim(const chronik_store_ops *store, void *store_self, const cnk_uuid *cluster_id,
                     const cnk_uuid *directory_id, cnk_tier *tier, chronik_error *err, bool *ret_unprotected);
#define CNK_BACKUP_UNPROTECTED                                                                                         \
    "is unprotected against a second cluster: it ignores conditional writes (put if absent). Make sure that no other " \
    "cluster uses it"
/* Checks as cnk_backup_claim does, but a store without an owner is left as it is: ENOTFOUND. */
int cnk_backup_owner_check(const chronik_store_ops *store, void *store_self, const cnk_uuid *cluster_id, cnk_tier *tier,
                           chronik_error *err, bool *ret_unprotected);
/* Returns true only if the store says that it belongs to another cluster. Changes nothing. */
bool cnk_backup_has_other_owner(const chronik_store_ops *store, void *store_self, const cnk_uuid *cluster_id);

/* Gives the first of the store's ids (store_id.c). A store without any gets `spare`. Returns 0 or the store's
 * errors. */
int cnk_backup_store_id_find(const chronik_store_ops *store, void *store_self, const cnk_uuid *spare,
                             chronik_error *err, cnk_uuid *ret_id);
/* Checks that the store has this id, unless it is zero. A store with the tier's segments and without any id gets it back. EEXIST: it is
 * another store. Else the store's errors. */
int cnk_backup_store_id_check(const chronik_store_ops *store, void *store_self, const cnk_uuid *id, cnk_tier *tier,
                              chronik_error *err);

/* Checks that no recovery has replaced the directory. EFENCED: the directory has been recovered, and is in use
 * elsewhere. EEXIST: it was recovered from another store, and this one still belongs to the old nodes. Else the store's
 * errors. */
int cnk_backup_superseded(const chronik_store_ops *store, void *store_self, const cnk_uuid *directory_id,
                          uint32_t recoveries, chronik_error *err);

/* ---- recovery ---- */

#define CNK_BACKUP_RECOVERIES_MAX 2000u /* leader epochs have 31 bits */
#define CNK_BACKUP_PRODUCER_BITS 40     /* of a producer id; the number of recoveries stands above them */

/* The kinds of files of which a copy has lost parts. */
enum {
    CNK_BACKUP_LOST_PACKS = 1,
    CNK_BACKUP_LOST_IDENTITY = 2,
    CNK_BACKUP_LOST_LOG = 4,
    CNK_BACKUP_LOST_CHECKPOINT = 8,
    CNK_BACKUP_LOST_LIST = 16
};

typedef struct cnk_backup_copy { /* the newest one of a directory */
    char key[192];               /* of its list; "": the directory has none */
    cnk_uuid directory_id;
    uint32_t recoveries; /* of the directory, when it was copied */
    uint32_t superseded; /* the greatest number that a recovery has had */
    uint32_t used_up;    /* likewise, of those that repairs and a cluster's own recoveries have used up */
    unsigned losses;     /* CNK_BACKUP_LOST_*, once it is verified */
    int64_t made_ms;     /* when its list arrived, by the store's clock */
    int64_t
        moment_ms; /* it has all that was acknowledged by then, by its node's clock; made_ms if the key does not say */
} cnk_backup_copy;

typedef struct cnk_backup_copies {
    cnk_backup_copy *at; /* to be freed (cnk_free); those with a list first, of them the newest first */
    size_t count, listed;
} cnk_backup_copies;

/* Finds the newest copy of each directory. Replaces what *copies has, which is zeroed at first. ENOTFOUND: there is no
 * list. */
int cnk_backup_find(const chronik_store_ops *store, void *store_self, cnk_backup_copies *copies, chronik_error *err);
/* Tells the nodes of these directories to store nothing any more. Gives a number that no recovery of them has had. A copy may be
 * finished meanwhile, so find them again afterwards. `nonce` is a random number, by which the call knows its own marks. */
int cnk_backup_supersede(const chronik_store_ops *store, void *store_self, const cnk_backup_copy *copies, size_t count,
                         uint64_t nonce, chronik_error *err, uint32_t *ret_recoveries);
/* Supersedes one directory of a cluster that goes on without it. It may have no copy. To repeat it changes nothing. */
int cnk_backup_dismiss(const chronik_store_ops *store, void *store_self, const cnk_backup_copies *copies,
                       const cnk_uuid *directory_id, chronik_error *err);
/* Makes a new directory known before it has a copy, so that the next recovery supersedes it, too. */
int cnk_backup_announce(const chronik_store_ops *store, void *store_self, const cnk_uuid *directory_id,
                        uint32_t recoveries, chronik_error *err);
/* Tells the store that recoveries without it have used up the numbers up to this one (log/leap.c). */
int cnk_backup_use_up(const chronik_store_ops *store, void *store_self, const cnk_uuid *directory_id, uint32_t number,
                      chronik_error *err);
/* Returns the number that a recovery of these directories will get, unless another comes first. */
uint32_t cnk_backup_next_number(const cnk_backup_copy *copies, size_t count);

typedef struct cnk_backup_result {
    char identity[1024]; /* the file's text, where that was read */
    bool single;         /* there is an identity: it is the copy of a single node */
    uint64_t files, bytes;
} cnk_backup_result;

/* Deletes the files in wal/ and packs/ of the directory, which an earlier try has left. */
int cnk_backup_empty(const chronik_io *io, const char *dir, chronik_error *err);
/* Makes wal/ and packs/ in a directory that has neither, durable when this returns. ECORRUPT: a part is damaged or missing.
 * A copy with `losses` is written as it is, with zeros for missing bytes, and needs a repair. */
int cnk_backup_restore(const chronik_io *io, const char *dir, const chronik_store_ops *store, void *store_self,
                       const cnk_backup_copy *copy, chronik_error *err, cnk_backup_result *ret_result);
/* Gives the result that cnk_backup_restore would have, without the identity. It reads only the list. */
int cnk_backup_look(const chronik_store_ops *store, void *store_self, const cnk_backup_copy *copy, chronik_error *err,
                    cnk_backup_result *ret_result);

/* Compares the segments that the copy counts on with the store's list. `line` gets a sentence for each partition that lacks some; then it
 * ends with ECORRUPT. Copies of earlier releases name no segments. */
int cnk_backup_segments_check(const chronik_store_ops *store, void *store_self, const cnk_backup_copy *copy,
                              void (*line)(void *arg, const char *text), void *arg, chronik_error *err);

#endif
