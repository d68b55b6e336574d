/* The nodes of `chronikd test`, as children of the keeper. See fixture.h. */
#ifndef CHRONIKD_FIXTURE_NODES_H
#define CHRONIKD_FIXTURE_NODES_H

#include <sys/types.h>

#include "fixture.h"
#include "fixture_options.h"
#include "platform/base/bytes.h"

enum { FIXTURE_READY_BYTES_MAX = 4096 };

typedef struct fixture_node {
    int id;
    bool chosen; /* for the current command */
    pid_t pid;   /* 0: it does not run */
    int output;  /* while it runs: its standard output, which ends with the process */
    bool is_ready;
    char ready[FIXTURE_READY_BYTES_MAX]; /* its last ready line */
    char log[FIXTURE_PATH_BYTES];
} fixture_node;

typedef struct fixture_nodes {
    fixture_options *options;
    fixture_serve *serve;
    int lifeline, report; /* the keeper's, which no node may hold */
    bool is_abandoned;    /* the lifeline has ended, so no function waits any more */
    fixture_node *at;
} fixture_nodes;

/* Prepares the nodes, and starts none. Borrows the options. */
int fixture_nodes_init(fixture_nodes *nodes, fixture_options *options, fixture_serve *serve, int lifeline, int report,
                       chronik_error *err);
/* Kills all nodes, and waits for their end. Accepts a zeroed struct. */
void fixture_nodes_free(fixture_nodes *nodes);

/* Starts the chosen nodes, and waits until all running ones serve, if they are a majority. A node that fails is killed, and `why`
 * gets its log. */
bool fixture_nodes_start(fixture_nodes *nodes, cnk_writer *why);
/* Sends each chosen node the signal, and waits for its end. */
void fixture_nodes_end(fixture_nodes *nodes, int signal);
/* Returns the first node that runs, or NULL. */
const fixture_node *fixture_nodes_first_running(fixture_nodes *nodes);

/* Gives the addresses of a node's ready line, one at each call. Start with *it = 0. */
bool fixture_node_next_address(const fixture_node *node, size_t *it, cnk_text *ret_name, cnk_text *ret_address);
/* Returns the address with this name in the ready line, or an empty text. */
cnk_text fixture_node_address(const fixture_node *node, const char *name);
/* Appends the node's log. */
void fixture_node_put_log(const fixture_node *node, cnk_writer *to);

/* Makes a pipe that no executed program inherits. */
bool fixture_pipe(int ret_ends[2]);

#endif
