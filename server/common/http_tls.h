/* TLS for ask.c, by the options of chronikd. */
#ifndef CHRONIKD_ASK_TLS_H
#define CHRONIKD_ASK_TLS_H

#include "ask.h"

/* Whether the question goes over TLS: where the node's port has it and the socket leads to another machine, or where the options name nothing but
 * whom to trust. */
bool ask_tls_wanted(const chronik_config *config, int fd);
/* As ask_carrier, on a connected socket, which stays the caller's. */
char *ask_tls_exchange(const chronik_config *config, int fd, const char *host, const char *request,
                       char why[ASK_WHY_BYTES]);

#endif
