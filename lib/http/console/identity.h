/* Tells a topic from another one of its name, without asking its leaders. */
#ifndef CNK_CONSOLE_IDENTITY_H
#define CNK_CONSOLE_IDENTITY_H

#include "platform/http/server.h"

/* Responds to GET /_page/identity/{topic} with {"id":"…","partitions":6,"schedules":false,"only_compacted":false}, and
 * returns the status. A scheduling topic also has "target". Shard 0's thread. */
int cnk_console_identity(cnk_http_request *request);
/* Responds likewise to GET /_page/schedules/{topic}, for a name that need not exist. "scheduling_topics" has the topics
 * that schedule for the name, and "deleted_ids" the deleted scheduling topics of that name. */
int cnk_console_schedules(cnk_http_request *request);

#endif
