/* A byte with the length of the headers, these, and a value, which is the key too. */
#include "unit/decode_fixture.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static cnk_decode_session session;
    if (size == 0 || data[0] >= size) return 0;
    if (!session.decode) session_open(&session, EVERY_TYPE);
    cnk_record r = {.headers = data + 1, .headers_len = data[0]};
    r.key = r.value = r.headers + r.headers_len;
    r.key_len = r.value_len = (int32_t)(data + size - r.value);
    for (int with_option = 0; with_option < 2; with_option++) {
        cnk_decoder d = {0};
        cnk_decoder_begin(&d, &session, "t", with_option ? "t-key" : NULL, CNK_DECODE_ALL);
        (void)check_selection(&d, &r);
        (void)check_symbols(&d, &r);
        cnk_decoder_free(&d);
    }
    return 0;
}
