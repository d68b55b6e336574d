/* Lets the readers of small sections share the reads of a pack.
 *
 * A direct read takes whole sheets. With many partitions, one sheet has the payloads or the row blocks of dozens of them. So it stays in
 * the cache of row blocks, under that cache's limit.
 *
 * The first reader that needs a sheet reads it, without the mutex. Others read the next sheets meanwhile, or wait. A reader without
 * company reads no more bytes than it would by itself.
 *
 * Owner: the holder of the tier's mutex. The bytes belong to the reader that fills them, and never change afterwards. */
#include "storage/tier/sheets.h"

#define SHEET_BYTES CNK_PACK_ALIGN
#define SHEET_KEY (UINT32_C(1) << 31) /* the number of a row block is below it */
#define SECTIONS_MIN 16u              /* in a pack with fewer, sharing saves little */
#define HELP_SHEETS 4u                /* a reader that waits for a sheet may read so many behind it */
#define POLL_NS 50000u                /* the first pause; each later one is longer by as much */
#define POLLS_MAX 64u

static uint64_t key_of(uint32_t instance, uint64_t number) { return (uint64_t)instance << 32 | SHEET_KEY | number; }

/* Returns how many sheets of the pack may be cached. */
static uint64_t sheet_count(const cnk_pack *pack) {
    const uint64_t count = pack->file_bytes / SHEET_BYTES;
    return pack->section_count >= SECTIONS_MIN && count < SHEET_KEY ? count : 0;
}

/* Reads a sheet that is not cached, and releases the mutex meanwhile. Returns a reference, or NULL after a failure. */
static tier_rows *fill_locked(cnk_tier *t, const cnk_pack *pack, uint32_t instance, uint64_t number) {
    tier_rows *sheet = cnk_tier_rows_new(key_of(instance, number), SHEET_BYTES);
    if (!sheet) return NULL;
    sheet->is_reading = true;
    cnk_tier_rows_keep_locked(t, sheet);
    cnk_tier_unlock(t);

    size_t skew = 0;
    uint8_t *scratch = cnk_tier_scratch_get(t);
    const bool good = scratch && cnk_pack_read(pack, number * SHEET_BYTES, SHEET_BYTES, scratch, NULL, &skew) == 0;
    if (good) memcpy(sheet->bytes, scratch, SHEET_BYTES);
    cnk_tier_scratch_put(t, scratch);

    cnk_tier_lock(t);
    sheet->is_reading = false;
    if (good) return sheet;

    cnk_tier_rows_evict_locked(t, sheet->key);
    cnk_tier_rows_unref(sheet);
    return NULL;
}

/* Passes the time while another reader fills the sheet. It polls, because the io has no way to wait for another job. */
static void help_or_wait_locked(cnk_tier *t, const cnk_pack *pack, uint32_t instance, uint64_t number, uint32_t polls) {
    for (uint64_t next = number + 1; next <= number + HELP_SHEETS && next < sheet_count(pack); next++) {
        if (cnk_map_get(&t->rows_of, key_of(instance, next))) continue;
        cnk_tier_rows_unref(fill_locked(t, pack, instance, next));
        return;
    }

    cnk_tier_unlock(t);
    if (t->options.sleep) t->options.sleep(t->io, (uint64_t)POLL_NS * (polls + 1));
    cnk_tier_lock(t);
}

/* Returns a reference, or NULL. */
static tier_rows *get_locked(cnk_tier *t, const cnk_pack *pack, uint32_t instance, uint64_t number) {
    for (uint32_t polls = 0; polls < POLLS_MAX; polls++) {
        tier_rows *sheet = cnk_map_get(&t->rows_of, key_of(instance, number));
        if (!sheet) return fill_locked(t, pack, instance, number);
        if (!sheet->is_reading) {
            cnk_tier_rows_use_locked(t, sheet);
            return sheet;
        }
        help_or_wait_locked(t, pack, instance, number, polls);
    }
    return NULL;
}

bool cnk_tier_sheets_read(cnk_tier *t, const cnk_pack *pack, uint32_t instance, uint64_t pos, size_t len, uint8_t *to) {
    if (len > SHEET_BYTES || pos + len > sheet_count(pack) * SHEET_BYTES) return false;

    while (len > 0) {
        cnk_tier_lock(t);
        tier_rows *sheet = get_locked(t, pack, instance, pos / SHEET_BYTES);
        cnk_tier_unlock(t);
        if (!sheet) return false;

        const size_t at = (size_t)(pos % SHEET_BYTES), part = len < SHEET_BYTES - at ? len : SHEET_BYTES - at;
        memcpy(to, sheet->bytes + at, part);
        cnk_tier_rows_unref(sheet);
        to += part;
        pos += part;
        len -= part;
    }
    return true;
}

void cnk_tier_sheets_forget_locked(cnk_tier *t, const cnk_pack *pack, uint32_t instance) {
    for (uint64_t number = 0; number < sheet_count(pack) && t->rows_bytes > 0; number++)
        cnk_tier_rows_evict_locked(t, key_of(instance, number));
}

void cnk_tier_sheets_forget(cnk_tier *t, const cnk_pack *pack, uint32_t instance) {
    cnk_tier_lock(t);
    cnk_tier_sheets_forget_locked(t, pack, instance);
    cnk_tier_unlock(t);
}
