/* Resolves and checks the topic options that make the broker refuse records by their schema. Any thread. */
#ifndef CNK_META_VALIDATION_H
#define CNK_META_VALIDATION_H

#include "replication/meta/meta.h"

#define CNK_VALIDATION_STRATEGIES "io.confluent.kafka.serializers.subject."

/* The bits of cnk_topic_settings.validation. Without a strategy's bit, the subject is TOPIC-key or TOPIC-value. */
enum {
    CNK_VALIDATION_ID = 1,
    CNK_VALIDATION_PAYLOAD = 2,
    CNK_VALIDATION_RECORD_NAME = 4,
    CNK_VALIDATION_TOPIC_RECORD_NAME = 8
};

/* Sets `validation` and `validates` in the topic's settings from its options. */
void cnk_meta_validation_resolve(cnk_meta_topic *topic);

/* The next two return 0, or EINVALIDCONFIG with a sentence. */
/* Checks that the broker writes no records of its own to a validated topic. */
int cnk_meta_validation_check(const cnk_meta_config *configs, size_t count, chronik_error *err);
/* Refuses to drop an option of Confluent's that guards something. */
int cnk_meta_validation_check_dropped(const char *name, const char *value, chronik_error *err);

#endif
