/* A call's event on the socket. For the thread that has the event. */
#ifndef CNK_MULTIPROCESS_REPLY_H
#define CNK_MULTIPROCESS_REPLY_H

#include "node/client/consumer_state.h"
#include "node/client/proxy.h"

/* Appends a reply that has only an error or two numbers. Its event has the type of the call's row. */
void cnk_shared_reply_write_plain(cnk_writer *to, uint64_t id, int error, const char *text, int64_t a, int64_t b);
/* Appends the reply with a call's event, of which it takes nothing. */
void cnk_shared_reply_write(cnk_writer *to, uint64_t id, cnk_proxy_op op, const chronik_event *event,
                            const cnk_event_tie *tie);

/* Makes a reply's body the event of a new call, and copies it. Returns 0, EPROTO or ENOMEM; a failure changes only the
 * call's arena. */
int cnk_shared_reply_read(const cnk_reader *body, client_call *call, cnk_event_tie *ret_tie);
/* Frees what the reading of such an event's records has allocated. */
void cnk_shared_reply_free(client_call *call);

#endif
