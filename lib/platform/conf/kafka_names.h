/* The options of Kafka's broker that Chronik lacks. They tell a valid option of a container from a misspelt one. */
#ifndef CNK_CONF_KAFKA_NAMES_H
#define CNK_CONF_KAFKA_NAMES_H

#include <stdbool.h>

/* Begins the warning of a test's broker that was given some. */
#define CNK_CONF_LEFT_OUT "Kafka's options without a counterpart are left out: "

/* Returns whether a dotted name, which is no option of Chronik, is one of them. That includes those of a listener. */
bool cnk_conf_is_kafka_name(const char *name);

#endif
