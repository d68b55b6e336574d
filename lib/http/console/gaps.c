/* See gaps.h. */
#include "http/console/gaps.h"

#include "node/client/description.h"

const cnk_context *cnk_console_step(page_ask *ask) {
    const chronik_loop *loop = ask->rt->shards[0].loop;
    ask->caller.context.deadline_ns = loop->ops->now_ns(loop->self) + CNK_API_PATIENCE_MS * UINT64_C(1000000);
    return &ask->caller.context;
}

bool cnk_console_gap(page_ask *ask, const char *topic, int32_t partition, int error, int32_t node) {
    char why[CNK_FORWARD_WHY_BYTES];
    if (!cnk_client_is_missing(error)) return false;
    cnk_api_missing_add(&ask->missing, topic, partition, node,
                        cnk_broker_cluster(ask->rt->broker) ? cnk_broker_forward_why(error, node, why)
                                                            : chronik_strerror(error));
    return true;
}

void cnk_console_finish(page_ask *ask) {
    ask->status = cnk_api_missing_close(&ask->missing, "gaps", 200, &ask->body);
    ask->done(ask);
}
