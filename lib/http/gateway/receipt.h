/* A job's receipt names the job and its lock, so that any node can acknowledge it. No state; any thread.
 *
 *     bytes  field                                    The text is the base64url of these 42 bytes.
 *     1      version: 1
 *     16     the topic's id
 *     4      partition, big-endian
 *     8      offset
 *     8      the take's random number
 *     5      a hash of the bytes before, of the group, and of the user
 *
 * The hash is no secret. It only turns a damaged or misdirected receipt into a clear error. The leader protects the lock:
 * its holder is a hash of the group, the user and the random number (J3). */
#ifndef CNK_GATEWAY_RECEIPT_H
#define CNK_GATEWAY_RECEIPT_H

#include "platform/base/bytes.h"
#include "platform/base/uuid.h"

enum { CNK_GATEWAY_RECEIPT_LEN = 56 };

typedef struct cnk_gateway_receipt {
    cnk_uuid topic_id;
    int32_t partition;
    int64_t offset;
    uint64_t take;
} cnk_gateway_receipt;

/* The group and the user that a receipt is made for. */
typedef struct cnk_gateway_owner {
    cnk_text group, principal;
} cnk_gateway_owner;

/* Writes the text, without a NUL. */
void cnk_gateway_receipt_format(const cnk_gateway_receipt *receipt, const cnk_gateway_owner *owner,
                                char ret_text[CNK_GATEWAY_RECEIPT_LEN]);
/* Returns 0; EINVAL if the text is no receipt; or EGROUPAUTH if it has another owner, or was changed. */
int cnk_gateway_receipt_parse(cnk_text text, const cnk_gateway_owner *owner, cnk_gateway_receipt *ret_receipt);
/* Cuts the next word from a list of receipts, which is a JSON array of strings or is separated by white space. Returns
 * false at the list's end. */
bool cnk_gateway_receipts_next(cnk_text *list, cnk_text *ret_word);
/* Returns the name under which the take with this random number holds its locks. */
uint64_t cnk_gateway_holder(const cnk_gateway_owner *owner, uint64_t take);

#endif
