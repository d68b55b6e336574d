/* Deleted topics that can be restored. README.md has the rules, and deleted.c the formats.
 *
 * Such a topic has `deleted` set. It stays in the image's by_id and by_stream, so its partitions live on. It has left
 * by_name, and cnk_meta_topic_by_id misses it, so clients do not see it and its name is free. The image's by_deletion
 * lists these topics, the oldest deletion first. A purge is cnk_meta_command_delete.
 *
 * Everything returned is borrowed from the image. Any thread. */
#ifndef CNK_META_DELETED_H
#define CNK_META_DELETED_H

#include "replication/meta/meta.h"

#define CNK_DELETER_BYTES_MAX 1024        /* of the principal; a longer one is recorded as unknown */
#define CNK_DELETED_PARTITIONS_MAX 10000u /* of all deleted topics; housekeeping/purge_limit.c */

typedef struct cnk_meta_deletion { /* immutable */
    int64_t deleted_ms, until_ms;  /* Unix time */
    char user[];                   /* the principal, as "User:name"; "": the host program, or unknown */
} cnk_meta_deletion;

/* Returns NULL if no deleted topic has the id. */
const cnk_meta_topic *cnk_meta_deleted_by_id(const cnk_meta_image *image, const cnk_uuid *id);
/* Returns the deleted topics of that name one by one, the newest deletion first, and then NULL. *it is 0 at first. */
const cnk_meta_topic *cnk_meta_deleted_next(const cnk_meta_image *image, cnk_text name, size_t *it);
/* Returns whether the newest deletion has taken this deleted topic. The topics of one request have the same time. */
bool cnk_meta_deleted_last(const cnk_meta_image *image, const cnk_meta_topic *topic);

/* Why a deletion is final. Nodes tell each other these numbers. */
typedef enum cnk_final {
    CNK_FINAL_NO,       /* it is not: the topic can be restored */
    CNK_FINAL_OFF,      /* undo.ms is 0 */
    CNK_FINAL_PURGED,   /* the caller has asked for a purge */
    CNK_FINAL_INTERNAL, /* the topic is the broker's own, or a state machine's */
    CNK_FINAL_VIEW,
    CNK_FINAL_NO_ROOM = 7, /* a disk needs the topic's room */
    CNK_FINAL_LIMIT,       /* CNK_DELETED_PARTITIONS_MAX */
    CNK_FINAL_COUNT
} cnk_final;

/* Says whether a deletion of the topic would be final. If not, it is restorable for topic->settings.undo_ms. */
cnk_final cnk_meta_deletion_final(const cnk_meta_topic *topic);
/* Returns a constant sentence with the reason and the remedy, or NULL for CNK_FINAL_NO. */
const char *cnk_meta_final_text(cnk_final final);

/* Deletes a visible topic so that it can be restored. The feature `undo` must be in force. */
void cnk_meta_command_hide(cnk_meta_command *command, const cnk_uuid *topic_id, uint32_t epoch_floor, int64_t now_ms,
                           int64_t until_ms, cnk_text user);
/* Makes a deleted topic visible again. Its name must be free. Its name_floor becomes at least epoch_floor. */
void cnk_meta_command_restore(cnk_meta_command *command, const cnk_uuid *topic_id, uint32_t epoch_floor,
                              int64_t now_ms);
/* Fixes the default of undo.ms, at the founding. */
void cnk_meta_command_undo_default(cnk_meta_command *command, int64_t undo_ms);

#endif
