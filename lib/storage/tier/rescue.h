/* Finds the batches of a damaged pack without its rows, for fsck. One thread; all of it blocks. */
#ifndef CNK_TIER_RESCUE_H
#define CNK_TIER_RESCUE_H

#include "platform/base/map.h"
#include "storage/segment/rescue.h"

typedef struct cnk_tier_rescue cnk_tier_rescue;

/* Begins with a pack that is open, or only described; then its files are opened as far as they exist. Until the end, what is
 * missing of them reads as zeros. `outcomes`: as for cnk_tier_check; NULL: no marker is rebuilt. */
int cnk_tier_rescue_begin(cnk_pack *pack, const cnk_map *outcomes, chronik_error *err, cnk_tier_rescue **ret_rescue);
/* Closes the pack's files. NULL-safe. */
void cnk_tier_rescue_end(cnk_tier_rescue *r);
/* Serves as `find` of a cnk_pack_rescuer. */
int cnk_tier_rescue_find(void *rescue, const cnk_pack_section *s, const cnk_pack_row **ret_rows, size_t *ret_count);
/* Serves as its `rebuild`, for the markers of transactions. */
int cnk_tier_rescue_rebuild(void *rescue, cnk_pack_row *row);
/* Returns the rebuilt payloads as a pack in memory, which must be the second source of the job that copies. */
cnk_pack *cnk_tier_rescue_rebuilt(cnk_tier_rescue *r);

#endif
