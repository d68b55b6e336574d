/* Reads stored copies, and checks the CRC of each part. Everything here blocks. */
#ifndef CNK_BACKUP_VERIFY_H
#define CNK_BACKUP_VERIFY_H

#include "platform/base/map.h"
#include "storage/backup/backup.h"

typedef struct cnk_backup_verifier {
    const chronik_store_ops *store;
    void *store_self;
    void (*line)(void *arg, const char *text); /* gets each lost part once */
    void *arg;
    bool marks;       /* it marks damaged parts in the store, so that their node uploads them again */
    cnk_map verdicts; /* zeroed at first. Copies share most parts, and each is read once */
} cnk_backup_verifier;

/* Reads all of a copy, and sets its `losses`. ECORRUPT: it has some, and the error names the first. ENOMEM, or the
 * store's errors. */
int cnk_backup_verify(cnk_backup_verifier *v, cnk_backup_copy *copy, chronik_error *err);
/* Frees the verdicts. */
void cnk_backup_verifier_free(cnk_backup_verifier *v);

#endif
