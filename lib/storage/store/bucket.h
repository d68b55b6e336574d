/* A bucket behind HTTP. bucket.c has the parts that all services share; a dialect (s3.c, gcs.c, azure.c) words the requests and reads the
 * answers of one service. */
#ifndef CNK_STORE_BUCKET_H
#define CNK_STORE_BUCKET_H

#include "storage/store/internal.h"

enum { CNK_BUCKET_HOST_MAX = 300, CNK_BUCKET_NAME_MAX = 222, CNK_LINES_MAX = 12 };

typedef struct cnk_bucket {
    const cnk_dialect *dialect;
    cnk_store_options options;
    cnk_transfer *transfer;
    cnk_credentials credentials;
    bool fixed_keys;                /* they are options: asking again brings no others */
    const char *scheme;             /* https:// or http:// */
    char host[CNK_BUCKET_HOST_MAX]; /* with its port, where it has one */
    char base[CNK_BUCKET_HOST_MAX]; /* the start of all paths, without a slash at its end */
    char name[CNK_BUCKET_NAME_MAX + 1];
    char prefix[CNK_STORE_PREFIX_MAX + 2]; /* ends with a slash, or is empty */
    _Atomic int64_t skew_ms;               /* the store's clock is so much ahead */
    atomic_bool skew_told, slowness_told;
    atomic_bool unconditional; /* the service refuses the condition of put if absent */
    pthread_mutex_t mutex;
    uint64_t rest_until_ns; /* under the mutex, as the next: until then requests are refused without asking */
    chronik_error refusal;
} cnk_bucket;

/* A request's headers. */
typedef struct cnk_lines {
    char *text[CNK_LINES_MAX + 1];
    int count;
    bool failed; /* no memory */
} cnk_lines;

void cnk_lines_add(cnk_lines *l, const char *format, ...) CHRONIK_PRINTF(2, 3);

typedef enum cnk_bucket_verb { CNK_BUCKET_PUT, CNK_BUCKET_GET, CNK_BUCKET_LIST, CNK_BUCKET_REMOVE } cnk_bucket_verb;

/* One operation, with all its tries. */
typedef struct cnk_bucket_call {
    cnk_bucket_verb verb;
    const char *key;                                         /* LIST: the start of the keys */
    char name[CNK_STORE_PREFIX_MAX + CNK_STORE_KEY_MAX + 2]; /* the same behind the bucket's prefix */
    const chronik_store_body *body;                          /* PUT */
    bool only_new;
    char range[64]; /* GET */
    void *into;
    size_t into_len;
    const char *after, *token; /* LIST: the last name so far, and the token of the last page; "": none */
    int64_t time_ms;           /* of this try, by the store's clock */
    bool keyless;              /* this try has got no keys */
    bool doubtful;             /* it ended with CNK_THEN_LIST */
    bool is_trimmed;           /* LIST: `name` is without the dots that the dialect trims */
    bool is_slow;              /* LIST: a try has timed out, so the next one gets longer */
    /* The dialect's part */
    const char *method;
    cnk_writer path, query;    /* encoded; bucket.c ends them with NUL */
    cnk_writer before, behind; /* sent around the body */
    char mark[48];             /* computed once for all tries: a checksum, or a boundary */
} cnk_bucket_call;

struct cnk_dialect {
    const char *scheme, *bucket_variable; /* for messages */
    size_t name_max;
    bool trims_dots;  /* the store drops the dots at the end of a folder's name, except in a list's prefix */
    bool lists_after; /* a list begins behind `after`; otherwise bucket.c skips names up to it */
    /* Sets the endpoint and the source of keys. */
    int (*open)(cnk_bucket *b, chronik_error *err);
    /* Fills in its part of the call. 0, or the body's error. */
    int (*prepare)(const cnk_bucket *b, cnk_bucket_call *c);
    /* The headers of one try. */
    int (*sign)(const cnk_bucket *b, const cnk_bucket_call *c, const cnk_keys *keys, cnk_lines *l);
    /* An answer that is no success. */
    cnk_verdict (*judge)(const cnk_bucket_call *c, const cnk_answer *a, cnk_said *ret_said);
    int (*read_page)(const void *text, size_t len, cnk_store_each each, void *arg, cnk_list_end *ret_end);
};

/* Sets scheme, host and base from "[http[s]://]host[:port][/path]". False: it is no endpoint. */
bool cnk_bucket_endpoint(cnk_bucket *b, const char *endpoint);

#endif
