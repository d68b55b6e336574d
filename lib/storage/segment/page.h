/* Pages: objects that hold old rows of a partition's list of segments. The list keeps one row for the page, which sums them up.
 * The segments of a page have all entries from its first index to its last. A page never holds a page.
 *
 * The object, little-endian: u32 "CPAG" · u32 version (1) · the segments (pack.h).
 * A row: u8 0 · a segment; or u8 1 · u32 term · 16B uid · u32 count · u32 CRC-32C of the object · u64 length of all its segments ·
 *   u64 first index · u64 last index · i64 first offset · i64 end offset · i64 greatest timestamp · u64 bytes of batches */
#ifndef CNK_SEGMENT_PAGE_H
#define CNK_SEGMENT_PAGE_H

#include "storage/segment/pack.h"

#define CNK_PAGE_SEGMENTS_MAX 1024u

/* Returns whether the row describes a page, and not a segment. */
static inline bool cnk_is_page(const cnk_segment *row) { return row->page.count > 0; }
/* Returns whether `next` continues `before`, so that they may be neighbours in a page. */
bool cnk_page_continues(const cnk_segment *before, const cnk_segment *next);

/* Appends the object, and fills the page's row but for its term and uid. */
void cnk_page_write(const cnk_segment *segments, uint32_t count, cnk_writer *out, cnk_segment *page);
/* Parses a page's object into its segments. Free them with cnk_free. ECORRUPT: the bytes are not those that the row
 * describes. ENOMEM. */
int cnk_page_parse(const cnk_segment *page, const uint8_t *bytes, size_t len, cnk_segment **ret_segments);

/* Appends a row of a list of segments, in the format above. */
void cnk_page_row_write(const cnk_segment *row, cnk_writer *out);
/* Reads such a row. Returns 0, ECORRUPT, or EUNSUPPORTED for an unknown kind. */
int cnk_page_row_read(cnk_reader *in, cnk_segment *ret_row);

#endif
