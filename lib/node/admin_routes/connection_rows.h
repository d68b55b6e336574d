/* The rows of the list of connections: their filter, their order, and the form in which nodes exchange them. Pure.
 *
 *     query:  host · listener · user · client id · text · u8 only Kafka · u8 key · u8 reverse · le32 limit
 *     row:    u8 protocol · u8 TLS · le16 port · host · listener · user · client id · software · version
 *             · uvarint age · a uvarint for each cnk_net_flow
 *
 * Texts have the form of cnk_write_text. */
#ifndef CNK_ADMIN_ROUTES_CONNECTION_ROWS_H
#define CNK_ADMIN_ROUTES_CONNECTION_ROWS_H

#include "platform/net/client.h"

enum { CNK_CONNECTIONS_LIMIT_MAX = 100000 }; /* rows of one list */

/* Nodes exchange these numbers. Up to CNK_BY_AGE the greatest figure comes first; the other keys ascend. */
typedef enum cnk_connection_key {
    CNK_BY_BYTES,
    CNK_BY_RECEIVED,
    CNK_BY_SENT,
    CNK_BY_REQUESTS,
    CNK_BY_AGE,
    CNK_BY_NODE,
    CNK_BY_ADDRESS,
    CNK_BY_LISTENER,
    CNK_BY_USER,
    CNK_BY_TLS,
    CNK_BY_CLIENT_ID,
    CNK_BY_SOFTWARE,
    CNK_CONNECTION_KEYS
} cnk_connection_key;

/* The names of the keys, in their order. */
#define CNK_CONNECTION_KEY_NAMES "bytes received sent requests age node address listener user tls client-id software"

/* The texts are borrowed. A null one lets all rows pass. */
typedef struct cnk_connection_query {
    cnk_text host, client_id; /* exactly this one */
    cnk_text listener;        /* in any case */
    cnk_text user;            /* with or without "User:" */
    cnk_text text;            /* a part of any text of the row, in any case */
    bool only_kafka;
    cnk_connection_key key;
    bool reverse;
    uint32_t limit;
} cnk_connection_query;

typedef struct cnk_connection_row {
    cnk_net_client client;
    cnk_net_rates rates;
    int32_t node; /* it is not written */
} cnk_connection_row;

enum { CNK_CONNECTION_ADDRESS_BYTES = 80 };

/* Returns the key of this name, or CNK_BY_BYTES if there is none. */
cnk_connection_key cnk_connection_key_of(const char *name);
/* Returns "host:port", "[host]:port" for IPv6, or the host alone if there is no port. The text is in `buffer`. */
cnk_text cnk_connection_address(const cnk_net_client *client, char buffer[CNK_CONNECTION_ADDRESS_BYTES]);
/* Returns whether the client passes all filters of the query. */
bool cnk_connection_matches(const cnk_connection_query *query, const cnk_net_client *client);
/* Sorts rows by the query's key. Node and address decide between equal ones, so all nodes agree on the order. Returns 0
 * or ENOMEM. */
int cnk_connection_rows_sort(const cnk_connection_query *query, cnk_connection_row *rows, size_t count);

/* Appends a query. */
void cnk_connection_query_write(const cnk_connection_query *query, cnk_writer *to);
/* Reads a query, which borrows the reader's bytes. A failure is left in the reader. */
cnk_connection_query cnk_connection_query_read(cnk_reader *from);
/* Appends a row. */
void cnk_connection_row_write(const cnk_connection_row *row, cnk_writer *to);
/* Reads a row, which borrows the reader's bytes. A failure is left in the reader. */
cnk_connection_row cnk_connection_row_read(cnk_reader *from, int32_t node);

#endif
