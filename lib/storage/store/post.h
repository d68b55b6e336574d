/* POST and GET requests over HTTP or HTTPS, for other modules. They block, so they belong into jobs. Any thread. */
#ifndef CNK_STORE_POST_H
#define CNK_STORE_POST_H

#include <stdatomic.h>

#include <chronik/error.h>

#include "platform/base/bytes.h"

typedef struct cnk_poster { /* the caller fills in all but `transfer`; everything is borrowed */
    const char *url;
    const char *const *headers; /* "name: value", ended by NULL */
    const char *ca_file;        /* "": the system's authorities */
    bool trusts_system;         /* for GET: the system's folder of authorities counts beside `ca_file` */
    const char *cert_file;      /* for GET: the client's certificate in PEM; NULL: none */
    const char *key_file;       /* NULL: `cert_file` has the key too */
    uint32_t timeout_ms;
    const atomic_bool *given_up; /* true: a request under way ends soon */
    struct cnk_transfer *transfer;
} cnk_poster;

struct cnk_conf;
/* Returns the file that the variable SSL_CERT_FILE names, or "". It is "" also if s3.ca.file is set. */
const char *cnk_poster_ambient_authorities(const struct cnk_conf *conf);

/* Prepares `transfer`, and sends nothing. Returns 0, ENOMEM, or EUNSUPPORTED if libcurl is missing. */
int cnk_poster_open(cnk_poster *poster);
/* Frees `transfer`. The other members stay the caller's. */
void cnk_poster_close(cnk_poster *poster);

typedef struct cnk_post_answer {
    int64_t retry_s;  /* Retry-After, if it is a number; else 0 or less */
    uint8_t head[32]; /* the body's first bytes, and zeros behind a short one */
} cnk_post_answer;

/* Posts the data. Returns the answer's HTTP status, or an error if no answer came. */
int cnk_poster_send(const cnk_poster *poster, cnk_text data, chronik_error *err, cnk_post_answer *ret_answer);
/* Sends a GET for `url`, follows no redirect, and returns as cnk_poster_send does. Appends the answer's body to `body`;
 * ETOOLARGE: that of a 200 has more than `bytes_max`. Without TLS it goes through no proxy. `ret_retry_s` may be NULL,
 * and is as in cnk_post_answer. */
int cnk_poster_get(const cnk_poster *poster, const char *url, size_t bytes_max, chronik_error *err, cnk_writer *body,
                   int64_t *ret_retry_s);
/* Posts `data` to the poster's URL, and appends the answer's body as cnk_poster_get does. */
int cnk_poster_ask(const cnk_poster *poster, cnk_text data, size_t bytes_max, chronik_error *err, cnk_writer *body);

#endif
