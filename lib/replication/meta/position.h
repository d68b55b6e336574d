/* Judges a stored position by the metadata. README.md lists the modules that store positions.
 *
 * A topic's id is random, so it also tells clusters apart. It outlives a restore, and a recovery from a backup. A link's copy has
 * its own id, and takes over its source's positions at the promotion.
 *
 * An image that is not current may lack a new topic. So DELETED and REPLACED are certain only for a current one. Any thread. */
#ifndef CNK_META_POSITION_H
#define CNK_META_POSITION_H

#include "replication/meta/meta.h"

typedef struct cnk_position {
    cnk_text topic; /* the name; may be empty */
    cnk_uuid topic_id;
    int32_t partition;
    int64_t offset; /* of the next record */
} cnk_position;

typedef enum cnk_position_state {
    CNK_POSITION_CURRENT,     /* it holds in `topic` */
    CNK_POSITION_ROLLED_BACK, /* `topic` lacks the records from `offset` up to the position */
    CNK_POSITION_REPLACED,    /* `topic` is another one with the name */
    CNK_POSITION_DELETED      /* `topic` is NULL */
} cnk_position_state;

typedef struct cnk_position_verdict {
    cnk_position_state state;
    const cnk_meta_topic *topic; /* borrowed from the image */
    int64_t offset;              /* CURRENT, ROLLED_BACK: where a reader goes on */
    bool restorable;             /* REPLACED, DELETED: a restore would make the position current */
} cnk_position_verdict;

/* Says what has become of a position. One without an id belongs to the topic that has the name. */
cnk_position_verdict cnk_meta_position_judge(const cnk_meta_image *image, const cnk_position *position);
/* Returns whether the positions with this id are DELETED, and not restorable. */
bool cnk_meta_position_is_purged(const cnk_meta_image *image, const cnk_uuid *topic_id);

#endif
