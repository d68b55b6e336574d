/* Asks the node that runs with this configuration, over HTTP or HTTPS. */
#ifndef CHRONIKD_ASK_H
#define CHRONIKD_ASK_H

#include <stdbool.h>
#include <sys/types.h>

#include <chronik/node.h>

typedef struct ask_answer {
    int status;
    char *body; /* in `all` */
    char *all;  /* to be freed */
} ask_answer;

extern const char *ask_program;                      /* begins each message */
extern bool ask_json;                                /* answers come as JSON, and not as text for people */
int ask_fail(const char *what, const char *why);     /* says so; 1 */
const char *ask_bound(const chronik_config *config); /* the one address at which the node listens; NULL: at all */
/* 0; 1: the node could not be asked, which has been told. */
int ask_node(const chronik_config *config, const char *method, const char *target, ask_answer *ret_answer);
int ask_with(const chronik_config *config, const char *target, const char *json, ask_answer *ret_answer); /* a POST */
/* Prints the answer, or why there is none: 0 or 1. quiet: errors only. */
int ask_show(const chronik_config *config, const char *method, const char *target, bool quiet);

/* ---- other ways to the node --------------------------------------------------------------------------------------- */

enum { ASK_WHY_BYTES = 256, ASK_PATIENCE_S = 120 };
/* A program's own way, where it sets one: sends the request and returns all of the answer, to be freed. NULL: `why` says what went wrong. */
extern char *(*ask_carrier)(const char *host, const char *port, const char *request, char why[ASK_WHY_BYTES]);
extern const char
    *ask_login; /* the value of Authorization, which stands in for the key where there is none; NULL: none */
/* Calls `receive` until it returns 0 or less. All that has come, with a NUL behind it, to be freed; NULL: no memory. */
char *ask_receive_all(ssize_t (*receive)(void *arg, char *to, size_t len), void *arg);
int ask_connect(const char *host, const char *port); /* a socket, or -1 */
bool ask_stays_here(int fd);                         /* both ends of the connection have the same address */

#endif
