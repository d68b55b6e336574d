/* A scheduling topic holds records until their timestamps (lib/broker/schedule). Its option CNK_SCHEDULE_TARGET is set at
 * the creation, and never changes. Any thread. */
#ifndef CNK_META_SCHEDULE_TOPIC_H
#define CNK_META_SCHEDULE_TOPIC_H

#include "replication/meta/meta.h"

#define CNK_SCHEDULE_TARGET "schedule.target"
#define CNK_SCHEDULE_RECORDS_MAX "schedule.records.max"
#define CNK_SCHEDULE_OWNER "schedule.owner" /* hidden: "HOST PRINCIPAL". Without it, no rights are checked */
#define CNK_SCHEDULE_TIME_WHY                                                                                          \
    "A record's timestamp is before the year 2001, or over ten years ahead. Give its due time in milliseconds since "  \
    "1970"
#define CNK_SCHEDULE_FULL_WHY                                                                                          \
    "Too many scheduled records wait. Cancel some, or raise the topic's " CNK_SCHEDULE_RECORDS_MAX

/* Returns the value that a scheduling topic has for this option whatever is set, or NULL if the option is free. */
const char *cnk_meta_schedule_fixed(const char *option);

#endif
