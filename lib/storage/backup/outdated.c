/* A copy of a store has the store's id, but not the segments that were uploaded after it was made. So the newest ones tell. */
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "storage/backup/behind.h"

enum { ASKED_MAX = 8 }; /* partitions; each costs the start one request */

typedef struct newest {
    struct {
        int64_t timestamp;
        char key[CNK_TIER_KEY_BYTES];
    } at[ASKED_MAX];
    size_t count;
} newest;

static void note(void *arg, const cnk_tier_range *range) {
    newest *n = arg;
    size_t oldest = 0;
    for (size_t i = 1; i < n->count; i++)
        if (n->at[i].timestamp < n->at[oldest].timestamp) oldest = i;
    if (n->count == ASKED_MAX && range->max_timestamp <= n->at[oldest].timestamp) return;
    const size_t place = n->count < ASKED_MAX ? n->count++ : oldest;
    n->at[place].timestamp = range->max_timestamp;
    snprintf(n->at[place].key, sizeof n->at[place].key, "%s", range->key);
}

bool cnk_backup_store_is_outdated(const chronik_store_ops *store, void *self, cnk_tier *tier,
                                  char ret_key[CNK_TIER_KEY_BYTES]) {
    newest n = {.count = 0};
    cnk_tier_segments_each(tier, note, &n);
    for (size_t i = 0; i < n.count; i++) {
        chronik_error why = CHRONIK_ERROR_INIT;
        uint64_t len;
        const int64_t got = store->get(self, n.at[i].key, 0, NULL, 0, &why, &len);
        if (got >= 0) continue;
        memcpy(ret_key, n.at[i].key, CNK_TIER_KEY_BYTES);
        return got == CHRONIK_ENOTFOUND;
    }
    return false;
}
