/* See description.h. */
#include "node/client/description.h"

#include <string.h>

int cnk_client_description_send(client_call *call, const cnk_context *user, uint32_t patience_ms,
                                cnk_service_step *first) {
    const int rc = cnk_call_for_user(call, user);
    if (rc) {
        cnk_call_free(call);
        return rc;
    }
    call->patience_ms = patience_ms;
    return cnk_call_start(call, first);
}

void cnk_client_description_step(client_call *call) {
    const chronik_loop *loop = call->shard->loop;
    call->waits = cnk_broker_cluster(call->rt->broker) != NULL;
    if (call->patience_ms)
        call->context.deadline_ns = loop->ops->now_ns(loop->self) + call->patience_ms * UINT64_C(1000000);
}

void cnk_client_description_lacks(client_call *call, client_row *row, int error, int32_t node) {
    char why[CNK_FORWARD_WHY_BYTES];
    row->error = error;
    if (!cnk_client_is_missing(error)) return;
    call->missing++;
    if (!cnk_broker_cluster(call->rt->broker)) return;
    row->node = node;
    cnk_broker_forward_why(error, node, why);
    row->text = cnk_call_text(call, why, strlen(why)); /* without memory, the error's own text serves */
}
