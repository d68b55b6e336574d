/* Remembers which topic of a name a reader's position belongs to. Owner: the instance's shard. */
#ifndef CNK_COORD_READERS_H
#define CNK_COORD_READERS_H

#include "broker/coord/groups.h"

/* Notes that the caller's position belongs to the topic with this id. Zero: no topic had the name. */
void cnk_coord_reader_note(cnk_group *g, const cnk_group_request *call, cnk_text name, int32_t partition,
                           const cnk_uuid *id);
/* Returns whether the caller's position is known to belong to no topic, or to another one. */
bool cnk_coord_reader_is_stale(const cnk_group *g, const cnk_group_request *call, const cnk_coord_topic *topic,
                               int32_t partition);
/* Logs the refusal of such a reader's commit. Returns the error that makes a member rejoin and fetch its offsets. */
int cnk_coord_reader_refuse(cnk_group *g, cnk_text name, uint64_t now_ns);
/* Forgets all of the group's readers. */
void cnk_coord_readers_free(cnk_group *g);

#endif
