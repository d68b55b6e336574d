/* A client's connection as each port describes it for the list of connections. The connection's thread. */
#ifndef CNK_NET_CLIENT_H
#define CNK_NET_CLIENT_H

#include "platform/base/bytes.h"
#include "platform/net/traffic.h"

enum { CNK_NET_LABEL_BYTES_MAX = 260 }; /* fits "User:" and the longest name of a user */

/* A connection's copy of a text that comes with each request, such as the client id. Zeroed: there is none. */
typedef struct cnk_net_label {
    char *p;
    size_t len;
} cnk_net_label;

typedef enum cnk_net_protocol {
    CNK_NET_KAFKA,
    CNK_NET_HTTP,
    CNK_NET_POSTGRESQL,
    CNK_NET_LIBRARY, /* the calls of a program that shares the directory */
    CNK_NET_PROTOCOLS
} cnk_net_protocol;

/* The texts are borrowed, and may hold any bytes. An empty one is unknown. */
typedef struct cnk_net_client {
    cnk_net_protocol protocol;
    cnk_text host, listener;
    uint16_t port; /* 0: none */
    bool tls;
    cnk_text user; /* the principal; empty until the client is admitted */
    cnk_text client_id, software, version;
    uint64_t serial; /* of a connection that can move between shards, unique in the node; otherwise 0 */
} cnk_net_client;

typedef void cnk_net_client_visit(void *arg, const cnk_net_client *client, const cnk_net_traffic *traffic);

/* Replaces the label with a copy of the text. Without memory the label becomes empty, since no request should fail for it. */
void cnk_net_label_replace(cnk_net_label *label, cnk_text text);
/* Frees the copy. */
void cnk_net_label_free(cnk_net_label *label);

/* Keeps the start of the text. It only compares while the text stays the same. */
static inline void cnk_net_label_set(cnk_net_label *label, cnk_text text) {
    if (text.len > CNK_NET_LABEL_BYTES_MAX) text.len = CNK_NET_LABEL_BYTES_MAX;
    if (text.len != label->len || (text.len > 0 && memcmp(text.p, label->p, text.len) != 0))
        cnk_net_label_replace(label, text);
}

/* Returns the label's text, borrowed. */
static inline cnk_text cnk_net_label_text(const cnk_net_label *label) { return (cnk_text){label->p, label->len}; }

#endif
