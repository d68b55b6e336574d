/* What the routes below /admin/links and the metrics need besides a survey. For shard 0's thread. */
#ifndef CNK_LINK_COMMANDS_H
#define CNK_LINK_COMMANDS_H

#include "links/link/status.h"

/* Returns the value that the node's own options give an option of a link, or "". */
const char *cnk_links_own_option(const cnk_links *links, const char *link, const char *option);
/* Returns why no link can run on this node, or NULL. */
const char *cnk_links_obstacle(const cnk_links *links);
/* Writes the members "links" and "silent_nodes" for a survey of STATUS. Returns the number of links. */
size_t cnk_link_survey_put(const cnk_link_survey *survey, const cnk_meta_image *image, cnk_writer *json);
/* Writes the metrics of this node's links. `links` may be NULL. */
void cnk_links_metrics_put(const cnk_links *links, cnk_writer *to);
struct cnk_problems;
/* Raises a problem for each link that has stopped or waits on this node. `links` may be NULL. */
void cnk_links_survey(const cnk_links *links, struct cnk_problems *problems);

#endif
