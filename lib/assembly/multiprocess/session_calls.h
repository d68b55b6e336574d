/* Runs a session's calls, and keeps its handles and the events of its polls (X5). Shard 0's thread. */
#ifndef CNK_MULTIPROCESS_SESSION_CALLS_H
#define CNK_MULTIPROCESS_SESSION_CALLS_H

#include "assembly/multiprocess/session.h"

/* Runs a frame of an open session. It may set `lacks_room` instead. EPROTO, ENOMEM: the session must end. */
int cnk_shared_session_run(shared_session *s, shared_frame *frame);
/* Takes the event of a call. Returns its session. */
shared_session *cnk_shared_session_answer(chronik_event *event);
/* Appends the replies of such events, up to SESSION_REPLY_BYTES. */
void cnk_shared_session_reply(shared_session *s);
/* Returns the number of the session's busy workers. With `confirms`, the client learns which ones are settled. */
size_t cnk_shared_session_settle(shared_session *s, bool confirms);
/* Returns whether the session has a producer or a statement, which the next server cannot continue (X6). */
bool cnk_shared_session_needs_this_server(const shared_session *s);
/* Leaves the session's running jobs and its members to the next server. */
void cnk_shared_session_hand_over(shared_session *s);
/* Returns true while the session has claims to send, or undecided ones. */
bool cnk_shared_session_is_reclaiming(const shared_session *s);
/* Frees the session's handles and events. */
void cnk_shared_session_release(shared_session *s, bool is_orderly);

#endif
