/* store: stores of objects behind one table of functions, chronik_store_ops of chronik/store.h. README.md has the rest. */
#ifndef CNK_STORE_STORE_H
#define CNK_STORE_STORE_H

#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <chronik/io.h>
#include <chronik/store.h>

#include "conf/conf.h"

/* Texts are borrowed for as long as a store lives that was opened with them; none is NULL, "" is unset. */
typedef struct cnk_store_options {
    /* S3 and its like */
    const char *endpoint, *region, *ca_file;
    bool path_style, plain; /* bucket in the path; http where the endpoint does not say */
    const char *access_key, *secret_key, *session_token;
    const char *ca_bundle;        /* wins over ca_file */
    const char *sse, *sse_key_id; /* as the headers have them */
    bool content_md5;
    /* Where keys come from if those are unset; see credentials.c. */
    const char *role_arn, *role_session, *identity_token_file, *sts_endpoint;
    const char *container_uri, *container_path, *container_endpoint, *container_token, *container_token_file;
    const char *metadata_endpoint;
    bool metadata_disabled;
    struct {
        const char *endpoint, *credentials_file, *metadata_host;
        bool metadata_disabled;
    } gcs;
    struct {
        const char *endpoint, *account, *key, *sas;
        const char *tenant, *client, *client_secret, *token_file, *authority, *metadata_endpoint;
        bool emulator, metadata_disabled;
    } azure;
    /* What an operation and all its tries may take; one that moves many bytes has more. */
    uint32_t timeout_ms;
    uint32_t pause_min_ms, pause_max_ms; /* between tries */
    uint64_t upload_bytes_per_s;         /* of all uploads together; 0: no limit */
    /* True: nobody waits for the store any more. What is under way ends within a second or so, with EAGAIN. May be NULL. */
    const atomic_bool *given_up;
    /* Sentences that somebody should read, each once. May be NULL; any thread. */
    void (*tell)(void *arg, const char *text);
    void *tell_arg;
    chronik_store *host; /* the store behind the URL host:, borrowed like the texts. May be NULL */
} cnk_store_options;

/* The sys_errno of an EIO from a directory store whose path now leads to another directory, as after an unmount. */
#define CNK_STORE_REPLACED EXDEV

#define CNK_STORE_RATE_MIN 100000u /* a lower limit counts as this one: connections must not stall */

/* What the configuration says; its texts are the configuration's. */
void cnk_store_options_of(const cnk_conf *conf, cnk_store_options *ret_options);
bool cnk_store_wanted(const cnk_conf *conf); /* it names one */
/* The URL of the store that the configuration names, for which `size` bytes are enough room; else ETOOLARGE. */
int cnk_store_url_of(const cnk_conf *conf, char *ret_url, size_t size);

typedef struct cnk_store {
    const chronik_store_ops *ops;
    void *self;
    void (*free)(void *self);
} cnk_store; /* zeroed: none */

/* s3://, gs:// or az://bucket/prefix, file:///directory, host:, or a path. The directory has to be there. Nothing is asked of a bucket yet. EINVAL, ENOTFOUND,
 * EUNSUPPORTED (a library is missing), ENOMEM. */
int cnk_store_open(const char *url, const cnk_store_options *options, chronik_error *err, cnk_store *ret_store);
void cnk_store_close(cnk_store *store);                       /* accepts none */
const char *cnk_store_kind(const char *url);                  /* s3, gcs, azure, host or directory; static */
int cnk_store_key_check(const char *key, chronik_error *err); /* EINVAL: no object can have this key */

/* The body of an object that is in memory, with its CRC. It borrows the bytes. */
chronik_store_body cnk_store_body(const void *bytes, size_t len);

/* A store's objects as files that can be opened and read, by their keys: an io like the host's, but for its disk. Of a store that is none nothing
 * can be opened. ahead: who reads on has the next part on its way, by jobs; readers wait for these. */
typedef struct cnk_objects cnk_objects;
/* ENOMEM */
int cnk_objects_new(const chronik_io *io, const cnk_store *store, bool ahead, cnk_objects **ret_objects);
void cnk_objects_free(cnk_objects *objects); /* all files are closed; NULL-safe */
const chronik_io *cnk_objects_io(const cnk_objects *objects);

/* Read-ahead across files, whose order only the caller knows. `objects` is the io above. Neither function waits for the store. */
typedef struct cnk_objects_ahead {
    uint32_t windows, depth; /* still to be started; in all */
} cnk_objects_ahead;
/* After a read: the read-ahead that is due in the next files. finished: the reader needs no more of this one. */
cnk_objects_ahead cnk_objects_beyond(const chronik_io *objects, chronik_file *file, bool finished);
/* Starts it in an object of this length, and leaves the rest in *ahead. */
void cnk_objects_fetch(const chronik_io *objects, const char *key, uint64_t bytes, cnk_objects_ahead *ahead);

/* The object is about to be opened, and has its index from `pos` to its end: one request gets it, up to 4 MiB. */
void cnk_objects_index(const chronik_io *objects, const char *key, uint64_t pos, uint64_t bytes);

/* As chronik_store_check, of any store. `nonce` makes the names of its objects unique. */
int cnk_store_check(const cnk_store *store, uint64_t nonce, void (*line)(void *arg, const char *text), void *arg,
                    chronik_error *err);

#endif
