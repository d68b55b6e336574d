/* The questions and offers by which nodes copy splits. One that is read is written back the same, and stays within its split. */
#include "platform/base/assert.h"
#include "search/indexer/copy_wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    copy_question q;
    uint8_t again[sizeof q];
    cnk_writer w;
    cnk_reader r = cnk_reader_of(data, size);
    if (!cnk_indexer_question_read(&r, &q)) return 0;
    cnk_writer_fixed(&w, again, sizeof again);
    cnk_indexer_question_write(&q, &w);
    CNK_ASSERT(!w.error && w.len == size - cnk_reader_left(&r) && memcmp(again, data, w.len) == 0);
    if (q.type == COPY_LIST) return 0;
    const size_t len = cnk_indexer_piece_bytes(&q);
    CNK_ASSERT(len > 0 && cnk_split_piece_has((cnk_split_piece){0, q.offer.bytes}, (cnk_split_piece){q.at, len}));
    return 0;
}
