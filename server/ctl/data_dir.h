/* Decides whether -d names the broker (common/directory.h), or only the place of its admin key. */
#ifndef CTL_DATA_DIR_H
#define CTL_DATA_DIR_H

#include <chronik/node.h>

#include "commands.h"

/* For a command that has loaded chronikd's options. It adds -d to them. Only the first call opens the directory. */
void ctl_data_dir_apply(const ctl *c, chronik_config *config);
/* For any other command, before its first request. */
void ctl_data_dir_init(const ctl *c);

#endif
