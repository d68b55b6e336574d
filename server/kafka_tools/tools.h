/* The fronts, each of which has a file of its own. */
#ifndef FRONTS_TOOLS_H
#define FRONTS_TOOLS_H

#include "front.h"

extern const front_tool front_acls, front_consumer_groups, front_console_producer, front_console_consumer;

extern const front_tool front_topics;
extern const front_tool front_configs;
extern const front_tool front_api_versions;

#endif
