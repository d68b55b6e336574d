/* Pages of a group's list of segments (segment/page.h), for the group's owner. Any thread. */
#ifndef CNK_TIER_PAGES_H
#define CNK_TIER_PAGES_H

#include "storage/segment/page.h"
#include "storage/tier/tier.h"

/* Lets committed rows take the place of those with the same entries: a page that of its segments, or the other way
 * round. Without memory the old rows stay, which lead to the same objects. */
void cnk_tier_segments_swap(cnk_tier *tier, uint64_t group, const cnk_segment *rows, size_t count);

/* Reads a page's segments from the store, for cnk_free. Blocks. ECORRUPT: the page is missing or damaged; if the group has it, a look is
 * due (cnk_tier_segment_check). Else the store's errors. */
int cnk_tier_page_get(cnk_tier *tier, uint64_t group, const cnk_segment_name *name, const cnk_segment *page,
                      chronik_error *err, cnk_segment **ret_segments);

/* Puts the segments' page into the store, and reads it back. Uses the upload's store, group and term, and fills its row. Blocks. */
int cnk_tier_page_put(cnk_tier *tier, cnk_tier_upload *upload, const cnk_segment_name *name,
                      const cnk_segment *segments, uint32_t count, chronik_error *err);

#endif
