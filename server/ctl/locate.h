/* Finds the HTTP port of the broker that -b names. */
#ifndef CTL_LOCATE_H
#define CTL_LOCATE_H

#include <chronik/node.h>

#include "commands.h"

/* Directs the HTTP client to that broker. Nothing is sent until the client's first request; the program ends then if the port cannot be
 * found, or belongs to another cluster. Borrows its arguments. An https address turns TLS on. */
void ctl_locate(const ctl *c, chronik_config *config);
extern bool ctl_locate_checks_always; /* no port is used unchecked */
/* If it is set, a broker that answers without naming its HTTP port ends the program with this sentence. */
extern const char *ctl_locate_refusal;

#endif
