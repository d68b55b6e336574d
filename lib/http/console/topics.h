/* The list of topics. The response goes to ask->done, perhaps from inside the call. */
#ifndef CNK_CONSOLE_TOPICS_H
#define CNK_CONSOLE_TOPICS_H

#include "http/console/console.h"

void cnk_console_topics(page_ask *ask);
/* Why the topic's view is paused, as far as the user may know. NULL: it is no paused view. */
const char *cnk_console_pause_of(const cnk_context *user, const cnk_meta_topic *topic);

#endif
