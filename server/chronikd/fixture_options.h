/* The options of the nodes of `chronikd test`: the test's own, the defaults, and the ports. See fixture.h. */
#ifndef CHRONIKD_FIXTURE_OPTIONS_H
#define CHRONIKD_FIXTURE_OPTIONS_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include <chronik/node.h>

enum { FIXTURE_NODES_MAX = 128, FIXTURE_PORTS_MAX = 24, FIXTURE_PATH_BYTES = PATH_MAX + 32 };

/* A port that each node has: that of an option, or of an entry of `listeners`. */
typedef struct fixture_port {
    const char *option; /* NULL for a listener */
    char listener[64];  /* its name; empty for an option */
    char host[260];     /* the listener's */
    uint16_t fixed;     /* the test's choice, for the first node; 0: none */
    uint16_t of_node[FIXTURE_NODES_MAX];
} fixture_port;

typedef struct fixture_options {
    int nodes, first_id, start_timeout_ms;
    const char *directory;

    char **words; /* a command line with the options that Chronik has */
    int word_count;
    const char *controllers; /* Kafka's controller.listener.names */
    char left_out[4096];     /* a warning that names Kafka's other options, or empty */

    fixture_port ports[FIXTURE_PORTS_MAX];
    int port_count;
    int holders[FIXTURE_PORTS_MAX * FIXTURE_NODES_MAX]; /* sockets that keep the ports for the nodes */
    int holder_count;

    char *admin_key;
} fixture_options;

/* Borrows the words, and reads the number of nodes. Fails only if that is wrong. `options` is zeroed before. */
int fixture_options_take(fixture_options *options, int count, char **words, chronik_error *err);
/* Checks the options, and reserves the ports. Borrows the directory. */
int fixture_options_settle(fixture_options *options, const char *directory, chronik_error *err);
/* Frees the options, also after a failure. */
void fixture_options_free(fixture_options *options);

/* Makes the checked config of a node, counted from 0. It reads the file of --config again. */
int fixture_options_config(const fixture_options *options, int index, chronik_error *err, chronik_config **ret_config);
/* Closes this process's sockets that keep the ports. */
void fixture_options_release_ports(fixture_options *options);

#endif
