/* See tool.h. */
#include "node/transport/tool.h"

#include <chronik/kafka.h>

#include "node/runtime/state.h"
#include "node/transport/transport.h"
#include "platform/http/server.h"
#include "platform/io/posix.h"

const char cnk_transport_tool_listener[] = "tool";

void cnk_transport_tool_serve_http(cnk_runtime *rt, int fd) {
    if (rt->io->net_ops == &cnk_posix_net_ops) cnk_descriptors_note(rt->io->net, fd);
    cnk_http_accept(rt->transport->http, fd, NULL, &(chronik_address){.host = "local"}, cnk_transport_tool_listener);
}

void cnk_transport_tool_serve_kafka(cnk_runtime *rt, int fd, const char *address) {
    const char *const settings[] = {"principal", CNK_TOOL_PRINCIPAL, "advertised.addr", address, NULL};
    chronik_error why = CHRONIK_ERROR_INIT;

    if (chronik_node_serve(cnk_runtime_node(rt), fd, settings, &why))
        cnk_runtime_log(rt, CHRONIK_LOG_WARN, "a tool's connection is closed: %s", why.text);
}
