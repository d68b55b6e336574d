/* The query for connections that another node sends, and the report that it returns. */
#include "node/admin_routes/connections.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_reader from = cnk_reader_of(data, size);
    cnk_connections all = {.query = cnk_connection_query_read(&from), .node_count = 2};
    char address[CNK_CONNECTION_ADDRESS_BYTES];
    if (from.error) return 0;

    all.nodes = cnk_calloc(all.node_count, sizeof *all.nodes);
    CNK_ASSERT(all.nodes);
    for (size_t i = 0; i < all.node_count; i++) {
        all.nodes[i].id = (int32_t)i;
        cnk_writer_growing(&all.nodes[i].report, 0);
        cnk_write_bytes(&all.nodes[i].report, from.p, cnk_reader_left(&from));
    }

    const int rc = cnk_connections_merge(&all);
    CNK_ASSERT(rc == 0 && all.row_count <= all.query.limit && all.row_count <= all.match_count);
    for (size_t i = 0; i < all.row_count; i++) {
        CNK_ASSERT(all.rows[i].client.protocol < CNK_NET_PROTOCOLS);
        (void)cnk_connection_matches(&all.query, &all.rows[i].client);
        (void)cnk_connection_address(&all.rows[i].client, address);
    }

    cnk_connections_free(&all);
    return 0;
}
