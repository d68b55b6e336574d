/* The socket in a shared directory, and the proof that a client may write the directory (X3). Any thread.
 *
 * Descriptors are non-blocking and close-on-exec. A function that returns one returns -1 with errno after a failure. */
#ifndef CNK_MULTIPROCESS_SOCKET_H
#define CNK_MULTIPROCESS_SOCKET_H

#include <stdbool.h>

#include "platform/base/uuid.h"

#define SHARED_SOCKET_FILE "shared.socket"

/* Replaces the socket and listens; only for the holder of the lock (X1). `path` and `directory` are the same directory. */
int cnk_shared_socket_listen(const char *path, int directory);
/* Accepts a connection. */
int cnk_shared_socket_accept(int listener);
/* Connects to the directory's socket. */
int cnk_shared_socket_connect(const char *path, int directory);
/* Returns whether the peer runs as this user or as root. */
bool cnk_shared_socket_is_own_user(int fd);

/* Creates the empty file that answers a challenge. Returns 0 or an errno. */
int cnk_shared_proof_create(int directory, const cnk_uuid *challenge);
/* Removes that file. */
void cnk_shared_proof_remove(int directory, const cnk_uuid *challenge);
/* Returns whether the peer of `fd` has answered the challenge. If the disk takes no file, this user and root need none. */
bool cnk_shared_proof_check(int directory, const cnk_uuid *challenge, int fd);

#endif
