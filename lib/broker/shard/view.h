/* Shows the metadata as a request may see it. Protocol handlers find and list topics only here, so that rights are
 * always checked. For the shard's thread. */
#ifndef CNK_SHARD_VIEW_H
#define CNK_SHARD_VIEW_H

#include "broker/shard/context.h"

/* Valid until the shard's next event. The context decides which topics it shows; NULL: in-process, all. */
typedef struct cnk_view {
    const cnk_meta_image *image; /* for what belongs to no topic */
    const cnk_context *context;
    cnk_right right; /* that topics are looked at for, where it is not to describe them; 0: none is needed */
} cnk_view;
/* Returns a view of the shard's image with the topics that the caller may describe. */
cnk_view cnk_shard_view_of(const cnk_shard *shard, const cnk_context *context);
/* Finds a topic by name, or by id if name.p is NULL. Returns NULL if there is none, or the caller may not see it. */
const cnk_meta_topic *cnk_shard_view_topic(const cnk_view *view, cnk_text name, const cnk_uuid *id);
/* Returns why that found nothing: EUNKNOWNTOPIC, EUNKNOWNTOPICID, or ETOPICAUTH, which is audited and does not tell
 * whether the name exists. */
int cnk_shard_view_missing(const cnk_view *view, cnk_text name, const cnk_uuid *id);
/* Returns the next visible online topic by name, or NULL at the end. *it is 0 at first. */
const cnk_meta_topic *cnk_shard_view_next(const cnk_view *view, size_t *it);
/* Returns an upper bound of the number of visible topics. */
size_t cnk_shard_view_count(const cnk_view *view);

#endif
