/* One end of the link `calls`: the frames that it has to send, and its beats.
 *
 * Queued frames move into a burst when the connection can take bytes. A burst is one buffer with many frames. Only its
 * last frame may have a borrowed payload, which follows the buffer. */
#ifndef CNK_CLUSTER_CALLS_WIRE_H
#define CNK_CLUSTER_CALLS_WIRE_H

#include "replication/cluster/calls.h"

#define CNK_CALLS_BURST_BYTES (64u << 10) /* that a burst copies from each queue; its last frame may exceed them */

typedef struct cnk_calls_content {
    uint8_t type;
    uint64_t id;
    uint32_t number;        /* a REQUEST's kind, or a RESPONSE's code */
    const cnk_writer *head; /* may be NULL */
    const struct iovec *payload;
    size_t payload_count;
} cnk_calls_content;

typedef struct cnk_calls_frame {
    cnk_list node;
    /* The wire has copied or sent the whole frame, and has freed it. May be NULL. Unless the payload was borrowed, it
     * must leave the wire alone. */
    void (*gone)(void *arg);
    void *arg;
    const struct iovec *borrowed; /* NULL: the payload is in `bytes` */
    size_t payload_bytes, len;
    uint8_t bytes[];
} cnk_calls_frame;

typedef struct cnk_calls_wire {
    cnk_peer_link *link;     /* NULL: there is no greeted connection */
    cnk_list plain, records; /* frames without a payload, and with one */
    cnk_writer burst;
    size_t burst_sent;
    cnk_calls_frame *last;     /* of the burst, if its payload is borrowed */
    const struct iovec *piece; /* the next one of that payload */
    size_t piece_sent, payload_left;
    uint32_t silent_ms, since_beat_ms;
} cnk_calls_wire;

/* Encodes a frame, which cnk_free frees until it is queued. Returns 0, ETOOLARGE, ENOMEM or the head's error. */
int cnk_calls_frame_new(const cnk_calls_content *content, cnk_calls_frame **ret_frame);

void cnk_calls_wire_init(cnk_calls_wire *wire);
void cnk_calls_wire_attach(cnk_calls_wire *wire, cnk_peer_link *link);
/* Marks the connection as over, and lets go of it. Frees all frames, without `gone`. */
void cnk_calls_wire_reset(cnk_calls_wire *wire);
void cnk_calls_wire_queue(cnk_calls_wire *wire, cnk_calls_frame *frame); /* takes the frame */
/* Queues a frame without head and payload. Without memory the connection ends. */
void cnk_calls_wire_signal(cnk_calls_wire *wire, uint8_t type, uint64_t id);
/* Frees a frame that is not gone yet, without `gone`. Returns true if it was in the burst: its rest is copied then. */
bool cnk_calls_wire_withdraw(cnk_calls_wire *wire, cnk_calls_frame *frame);
int cnk_calls_wire_send(cnk_calls_wire *wire, struct iovec *iov, int max); /* as cnk_peer_link_send */
void cnk_calls_wire_sent(cnk_calls_wire *wire, size_t len);
/* Sends beats, and ends a silent connection. Runs every CNK_CLUSTER_BEAT_MS. */
void cnk_calls_wire_tick(cnk_calls_wire *wire);

#endif
