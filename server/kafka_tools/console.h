/* The flags and properties that the console producer and consumer share. */
#ifndef FRONTS_CONSOLE_H
#define FRONTS_CONSOLE_H

#include "ctl/records.h"
#include "front.h"

/* Returns whichever of two names of a flag is given. For the older one it prints Kafka's warning, which begins with `word`. */
const char *console_flag(const char *newer, const char *older, const char *word);
/* The value behind the last NAME= among the flag's values. */
const char *console_setting(const char *flag, const char *name, const char *fallback);
bool console_is_true(const char *value); /* as Java reads it; NULL is false */

/* Reads the client properties. `role` is "producer" or "consumer", as in the flags' older names. */
const ctl *console_connect(const char *role, const char *warning_word);
/* Adds a client property that is stronger than all others. */
void console_override(const char *name, const char *value);
/* The value of a client property, or NULL. The caller carries it out, so librdkafka does not get it. */
const char *console_take(const char *name);
/* With the brokers, the login and TLS. `defaults` holds names and values in turn, up to a NULL; properties override them. */
rd_kafka_conf_t *console_conf(const ctl *c, const char *const *defaults);

#endif
