/* The metadata as a request may see it. For the shard's thread. */
#ifndef CNK_SHARD_VIEW_H
#define CNK_SHARD_VIEW_H

#include "shard/context.h"

/* Valid until the shard's next event. The context decides which topics it shows; NULL: in-process, all. */
typedef struct cnk_view {
    const cnk_meta_image *image; /* for what belongs to no topic */
    const cnk_context *context;
    cnk_right right; /* that topics are looked at for, where it is not to describe them; 0: none is needed */
} cnk_view;
cnk_view cnk_shard_view_of(const cnk_shard *shard, const cnk_context *context);
/* By name, or by id where name.p is NULL. NULL: there is none, or not for him. */
const cnk_meta_topic *cnk_shard_view_topic(const cnk_view *view, cnk_text name, const cnk_uuid *id);
/* Why that was NULL: ETOPICAUTH, and it stays unsaid whether there is such a topic; EUNKNOWNTOPIC or EUNKNOWNTOPICID. */
int cnk_shard_view_missing(const cnk_view *view, cnk_text name, const cnk_uuid *id);
/* All that are online, by name; *it is 0 at first. NULL: that was the last one. */
const cnk_meta_topic *cnk_shard_view_next(const cnk_view *view, size_t *it);
size_t cnk_shard_view_count(const cnk_view *view); /* not more than that */

#endif
