/* Subscriptions to clients' metrics (KIP-714): their options, and those in an image. Any thread. */
#ifndef CNK_META_SUBSCRIPTIONS_H
#define CNK_META_SUBSCRIPTIONS_H

#include "platform/base/regex.h"
#include "replication/meta/meta.h"

enum {
    CNK_SUBSCRIPTIONS_MAX = 100,
    CNK_SUBSCRIPTION_NAME_MAX = 255,
    CNK_SUBSCRIPTION_VALUE_MAX = 16384,
    CNK_SUBSCRIPTION_INTERVAL_MS = 300000 /* the default */
};

enum { CNK_SUBSCRIPTION_INTERVAL, CNK_SUBSCRIPTION_MATCH, CNK_SUBSCRIPTION_METRICS, CNK_SUBSCRIPTION_OPTIONS };
extern const cnk_topic_option cnk_subscription_options[CNK_SUBSCRIPTION_OPTIONS];
/* Returns the option of this name, or NULL. */
const cnk_topic_option *cnk_subscription_option_find(const char *name);
/* Checks an option's name and value. `value` has a NUL behind it. EINVALIDCONFIG or EINVALIDREQUEST with a sentence, as
 * Kafka chooses; ENOMEM. */
int cnk_subscription_option_check(const char *name, cnk_text value, chronik_error *err);
/* Takes the next word off a list with commas. False: there is none. */
bool cnk_subscription_list_next(const char **list, cnk_text *ret_word);

/* The properties of a client that `match` can name. */
enum {
    CNK_SELECTOR_INSTANCE,
    CNK_SELECTOR_CLIENT_ID,
    CNK_SELECTOR_SOFTWARE,
    CNK_SELECTOR_VERSION,
    CNK_SELECTOR_ADDRESS,
    CNK_SELECTOR_PORT,
    CNK_SELECTORS
};
extern const char *const cnk_selector_names[CNK_SELECTORS];

typedef struct cnk_meta_subscription { /* immutable */
    atomic_uint refs;
    cnk_text name;
    size_t config_count;
    cnk_meta_config configs[CNK_SUBSCRIPTION_OPTIONS];
    int32_t interval_ms;
    const char *metrics;
    cnk_regex *selectors[CNK_SELECTORS]; /* NULL: any */
} cnk_meta_subscription;

typedef struct cnk_meta_subscriptions { /* immutable */
    atomic_uint refs;
    size_t count;
    cnk_meta_subscription *at[]; /* in the same order on all nodes */
} cnk_meta_subscriptions;

/* Returns the number of subscriptions in the image. */
static inline size_t cnk_meta_subscription_count(const cnk_meta_image *image) {
    return image->subscriptions ? image->subscriptions->count : 0;
}
/* Returns the subscription of this name, borrowed from the image, or NULL. */
const cnk_meta_subscription *cnk_meta_subscription_find(const cnk_meta_image *image, cnk_text name);
/* Returns the value of an option, borrowed, or NULL if it is not set. */
const char *cnk_meta_subscription_value(const cnk_meta_subscription *subscription, int option);
/* Returns whether the client matches all selectors. A match that takes too many steps counts as none. */
bool cnk_meta_subscription_matches(const cnk_meta_subscription *subscription, const cnk_text client[CNK_SELECTORS]);

/* Adds a record that replaces all options of the subscription, which must be checked. Without any, it is deleted. */
void cnk_meta_command_subscription(cnk_meta_command *command, cnk_text name, const cnk_meta_config *configs,
                                   size_t count);

/* Makes a subscription whose options the caller fills in, or returns NULL without memory. This and the rest are for
 * this module. */
cnk_meta_subscription *cnk_meta_subscription_new(cnk_text name, size_t configs);
/* Gives a reference back; the last one frees the subscription. NULL-safe. */
void cnk_meta_subscription_unref(cnk_meta_subscription *subscription);
/* Gives a reference back; the last one frees the list, and releases its subscriptions. NULL-safe. */
void cnk_meta_subscriptions_unref(cnk_meta_subscriptions *subscriptions);
/* Replaces the one of its name, and adds a reference. ECORRUPT, ENOMEM. */
int cnk_meta_image_subscription_set(cnk_meta_image *image, cnk_meta_subscription *subscription);

#endif
