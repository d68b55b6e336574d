/* The options of Kafka's broker that Chronik lacks. They tell a valid option of a container from a misspelt one. */
#ifndef CHRONIKD_KAFKA_NAMES_H
#define CHRONIKD_KAFKA_NAMES_H

#include <stdbool.h>

/* Returns whether the dotted name is one of them. */
bool kafka_names_has(const char *name);

#endif
