/* `group retry`: produces a share group's dead letters to their source again. */
#ifndef CTL_RETRY_H
#define CTL_RETRY_H

#include "commands.h"

#define CTL_LETTER_OPTION "errors.deadletterqueue.topic.name"

int ctl_group_retry(const ctl *c);

#endif
