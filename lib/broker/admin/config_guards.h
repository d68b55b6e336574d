/* Checks of a change of options that need more than the new values. Shard 0's thread. */
#ifndef CNK_ADMIN_CONFIG_GUARDS_H
#define CNK_ADMIN_CONFIG_GUARDS_H

#include "broker/admin/admin.h"

/* The options of a topic, of one broker, or of all brokers, as the request would leave them. */
typedef struct cnk_config_change {
    const cnk_admin *admin;
    cnk_admin_item *item;
    int32_t node; /* of a broker's item */
    const cnk_meta_config *configs;
    size_t count;
} cnk_config_change;

/* Applies Kafka's rules to a broker's item. It refuses a harmful value, and logs any other that Kafka refuses. */
int cnk_admin_check_config_guards(const cnk_config_change *change);
/* Refuses a topic option that does not exist, with Kafka's text and the nearest name. */
int cnk_admin_refuse_unknown_option(cnk_admin_item *item, const char *name);

#endif
