/* The command `topic trim`. */
#ifndef CTL_TRIM_H
#define CTL_TRIM_H

#include "commands.h"

int ctl_topic_trim(const ctl *c);

#endif
