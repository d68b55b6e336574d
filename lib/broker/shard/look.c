/* See look.h. The node sorts its rows by name. */
#include "broker/shard/look.h"

#include <stdlib.h>
#include <string.h>

#include "broker/shard/shard.h"

static int by_name(const void *name, const void *row) {
    return strcmp(name, ((const cnk_broker_config_row *)row)->name);
}

bool cnk_broker_only_looks(const cnk_broker *broker) {
    const cnk_broker_options *o = &broker->options;
    return o->config_count > 0 && bsearch(CNK_LOOK_ROW, o->configs, o->config_count, sizeof *o->configs, by_name);
}
