/* A scheduling topic holds records until their timestamps (lib/broker/schedule). Its option CNK_SCHEDULE_TARGET is set at
 * the creation, and never changes. That option is the only link between the topic and its target: a name's suffix says
 * nothing. Everything returned is borrowed from the image. Any thread. */
#ifndef CNK_META_SCHEDULE_TOPIC_H
#define CNK_META_SCHEDULE_TOPIC_H

#include "replication/meta/meta.h"

#define CNK_SCHEDULE_TARGET "schedule.target"
#define CNK_SCHEDULE_RECORDS_MAX "schedule.records.max"
#define CNK_SCHEDULE_OWNER "schedule.owner" /* hidden: "HOST PRINCIPAL". Without it, no rights are checked */
#define CNK_SCHEDULE_TOPIC "schedule.topic" /* not stored: a link sees one for each scheduling topic of a target */
#define CNK_SCHEDULE_HEADER_PREFIX "chronik.schedule."
#define CNK_SCHEDULE_HEADER_NUMBER CNK_SCHEDULE_HEADER_PREFIX "number"
#define CNK_SCHEDULE_HEADER_DUE CNK_SCHEDULE_HEADER_PREFIX "due"       /* of a copy: Unix time in ms, as text */
#define CNK_SCHEDULE_HEADER_ORIGIN CNK_SCHEDULE_HEADER_PREFIX "origin" /* of a copy: TOPIC:NUMBER */
#define CNK_SCHEDULE_HEADER_KEY CNK_SCHEDULE_HEADER_PREFIX "copy.key"  /* of a job: the key of its copy (Y23) */
#define CNK_SCHEDULE_THE_TARGET "The topic that " CNK_SCHEDULE_TARGET " names "
#define CNK_SCHEDULE_TIME_WHY                                                                                          \
    "A record's timestamp is before the year 2001, or over ten years ahead. Give its due time in milliseconds since "  \
    "1970"
#define CNK_SCHEDULE_EMPTY_KEY_WHY                                                                                     \
    "A scheduled record's key is its id, so it must not be empty. Give each record its own key, or none"
#define CNK_SCHEDULE_FULL_WHY                                                                                          \
    "Too many scheduled records wait. Cancel some, or raise the topic's " CNK_SCHEDULE_RECORDS_MAX

/* Returns the value that a scheduling topic has for this option whatever is set, or NULL if the option is free. */
const char *cnk_meta_schedule_fixed(const char *option);

/* Returns the name of a scheduling topic's target. Its p is NULL for any other topic. */
cnk_text cnk_meta_schedule_target_name(const cnk_meta_topic *topic);
/* Returns whether the topic is a scheduling topic with this target. */
bool cnk_meta_schedules_for(const cnk_meta_topic *topic, cnk_text target);
/* Returns a scheduling topic's target, or NULL if that is missing or the topic is no scheduling topic. */
const cnk_meta_topic *cnk_meta_schedule_target(const cnk_meta_image *image, const cnk_meta_topic *topic);
/* Returns whether a topic of this name may get scheduled records. `target` is NULL if there is none yet. */
bool cnk_meta_schedule_may_target(cnk_text name, const cnk_meta_topic *target);
/* Returns NULL if this target, which may be NULL, takes scheduled records now. Otherwise a constant sentence has the cause
 * and the remedy. It begins with CNK_SCHEDULE_THE_TARGET. */
const char *cnk_meta_schedule_target_obstacle(cnk_text name, const cnk_meta_topic *target);
/* Returns the same for the target of this scheduling topic. */
const char *cnk_meta_schedule_obstacle(const cnk_meta_image *image, const cnk_meta_topic *topic);
/* Returns the visible scheduling topics of a target one by one, sorted by name, and then NULL. The target need not
 * exist. *it is 0 at first. */
const cnk_meta_topic *cnk_meta_schedule_next(const cnk_meta_image *image, cnk_text target, size_t *it);
/* Returns a deleted scheduling topic of the target that can be restored, or NULL. `name` with p NULL fits any. */
const cnk_meta_topic *cnk_meta_schedule_restorable(const cnk_meta_image *image, cnk_text target, cnk_text name);

#endif
