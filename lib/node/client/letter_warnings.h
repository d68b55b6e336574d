/* Tells in a share group's description what its dead-letter topic would do to a letter, before one is due. */
#ifndef CNK_CLIENT_LETTER_WARNINGS_H
#define CNK_CLIENT_LETTER_WARNINGS_H

#include "broker/service/queue_survey.h"

/* Adds sentences to the trouble of the rows of a survey that is done. Returns 0 or ENOMEM. The shard's thread. */
int cnk_client_letter_warnings_add(cnk_queue_survey *survey);

#endif
