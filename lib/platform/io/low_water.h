/* How many bytes make a socket readable. Any thread. */
#ifndef CNK_IO_LOW_WATER_H
#define CNK_IO_LOW_WATER_H

#include <stdbool.h>

#include <chronik/io.h>

/* Sets SO_RCVLOWAT; 1 is the default. Returns false if nothing has changed: outside Linux, and on a host's own network. */
bool cnk_socket_set_low_water(const chronik_io *io, int fd, int bytes);

#endif
