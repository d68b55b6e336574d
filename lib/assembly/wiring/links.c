/* Opens a node's links. The opening thread; the log takes lines from any shard. */
#include "assembly/wiring/links.h"

#include <unistd.h>

#include "links/link/links.h"
#include "node/runtime/state.h"
#include "assembly/wiring/look.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/link_options.h"
#include "platform/conf/listener_options.h"
#include "platform/io/file_system.h"

static void log_line(void *rt, bool warning, const char *text) {
    cnk_runtime_log(rt, warning ? CHRONIK_LOG_WARN : CHRONIK_LOG_INFO, "%s", text);
}

static bool is_open_to_all(const chronik_node *node) {
    if (node->rt.authorizer.enforced && !node->rt.authorizer.open) return false;
    for (size_t i = 0; i < node->transport.listener_count; i++) {
        const transport_listener *l = &node->transport.listeners[i];
        if ((l->kind == LISTENER_KAFKA || l->title[0]) &&
            !cnk_conf_listener_authenticates(node->rt.conf, l->title, l->protocol))
            return true;
    }
    return cnk_conf_bool(node->rt.conf, CNK_CONF_HTTP_OPEN);
}

int cnk_node_links_open(chronik_node *node, chronik_error *err) {
    cnk_runtime *rt = &node->rt;
    char host[CNK_CONF_HOST_BYTES] = "";
    size_t count = 0;
    while (!cnk_node_only_looks(node) && cnk_conf_link_option_at(rt->conf, count)) count++;
    cnk_meta_config *pairs = cnk_calloc(count + 1, sizeof *pairs);
    if (!pairs) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    for (size_t i = 0; i < count; i++) {
        const cnk_conf_link_option *option = cnk_conf_link_option_at(rt->conf, i);
        pairs[i] = (cnk_meta_config){option->name, option->value};
    }
    if (count > 0 && gethostname(host, sizeof host - 1) != 0) host[0] = '\0';
    const bool knows_directory = count > 0 && node->own_io && rt->peer_count == 0;
    const cnk_links_options options = {.io = rt->io,
                                       .broker = rt->broker,
                                       .options = pairs,
                                       .option_count = count,
                                       .host_name = host,
                                       .open_to_all = is_open_to_all(node),
                                       .has_registry_url = cnk_conf_text(rt->conf, CNK_CONF_REGISTRY_URL)[0] != '\0',
                                       .calls_open = &rt->calls_open,
                                       .buffer_bytes = rt->budget.shares[CNK_BUDGET_LINKS].bytes,
                                       .directory = knows_directory ? cnk_file_birth_ns(rt->wal_dir) : 0,
                                       .log = log_line,
                                       .arg = rt};
    const int rc = cnk_links_open(&options, err, &rt->links);
    cnk_free(pairs);
    return rc;
}
