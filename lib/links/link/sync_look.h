/* The groups in a link's status. A round's verdict is some seconds old, so each status looks at the source again before it
 * calls a group ready (L27). Shard 0 of the metadata's leader. */
#ifndef CNK_LINK_SYNC_LOOK_H
#define CNK_LINK_SYNC_LOOK_H

#include "links/link/worker.h"

#define CNK_SYNC_READY "ready"

struct cnk_sync_group;
typedef struct cnk_sync_look cnk_sync_look;

/* Returns a hash of all commits and errors in a response to OffsetFetch or, for a share group, DescribeShareGroupOffsets. */
uint64_t cnk_sync_look_digest(bool share, const void *response);
/* Appends a round's verdict on a group to the list from which looks begin. */
void cnk_sync_look_add(cnk_writer *verdicts, const struct cnk_sync_group *group, const char *state, const char *reason);

/* Copies the verdicts of a running duty of promotion, and asks the source about the ready groups. After CNK_PENDING, `done`
 * comes within three seconds, also if the duty or the node stops. Otherwise it returns CNK_DONE or ENOMEM. */
int cnk_sync_look_begin(const cnk_link_duty *duty, void (*done)(void *arg), void *arg, cnk_sync_look **ret_look);
/* Writes the member "groups" of a look that has ended. NULL has no groups. */
void cnk_sync_look_put(const cnk_sync_look *look, cnk_writer *json);
/* Frees a look that has ended, also inside `done`. NULL-safe. */
void cnk_sync_look_free(cnk_sync_look *look);

#endif
