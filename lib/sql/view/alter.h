/* The parts of a definition that only a change of an existing view has (V18). Shard 0's thread. */
#ifndef CNK_VIEW_ALTER_H
#define CNK_VIEW_ALTER_H

#include "sql/view/create.h"

/* Chooses the owner and the reader for a statement that leaves the query as it is. ECLUSTERAUTH, EINVAL, ENOMEM. */
int cnk_view_alter_choose_owner(view_command *command, const cnk_meta_topic *view, chronik_error *err);
/* Decides whether the view goes on at its checkpoint, and fills the lineage. EINVAL: it needs `start`. */
int cnk_view_alter_compare(view_command *command, chronik_error *err);
/* Adds the warnings about a change that was stored, such as the gap that it leaves. Then `finish` follows. */
void cnk_view_alter_tell(view_command *command);
/* Returns true if a topic with the name of one of the view's sources has taken that source's place. */
bool cnk_view_has_new_source(const cnk_meta_image *image, const cnk_meta_topic *view);

#endif
