/* Reports how damage in a data directory affects its copies. */
#ifndef CNK_BACKUP_DAMAGE_H
#define CNK_BACKUP_DAMAGE_H

#include "storage/backup/backup.h"

#define CNK_BACKUP_SEE_DAMAGE "See DAMAGE ON THE DISK in chronik-recovery(7)"

typedef struct cnk_backup_health {
    char damage[160];      /* the first reason why the copy may lack records; "": there is none */
    bool has_missed_packs; /* the copy has packs that the directory has lost */
    int64_t held_ms;       /* the moment of the oldest copy that is held for the damage; 0: none is */
    uint64_t repairs;      /* objects that the store had lost, and that were replaced since the start */
    char repaired[192];    /* the key of the last one */
} cnk_backup_health;

/* Describes the copy that cnk_backup_step has just finished. */
cnk_backup_health cnk_backup_health_of(const cnk_backup *b);
/* Gives `line` each reason why a stored copy may lack records. Returns 1 if there is one, 0, or the store's errors. Blocks. */
int cnk_backup_damage_tell(const chronik_store_ops *store, void *store_self, const cnk_backup_copy *copy,
                           void (*line)(void *arg, const char *text), void *arg, chronik_error *err);

#endif
