/* The options link.NAME.* that say what a link does. The node's options give them, and dynamic options of all brokers
 * override them. chronik-links(7) describes each. Pure. */
#ifndef CNK_CONF_LINK_SETTINGS_H
#define CNK_CONF_LINK_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

enum {
    CNK_LINKS_MAX = 16,
    CNK_LINK_NAME_MAX = 32, /* of a-z and 0-9, so that flags and variables can spell it */
    CNK_LINK_EDGE_MAX = 100,
    CNK_LINK_PATTERNS_BYTES_MAX = 16384,
    CNK_LINK_TOPIC_OPTIONS_MAX = 64
};

typedef enum cnk_link_start {
    CNK_LINK_START_EARLIEST,
    CNK_LINK_START_LATEST,
    CNK_LINK_START_AGO, /* start_ms before the topic is found */
    CNK_LINK_START_AT   /* start_ms after 1970 */
} cnk_link_start;

/* No text is NULL. Patterns are for cnk_link_matches. */
typedef struct cnk_link_settings {
    const char *follow, *forward; /* patterns; at most one of them is not empty */
    bool paused;
    uint64_t bytes_per_second; /* 0: no limit */

    cnk_link_start start;
    int64_t start_ms;
    struct cnk_link_topic_option {
        const char *name, *value; /* the name is without "topic." */
    } topic_options[CNK_LINK_TOPIC_OPTIONS_MAX];
    size_t topic_option_count;
    bool sync_groups, sync_acls, sync_retention;
    const char *discovered, *promoting; /* patterns that the link itself stores */
    const char *copied_acls;            /* its record of the ACLs that it has copied */

    const char *to, *edge;
    bool by_edge, at_least_once, skips_errors, drops; /* partitioner, delivery, errors, backlog.full */
    uint64_t backlog_bytes;                           /* UINT64_MAX: no limit */
} cnk_link_settings;

/* Returns the defaults. `edge` is empty. */
cnk_link_settings cnk_link_settings_default(void);
/* Sets an option, whose name is without "link.NAME.". It borrows both texts. Returns EINVAL with the remedy. */
int cnk_link_settings_set(cnk_link_settings *settings, const char *option, const char *value, chronik_error *err);
/* Writes the name of the topic that `topic` is forwarded to. Returns false if that has over 249 characters. */
bool cnk_link_settings_target(const cnk_link_settings *settings, const char *topic, char ret_name[250]);

/* Returns whether one of the patterns matches the topic, and none that begins with `!` does. Commas separate them, and
 * `*` stands for any characters. A leading `*` matches no leading `_`. Nothing matches a name that begins with `__`
 * or `_chronik`. */
bool cnk_link_matches(const char *patterns, const char *topic);
/* Returns whether a pattern with `!` matches the topic. */
bool cnk_link_excludes(const char *patterns, const char *topic);

/* Splits link.NAME.OPTION, and returns OPTION. Returns NULL if the name has another form. */
const char *cnk_link_option_split(const char *name, char ret_link[CNK_LINK_NAME_MAX + 1]);
/* Returns EINVAL, with a text, if the option is only for the other direction than the link's. */
int cnk_link_option_check_direction(const char *option, bool follows, bool forwards, chronik_error *err);
/* Returns whether an OPTION says where to connect, or how to log in. Only the node's own options may have it. */
bool cnk_link_option_connects(const char *option);
/* Checks a whole name and its value; a NULL value is not checked. Returns EINVAL with the remedy. */
int cnk_link_option_check(const char *name, const char *value, chronik_error *err);

#endif
