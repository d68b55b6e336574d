/* chronik/kafka.h: Kafka's protocol over a transport of the host's.
 *
 * A node answers Kafka clients that reach the host in its own way: over a Unix socket, an inherited socket, the host's TLS, a tunnel.
 * It needs no listener for that.
 *
 *   A connected socket: chronik_node_serve, and that is all. For other transports a socketpair(2) makes one.
 *   Bytes in, bytes out: a chronik_conn, which spares the way through the kernel:
 *
 *     chronik_conn_new(node, settings, queue, client, &err, &conn);
 *     bytes have come:    taken = chronik_conn_recv(conn, data, len);
 *     CHRONIK_EVENT_CONN: while ((n = chronik_conn_send(conn, iov, 16)) > 0) chronik_conn_sent(conn, put(client, iov, n));
 *                         … until the client takes no more; and chronik_conn_recv again with what it did not take before
 *     either is negative, or the client is gone: chronik_conn_free(conn);
 *
 * Errors, pointers and fork: as in node.h. Threads: any, but one at a time for each
 * connection. Node, queue, events and connections may be freed in any order. */
#ifndef CHRONIK_KAFKA_H
#define CHRONIK_KAFKA_H

#include <sys/uio.h>

#include <chronik/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* settings, for both ways: NULL, or name, value, …, NULL:
 *   advertised.addr  host:port, to which clients are told to connect. They do connect anew, for each broker that they hear of, so the
 *                    host must lead this address to the node. Default: the node's advertised.addr, the local address of a TCP
 *                    socket, the node's own listener; EINVAL where there is none of them.
 *   principal        who the client is, where the host has checked that: "User:alice"; default "User:ANONYMOUS"
 *   client.host      where the client is, as the descriptions of groups show it, at most 63 bytes; default: the address of a TCP
 *                    socket's peer, or "local". ACLs see it only if it is an IP address, as of the client behind a proxy; one with a
 *                    port or brackets is EINVAL. With any other text, they see the socket's peer. Where that has no address, the
 *                    ACLs that deny for any host apply, and only those that allow for all hosts
 *   listener         the name of one of the node's listeners. The client logs in as on that listener, and is told its addresses, also
 *                    those of other nodes. TLS and certificates remain the host's job: an SSL listener needs a `principal`, and one with
 *                    logins refuses it. Default: no login, and the main listener's addresses */

/* Serves the client at a connected stream socket as if it had come through the node's listener. fd: taken, also on failure; it becomes
 * non-blocking. EINVAL: it is no such socket; EAGAIN: max.connections; EBUSY: the node is not ready yet; ESHUTDOWN: not any more;
 * ENOMEM. */
CHRONIK_API int chronik_node_serve(chronik_node *node, int fd, const char *const *settings, chronik_error *err);

typedef struct chronik_conn chronik_conn;

/* Bytes that wait inside of a connection, each way. */
#define CHRONIK_CONN_BYTES_MAX 262144

/* The connection wants its host: there are bytes for the client, and chronik_conn_send has not been called or has returned 0 before;
 * there is room again, after chronik_conn_recv took fewer bytes than it was given; or the node has ended the connection, and both say
 * why. There is one such event at a time: the next one comes after this one has been freed. */
enum { CHRONIK_EVENT_CONN = 32 };

/* Makes the connection of a client that has just connected. queue gets CHRONIK_EVENT_CONN with `opaque`. Errors as above. */
CHRONIK_API int chronik_conn_new(chronik_node *node, const char *const *settings, chronik_queue *queue, void *opaque,
                                 chronik_error *err, chronik_conn **ret_conn);

/* Ends and frees the connection. Bytes that were taken from the client are still read; what it waits for is cancelled; what was appended
 * stays. An event may still be in the queue, or come: its opaque is NULL. NULL-safe. */
CHRONIK_API void chronik_conn_free(chronik_conn *conn);

/* Takes bytes from the client, cut anywhere; they are copied. Returns how many were taken. Fewer than len: stop reading from the client, and
 * offer the rest at the next event. ENOMEM: none was taken; they may be offered again. The connection has ended, and no more will be
 * taken: EPROTO: for a request that is malformed, too large or not offered; ESHUTDOWN: the node stops; ETIMEDOUT: the client was idle,
 * or did not go on, for too long; ECLOSED: there was no memory for its requests or answers, or the node is cut off from its cluster.
 * Then send what there is, and free it. */
CHRONIK_API int64_t chronik_conn_recv(chronik_conn *conn, const void *data, size_t len);

/* Gives bytes for the client: fills up to iov_max pieces and returns their number; 0: there are none now, and an event will follow. The memory
 * is valid until the bytes were reported as sent, or the connection is freed. A negative result: the connection has ended, as above,
 * and all was sent. */
CHRONIK_API int chronik_conn_send(chronik_conn *conn, struct iovec *iov, int iov_max);

/* Reports that so many of these bytes are sent, which may end within a piece. EINVAL: more than chronik_conn_send has given; nothing changes. */
CHRONIK_API int chronik_conn_sent(chronik_conn *conn, size_t len);

#ifdef __cplusplus
}
#endif
#endif
