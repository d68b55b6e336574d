/* Stands in for links, after `configure --without-links`. The broker still guards the topics that a full build has linked. */
#include <chronik/link.h>

#include "links/link/commands.h"
#include "links/link/links.h"
#include "links/routes/links.h"
#include "assembly/stubs/refuse.h"
#include "node/client/call.h"
#include "platform/base/error.h"

/* ---- chronik/link.h ------------------------------------------------------------------------------------------------- */

int chronik_link_flush(chronik_node *node, const char *link, int timeout_ms, chronik_queue *queue, void *opaque) {
    (void)link, (void)timeout_ms;
    client_call *call;
    const int rc = cnk_call_new(node, CHRONIK_EVENT_DONE, NULL, -1, queue, opaque, &call);
    return rc ? rc : cnk_call_refuse(call, CHRONIK_EUNSUPPORTED, cnk_part_refusal(CNK_PART_LINKS));
}

int chronik_link_flush_sync(chronik_node *node, const char *link, int timeout_ms, chronik_error *err) {
    (void)node, (void)link, (void)timeout_ms;
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s", cnk_part_refusal(CNK_PART_LINKS));
}

/* ---- the node ------------------------------------------------------------------------------------------------------- */

int cnk_links_open(const cnk_links_options *options, chronik_error *err, cnk_links **ret_links) {
    *ret_links = NULL;
    if (options->option_count == 0) return 0;
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s: %s. Leave the option out, or use a full build",
                     options->options[0].name, cnk_part_refusal(CNK_PART_LINKS));
}

void cnk_links_start(cnk_links *links) { (void)links; }
void cnk_links_stop(cnk_links *links, cnk_shard *shard) { (void)links, (void)shard; }
void cnk_links_free(cnk_links *links) { (void)links; }
void cnk_links_survey(const cnk_links *links, struct cnk_problems *problems) { (void)links, (void)problems; }
void cnk_links_metrics_put(const cnk_links *links, cnk_writer *to) { (void)links, (void)to; }

/* ---- the routes ----------------------------------------------------------------------------------------------------- */

const cnk_api_table cnk_links_routes =
    CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/admin/links", LINKS)}, {CNK_ABSENT_ROUTE("/admin/links/*", LINKS)});
