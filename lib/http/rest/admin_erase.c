/* Erasing over HTTP. lib/broker/erase does the work.
 *
 *     POST /admin/erase   begins an erasure on all nodes: 202
 *     GET  /admin/erase   the progress of this node's last erasure on all nodes, and what remains
 *
 * A node that does not answer is among the remains, so the status is 200 without it, too. Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include "broker/erase/erase.h"
#include "platform/base/base64.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "storage/backup/read_only.h"

typedef struct erase_call {
    cnk_api_call call;
    cnk_erase_round *round;
} erase_call;

static void answered(void *arg) {
    erase_call *c = arg;
    const bool begins = c->call.request->variant == CNK_ERASE_BEGIN;

    if (begins)
        cnk_json_message(&c->call.body, "status", "erasing");
    else
        cnk_erase_round_write(c->round, &c->call.body);
    cnk_api_answer(&c->call, begins ? 202 : 200);
}

/* Returns NULL, or what is wrong. */
static const char *read_keys(cnk_api_call *call, const char *member, bool is_base64, cnk_erase_keys *keys) {
    const cnk_json_value *list = call->asked ? cnk_json_member(call->asked, member) : NULL;

    for (const cnk_json_value *key = list ? list->first : NULL; key; key = key->next) {
        size_t len = key->text.len;
        void *bytes = is_base64 ? cnk_arena_alloc(&call->arena, len + 1) : NULL;
        if (is_base64 && !bytes) return "out of memory";
        if (is_base64 && !cnk_base64_decode(CNK_BASE64_STANDARD, key->text, bytes, &len))
            return "keys_base64 has a text that is not base64";

        if (!cnk_erase_keys_add(keys, is_base64 ? bytes : key->text.p, len)) return "name at most 500 keys at a time";
    }
    return NULL;
}

/* The row's variant is the order. */
static int run(cnk_api_call *call, cnk_http_request *r) {
    erase_call *c = (erase_call *)call;
    const cnk_erase_order order = (cnk_erase_order)r->variant;
    if (order == CNK_ERASE_BEGIN && cnk_backup_is_read_only(call->rt->store.ops))
        return cnk_http_refuse(r, 409, CNK_READ_ONLY_REFUSAL);

    cnk_erase_keys keys = {0};
    const char *why = read_keys(call, "keys", false, &keys);
    if (!why) why = read_keys(call, "keys_base64", true, &keys);
    if (why) return cnk_http_refuse(r, 400, why);

    c->round = cnk_erase_round_begin(call->rest->eraser, order, &keys, answered, c);
    if (!c->round) return cnk_http_refuse(r, 503, "out of memory");

    if (cnk_erase_round_is_over(c->round)) answered(c);
    return CNK_HTTP_LATER;
}

static void release(cnk_api_call *call) { cnk_erase_round_free(((erase_call *)call)->round); }

const cnk_api_handler cnk_rest_erase = {.size = sizeof(erase_call), .run = run, .free = release};
