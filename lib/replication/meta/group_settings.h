/* The options of a consumer, share or streams group as they are in force: the group's own, else the broker's. */
#ifndef CNK_META_GROUP_SETTINGS_H
#define CNK_META_GROUP_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "platform/base/bytes.h"

/* Each of the three kinds has these. */
typedef struct cnk_member_settings {
    int32_t session_ms, heartbeat_ms, assignment_interval_ms;
    bool heartbeat_set, assignment_interval_set; /* by a user; else the coordinator adapts them to its load */
    bool offload;                                /* the assignor may run as a job */
    int32_t members_max;
} cnk_member_settings;

enum { CNK_MIGRATE_UP = 1, CNK_MIGRATE_DOWN = 2 };
enum { CNK_SHARE_RESET_LATEST = -1, CNK_SHARE_RESET_EARLIEST = -2 };

enum { CNK_LETTER_TOPIC_BYTES = 250 };

/* Texts are borrowed from the image, and never NULL. Lists have commas. */
typedef struct cnk_group_settings {
    cnk_member_settings consumer, share, streams;
    /* consumer groups */
    const char *consumer_assignors; /* the first is the default */
    int32_t migration;              /* CNK_MIGRATE_… bits */
    int32_t regex_refresh_ms;
    /* share groups */
    int64_t reset; /* CNK_SHARE_RESET_…, or an age in milliseconds */
    int32_t lock_ms, locks_max, deliveries_max, delay_ms, delay_max_ms, share_sessions_max;
    int32_t share_groups_per_user; /* INT32_MAX: no limit */
    bool read_committed, renew;
    bool ordered, skips_failed;                     /* share.order=key; share.order.on.failure=skip */
    char dead_letter_topic[CNK_LETTER_TOPIC_BYTES]; /* "": none */
    const char *dead_letter_prefix;
    bool dead_letter_copy, dead_letter_create;
    bool dead_letter_topic_set, dead_letter_copy_set; /* by a user */
    /* streams groups */
    int32_t initial_delay_ms, standby_replicas, warmup_replicas, task_offset_interval_ms;
    int64_t recovery_lag;
    const char *streams_assignor, *rack_tags;
} cnk_group_settings;

struct cnk_meta_image;
/* Returns the settings in force for a group. It is cheap enough for every request. Any thread. */
cnk_group_settings cnk_meta_group_settings(const struct cnk_meta_image *image, cnk_text group);

#endif
