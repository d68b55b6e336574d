/* Parses the head and the chunks of an HTTP/1.x request (RFC 9112). No I/O and no memory; any thread. */
#ifndef CNK_HTTP_PARSE_H
#define CNK_HTTP_PARSE_H

#include "platform/base/bytes.h"

enum { CNK_HTTP_METHOD_MAX = 8, CNK_HTTP_TARGET_MAX = 2048 }; /* bytes, with the NUL */
enum { CNK_HTTP_HEAD_MAX = 24 << 10 }; /* also of a body's chunk extensions and trailers together */

/* Why the server itself refuses a request. metrics.c has the names. */
typedef enum cnk_http_cause {
    CNK_HTTP_MALFORMED,
    CNK_HTTP_TOO_LARGE,
    CNK_HTTP_SLOW_CLIENT,
    CNK_HTTP_SLOW_HANDLER,
    CNK_HTTP_CONNECTIONS,
    CNK_HTTP_MEMORY,
    CNK_HTTP_STOPPING,
    CNK_HTTP_CAUSES
} cnk_http_cause;

typedef struct cnk_http_refusal {
    int status;
    cnk_http_cause cause;
    const char *why;
} cnk_http_refusal;

typedef struct cnk_http_head {
    cnk_text method, path, query; /* point into the head; the path has no scheme and no host */
    cnk_text agent;               /* likewise: User-Agent; null without one */
    uint64_t content_length;      /* UINT64_MAX: that or more */
    bool chunked, gzip, deflate;
    bool expects_continue;
    bool takes_chunks; /* the client can read a chunked answer */
    bool keeps_alive;  /* another request may follow on the connection */
} cnk_http_head;

/* Returns the length of the head at the start of `bytes`, with its empty line, or 0 if it is incomplete. An earlier call has
 * searched the first `searched` bytes in vain. */
size_t cnk_http_head_end(cnk_text bytes, size_t searched);
/* Parses a whole head. Returns NULL, or a constant refusal. */
const cnk_http_refusal *cnk_http_head_parse(cnk_text text, cnk_http_head *ret_head);
/* Finds the method and the path in any bytes that begin a request. Either may be empty. */
cnk_http_head cnk_http_head_guess(cnk_text bytes);
/* Returns the refusal for `bytes`, whose head is longer than CNK_HTTP_HEAD_MAX. */
const cnk_http_refusal *cnk_http_head_too_long(cnk_text bytes);

typedef struct cnk_http_chunks { /* zeroed at first */
    uint64_t left;               /* of the chunk's data */
    uint32_t extra_bytes;        /* in extensions and trailers */
    uint8_t state, digits;
    bool done;                       /* the body has ended */
    const cnk_http_refusal *refusal; /* NULL: no error so far */
} cnk_http_chunks;

/* Reads a chunked body up to the end of its next piece of data, which may be empty. Returns the number of bytes that it has used.
 * After `done` or a refusal it uses none. */
size_t cnk_http_chunks_read(cnk_http_chunks *chunks, cnk_text bytes, cnk_text *ret_data);

#endif
