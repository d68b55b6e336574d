/* Older copies that stay in the store: object.store.backup.keep.ms. Everything here blocks. */
#ifndef CNK_BACKUP_KEPT_H
#define CNK_BACKUP_KEPT_H

#include "storage/backup/backup.h"

typedef struct cnk_backup_plan {
    int64_t period_ms; /* the first copy of each period is kept; at least 1 */
    int64_t keep_ms;   /* for so long; 0: none is kept */
} cnk_backup_plan;

/* Sets the plan of the copies that begin from now on. */
void cnk_backup_plan_set(cnk_backup *b, const cnk_backup_plan *plan);

/* Finds the kept copies of all directories, the oldest first. Replaces what *copies has, which is zeroed at first. Returns 0, also if
 * there is none, or the store's errors. */
int cnk_backup_kept_find(const chronik_store_ops *store, void *store_self, cnk_backup_copies *copies,
                         chronik_error *err);
/* Appends to the kept copies those that are neither kept nor the newest, and still whole. Their nodes may delete them at any time.
 * `listed` stays the number of the kept ones. Returns 0 or the store's errors. */
int cnk_backup_earlier_add(const chronik_store_ops *store, void *store_self, const cnk_backup_copies *newest,
                           cnk_backup_copies *copies, chronik_error *err);

typedef void cnk_backup_left_out(void *arg, const cnk_backup_copy *earliest);
/* Finds each directory's last copy up to at_ms. The latest comes first. left_out (may be NULL) is told of each directory that has only
 * later ones. ENOTFOUND: there is none. */
int cnk_backup_find_at(const chronik_store_ops *store, void *store_self, int64_t at_ms, cnk_backup_left_out *left_out,
                       void *arg, cnk_backup_copies *copies, chronik_error *err);
/* Returns true if the store says that the copy's list is gone. A node deletes the list before the parts. */
bool cnk_backup_is_deleted(const chronik_store_ops *store, void *store_self, const cnk_backup_copy *copy);
/* Reads each of the newest copies, and replaces a damaged one by its directory's newest intact one. If there is none, it
 * takes a damaged one, and sets its `losses`. `line` gets the damage. ECORRUPT: a directory has no intact list. */
int cnk_backup_fall_back(const chronik_store_ops *store, void *store_self, cnk_backup_copies *copies,
                         void (*line)(void *arg, const char *text), void *arg, chronik_error *err);

#endif
