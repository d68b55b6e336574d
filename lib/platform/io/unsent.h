/* The bytes that the kernel holds for a socket. Any thread. */
#ifndef CNK_IO_UNSENT_H
#define CNK_IO_UNSENT_H

#include <chronik/io.h>

/* Makes the socket's close discard them, and reset the connection. It does nothing on a host's own network. */
void cnk_socket_discard_unsent(const chronik_io *io, int fd);

#endif
