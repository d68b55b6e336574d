/* The handlers of the console's pages. */
#ifndef CNK_CONSOLE_PAGES_H
#define CNK_CONSOLE_PAGES_H

#include "http/console/console.h"
#include "platform/http/server.h"

/* group.c: one group, and the survey that it shares with groups.c. The response goes to ask->done, perhaps from inside the call. */
/* The head of ask->state in both files. */
typedef struct page_survey {
    cnk_service_task task;
    page_ask *ask;
    cnk_group_call op;
    cnk_lag_survey lag; /* its rows are page_offset */
} page_survey;

void cnk_console_group(page_ask *ask);
/* Creates ask->state with `size` bytes, and opens its task, which the caller closes before the response. Without memory,
 * it responds with 503 and returns NULL. */
void *cnk_console_survey_open(page_ask *ask, size_t size);
/* Returns the state that has this task. */
static inline void *cnk_console_survey_of(cnk_service_task *task) { return CNK_CONTAINER(task, page_survey, task); }
/* Asks the coordinator to describe the group. `next` calls cnk_broker_group_end for `op`. */
void cnk_console_describe(page_survey *survey, cnk_text group, cnk_service_step *next);
/* Lists the measured rows whose leaders did not answer as gaps. */
void cnk_console_note_gaps(page_survey *survey);
/* Writes the lag with its parts, uncommitted and uncommitted_messages; as null unless they are `known`. */
void cnk_console_lag_put(cnk_writer *to, bool known, const page_lag *sum);

/* groups.c: the list of groups. The response goes to ask->done, perhaps from inside the call. */
void cnk_console_groups(page_ask *ask); /* all of them */

/* topics.c: the list of topics. The response goes to ask->done, perhaps from inside the call. */
void cnk_console_topics(page_ask *ask);
/* Why the topic's view is paused, as far as the user may know. NULL: it is no paused view. */
const char *cnk_console_pause_of(const cnk_context *user, const cnk_meta_topic *topic);

/* node.c: the node's status. */
int cnk_console_node(cnk_http_request *r); /* the status */

/* identity.c: tells a topic from another one of its name, without asking its leaders. */
/* Responds to GET /_page/identity/{topic} with {"id":"…","partitions":6,"schedules":false,"only_compacted":false}, and
 * returns the status. A scheduling topic also has "target". Shard 0's thread. */
int cnk_console_identity(cnk_http_request *request);
/* Responds likewise to GET /_page/schedules/{topic}, for a name that need not exist. "scheduling_topics" has the topics
 * that schedule for the name, and "deleted_ids" the deleted scheduling topics of that name. */
int cnk_console_schedules(cnk_http_request *request);

#endif
