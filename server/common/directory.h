/* A command with -d DIR and no address reaches the directory through its socket. If the directory's node has only ports,
 * the command goes to the usual port, and checks that it has reached that node. */
#ifndef SERVER_DIRECTORY_H
#define SERVER_DIRECTORY_H

#include <stdbool.h>

#include <chronik/node.h>

/* Returns whether the command line sets this option. */
bool directory_option_is_typed(const chronik_config *config, const char *name);
/* Returns whether the command line names a directory, and no option names a node's address. */
bool directory_is_meant(const chronik_config *config);

enum {
    DIRECTORY_NEEDS_PROGRAM = 1, /* the command is about a running node, so an idle directory stays closed */
    DIRECTORY_MAY_BE_KEY = 2     /* the directory may serve only for its admin.key */
};
/* Chooses the way to data.dir. Returns 0, or 1 after it has printed why there is none. */
int directory_open(const chronik_config *config, unsigned flags);
/* Lets go of the directory, as exit() does. */
void directory_leave(void);

/* Returns whether requests go through the directory's socket. */
bool directory_is_open(void);
/* Returns a non-blocking connection to an open directory, or a negative error. Any thread. */
int directory_connect(bool is_http, chronik_error *err);

/* Returns the cluster id that a port must show, or NULL. */
const char *directory_cluster(void);
/* After a failed request, prints what the directory has to do with it. Returns 1. */
int directory_explain(void);

#endif
