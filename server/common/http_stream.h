/* Receives an answer of any length, and hands its body on while it comes. */
#ifndef SERVER_HTTP_STREAM_H
#define SERVER_HTTP_STREAM_H

#include <stdbool.h>
#include <sys/types.h>

typedef struct http_stream {
    bool (*take)(struct http_stream *stream, const char *bytes, size_t len); /* false ends the transfer */
    bool is_begun; /* the answer has the status 200 and is no JSON, so its body goes to `take` */
    bool is_whole; /* that body has reached its last chunk, or its length */
} http_stream;

/* Returns as http_receive_all does. If the stream has begun, the result has no body, and its head includes the trailers. */
char *http_stream_receive(http_stream *stream, ssize_t (*receive)(void *arg, char *to, size_t len), void *arg);

#endif
