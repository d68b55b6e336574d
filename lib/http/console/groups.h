/* The list of groups. The response goes to ask->done, perhaps from inside the call. */
#ifndef CNK_CONSOLE_GROUPS_H
#define CNK_CONSOLE_GROUPS_H

#include "http/console/console.h"

void cnk_console_groups(page_ask *ask); /* all of them */

#endif
