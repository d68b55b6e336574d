/* The input as a header Cookie, and as the bytes of a cookie's value. A cookie that is accepted has a proper user, and reads the same after it is
 * written again. Its MAC depends on its expiry. */
#include <stdlib.h>

#include "node/dispatch/session_cookie.h"
#include "platform/base/base64.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(cnk_text value) {
    static const cnk_uuid cluster = {{1}};
    const cnk_text secret = cnk_text_of("secret");
    char text[CNK_API_COOKIE_VALUE_BYTES];
    uint8_t macs[2][CNK_HMAC_BYTES];
    api_session first, again;
    if (!cnk_api_cookie_read(value, &first)) return;
    if (first.kind == API_SESSION_NONE || (first.kind == API_SESSION_KEY) != !first.user[0]) abort();
    cnk_api_cookie_write(&first, text);
    if (strpbrk(text, "; \r\n") || !cnk_api_cookie_read(cnk_text_of(text), &again)) abort();
    if (again.kind != first.kind || !cnk_uuid_equal(&again.id, &first.id) || again.expiry_ms != first.expiry_ms ||
        again.signing_key != first.signing_key || strcmp(again.user, first.user) != 0 ||
        memcmp(again.mac, first.mac, sizeof first.mac) != 0)
        abort();
    again.expiry_ms ^= 1;
    if (cnk_api_cookie_mac(&first, secret, &cluster, secret, macs[0]) ||
        cnk_api_cookie_mac(&again, secret, &cluster, secret, macs[1]) || memcmp(macs[0], macs[1], CNK_HMAC_BYTES) == 0)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_text header = {(const char *)data, size}, value;
    cnk_writer encoded;
    if (size == 0) return 0;
    while (cnk_api_cookie_next(&header, "c", &value)) {
        if (value.p + value.len > (const char *)data + size || memchr(value.p, ';', value.len)) abort();
        check(value);
    }
    cnk_writer_growing(&encoded, 0);
    cnk_base64_write(&encoded, CNK_BASE64_URL, data, size);
    check((cnk_text){(const char *)encoded.data, encoded.len});
    cnk_writer_free(&encoded);
    return 0;
}
