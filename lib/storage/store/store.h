/* store: stores of objects behind one table of functions, chronik_store_ops of chronik/store.h. README.md has the rest. */
#ifndef CNK_STORE_STORE_H
#define CNK_STORE_STORE_H

#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <chronik/io.h>
#include <chronik/store.h>

#include "platform/conf/conf.h"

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
    /* The time for an operation with all its tries. One that moves many bytes gets more. */
    uint32_t timeout_ms;
    bool times_reads;                    /* it holds for the reads of a directory, too, which then take a thread each */
    uint32_t pause_min_ms, pause_max_ms; /* between tries */
    uint64_t upload_bytes_per_s;         /* of all uploads together; 0: no limit */
    /* True: nobody waits for the store any more. Running operations end within a second or so, with EAGAIN. May be
     * NULL. */
    const atomic_bool *given_up;
    /* Receives messages for the operator, each once. May be NULL; any thread. */
    void (*tell)(void *arg, const char *text);
    void *tell_arg;
    chronik_store *host; /* the store behind the URL host:, borrowed like the texts. May be NULL */
} cnk_store_options;

/* The sys_errno of an EIO from a directory store whose path now leads to another directory, as after an unmount. */
#define CNK_STORE_REPLACED EXDEV

#define CNK_STORE_RATE_MIN 100000u /* a lower limit counts as this one: connections must not stall */

/* Fills the options from the configuration, whose texts they borrow. */
void cnk_store_options_of(const cnk_conf *conf, cnk_store_options *ret_options);
/* Returns whether the configuration names a store. */
bool cnk_store_wanted(const cnk_conf *conf);
/* Writes the URL of the store that the configuration names. Returns 0, or ETOOLARGE if `size` bytes are too few. */
int cnk_store_url_of(const cnk_conf *conf, char *ret_url, size_t size);

typedef struct cnk_store {
    const chronik_store_ops *ops;
    void *self;
    void (*free)(void *self);
} cnk_store; /* zeroed: none */

/* Opens the store at s3://, gs:// or az://bucket/prefix, file:///directory, host:, or a path. The directory has to be
 * there. Nothing is asked of a bucket yet. EINVAL, ENOTFOUND, EUNSUPPORTED (a library is missing), ENOMEM. */
int cnk_store_open(const char *url, const cnk_store_options *options, chronik_error *err, cnk_store *ret_store);
/* Frees the store and zeroes the struct. It accepts a zeroed one. */
void cnk_store_close(cnk_store *store);
/* Lets the next request go to a bucket that has just refused one. It accepts any store, and a zeroed one. Any thread. */
void cnk_store_forget_refusal(const cnk_store *store);
/* Returns the kind of store that a URL names, as a static string: s3, gcs, azure, host or directory. */
const char *cnk_store_kind(const char *url);
/* Checks an object's key. Returns EINVAL if it is too long, has a forbidden character, or has a part that is empty, "."
 * or "..". */
int cnk_store_key_check(const char *key, chronik_error *err);

/* Returns the body of an object that is in memory, with its CRC. It borrows the bytes. */
chronik_store_body cnk_store_body(const void *bytes, size_t len);

/* An io like the host's, whose disk opens and reads a store's objects as files, by their keys. With a zeroed store,
 * nothing can be opened. */
typedef struct cnk_objects cnk_objects;
/* Makes such an io over a borrowed store. With `ahead`, jobs fetch the next part for sequential readers, which wait for
 * these jobs. Returns 0 or ENOMEM. */
int cnk_objects_new(const chronik_io *io, const cnk_store *store, bool ahead, cnk_objects **ret_objects);
/* Lowers the memory for reading ahead. Call it before the first read. */
void cnk_objects_limit(cnk_objects *objects, uint64_t bytes);
/* Frees the io and its read-ahead. All its files must be closed. NULL-safe. */
void cnk_objects_free(cnk_objects *objects);
/* Returns the io, which lives as long as `objects`. */
const chronik_io *cnk_objects_io(const cnk_objects *objects);

/* Read-ahead across files, whose order only the caller knows. `objects` is the io above. Neither function waits for the store. */
typedef struct cnk_objects_ahead {
    uint32_t windows, depth; /* still to be started; in all */
} cnk_objects_ahead;
/* Returns, after a read, the read-ahead that is due in the next files. finished: the reader needs no more of this
 * one. */
cnk_objects_ahead cnk_objects_beyond(const chronik_io *objects, chronik_file *file, bool finished);
/* Starts the read-ahead in an object of this length, and leaves the rest in *ahead. */
void cnk_objects_fetch(const chronik_io *objects, const char *key, uint64_t bytes, cnk_objects_ahead *ahead);

/* Announces that the object is about to be opened, and has its index from `pos` to its end. One request then gets up to
 * 4 MiB of it. */
void cnk_objects_index(const chronik_io *objects, const char *key, uint64_t pos, uint64_t bytes);

/* Tests any store as chronik_store_check does. `nonce` makes the names of its objects unique. */
int cnk_store_check(const cnk_store *store, uint64_t nonce, void (*line)(void *arg, const char *text), void *arg,
                    chronik_error *err);

#endif
