/* The commands `link …`, over the node's HTTP port. */
#ifndef CTL_LINK_H
#define CTL_LINK_H

#include <chronik/node.h>

#include "commands.h"

/* Runs one of them, and returns its exit code. */
int ctl_link_run(const ctl *c, const chronik_config *node);
/* Warns if a link would copy this topic again after its deletion; with NULL, any topic. 
 * Without `node` it looks for the HTTP port, and is silent if there is none. */
void ctl_link_warn_of_return(const ctl *c, const chronik_config *node, const char *topic);
/* Warns if a link can undo this change of a mirror's options. The words are NAME or NAME=VALUE. It looks for the HTTP
 * port, and is silent if there is none. */
void ctl_link_warn_of_undo(const ctl *c, const char *topic, char *const *words, int count);

#endif
