/* What the files of this module tell each other. */
#ifndef CNK_STORE_INTERNAL_H
#define CNK_STORE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>

#include "platform/base/bytes.h"
#include "platform/base/json.h"
#include "storage/store/store.h"

enum { CNK_STORE_KEY_MAX = 900, CNK_STORE_PREFIX_MAX = 100 }; /* bytes; S3 takes 1,024 in all */

int cnk_store_local_open(const char *directory, chronik_error *err, cnk_store *ret_store); /* local.c */
/* Wraps a directory store, so that its reads time out. ENOMEM leaves it as it is. */
int cnk_store_time_reads(cnk_store *store, const cnk_store_options *options, chronik_error *err);

typedef struct cnk_dialect cnk_dialect; /* bucket.h */
extern const cnk_dialect cnk_dialect_s3, cnk_dialect_gcs, cnk_dialect_azure;
/* place: "bucket/prefix" */
int cnk_bucket_open(const cnk_dialect *dialect, const char *place, const cnk_store_options *options, chronik_error *err,
                    cnk_store *ret_store);

/* ---- times.c: Unix time in ms ----------------------------------------------------------------------------------- */

enum { CNK_STORE_TIME_BYTES = 17, CNK_STORE_DATE_BYTES = 80 };

int64_t cnk_store_now_ms(void);
int64_t cnk_store_time_iso(const char *text);  /* 2026-12-24T02:22:46.123Z; -1: it is none */
int64_t cnk_store_time_http(const char *text); /* Thu, 24 Dec 2026 02:22:46 GMT (RFC 9110, section 5.6.7); -1 */
void cnk_store_time_amz(int64_t time_ms, char ret_text[CNK_STORE_TIME_BYTES]); /* 20261224T022246Z */
void cnk_store_date_http(int64_t time_ms, char ret_text[CNK_STORE_DATE_BYTES]);

/* ---- transfer.c: one HTTP request and its answer, through libcurl ------------------------------------------------ */

enum { CNK_TRANSFER_TEXT_MAX = 8 << 20 }; /* of an answer that is no object */

typedef struct cnk_transfer cnk_transfer; /* keeps connections for the next request; any thread */

/* ca_file replaces the system's authorities, unless it is "". EUNSUPPORTED: libcurl is missing. */
int cnk_transfer_new(const char *ca_file, chronik_error *err, cnk_transfer **ret_transfer);
void cnk_transfer_free(cnk_transfer *transfer); /* NULL-safe; after the last request has ended */

typedef struct cnk_request {
    const char *method, *url;
    const char *const *headers;     /* "name: value", ended by NULL */
    const chronik_store_body *body; /* NULL: none */
    void *into;                     /* where the bytes of an object go; NULL: an answer's go to its text */
    size_t into_len;
    uint32_t timeout_ms;
    uint32_t connect_ms;         /* the part of it for connecting; 0: the default */
    bool may_pause;              /* the server may be silent for all of `timeout_ms` */
    const char *cert_file;       /* the client's certificate in PEM; NULL: none */
    const char *key_file;        /* NULL: `cert_file` has the key too */
    bool trusts_system;          /* its folder of authorities counts beside the transfer's ca_file */
    bool direct;                 /* through no proxy, whatever the environment says */
    const atomic_bool *given_up; /* true: it ends soon, with EAGAIN; may be NULL */
} cnk_request;

typedef struct cnk_answer {
    int status;      /* 0: none came */
    size_t got;      /* bytes in `into` */
    int64_t length;  /* of the whole object; -1: it was not said */
    int64_t date_ms; /* the other's clock; -1 */
    int64_t retry_s; /* Retry-After, if it is a number; else 0 or less */
    char region[64]; /* where the bucket is, if it was said */
    cnk_writer text; /* the body, where it did not go to `into`; NUL behind it */
    char why[160];   /* why none came */
} cnk_answer;

/* 0: an answer has come, whatever it says. EAGAIN: none, or not all of it. ENOMEM, ETOOLARGE; else what `body->read` said. The
 * answer is to be freed in any case. */
int cnk_transfer_run(cnk_transfer *transfer, const cnk_request *request, cnk_answer *ret_answer);
void cnk_answer_free(cnk_answer *answer);
int64_t cnk_store_number(const char *text); /* decimal and not negative; else -1 */

/* Test builds reach this machine alone, so that no test asks a cloud's metadata service for keys. */
bool cnk_transfer_may_reach(const struct sockaddr *address);

/* ---- sign.c: Signature Version 4 --------------------------------------------------------------------------------- */

#define CNK_SIGN_UNSIGNED "UNSIGNED-PAYLOAD"
enum { CNK_SIGN_MAX = 1024, CNK_SIGN_CRC_BYTES = 9 };

typedef struct cnk_sign {
    const char *method, *path, *query; /* encoded, as they are sent; the query's parts in order */
    const char *const *headers; /* "name: value", lower case, in order, ended by NULL; host and x-amz-date are there */
    const char *payload;        /* its SHA-256 in hex, or CNK_SIGN_UNSIGNED */
    const char *time;           /* as x-amz-date has it */
    const char *region, *access_key, *secret_key;
} cnk_sign;

/* "authorization: …". ETOOLARGE, ENOMEM. */
int cnk_sign_v4(const cnk_sign *sign, char ret_header[CNK_SIGN_MAX]);
/* Appends the text percent-encoded; slashes stay where it is a path. */
void cnk_sign_encode(cnk_writer *out, const char *text, bool path);
void cnk_sign_add(cnk_writer *out, const char *text);                      /* as it is */
void cnk_sign_field(cnk_writer *out, const char *name, const char *value); /* the name as it is, the value encoded */
void cnk_sign_headers(cnk_writer *out, const char *const *headers);        /* "name:value", a line each */
void cnk_sign_base64(const void *bytes, size_t len, char *ret_text, size_t size); /* len > 0; the text must fit */
void cnk_sign_crc(uint32_t crc, char ret_text[CNK_SIGN_CRC_BYTES]);               /* big-endian, in base64 */
/* The body's MD5 in base64, from a pass that also checks its CRC. ECORRUPT, ENOMEM, or what `body->read` said. */
int cnk_sign_md5(const chronik_store_body *body, char *ret_text, size_t size);
const char *cnk_sign_aws_domain(const char *region); /* amazonaws.com, or that of the region's partition; static */

/* ---- answers.c: what stores say ---------------------------------------------------------------------------------- */

int cnk_answers_load(chronik_error *err); /* EUNSUPPORTED: libxml2 is missing */

typedef struct cnk_said {
    char code[64], message[512], region[64]; /* "": not said */
} cnk_said;
/* An answer that is no error's leaves all empty. */
void cnk_answers_error(const void *xml, size_t len, cnk_said *ret_said);

typedef int (*cnk_store_each)(void *arg, const chronik_store_object *object); /* as in chronik_store_ops */

typedef struct cnk_list_end {
    bool more;
    char token[4096]; /* asks for the next page */
} cnk_list_end;

/* A page of a list, of S3 and of Azure. ECORRUPT: it is none. */
int cnk_answers_list(const void *xml, size_t len, cnk_store_each each, void *arg, cnk_list_end *ret_end);
int cnk_answers_blobs(const void *xml, size_t len, cnk_store_each each, void *arg, cnk_list_end *ret_end);

/* ---- answers_json.c: the same of Google, and of OAuth 2.0 -------------------------------------------------------- */

/* Begins the arena, which is to be freed in any case. ECORRUPT, ENOMEM. */
int cnk_answers_json(const void *json, size_t len, cnk_arena *arena, const cnk_json_value **ret_root);
/* A member that is a string or a number; "" if there is none, or if it contains NUL. `object` may be NULL. */
const char *cnk_answers_member(const cnk_json_value *object, const char *name);
void cnk_answers_error_json(const void *json, size_t len, cnk_said *ret_said);
int cnk_answers_items(const void *json, size_t len, cnk_store_each each, void *arg, cnk_list_end *ret_end);

/* ---- credentials.c ------------------------------------------------------------------------------------------------ */

enum { CNK_KEYS_FILE_MAX = 16384, CNK_KEYS_URL_MAX = 2048 };

/* A bearer token is a session_token alone. */
typedef struct cnk_keys {
    char access_key[256], secret_key[256], session_token[8192];
    int64_t end_ms; /* INT64_MAX: they do not end */
} cnk_keys;

/* Takes what stands under one of the four names that all sources use, and ignores others. 0, ETOOLARGE. */
int cnk_keys_set(cnk_keys *keys, const char *name, const char *text);
int cnk_answers_keys_xml(const void *xml, size_t len, cnk_keys *ret_keys); /* of STS. ECORRUPT */
int cnk_keys_json(const char *text, size_t len, cnk_keys *ret_keys);       /* of containers and machines. ECORRUPT */
int cnk_answers_token(const void *json, size_t len, int64_t now_ms,
                      cnk_keys *ret_keys); /* of OAuth. ECORRUPT, ENOMEM */

typedef struct cnk_credentials cnk_credentials;

/* One cloud's way to its keys. */
typedef struct cnk_keys_source {
    const char *variables; /* that hold keys, for messages */
    int (*fetch)(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys);
    void (*read_error)(const void *text, size_t len, cnk_said *ret_said);
} cnk_keys_source;
extern const cnk_keys_source cnk_keys_of_aws, cnk_keys_of_google, cnk_keys_of_azure; /* the last two: tokens.c */

struct cnk_credentials {
    const cnk_keys_source *source; /* NULL: the keys are empty */
    const cnk_store_options *options;
    cnk_transfer *transfer;
    pthread_mutex_t mutex;
    pthread_cond_t fetched;
    bool fetching;
    int64_t next_ms; /* when to ask again after a failure */
    cnk_keys keys;   /* end_ms 0: none yet */
    int failure;     /* of the last fetch, for the threads that have waited for it */
    chronik_error why;
};

void cnk_credentials_init(cnk_credentials *c, const cnk_store_options *options, cnk_transfer *transfer);
void cnk_credentials_free(cnk_credentials *c);
/* Copies keys that are valid now. May ask others for them. EACCES: there are none. EAGAIN: they may come later. */
int cnk_credentials_get(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys);
void cnk_credentials_refused(cnk_credentials *c); /* the store says that they have ended */

/* For sources. Both try once. Unless the status is 200, they fail with EAGAIN or EACCES, and name `who`. The answer is to be freed in any case. */
int cnk_credentials_post(cnk_credentials *c, const char *url, const char *accept, const cnk_writer *form,
                         const char *who, chronik_error *err, cnk_answer *ret_answer);
/* Asks a service of this machine, through no proxy. `header` may be NULL. */
int cnk_credentials_ask_near(cnk_credentials *c, const char *method, const char *url, const char *header,
                             const char *who, chronik_error *err, cnk_answer *ret_answer);
/* A file's text without white space at its end. one_line: control characters are refused. EACCES, ENOMEM. */
int cnk_credentials_read(const char *path, bool one_line, chronik_error *err, char ret_text[CNK_KEYS_FILE_MAX]);
/* Secrets go over plain HTTP only to this machine and to containers' agents. */
bool cnk_credentials_may_go(const char *url);

/* The system's entropy, in the form that mbedtls asks for (tokens.c). 0 or -1. */
int cnk_store_random(void *unused, uint8_t *ret_bytes, size_t len);

/* ---- verdict.c: what to do after an answer ------------------------------------------------------------------------ */

typedef enum cnk_then {
    CNK_THEN_END,   /* it is as it is */
    CNK_THEN_AGAIN, /* after a pause */
    CNK_THEN_CLOCK, /* with the store's time */
    CNK_THEN_KEYS,  /* with new keys */
    CNK_THEN_LIST,  /* the object is missing only if the list lacks it too */
    CNK_THEN_THAW,  /* the object is archived; this ends the operation, too */
    CNK_THEN_REST   /* it stays so until somebody acts */
} cnk_then;

typedef struct cnk_verdict {
    int error; /* 0: well done */
    cnk_then then;
    const char *text; /* what is wrong and what to do about it; "": the store's own words have to do */
} cnk_verdict;

/* `code`: the error's, "" where there is none. */
cnk_verdict cnk_verdict_of(int status, const char *code);
cnk_verdict cnk_verdict_of_azure(int status, const char *code);
/* Full jitter: anything from nothing to what doubles with each try (0, 1, …) and ends at the largest. */
uint32_t cnk_verdict_pause(uint32_t tries, uint32_t min_ms, uint32_t max_ms, uint64_t random);

/* ---- pace.c ---- */

#define CNK_PACE_UPLOADS 4u /* at once, under a rate */
/* Wraps the store. ENOMEM: it is as it was. */
int cnk_pace(cnk_store *store, const cnk_store_options *options, chronik_error *err);
/* Returns the wrapped store, or the store itself if it has no rate. */
const cnk_store *cnk_pace_inner(const cnk_store *store);
/* The same bytes, for a pass that sends nothing. */
const chronik_store_body *cnk_pace_unpaced(const chronik_store_body *body);

#endif
