/* Records which partitions each open connection fetches, and when a group last gave up partitions. A wait for `ready` compares the two.
 * The thread of the only shard.
 *
 * The job takes {"group"}, and gives {"changed_ns", "fetches": [{"client_id", "stream", "begun_ns"}]}. */
#ifndef CNK_CONTROLS_FETCHES_H
#define CNK_CONTROLS_FETCHES_H

#include "broker/core/broker.h"
#include "platform/base/map.h"

enum { TESTKIT_GROUP_SLOTS = 4096 };

typedef struct testkit_fetches { /* zeroed at first */
    cnk_map by_connection;
    uint64_t changed_ns[TESTKIT_GROUP_SLOTS]; /* by a hash of the group's id. A collision only prolongs a wait */
} testkit_fetches;

struct cnk_testkit;

/* Notes a fetched partition, as the hook `fetching`. */
void cnk_testkit_fetches_note(struct cnk_testkit *kit, const cnk_context *context, cnk_text topic, const cnk_uuid *id,
                              int32_t partition);
/* Notes a call after which earlier fetches prove nothing, as the hook `group_called`. */
void cnk_testkit_fetches_note_group(struct cnk_testkit *kit, const cnk_group_request *call);
/* Forgets a connection, as the hook `disconnected`. */
void cnk_testkit_fetches_forget(struct cnk_testkit *kit, uint64_t connection);
/* Frees all that is recorded. */
void cnk_testkit_fetches_free(testkit_fetches *fetches);

#endif
