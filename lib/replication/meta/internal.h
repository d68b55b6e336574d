/* The inside of meta, shared by its source files. */
#ifndef CNK_META_INTERNAL_H
#define CNK_META_INTERNAL_H

#include "replication/meta/group_config.h"
#include "replication/meta/meta.h"
#include "replication/meta/rules.h"

/* The format of records.c, both ways */
enum {
    RECORD_CLUSTER = 1,        /* uuid cluster id */
    RECORD_COUNTERS = 2,       /* u64 next stream · i64 next producer id · u32 epoch floor · u32 feature level */
    RECORD_TOPIC = 3,          /* see records.c */
    RECORD_ONLINE = 4,         /* uuid topic id */
    RECORD_DELETE = 5,         /* uuid topic id · u32 epoch floor */
    RECORD_PRODUCER_BLOCK = 6, /* i64 next producer id */
    RECORD_PARTITIONS = 7,     /* these two: see records.c */
    RECORD_CONFIGS = 8,
    RECORD_FEATURES = 9,   /* features.c */
    RECORD_NODE = 11,      /* nodes.c */
    RECORD_TARGET = 12,    /* targets.c */
    RECORD_REMAINS = 13,   /* remains.c */
    RECORD_SCRAM = 14,     /* users.c */
    RECORD_ACL = 15,       /* acls.c */
    RECORD_QUOTA = 16,     /* quotas.c */
    RECORD_DISMISSED = 19, /* dismissed.c */
    RECORD_GROUP_CONFIGS = 20,
    RECORD_TOKEN = 22, /* tokens.c */
    RECORD_HIDE = 24,  /* these two: see deleted.c */
    RECORD_RESTORE = 25,
    /* A reader that does not know these may skip them. */
    RECORD_BROKER_CONFIGS = 0x800a,
    RECORD_DEFAULTS = 0x801a,
    RECORD_STORE = 0x8020,
    RECORD_LOGOUTS = 0x8021, /* logouts.c */
    RECORD_LOGOUT_GONE = 0x8022,
    RECORD_RATE = 0x8011, /* quotas.c */
    RECORD_MAKER = 0x8012,
    RECORD_GROWTH = 0x8040,
    RECORD_BACKUP_KEEP = 0x801b,
    RECORD_RULES = 0x8030, /* these three: see rules.c */
    RECORD_CHANGE = 0x8031,
    RECORD_HOLDS = 0x8032,
    RECORD_SUBSCRIPTION = 0x8017
};

/* image.c */
int cnk_meta_image_empty(cnk_meta_image **ret_image);
int cnk_meta_image_copy(const cnk_meta_image *from, cnk_meta_image **ret_image);
int cnk_meta_image_reserve(cnk_meta_image *image, size_t extra_topics); /* makes room for them; ENOMEM */
/* Returns a topic of an unpublished image, to be changed in place. It is cloned first if another image has it. ENOMEM. */
int cnk_meta_image_edit(cnk_meta_image *image, const cnk_uuid *id, cnk_meta_topic **ret_topic);
int cnk_meta_image_add(cnk_meta_image *image, cnk_meta_topic *topic); /* takes the reference; EEXIST; room was made */
int cnk_meta_image_remove(cnk_meta_image *image, const cnk_uuid *id); /* ENOTFOUND */
/* Takes the reference, unless it fails. A topic that becomes deleted, or visible again, changes between by_name and
 * by_deletion. EEXIST: its name is taken. ENOTFOUND. */
int cnk_meta_image_replace(cnk_meta_image *image, cnk_meta_topic *topic);
int cnk_meta_topic_new(const char *name, size_t name_len, const cnk_uuid *id, int32_t partitions, size_t configs,
                       cnk_meta_topic **ret_topic); /* leaders unknown */
/* Shares the leaders. `added` more partitions, to be filled; with `configs` places for configurations, to be filled, or
 * SIZE_MAX: those of `from`. */
int cnk_meta_topic_clone(const cnk_meta_topic *from, int32_t added, size_t configs, cnk_meta_topic **ret_topic);
/* Returns NULL without memory. */
struct cnk_meta_deletion *cnk_meta_deletion_new(int64_t deleted_ms, int64_t until_ms, cnk_text user);
void cnk_meta_topic_unref(cnk_meta_topic *topic);
/* An image that was made from a snapshot, and is not shared yet, goes on with the old one's soft state. */
void cnk_meta_image_keep_leaders(cnk_meta_image *image, const cnk_meta_image *old);

/* broker_config.c */
int cnk_meta_broker_new(int32_t node, size_t configs, cnk_meta_broker **ret_broker); /* to be filled */
void cnk_meta_broker_unref(cnk_meta_broker *broker);                                 /* NULL-safe */
/* In place of what the node had; takes the reference. ENOMEM. */
int cnk_meta_image_broker_set(cnk_meta_image *image, cnk_meta_broker *broker);

/* nodes.c */
void cnk_meta_nodes_unref(cnk_meta_nodes *nodes); /* NULL-safe */
void cnk_meta_node_write(const cnk_meta_node *node, cnk_writer *out);
int cnk_meta_node_read(cnk_reader *body, cnk_meta_node *ret_node, bool *ret_gone);
int cnk_meta_node_apply(cnk_meta_image *image, cnk_reader *body);
void cnk_meta_founders_write(const cnk_voter *founders, uint8_t count, cnk_writer *out);
cnk_meta_founder_list *cnk_meta_founders_new(const cnk_voter *founders, uint8_t count); /* NULL: no memory */
int cnk_meta_founders_read(cnk_meta_topic *topic, cnk_reader *body); /* adds them to those that it has */

/* targets.c */
void cnk_meta_move_write(cnk_writer *w, const cnk_uuid *topic_id, const cnk_meta_list *replicas,
                         const cnk_meta_move *move);
/* New partitions, numbered from `first` on, are founded without dismissed directories. */
void cnk_meta_founding_write(cnk_writer *w, const cnk_meta_image *head, const cnk_meta_topic_spec *spec, int32_t first,
                             bool pinned);
void cnk_meta_moves_write(const cnk_meta_topic *topic, cnk_writer *w);
/* Returns whether all partitions of the topic are pinned. */
bool cnk_meta_topic_is_pinned(const cnk_meta_topic *topic);
/* Writes the body of a TARGET that pins all partitions of the topic, and changes nothing else. */
void cnk_meta_pins_write(const cnk_meta_topic *topic, cnk_writer *w);
int cnk_meta_moves_copy(const cnk_meta_topic *from, cnk_meta_topic *to); /* ENOMEM */
int cnk_meta_target_apply(cnk_meta_topic *topic, uint32_t count, cnk_reader *body);
/* remains.c */
void cnk_meta_remains_unref(cnk_meta_remains *remains); /* NULL-safe */
int cnk_meta_remains_add(cnk_meta_image *image, const cnk_uuid *id, int64_t deleted_ms, const char *name,
                         size_t len); /* ENOMEM */
int cnk_meta_remains_apply(cnk_meta_image *image, cnk_reader *body);
void cnk_meta_remain_write(const cnk_meta_remain *remain, bool gone, cnk_writer *out);

/* deleted.c */
void cnk_meta_hide_write(const cnk_uuid *id, uint32_t epoch_floor, int64_t deleted_ms, int64_t until_ms, cnk_text user,
                         cnk_writer *out);
void cnk_meta_restore_write(const cnk_uuid *id, uint32_t name_floor, int64_t restored_ms, cnk_writer *out);
int cnk_meta_hide_apply(cnk_meta_image *image, cnk_reader *body);
int cnk_meta_restore_apply(cnk_meta_image *image, cnk_reader *body);
/* The topic is about to leave by_name or the image. Later topics, and restored ones of its name, lead above the floor. ENOMEM. */
int cnk_meta_floors_raise(cnk_meta_image *image, const cnk_meta_topic *leaving, uint32_t epoch_floor);

/* rules.c */
void cnk_meta_rules_unref(cnk_meta_rules *rules); /* NULL-safe */
void cnk_meta_rules_write(const cnk_rules *rules, int64_t now_ms, bool holds_all, cnk_writer *out);
void cnk_meta_holds_write(const cnk_uuid *topic_id, const cnk_holds *holds, cnk_writer *out);
int cnk_meta_rules_apply(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body);
int cnk_meta_change_apply(cnk_meta_image *image, cnk_reader *body);
int cnk_meta_holds_apply(cnk_meta_image *image, cnk_reader *body);
/* Updates the holds of a resolved topic that is about to replace `old`, after a change of options. ENOMEM. */
int cnk_meta_holds_changed(const cnk_meta_image *old_image, const cnk_meta_topic *old, const cnk_meta_image *image,
                           cnk_meta_topic *topic, const cnk_meta_options *options);
/* Gives holds to a topic of the image that has just been restored. ENOMEM. */
int cnk_meta_holds_restored(cnk_meta_image *image, const cnk_meta_topic *topic, const cnk_meta_options *options);

/* dismissed.c */
cnk_meta_dismissed cnk_meta_dismissed_with(const cnk_meta_image *head, uint64_t id, const cnk_node_set *lost);
void cnk_meta_dismissed_write(const cnk_meta_dismissed *dismissed, cnk_writer *out);
int cnk_meta_dismissed_apply(cnk_meta_image *image, cnk_reader *body);

/* users.c */
void cnk_meta_users_unref(cnk_meta_users *users); /* NULL-safe */
int cnk_meta_user_apply(cnk_meta_image *image, cnk_reader *body);

/* acls.c */
/* Gives each new credential the `created` of its user in `before`, or else a new one. */
void cnk_meta_users_date(cnk_meta_image *image, const cnk_meta_image *before);
/* Dates the users of a snapshot, which does not tell their history. One counts as new unless it has kept a password. */
void cnk_meta_users_date_snapshot(cnk_meta_image *image, const cnk_meta_image *before);
int cnk_meta_acl_apply(cnk_meta_image *image, cnk_reader *body);

/* quotas.c */
void cnk_meta_quotas_unref(cnk_meta_quotas *quotas); /* NULL-safe */
int cnk_meta_quota_apply(cnk_meta_image *image, cnk_reader *body);

/* records.c */
/* EUNSUPPORTED: ret_newer, of CNK_META_NEWER_TEXT bytes, says what a later version has written. */
int cnk_meta_image_apply(cnk_meta_image *image, const cnk_meta_options *options, const uint8_t *command, size_t len,
                         char *ret_newer);
size_t cnk_meta_count_topics(const uint8_t *command, size_t len);        /* an upper bound */
void cnk_meta_image_write(const cnk_meta_image *image, cnk_writer *out); /* as a command that makes it */

/* features.c: CNK_FEATURE_COUNT levels, and the body of the record */
#define CNK_META_NEWER_TEXT 320
void cnk_meta_features_write(const uint16_t *levels, cnk_writer *out);
int cnk_meta_features_apply(uint16_t *levels, cnk_reader *body, char *ret_newer);

#endif
