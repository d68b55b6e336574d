/* `chronikd compact`: the words behind it, of a configuration. The exit code. */
#ifndef SERVER_COMPACT_H
#define SERVER_COMPACT_H

#include <chronik/node.h>

int compact(const chronik_config *config, int count, char **words);

#endif
