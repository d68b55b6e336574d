/* Asks the leaders for the offsets of the partitions that a view follows. Shard 0's thread. */
#ifndef CNK_VIEW_SOURCES_H
#define CNK_VIEW_SOURCES_H

#include "broker/service/bounds.h"
#include "sql/view/definition.h"

/* Adds the inputs that the state lacks, and replaces the parts of `bounds` by one for each input. The caller frees them.
 * Errors as of cnk_view_definition_check. */
int cnk_view_sources_list(const view_definition *definition, const cnk_meta_image *image, view_state *state,
                          cnk_service_bounds *bounds, chronik_error *err);
/* After cnk_service_bounds_find: the error of the first partition whose leader has not answered, or 0. */
int cnk_view_sources_error(const view_definition *definition, const view_state *state, const cnk_service_bounds *bounds,
                           chronik_error *err);

#endif
