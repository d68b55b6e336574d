/* GET /admin/may-stop: do the metadata and all partitions keep a majority in sync without this node?
 *
 *     {"node_id":1,"blocking":[{"topic":"orders","partition":0}],"blocking_count":1,"metadata_blocks":false,"may_stop":false,"reason":"…"}
 *
 * The status is 200 for yes and for no. The answer reserves nothing: two nodes may say yes at the same time.
 *
 * Owner: shard 0's thread. */
#include "rest/admin_may_stop.h"

#include "base/put.h"
#include "rest/rest.h"

enum { LISTED_MAX = 1000, NAMED_MAX = 10 /* in the reason */ };

/* Writes the first partitions that block, as JSON or for people. Returns the number of all. */
static size_t put_blocking(cnk_writer *w, cnk_broker *broker, bool json) {
    const cnk_meta_image *image = cnk_shard_image(cnk_broker_shard(broker, 0));
    size_t count = 0;
    for (size_t t = 0; t < image->topic_count; t++)
        for (int i = 0; i < image->by_name[t]->partition_count; i++) {
            const cnk_meta_topic *topic = image->by_name[t];
            if (!cnk_broker_partition_blocks_stop(broker, &topic->partitions[i])) continue;
            if (json && count < LISTED_MAX)
                cnk_putf(w, "%s{\"topic\":\"%s\",\"partition\":%d}", count ? "," : "", topic->name, i);
            if (!json && count < NAMED_MAX)
                cnk_putf(w, "%s%s-%d%s", count ? ", " : "", topic->name, i,
                         topic->partitions[i].replica_count == 2 ? " (needs a third replica)" : "");
            count++;
        }
    return count;
}

int cnk_rest_admin_may_stop(cnk_http_request *r) {
    const cnk_runtime *rt = cnk_rest_of(r)->rt;
    const int id = rt->identity.node_id;
    r->text = false;
    cnk_putf(r->body, "{\"node_id\":%d,\"blocking\":[", id);
    const size_t count = put_blocking(r->body, rt->broker, true);
    const bool metadata = cnk_broker_metadata_blocks_stop(rt->broker), may = count == 0 && !metadata;
    cnk_putf(r->body, "],\"blocking_count\":%zu,\"metadata_blocks\":%s,\"may_stop\":%s,\"reason\":\"", count,
             metadata ? "true" : "false", may ? "true" : "false");
    if (may) {
        cnk_putf(r->body, "node %d may stop", id);
    } else {
        cnk_putf(r->body, "without node %d, no majority is in sync for ", id);
        if (metadata) cnk_put(r->body, count ? "the metadata, " : "the metadata");
        (void)put_blocking(r->body, rt->broker, false);
        if (count > NAMED_MAX) cnk_putf(r->body, " and %zu more", count - NAMED_MAX);
    }
    cnk_put(r->body, "\"}\n");
    return 200;
}
