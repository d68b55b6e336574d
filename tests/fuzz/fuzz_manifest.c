/* A partition's list of segments, with pages and keys. The input is a series of u8 kind · u16 length · bytes: commands, commits,
 * truncations, snapshots, pages and keys. An accepted page fits its row; an accepted key has offsets. */
#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "replication/replica/manifest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A row and its object, with the checksum put right. */
static void try_page(cnk_reader in) {
    cnk_segment row, again, *segments = NULL;
    cnk_writer w;
    if (cnk_page_row_read(&in, &row) != 0) return;
    row.page.crc = cnk_crc32c(0, in.p, cnk_reader_left(&in));
    if (cnk_page_parse(&row, in.p, cnk_reader_left(&in), &segments) != 0) return;
    cnk_writer_growing(&w, 0);
    cnk_page_write(segments, row.page.count, &w, &again);
    CNK_ASSERT(w.len == row.bytes && again.section.last_index == row.section.last_index);
    cnk_writer_free(&w);
    cnk_free(segments);
}

static void try_key(const uint8_t *bytes, size_t len) {
    static const cnk_segment_name name = {.place = "t/"};
    char *key = strndup((const char *)bytes, len);
    cnk_segment row;
    if (key && cnk_segment_key_parse(&name, key, &row))
        CNK_ASSERT(row.section.first_offset >= 0 && row.section.first_offset < row.section.end_offset);
    free(key);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_reader in = cnk_reader_of(data, size);
    cnk_manifest *m = NULL;
    cnk_segment last;
    for (uint64_t entry = 0, applied = 0;;) {
        const uint8_t kind = cnk_read_u8(&in);
        const uint16_t len = cnk_read_le16(&in);
        const uint8_t *bytes = cnk_read_bytes(&in, len);
        if (in.error) break;
        if (kind == 0) (void)cnk_replica_manifest_received(&m, NULL, 1, ++entry, bytes, len);
        while (kind == 1 && applied < entry)
            CNK_ASSERT(cnk_replica_manifest_apply(&m, NULL, 1, ++applied, NULL, 0) == 0);
        if (kind == 2 && applied < entry) cnk_replica_manifest_taken_back(m, --entry);
        if (kind == 3) (void)cnk_replica_manifest_last(bytes, len, &last);
        if (kind == 3 && cnk_replica_manifest_restore(&m, NULL, 1, bytes, len) != 0) break;
        if (kind == 4) try_page(cnk_reader_of(bytes, len));
        if (kind == 5) try_key(bytes, len);
    }
    cnk_replica_manifest_free(m);
    return 0;
}
