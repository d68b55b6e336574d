/* Enforces the limits on Kafka's connections: in all, for each address and user, and on their rate. */
#ifndef CNK_TRANSPORT_LIMITS_H
#define CNK_TRANSPORT_LIMITS_H

#include "node/transport/transport.h"

typedef struct transport_tally transport_tally; /* the connections of one address, or of one user */

/* Reads the limits from the options, which may have changed. Shard 0's thread, or before it runs. */
void cnk_transport_limits_read(void *transport);
/* Counts a new connection. Returns 0, or the time until which no further one is to be accepted. Shard 0's thread. */
uint64_t cnk_transport_limit_rate(cnk_transport *transport);
/* Returns true if the socket's address is over connection_creation_rate. The socket is then taken, to be closed within
 * a second. Shard 0's thread. */
bool cnk_transport_limit_quota(cnk_transport *transport, int fd, const char *address);
/* Closes at once the sockets that cnk_transport_limit_quota has taken. */
void cnk_transport_limits_close(void *transport);
/* The next two count a connection until cnk_transport_tally_leave; *ret_tally is only set where there is a limit.
 * EBUSY: it is reached. ENOMEM. */
/* Counts a connection against the limit of its address. Shard 0's thread. */
int cnk_transport_limit_address(cnk_transport *transport, const char *address, transport_tally **ret_tally);
/* Counts a connection against the limit or the share of its user. `*ret_option` names the one that applies. Any thread. */
int cnk_transport_limit_user(cnk_transport *transport, cnk_text principal, const char **ret_option,
                             transport_tally **ret_tally);
/* Takes a connection off its tally, and frees the tally with the last one. NULL-safe; any thread. */
void cnk_transport_tally_leave(cnk_transport *transport, transport_tally *tally);

#endif
