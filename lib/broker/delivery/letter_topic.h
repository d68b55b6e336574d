/* Chooses the options of a dead-letter topic that the broker or a worker makes. */
#ifndef CNK_DELIVERY_LETTER_TOPIC_H
#define CNK_DELIVERY_LETTER_TOPIC_H

#include "broker/admin/op_topics.h"

enum { CNK_LETTER_TOPIC_SETTINGS = 4 };

typedef struct cnk_letter_topic {
    cnk_topic_setting settings[CNK_LETTER_TOPIC_SETTINGS];
    char bytes_max[sizeof "2147483647"];
} cnk_letter_topic;

/* Fills in the options of a topic for the letters of jobs whose max.message.bytes is `job_bytes_max`, and returns their
 * number. The settings point into the struct. */
size_t cnk_delivery_letter_topic(const cnk_shard *shard, uint32_t job_bytes_max, cnk_letter_topic *ret_topic);
/* Returns whether the broker raises the limit of the group's dead-letter topic to fit these jobs. It does so if the jobs'
 * topic keeps them for this group, or if the group has the default topic. */
bool cnk_delivery_letter_limit_follows(const cnk_meta_image *image, const cnk_meta_topic *jobs, cnk_text group);

#endif
