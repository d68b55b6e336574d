/* `chronikd test`: a throwaway broker for other people's tests. chronikd(1) has its protocol.
 *
 *     the test's process
 *      └─ chronikd test        fixture.c: takes signals, and watches its parent
 *          ├─ COMMAND
 *          └─ the keeper       fixture_keeper.c: holds the ports, and obeys standard input. fixture_verdict.c judges COMMAND's faults
 *              └─ the nodes    fixture_nodes.c, with the options of fixture_options.c
 *
 * The keeper has a session of its own, so it outlives a SIGKILL for the test's process group. It cleans up when a pipe from
 * `chronikd test` closes. If the keeper is killed, `chronikd test` cleans up. Only the nodes have threads. */
#ifndef CHRONIKD_FIXTURE_H
#define CHRONIKD_FIXTURE_H

#include <chronik/node.h>

/* Runs a node in a forked child, and returns its exit code. Takes the config. `warning` is for the log, or is empty. */
typedef int fixture_serve(chronik_config *config, const char *warning);

/* Runs the command, whose words begin with `chronikd test`. Returns the exit code. */
int fixture_run(int argc, char **argv, fixture_serve *serve);

/* Returns the number of words before `--`. */
int fixture_own_words(int argc, char **argv);

#endif
