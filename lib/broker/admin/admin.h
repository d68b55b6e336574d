/* Shared by all administrative operations: a copy of the request, and its topics. admin.c shows the steps. */
#ifndef CNK_ADMIN_ADMIN_H
#define CNK_ADMIN_ADMIN_H

#include "broker/admin/op_configs.h"
#include "broker/admin/op_deleted.h"
#include "broker/admin/op_topics.h"
#include "broker/shard/publish.h"
#include "broker/shard/rights.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"

#define CNK_ADMIN_MAX 1000 /* administrative operations under way, for each shard */

typedef struct cnk_admin cnk_admin;

typedef struct cnk_admin_item { /* a topic of the request, and what became of it */
    cnk_admin *admin;
    /* copied */
    cnk_text name;
    cnk_uuid id;
    int32_t partitions;
    int16_t replication;
    cnk_topic_assignment *assignments;
    size_t assignment_count;
    cnk_topic_setting *settings;
    size_t setting_count;
    const uint8_t *changes; /* of settings: CNK_CHANGE_*; NULL: they are the whole */
    bool assigned;
    bool broker;       /* configurations of a broker, or of all of them */
    bool group;        /* configurations of a group */
    bool subscription; /* configurations of a subscription to clients' metrics */
    cnk_level level;
    int64_t deleted_ms; /* of a purge: the deletion that is meant; 0: any */
    /* answered */
    int error;
    char text[248];
    const char *constant_text;
    char name_found[CNK_TOPIC_NAME_MAX + 1];
    int32_t partitions_made;
    int16_t replication_made;
    int64_t until_ms; /* of a deletion: these two */
    cnk_final final;
    cnk_uuid other_id;           /* of a restore: the topic that has the name */
    const cnk_meta_topic *topic; /* while something of it is proposed */
    cnk_topic_wait wait;
} cnk_admin_item;

typedef enum cnk_admin_kind {
    CNK_ADMIN_CREATE,
    CNK_ADMIN_DELETE,
    CNK_ADMIN_GROW,
    CNK_ADMIN_ALTER,
    CNK_ADMIN_LEVELS,
    CNK_ADMIN_REASSIGN,
    CNK_ADMIN_USERS,
    CNK_ADMIN_ACLS,
    CNK_ADMIN_QUOTAS,
    CNK_ADMIN_TOKENS,
    CNK_ADMIN_LOGOUT,
    CNK_ADMIN_RESTORE,
    CNK_ADMIN_PURGE
} cnk_admin_kind; /* nodes tell each other these numbers */

typedef struct cnk_admin_asker { /* mutation_quota.c */
    cnk_text user, client;       /* user.p NULL: no quota applies */
    uint64_t tenant;
    bool lenient;
    uint64_t throttle_ns; /* answered */
    bool counted;         /* shard 0's: `made` is known */
    int64_t made;         /* the tenant's partitions, with those of the items so far */
} cnk_admin_asker;

typedef struct cnk_admin_undo { /* of deletions, restores and purges */
    cnk_text principal;
    cnk_text reason; /* of a purge */
    bool purge;      /* a deletion is final */
    bool replace;
    bool of_anybody; /* the caller may restore topics that others have deleted */
} cnk_admin_undo;

struct cnk_admin {
    cnk_list node; /* in its shard's open operations */
    cnk_admin_kind kind;
    bool from_afar;        /* another node's */
    cnk_cluster_call call; /* to the node that carries it out */
    chronik_post post;
    cnk_shard *home;
    void *op;                                   /* the caller's */
    void (*at_first)(cnk_admin *admin);         /* on shard 0 */
    void (*answer)(cnk_admin *admin, int code); /* at home: fills the caller's operation, and calls its `done` */
    bool validate_only, automatic, coordinator, index, over;
    bool machine;    /* as in the caller's context */
    bool view;       /* likewise */
    bool link;       /* likewise */
    bool no_time;    /* timed out as soon as it is begun, whatever becomes of it (as with Kafka) */
    bool refused;    /* the caller's shard has refused all items */
    bool has_author; /* audit.c */
    cnk_audit author;
    cnk_admin_asker asker;
    cnk_admin_undo undo;
    /* "HOST PRINCIPAL" for the dead-letter topics and the scheduling targets that it sets. "": they have no owner. p NULL: they keep theirs. */
    cnk_text letter_owner;
    cnk_deadline deadline;
    cnk_arena arena;
    cnk_admin_item *items;
    size_t item_count, open;
    cnk_wait wait;
    uint64_t version;
};

/* On the caller's shard: room for `count` items, whose deadline is set; the caller fills them and starts it. */
int cnk_admin_new(cnk_shard *shard, size_t count, int32_t timeout_ms, void *op, cnk_admin **ret_admin);
int cnk_admin_text(cnk_admin *admin, cnk_text from, cnk_text *ret); /* a copy that lives as long */
int cnk_admin_assignments(cnk_admin *admin, cnk_admin_item *item, const cnk_topic_assignment *from, size_t count);
int cnk_admin_settings(cnk_admin *admin, cnk_admin_item *item, const cnk_topic_setting *from, size_t count);
/* Puts copies of these options before the item's own, which hold since they come last. Returns 0, or refuses the item. */
int cnk_admin_inherit(cnk_admin *admin, cnk_admin_item *item, const cnk_topic_setting *from, size_t count);
/* Copies the caller's names for the audit log. Returns 0 or ENOMEM. */
int cnk_admin_audit_begin(cnk_admin *admin, const cnk_context *context);
/* Writes the items' results to the audit log. */
void cnk_admin_audit(const cnk_admin *admin);
/* Returns why topics are purged. */
const char *cnk_admin_purge_reason(const cnk_admin *admin);
/* CNK_PENDING; or, where filling it failed, that error, and it is freed. */
int cnk_admin_start(cnk_admin *admin, int rc, cnk_admin **ret_started);

/* On shard 0. Refusals come home when what they may rest on is committed. */
void cnk_admin_home(cnk_admin *admin);
void cnk_admin_home_committed(cnk_admin *admin);
/* The change is proposed at admin->version, or was refused with rc: home when every shard knows it. */
void cnk_admin_home_everywhere(cnk_admin *admin, int rc);
int cnk_admin_refuse(cnk_admin_item *item, int code, const char *format, ...) CHRONIK_PRINTF(3, 4);

/* Kafka's rules for the replicas of one partition: 0, or it is refused. */
int cnk_admin_check_nodes(const cnk_admin *admin, cnk_admin_item *item, const cnk_topic_assignment *assignment);
int cnk_admin_check_replication(const cnk_admin *admin, cnk_admin_item *item, int replicas); /* are there the nodes? */
/* Logs that a topic's option has no effect, if something replaces it. Returns whether it did. */
bool cnk_admin_tell_replacement(const cnk_admin *admin, const cnk_admin_item *item, const char *option);

/* Adds the item's changes of item->topic's options to the command, or refuses the item. */
int cnk_admin_add_topic_configs(cnk_admin *admin, cnk_admin_item *item, cnk_meta_command *command);
/* Adds the time of the record that follows, and the limits that the item confirms (meta/rules.h). */
void cnk_admin_date_change(const cnk_admin *admin, const cnk_admin_item *item, cnk_meta_command *command);

/* Another node has carried it out: home when this one has its version. */
void cnk_admin_home_version(cnk_admin *admin);

/* topics.c, deletion.c, restore.c, alter.c, update_features.c, reassign.c, users.c, acls.c: what is done on shard 0 */
void cnk_admin_create_topics(cnk_admin *admin);
void cnk_admin_delete_topics(cnk_admin *admin);
void cnk_admin_restore_topic(cnk_admin *admin);
void cnk_admin_purge_topics(cnk_admin *admin);
void cnk_admin_create_partitions(cnk_admin *admin);
void cnk_admin_alter_configs(cnk_admin *admin);
void cnk_admin_set_levels(cnk_admin *admin);
void cnk_admin_reassign(cnk_admin *admin);
void cnk_admin_reassign_propose(cnk_admin *admin); /* The step after the check of room. It skips refused items. */
void cnk_admin_alter_users(cnk_admin *admin);
void cnk_admin_alter_token(cnk_admin *admin);
void cnk_admin_log_out(cnk_admin *admin);
void cnk_admin_alter_acls(cnk_admin *admin);
void cnk_admin_alter_quotas(cnk_admin *admin);

/* The caller's operation is over before the answer has come home. */
void cnk_admin_end(cnk_admin *admin, int code);

/* Makes shard->admin, which cnk_free frees. Returns 0 or ENOMEM. */
int cnk_admin_open(cnk_shard *shard);
void cnk_admin_stop(cnk_shard *shard);
void cnk_admin_close(cnk_shard *shard);

#endif
