/* Asks the node that runs with this configuration, over HTTP or HTTPS. */
#ifndef SERVER_HTTP_CLIENT_H
#define SERVER_HTTP_CLIENT_H

#include <stdbool.h>
#include <sys/types.h>

#include <chronik/node.h>

#include "connection.h"
#include "http_stream.h"

typedef struct http_response {
    int status;
    char *body; /* in `all` */
    char *all;  /* to be freed */
} http_response;

extern bool http_wants_json; /* answers come as JSON, and not as text for people */
extern bool http_wants_csv;
extern int http_timeout_s;
const char *
http_bind_address(const chronik_config *config);         /* the one address at which the node listens; NULL: at all */
bool http_has_credentials(const chronik_config *config); /* the admin key, or a login */
/* 0; 1: the node could not be asked, which has been told. */
int http_request(const chronik_config *config, const char *method, const char *target, http_response *ret_answer);
int http_post_json(const chronik_config *config, const char *target, const char *json,
                   http_response *ret_answer); /* a POST */
int http_send_json(const chronik_config *config, const char *method, const char *target, const char *json,
                   http_response *ret_answer); /* json NULL: no body */
/* A POST whose rows may come as a stream. */
int http_post_streaming(const chronik_config *config, const char *target, const char *json, http_stream *stream,
                        http_response *ret_answer);
/* Prints the message of a refusal on standard error; with http_wants_json, its whole body. */
void http_print_error(const http_response *response);
/* Prints the answer, or why there is none: 0 or 1. quiet: errors only. */
int http_show(const chronik_config *config, const char *method, const char *target, bool quiet);

/* ---- other ways to the node --------------------------------------------------------------------------------------- */

enum { HTTP_WHY_BYTES = CONNECTION_WHY_BYTES };
/* Where a program sets it, every request goes over TLS with this trust. NULL: the options of chronikd decide. */
extern connection_tls *http_trust;

typedef struct http_address {
    const char *host, *port;
} http_address;
/* Where a program sets it: called before the first request with the address of the configuration, which it may change. */
extern void (*http_locate)(http_address *at);
/* Sends a request as it stands, without a key. Returns all of the response, to be freed. NULL: `why` has the cause. */
char *http_exchange(const chronik_config *config, const http_address *at, const char *request,
                    char why[HTTP_WHY_BYTES]);

extern const char
    *http_authorization; /* the value of Authorization, which stands in for the key where there is none; NULL: none */
/* That value shows a password or a token, so it leaves this machine only over TLS. A program that sets it also sets this function, which ends the
 * program in place of such a request. */
extern void (*http_refuse_plaintext)(const char *host);
extern const char *http_previews; /* the value of Chronik-Preview, for all methods but GET; NULL: none */
/* Calls `receive` until it returns 0 or less. All that has come, with a NUL behind it, to be freed; NULL: no memory. */
char *http_receive_all(ssize_t (*receive)(void *arg, char *to, size_t len), void *arg);

#endif
