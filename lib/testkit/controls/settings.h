/* Restores the settings that an admin API can change, apart from topics, to those of the first reset between tests.
 * The thread of the only shard.
 *
 * The settings are ACLs, quotas, users, features, and the options of brokers, groups and metrics subscriptions. Each is one row
 * of a JSON array, so the first ones can be a part of a node's stored state. */
#ifndef CNK_CONTROLS_SETTINGS_H
#define CNK_CONTROLS_SETTINGS_H

#include "broker/core/broker.h"
#include "testkit/controls/control.h"

typedef struct testkit_restore { /* zeroed at first */
    char why[512];               /* names the last difference */
    /* settings.c's */
    cnk_arena arena;
    union {
        cnk_alter_acls acls;
        cnk_alter_quotas quotas;
        cnk_alter_configs configs;
        cnk_alter_users users;
    } op;
} testkit_restore;

/* Writes the first settings as `settings`, if the node has them. */
void cnk_testkit_settings_write(const cnk_testkit *kit, cnk_writer *to);
/* Takes an object's `settings` as the first ones, unless the node has some. Returns 0 or ENOMEM. */
int cnk_testkit_settings_take(cnk_testkit *kit, const cnk_json_value *object);
/* Writes the current settings as `settings`. */
void cnk_testkit_settings_write_current(const cnk_testkit *kit, cnk_writer *to);

/* Undoes one difference from the first settings, and returns CNK_PENDING; `next` follows. Otherwise it returns CNK_DONE if there
 * is none, EUNSUPPORTED if it cannot be undone, or ENOMEM. */
int cnk_testkit_settings_restore(testkit_control *control, testkit_restore *restore, cnk_service_step *next);
/* Frees the memory of the last step. */
void cnk_testkit_restore_free(testkit_restore *restore);

#endif
