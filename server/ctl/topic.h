/* The commands `topic …`. */
#ifndef CTL_TOPIC_H
#define CTL_TOPIC_H

#include "commands.h"

int ctl_topic_create(const ctl *c);
int ctl_topic_list(const ctl *c);
int ctl_topic_describe(const ctl *c);
int ctl_topic_alter(const ctl *c);
int ctl_topic_delete(const ctl *c);

#endif
