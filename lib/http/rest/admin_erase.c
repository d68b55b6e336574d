/* Erasing over HTTP. lib/broker/erase does the work.
 *
 *     POST /admin/erase   begins an erasure on all nodes: 202
 *     GET  /admin/erase   the progress of this node's last erasure on all nodes, and what remains
 *
 * A node that does not answer is among the remains, so the status is 200 without it, too. Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include "broker/erase/erase.h"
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

/* The row's variant is the order. */
static int run(cnk_api_call *call, cnk_http_request *r) {
    erase_call *c = (erase_call *)call;
    const cnk_erase_order order = (cnk_erase_order)r->variant;
    if (order == CNK_ERASE_BEGIN && cnk_backup_is_read_only(call->rt->store.ops))
        return cnk_http_refuse(r, 409, CNK_READ_ONLY_REFUSAL);

    c->round = cnk_erase_round_begin(call->rest->eraser, order, answered, c);
    if (!c->round) return cnk_http_refuse(r, 503, "out of memory");

    if (cnk_erase_round_is_over(c->round)) answered(c);
    return CNK_HTTP_LATER;
}

static void release(cnk_api_call *call) { cnk_erase_round_free(((erase_call *)call)->round); }

const cnk_api_handler cnk_rest_erase = {.size = sizeof(erase_call), .run = run, .free = release};
