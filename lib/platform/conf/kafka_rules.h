/* The checks of a broker's options that Kafka makes beyond each option's range. A broken rule gives a warning, but a harmful
 * change at run time is refused. tests/diff/test_verdicts.py compares both with Kafka. Pure. */
#ifndef CNK_CONF_KAFKA_RULES_H
#define CNK_CONF_KAFKA_RULES_H

#include "platform/conf/conf.h"

typedef struct cnk_conf_values {
    /* Returns the value that is set for an option, in its plain form, or NULL. It must stay valid during the check. */
    const char *(*value_of)(const void *arg, const char *name);
    /* Returns whether the request changes the option. */
    bool (*is_changed)(const void *arg, const char *name);
    /* Takes a sentence about a harmless value that Kafka refuses. */
    void (*warn)(const void *arg, const char *text);
    const void *arg;
    bool stores; /* there is an object store, so an unset retention has no limit */
} cnk_conf_values;

/* Checks the rules about the changed options. Returns 0, or EINVALIDREQUEST for a value that loses data or locks clients out. */
int cnk_conf_rules_check(const cnk_conf_values *values, chronik_error *err);

/* Gives `warn` a sentence for each rule that a configuration breaks, and for each option that another overrides. */
void cnk_conf_rules_warn(const cnk_conf *conf, bool stores, void (*warn)(void *arg, const char *text), void *arg);

#endif
