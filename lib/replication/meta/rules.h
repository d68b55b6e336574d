/* The options that delete data, as the metadata has recorded them, and the holds on limits that have become stricter. Any thread. */
#ifndef CNK_META_RULES_H
#define CNK_META_RULES_H

#include "replication/meta/keeps.h"
#include "replication/meta/limit.h"

/* During a grace period that begins at since_ms, only the former limit deletes. */
typedef struct cnk_hold {
    int64_t former, since_ms;
    uint8_t cause;  /* a cnk_hold_cause; NONE: there is no hold */
    uint8_t policy; /* a topic's former one: CNK_KEEP_DELETES, CNK_KEEP_COMPACTS */
} cnk_hold;

typedef struct cnk_holds {
    cnk_hold at[CNK_LIMITS];
} cnk_holds;

/* It has no padding, so memcmp compares two. */
typedef struct cnk_rules {
    cnk_keeps keeps; /* that the nodes were started with: of each option the value that keeps most */
    int64_t producers_ms, txn_ids_ms;
    uint32_t recoveries; /* restores from a backup so far */
    uint16_t remembered; /* a bit for each default that a host program has named (shard/rules.c) */
    bool stores;
    bool from_birth; /* rules were recorded before the first topic */
} cnk_rules;

typedef struct cnk_meta_rules { /* immutable, like its image */
    atomic_uint refs;
    cnk_rules now;
    cnk_holds holds; /* of the limits that belong to no topic */
} cnk_meta_rules;

/* Returns whether everything needs a hold, after a restore from a backup or a loss of metadata. `rules` may be NULL. */
bool cnk_rules_are_void(const cnk_meta_rules *rules, uint32_t recoveries);
/* Returns the value of a limit that belongs to no topic. */
int64_t cnk_rules_limit(const cnk_rules *rules, cnk_limit which);
/* Returns whether retention applies to the topic under these settings. */
bool cnk_rules_topic_deletes(const cnk_meta_topic *topic, const cnk_topic_settings *settings);
/* Returns the value of a topic's limit under these settings. */
int64_t cnk_rules_topic_limit(const cnk_meta_topic *topic, const cnk_topic_settings *settings, cnk_limit which);
/* Returns the hold on a limit of the topic, or of the broker if `topic` is NULL. NULL: it has none. */
const cnk_hold *cnk_rules_hold(const cnk_meta_image *image, const cnk_meta_topic *topic, cnk_limit which);
/* Returns the length of a hold's grace period. */
int64_t cnk_rules_grace_ms(const cnk_meta_options *options, cnk_limit which, cnk_hold_cause cause);

/* Records the rules. Each limit that they make stricter gets a hold; with `holds_all`, so does every other. */
void cnk_meta_command_rules(cnk_meta_command *command, const cnk_rules *rules, int64_t now_ms, bool holds_all);
/* Records that a repair has lost commands, which may have changed options. The next start gives all limits a hold. */
void cnk_meta_command_void_rules(cnk_meta_command *command, const cnk_meta_image *image);
/* Dates the change of options that follows. `confirmed` has a bit for each cnk_limit whose hold it ends. */
void cnk_meta_command_change(cnk_meta_command *command, int64_t now_ms, unsigned confirmed);

#endif
