/* The options of a dead-letter topic that the broker or a worker makes. */
#ifndef CNK_DELIVERY_LETTER_TOPIC_H
#define CNK_DELIVERY_LETTER_TOPIC_H

#include "admin/op_topics.h"

enum { CNK_LETTER_TOPIC_SETTINGS = 2 };
extern const cnk_topic_setting cnk_delivery_letter_topic_settings[CNK_LETTER_TOPIC_SETTINGS];

#endif
