/* Commits that a link copies from another cluster (L6). */
#ifndef CNK_COORD_COPIED_H
#define CNK_COORD_COPIED_H

#include <stdint.h>

/* As the retention_ms of an OFFSET_COMMIT, it marks the offsets as copies; it is stored as their expiry. A copy gets
 * ECONFLICT where the group has an offset of its own, unless the copy is further, and has a later timestamp.
 * It begins to age when its topic is promoted.
 * An OFFSET_FETCH of all topics with this retention_ms gives -1 for the group's own offsets. */
#define CNK_COORD_COPIED (INT64_MAX - 1)

#endif
