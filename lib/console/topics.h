/* The list of topics. The response goes to ask->done, perhaps from inside the call. */
#ifndef CNK_CONSOLE_TOPICS_H
#define CNK_CONSOLE_TOPICS_H

#include "console/console.h"

void cnk_console_topics(page_ask *ask);

#endif
