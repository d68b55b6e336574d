/* The pieces of a state machine's snapshots. A piece that can be read is the same after it is written and read again. */
#include <string.h>

#include "node/machine/piece.h"
#include "platform/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_reader batches = cnk_reader_of(data, size);
    for (machine_piece piece, again; cnk_machine_piece_read(&batches, &piece) == 0;) {
        cnk_writer w;
        cnk_writer_growing(&w, 0);
        CNK_ASSERT(cnk_machine_piece_write(&piece, 0, &w) == 0);
        cnk_store_be64(w.data, (uint64_t)piece.offset);
        cnk_reader r = cnk_reader_of(w.data, w.len);
        CNK_ASSERT(cnk_machine_piece_read(&r, &again) == 0);
        CNK_ASSERT(memcmp(&again.newest, &piece.newest, sizeof piece.newest) == 0);
        CNK_ASSERT(again.len == piece.len && memcmp(again.data, piece.data, piece.len) == 0);
        cnk_writer_free(&w);
    }
    return 0;
}
