/* Gives options their meaning, by the fields and extensions of the messages google.protobuf.*Options.
 *
 * An option without a declaration stays in the text as it is, and is missing from the descriptor. */
#ifndef CNK_SCHEMA_PROTO_OPTIONS_H
#define CNK_SCHEMA_PROTO_OPTIONS_H

#include "schemas/schema/proto_scope.h"

/* Checks, merges and sorts the options of a node, or decodes those that came in a descriptor. */
void cnk_proto_options_link(cnk_proto_scope *s, const cnk_schema *standard, cnk_proto_node *node);
/* Returns a standard option, or an empty one. */
const cnk_proto_option *cnk_proto_options_find(const cnk_proto_options *options, const char *name);
void cnk_proto_options_write(const cnk_proto_options *options, cnk_writer *to);

#endif
