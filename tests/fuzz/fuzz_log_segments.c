/* The rows of an archived log's list. The accepted ones ascend, are found by their offsets, and can be written and read again. */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/log/segments.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_log_segments list = {0}, again = {0};
    cnk_reader in = cnk_reader_of(data, size);
    cnk_writer out;
    (void)cnk_log_segments_read(&list, &in, cnk_read_le32(&in));
    for (size_t i = 0; i < list.count; i++) CNK_ASSERT(cnk_log_segments_before(&list, list.rows[i].from) == i);
    cnk_writer_growing(&out, 0);
    cnk_log_segments_write(&list, &out);
    in = cnk_reader_of(out.data, out.len);
    const int rc = cnk_log_segments_read(&again, &in, cnk_read_le32(&in));
    CNK_ASSERT(rc == 0 && again.count == list.count && cnk_reader_left(&in) == 0);
    cnk_writer_free(&out);
    cnk_free(list.rows);
    cnk_free(again.rows);
    return 0;
}
