/* Lists the options in force of topics, groups and the node, with the source of each value. It changes nothing. For the
 * shard's thread. */
#ifndef CNK_SHARD_CONFIGS_H
#define CNK_SHARD_CONFIGS_H

#include "broker/shard/context.h"
#include "broker/shard/options.h"

/* Returns the number that has been set for a broker's option while it runs, for this node or else for all; else
 * `otherwise`. */
int64_t cnk_shard_option(const cnk_shard *shard, const char *name, int64_t otherwise);

/* Returns the option as the broker was started with it, or NULL if it has no such option. Any thread. */
const cnk_broker_config_row *cnk_broker_config_find(const cnk_broker *broker, const char *name);

/* Returns the metadata's options, which give the values that the broker was started with. Any thread. */
const cnk_meta_options *cnk_broker_meta_options(const cnk_broker *broker);

/* Sets the function that is called on shard 0's thread after options of this broker have changed. Set it before the
 * loops run. */
void cnk_broker_on_options(cnk_broker *broker, void (*changed)(void *arg), void *arg);

/* ---- configurations --------------------------------------------------------------------------------------------- */

enum { /* Kafka's ConfigSource */
       CNK_SOURCE_TOPIC = 1,
       CNK_SOURCE_BROKER = 2,      /* set for this broker while it runs */
       CNK_SOURCE_ALL_BROKERS = 3, /* set for all brokers while they run */
       CNK_SOURCE_STATIC_BROKER = 4,
       CNK_SOURCE_DEFAULT = 5,
       CNK_SOURCE_GROUP = 8
};

typedef struct cnk_config_synonym {
    const char *name, *value;
    uint8_t source;
} cnk_config_synonym;

#define CNK_CONFIG_SYNONYMS_MAX 13 /* a topic's own; of brokers, three names (ms, minutes, hours) from four sources */

typedef struct cnk_config_row {
    const char *name, *value; /* value NULL: null, or sensitive */
    cnk_config_type type;
    uint8_t source;
    bool read_only, sensitive;
    const char *doc;
    const char *inherited;                                /* of a topic's own option: the value without it */
    cnk_config_synonym synonyms[CNK_CONFIG_SYNONYMS_MAX]; /* the one in force first */
    size_t synonym_count;
} cnk_config_row;

/* Calls back for each option of a topic, by name, with a row that is valid during the call; a non-zero return ends the
 * walk and is returned. EUNKNOWNTOPIC; EINVALIDTOPIC. */
int cnk_broker_topic_configs(cnk_shard *shard, const cnk_context *context, cnk_text topic,
                             int (*each)(void *arg, const cnk_config_row *row), void *arg);
/* Returns whether the option tells of a view's source that the caller may not describe. Lists leave it out. */
bool cnk_shard_hides_option(const cnk_context *context, const cnk_meta_topic *topic, const char *option);
/* Calls back in the same way for each option of a group, which need not exist. */
int cnk_broker_group_configs(cnk_shard *shard, const cnk_context *context, cnk_text group,
                             int (*each)(void *arg, const cnk_config_row *row), void *arg);
/* Calls back in the same way for each option of this node and its listeners. Sensitive values are NULL. */
int cnk_broker_node_configs(cnk_shard *shard, int (*each)(void *arg, const cnk_config_row *row), void *arg);
/* Gives a topic that is in no image the settings that it would have. */
void cnk_broker_topic_resolve(const cnk_shard *shard, cnk_meta_topic *topic);

#endif
