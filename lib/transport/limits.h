/* Limits on Kafka's connections. */
#ifndef CNK_TRANSPORT_LIMITS_H
#define CNK_TRANSPORT_LIMITS_H

#include "transport/transport.h"

typedef struct transport_tally transport_tally; /* the connections of one address, or of one user */

void cnk_transport_limits_read(void *transport); /* the options may have changed. Shard 0's thread, or before it runs */
/* Counts a new connection. Returns 0, or the time until which no further one is to be accepted. Shard 0's thread. */
uint64_t cnk_transport_limit_rate(cnk_transport *transport);
/* True: the socket's address is over connection_creation_rate, and the socket is taken, to be closed within a second. Shard 0's thread. */
bool cnk_transport_limit_quota(cnk_transport *transport, int fd, const char *address);
void cnk_transport_limits_close(void *transport); /* closes those now */
/* Count a connection until cnk_transport_tally_leave; *ret_tally is only set where there is a limit. EBUSY: it is reached. ENOMEM. */
/* Shard 0's thread. */
int cnk_transport_limit_address(cnk_transport *transport, const char *address, transport_tally **ret_tally);
/* Any thread. */
int cnk_transport_limit_user(cnk_transport *transport, cnk_text principal, transport_tally **ret_tally);
void cnk_transport_tally_leave(cnk_transport *transport, transport_tally *tally); /* NULL-safe; any thread */

#endif
