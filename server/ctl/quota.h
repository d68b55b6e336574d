/* The commands `quota …` (KIP-546). */
#ifndef CTL_QUOTA_H
#define CTL_QUOTA_H

#include "commands.h"

enum { CTL_QUOTAS = 5 };
extern const char *const ctl_quota_names[CTL_QUOTAS];

int ctl_quota_list(const ctl *c);
int ctl_quota_set(const ctl *c);
int ctl_quota_unset(const ctl *c);

#endif
