/* The process of `chronikd test` that owns the nodes. See fixture.h. */
#ifndef CHRONIKD_FIXTURE_KEEPER_H
#define CHRONIKD_FIXTURE_KEEPER_H

#include "fixture.h"
#include "fixture_nodes.h"

enum { FIXTURE_EXIT_START = 1, FIXTURE_EXIT_UNPROVED = 1, FIXTURE_EXIT_USAGE = 2 };

typedef struct fixture_keeper_setup {
    int count;
    char **words; /* between `test` and `--` */
    const char *directory;
    fixture_serve *serve;
    int lifeline; /* its end means that the fixture ends; a byte, that the command has passed */
    int report;   /* gets the lines NAME=VALUE for the command; -1: there is no command, and standard input is obeyed */
} fixture_keeper_setup;

/* Starts the nodes and keeps them until the end. Then it removes the directory, and returns the exit code. */
int fixture_keeper_run(const fixture_keeper_setup *setup);

/* Removes a directory with all that it holds, if it exists. */
void fixture_remove(const char *directory);

#endif
