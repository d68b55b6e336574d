/* Restores and purges deleted topics (meta/deleted.h). broker/core/broker.h has the rules of all operations.
 *
 * Both work on any shard of any node. They check the context's rights and write the audit log themselves. */
#ifndef CNK_ADMIN_OP_DELETED_H
#define CNK_ADMIN_OP_DELETED_H

#include "broker/admin/op_topics.h"
#include "replication/meta/deleted.h"

/* Says whether a deletion of the topic would be final. */
cnk_final cnk_broker_deletion_final(const cnk_meta_topic *topic);

typedef struct cnk_restore_topic cnk_restore_topic;
struct cnk_restore_topic {
    /* asked */
    const cnk_context *context;
    int32_t timeout_ms;
    cnk_text name;
    cnk_uuid topic_id;                 /* zero: the newest deletion of that name; answered too */
    bool replace;                      /* a topic that has the name now is deleted, restorably, in the same commit */
    const cnk_topic_setting *settings; /* set in the same commit, beside the topic's others; a null value removes one */
    size_t setting_count;
    bool validate_only;
    /* answered */
    int error; /* EUNKNOWNTOPIC or EUNKNOWNTOPICID: no such deleted topic; ETOPICEXISTS: the name is taken; ETOPICAUTH;
                  EINVALIDCONFIG; EPOLICY; ETIMEDOUT: it may still be restored */
    char error_text[248]; /* "": none */
    int32_t partitions;
    cnk_uuid other_id; /* the topic that was replaced, or that has the name with ETOPICEXISTS; zero: none */
    void (*done)(cnk_restore_topic *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Restores a deleted topic, and is done when every shard of this node sees the topic. It needs ALTER on the cluster, or
 * to be the deleter and have CREATE. `replace` also needs DELETE on the topic, and settings need ALTER_CONFIGS. */
int cnk_broker_restore_topic(cnk_shard *shard, cnk_restore_topic *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_restore_topic_cancel(cnk_restore_topic *op);

typedef struct cnk_purge_topic {
    /* asked */
    cnk_uuid topic_id;
    int64_t deleted_ms; /* not 0: only this deletion is meant, and not one after a restore */
    /* answered */
    int error; /* EUNKNOWNTOPICID: no such deleted topic; ETOPICAUTH; ETIMEDOUT: it may still be purged */
} cnk_purge_topic;

typedef struct cnk_purge_topics cnk_purge_topics;
struct cnk_purge_topics {
    const cnk_context *context; /* NULL: the broker itself */
    int32_t timeout_ms;
    const char *reason; /* for the log and the audit log, as in "topic t is purged: REASON"; copied; NULL: asked for */
    cnk_purge_topic *topics;
    size_t topic_count; /* at most CNK_CREATE_TOPICS_MAX */
    void (*done)(cnk_purge_topics *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Removes deleted topics for good, in one commit. It never touches a visible topic. It needs DELETE on each topic. */
int cnk_broker_purge_topics(cnk_shard *shard, cnk_purge_topics *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_purge_topics_cancel(cnk_purge_topics *op);

#endif
