/* A consumer gets an error at a missing pack, and can seek past it. A coordinator cannot: it would never load, so its clients
 * would time out. Nor may it go on by itself, since groups would repeat or skip records. */
#include "assembly/wiring/missing_packs.h"

#include <string.h>

#include "broker/coord/share_state_request.h"
#include "broker/coord/txn_request.h"
#include "broker/core/broker.h"
#include "assembly/wiring/node.h"
#include "platform/base/error.h"
#include "replication/meta/stream_names.h"
#include "storage/tier/missing.h"

int cnk_node_check_packs(chronik_node *node, chronik_error *err) {
    static const char *const names[] = {CNK_COORD_GROUPS_TOPIC, CNK_COORD_TXN_TOPIC, CNK_COORD_SHARE_TOPIC};
    const cnk_meta_image *image = cnk_shard_image(cnk_broker_shard(node->rt.broker, 0));
    chronik_error why = CHRONIK_ERROR_INIT;
    char text[CNK_META_NAMED_BYTES];
    if (node->rt.peer_count > 0) return 0; /* another replica replaces it */

    for (size_t n = 0; n < sizeof names / sizeof names[0]; n++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(image, names[n], strlen(names[n]));
        for (int32_t i = 0; topic && i < topic->partition_count; i++)
            if (cnk_tier_missing_check(node->rt.tier, topic->partitions[i].stream, &why) != 0)
                return cnk_error(err, why.code, 0, "%s", cnk_meta_name_streams(image, 0, why.text, text));
    }
    return 0;
}
