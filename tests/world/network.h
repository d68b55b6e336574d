/* TCP between the processes. All hosts have the address 127.0.0.1, so a port names a listener.
 *
 * No call waits. A failure returns -1 and sets errno, as the system call of that name does. */
#ifndef WORLD_NETWORK_H
#define WORLD_NETWORK_H

#include "world/descriptors.h"

/* Opens a socket. */
int world_socket(void);

/* Gives it the port, or an unused one for 0. Returns the port. */
int world_bind(int fd, int port);

/* Makes it a listener. */
int world_listen(int fd);

/* Returns the listener's oldest new connection. */
int world_accept(int fd);

/* Connects to the listener at the port. Across a cut it fails with EINPROGRESS, and never gets further. */
int world_connect(int fd, int port);

/* Sends as many bytes as the peer's buffer takes. They arrive later. */
ssize_t world_send(int fd, const void *bytes, size_t len);

/* Takes bytes that have arrived. Returns 0 at the stream's end. */
ssize_t world_receive(int fd, void *bytes, size_t len);

/* Ends both directions. The peer still gets the bytes that were sent. */
void world_shutdown(int fd);

/* Delays the bytes from one host to another. NEVER cuts that direction: its bytes wait until the next call. */
void world_delay(const host *from, const host *to, uint64_t ns);

/* Ends all connections between two hosts. The bytes under way are lost. */
void world_reset(const host *a, const host *b);

/* Returns the socket's own port, or its peer's. */
int socket_port(int fd, bool of_peer);

/* Sets SO_RCVLOWAT. */
void socket_set_low_water(int fd, size_t bytes);

#endif
