/* A connection for one question and one answer between nodes, before anything of a node runs: without a loop, plain or with TLS. What is said
 * is so short that a fresh connection takes it whole. */
#ifndef CNK_NODE_TALK_H
#define CNK_NODE_TALK_H

#include "node/internal.h"

enum { TALK_BYTES = 1024, TALK_WIRE_BYTES = 8192 };

typedef struct node_talk {
    int fd;
    bool dialled;
    size_t len; /* heard */
    uint8_t bytes[TALK_BYTES];
    node_tls *shown;
    const cnk_tls_provider *tls; /* its */
    cnk_tls_session *session;    /* NULL: plain */
    cnk_tls_wire wire;
    bool open; /* the handshake is over */
    size_t say_len;
    uint8_t say[TALK_BYTES]; /* once it is */
    uint8_t in[TALK_WIRE_BYTES];
} node_talk;

/* `host`: this node has dialled it; NULL: it was accepted. Takes the descriptor; NULL: it is closed. */
node_talk *cnk_talk_new(chronik_node *node, int fd, const char *host);
void cnk_talk_free(const chronik_node *node, node_talk *talk); /* NULL-safe */
bool cnk_talk_say(const chronik_node *node, node_talk *talk, const uint8_t *bytes, size_t len);
/* Bytes that have been heard; EAGAIN: none yet; else it is over. *err: why the handshake has failed. */
ssize_t cnk_talk_hear(chronik_node *node, node_talk *talk, chronik_error *err);

#endif
