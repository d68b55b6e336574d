/* A view's checkpoint. The input gets its CRC here. A checkpoint that can be read can also be written and read again. */
#include "platform/base/assert.h"
#include "platform/base/base64.h"
#include "platform/base/crc32c.h"
#include "sql/view/checkpoint.h"
#include "sql/view/round.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int read_anew(view_state *s, const uint8_t *text, size_t len) {
    cnk_view_state_free(s);
    return cnk_view_checkpoint_read(s, (cnk_text){(const char *)text, len});
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_writer bytes, text;
    view_state s;
    cnk_view_state_init(&s, &(view_rules){.kind = VIEW_SESSIONS, .size_ms = 1000, .step_ms = VIEW_STEP_MIN_MS});
    (void)read_anew(&s, data, size);
    cnk_writer_growing(&bytes, 0);
    cnk_writer_growing(&text, 0);
    cnk_write_bytes(&bytes, data, size);
    cnk_write_le32(&bytes, size > 0 ? cnk_crc32c(0, data, size) : 0);
    cnk_base64_write(&text, CNK_BASE64_URL, bytes.data, bytes.len);
    if (read_anew(&s, text.data, text.len) == 0) {
        const view_state before = s;
        text.len = 0;
        cnk_view_checkpoint_write(&s, &text);
        CNK_ASSERT(read_anew(&s, text.data, text.len) == 0);
        CNK_ASSERT(s.input_count == before.input_count && s.closed_ms == before.closed_ms &&
                   s.output_end == before.output_end && s.number == before.number &&
                   s.counts.unseen_len == before.counts.unseen_len);
    }
    cnk_view_state_free(&s);
    cnk_writer_free(&bytes);
    cnk_writer_free(&text);
    return 0;
}
