/* Erasing over HTTP. lib/broker/erase does the work.
 *
 *     POST /admin/erase   begins an erasure on all nodes: 202
 *     GET  /admin/erase   the progress of this node's last erasure on all nodes, and what remains
 *
 * A node that does not answer is among the remains, so the status is 200 without it, too. Owner: shard 0's thread. */
#include "http/rest/admin_erase.h"

#include "broker/erase/erase.h"
#include "node/api/events.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "storage/backup/read_only.h"

typedef struct erase_call {
    rest_call http;
    cnk_erase_order order;
    cnk_erase_round *round;
} erase_call;

static int put_answer(const erase_call *c, cnk_writer *body) {
    if (c->order == CNK_ERASE_BEGIN) {
        cnk_json_message(body, "status", "erasing");
        return 202;
    }
    cnk_erase_round_write(c->round, body);
    return 200;
}

static void call_free(erase_call *c) {
    cnk_erase_round_free(c->round);
    cnk_rest_call_free(&c->http);
}

static void answered(void *arg) {
    erase_call *c = arg;
    cnk_writer body;
    cnk_writer_growing(&body, 0);
    const int status = put_answer(c, &body);
    if (c->http.waiter) cnk_http_answer_with(c->http.waiter, status, "application/json", &body);
    cnk_writer_free(&body);
    call_free(c);
}

static int ask_all(cnk_http_request *r, cnk_erase_order order) {
    erase_call *c = cnk_rest_call_new(r, sizeof *c, NULL);
    if (!c) return cnk_http_refuse(r, 503, "out of memory");
    c->order = order;
    c->round = cnk_erase_round_begin(cnk_api_of(r)->eraser, order, answered, c);
    if (c->round && !cnk_erase_round_is_over(c->round)) return cnk_rest_call_begun(r, &c->http, 0);
    r->text = false;
    const int status = c->round ? put_answer(c, r->body) : cnk_http_refuse(r, 503, "out of memory");
    call_free(c);
    return status;
}

int cnk_rest_erase_get(cnk_http_request *r) { return ask_all(r, CNK_ERASE_REPORT); }

int cnk_rest_erase_post(cnk_http_request *r) {
    if (cnk_backup_is_read_only(cnk_api_of(r)->rt->store.ops)) return cnk_http_refuse(r, 409, CNK_READ_ONLY_REFUSAL);
    return ask_all(r, CNK_ERASE_BEGIN);
}
