/* Changes the options of topics, groups, subscriptions and brokers, and the levels of features. broker/core/broker.h has the
 * rules of all operations. */
#ifndef CNK_ADMIN_OP_CONFIGS_H
#define CNK_ADMIN_OP_CONFIGS_H

#include "broker/admin/op_topics.h"

/* ---- changing configurations ------------------------------------------------------------------------------------ */

enum { /* Kafka's AlterConfigOp (KIP-339); the last two for lists only */
       CNK_CHANGE_SET = 0,
       CNK_CHANGE_DELETE = 1,
       CNK_CHANGE_APPEND = 2,
       CNK_CHANGE_SUBTRACT = 3
};

/* Sets an option only if it is absent. Such changes stand last. */
enum { CNK_CHANGE_DEFAULT = 4, CNK_CHANGE_DEFAULTS_MAX = 15 };

typedef struct cnk_alter_topic {
    /* asked */
    bool broker; /* options of this node, by its id, or of all brokers, by an empty name; else of a topic */
    bool group;  /* options of the group with this id */
    /* Options of the subscription to clients' metrics with this name. */
    bool subscription;
    cnk_text name;
    const cnk_topic_setting *settings; /* each name once */
    const uint8_t *changes;            /* of them; NULL: they are all that the topic has from now on */
    size_t setting_count;
    cnk_uuid view_id; /* the topic must have this id. Zero fits any, unless the context has `view` */
    /* answered */
    int error;
    char error_text[248]; /* "": none */
} cnk_alter_topic;

typedef struct cnk_alter_configs cnk_alter_configs;
struct cnk_alter_configs {
    const cnk_context *context;
    int32_t timeout_ms;
    bool validate_only;
    cnk_alter_topic *topics; /* each topic and broker once, or EINVALIDREQUEST */
    size_t topic_count;
    void (*done)(cnk_alter_configs *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Changes options. The changes of a topic, or of a broker, happen together or not at all. Done when every shard goes by
 * them. */
int cnk_broker_alter_configs(cnk_shard *shard, cnk_alter_configs *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_alter_configs_cancel(cnk_alter_configs *op);

/* ---- levels of Kafka's features ----------------------------------------------------------------------------------- */

typedef enum cnk_level_change { CNK_LEVEL_UP = 1, CNK_LEVEL_DOWN = 2, CNK_LEVEL_DOWN_ANYWAY = 3 } cnk_level_change;

typedef struct cnk_level {
    cnk_feature feature;
    int level, newest;
    cnk_level_change change; /* that the caller means it to be */
} cnk_level;

typedef struct cnk_set_levels cnk_set_levels;
struct cnk_set_levels {
    int32_t timeout_ms;
    bool validate_only;
    const cnk_level *levels;
    size_t count;
    int error;      /* answered */
    size_t refused; /* EINVALIDREQUEST: which level */
    void (*done)(cnk_set_levels *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Sets all of the levels, or none. It is done when every shard uses them. */
int cnk_broker_set_levels(cnk_shard *shard, cnk_set_levels *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_set_levels_cancel(cnk_set_levels *op);
/* Checks the caller's right to the subject that a topic's setting names, as the operations do. The setting's name has a
 * NUL behind it. Returns 0, or an error with a sentence. */
int cnk_admin_check_topic_setting(cnk_shard *shard, const cnk_context *context, cnk_text topic,
                                  const cnk_topic_setting *setting, chronik_error *err);

#endif
