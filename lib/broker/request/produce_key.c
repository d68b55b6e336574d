/* Idempotency keys as a log remembers them. Stored keys depend on this function, so it never changes. Any thread. */
#include "platform/auth/auth.h"
#include "broker/request/op_produce.h"
#include "platform/base/bytes.h"

int cnk_produce_key(cnk_text user, cnk_text key, uint64_t *ret_key) {
    uint8_t hash[CNK_HMAC_BYTES];
    const int rc = cnk_hmac(user.p ? user : cnk_text_of(""), key.p ? key : cnk_text_of(""), hash);
    if (rc == 0) *ret_key = cnk_load_le64(hash) ? cnk_load_le64(hash) : 1;
    return rc;
}
