/* A roster, whatever it holds: it is refused, or its packs ascend and are older than the next one. Byte 0: 1 puts the header right first. */
#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 2) return 0;
    const size_t len = size - 1;
    uint8_t *file = memcpy(malloc(len), data + 1, len);
    tier_roster *roster = NULL;
    if (data[0] & 1 && len >= 16) {
        memcpy(file, "CHRNROST\1\0\0\0", 12);
        cnk_store_le32(file + 12, cnk_crc32c(0, file + 16, len - 16));
    }
    const int rc = cnk_tier_roster_parse(file, len, &roster);
    CNK_ASSERT(rc == 0 ? 40 + roster->count * 8 == len : rc == CHRONIK_ECORRUPT);
    for (size_t i = 0; rc == 0 && i < roster->count; i++)
        CNK_ASSERT(roster->seqs[i] < roster->next_seq && (i == 0 || roster->seqs[i - 1] <= roster->seqs[i]));
    cnk_free(roster);
    free(file);
    return 0;
}
