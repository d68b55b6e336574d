/* Reads copies to their ends, so that one run finds all lost parts. audit.c describes the marks. */
#include "storage/backup/verify.h"

#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/internal.h"

typedef struct verdict {
    backup_part_state state;
    char key[];
} verdict;

static unsigned loss_of(const char *name) {
    if (strncmp(name, "identity@", 9) == 0) return CNK_BACKUP_LOST_IDENTITY;
    if (strncmp(name, "wal/", 4) != 0) return CNK_BACKUP_LOST_PACKS;
    return strstr(name, ".checkpoint@") ? CNK_BACKUP_LOST_CHECKPOINT : CNK_BACKUP_LOST_LOG;
}

static void report(const cnk_backup_verifier *v, const char *key, backup_part_state state) {
    static const char text[] = "the part of this name fails its checksum\n";
    chronik_error why = CHRONIK_ERROR_INIT;
    (void)cnk_backup_part_error(key, state, &why);
    v->line(v->arg, why.text);
    if (!v->marks || state != BACKUP_PART_SUSPECT) return;

    char mark[BACKUP_KEY_BYTES + sizeof BACKUP_SUSPECT];
    snprintf(mark, sizeof mark, "%s" BACKUP_SUSPECT, key);
    if (cnk_backup_put(v->store, v->store_self, mark, text, sizeof text - 1, 0, &why, NULL))
        v->line(v->arg, "it cannot be marked in the store. If its node runs, delete it, so that the node notices");
}

/* Returns the part's state, or an error. */
static int check_part(cnk_backup_verifier *v, const char *key, const backup_part *part, uint8_t *bytes,
                      chronik_error *err) {
    const size_t len = strlen(key);
    verdict *known = cnk_map_get_bytes(&v->verdicts, key, len);
    if (known) return (int)known->state;

    const int state = cnk_backup_part_get(v->store, v->store_self, key, part, bytes, err);
    if (state < 0) return state;
    if (state != BACKUP_PART_STORED) report(v, key, (backup_part_state)state);

    known = cnk_malloc(sizeof *known + len + 1);
    if (known) {
        known->state = (backup_part_state)state;
        memcpy(known->key, key, len + 1);
        if (cnk_map_put_bytes(&v->verdicts, known->key, len, known)) cnk_free(known); /* it is read again then */
    }
    return state;
}

int cnk_backup_verify(cnk_backup_verifier *v, cnk_backup_copy *copy, chronik_error *err) {
    char prefix[BACKUP_PREFIX_BYTES], key[BACKUP_KEY_BYTES];
    backup_stock stock = {0};
    uint8_t *bytes = cnk_malloc(BACKUP_PIECE_BYTES);
    if (!bytes) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    cnk_backup_prefix(&copy->directory_id, prefix);
    int rc = cnk_backup_list_read(v->store, v->store_self, copy->key, 1, &stock, err);
    copy->losses = rc == CHRONIK_ECORRUPT || rc == CHRONIK_ENOTFOUND ? CNK_BACKUP_LOST_LIST : 0;

    size_t it = 0;
    for (const backup_stored *f; !rc && (f = cnk_map_next(&stock.files, &it)) != NULL;)
        for (size_t i = 0; !rc && i < f->count; i++) {
            cnk_backup_part_key(prefix, f->name, &f->parts[i], key);
            const int state = check_part(v, key, &f->parts[i], bytes, err);
            if (state < 0) rc = state;
            if (state <= BACKUP_PART_STORED) continue;

            if (!copy->losses) (void)cnk_backup_part_error(key, (backup_part_state)state, err);
            copy->losses |= loss_of(f->name);
        }

    cnk_backup_stock_free(&stock);
    cnk_free(bytes);
    return !rc && copy->losses ? CHRONIK_ECORRUPT : rc;
}

void cnk_backup_verifier_free(cnk_backup_verifier *v) {
    size_t it = 0;
    for (verdict *known; (known = cnk_map_next(&v->verdicts, &it)) != NULL;) cnk_free(known);
    cnk_map_free(&v->verdicts);
}
