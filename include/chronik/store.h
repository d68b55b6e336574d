/* chronik/store.h: a store of objects: a bucket of S3, Google Cloud Storage or Azure, a directory, or the host's own.
 *
 * chronik_store_open opens a store by its URL, and chronik_store_new makes one of the host's functions. Either kind takes the old
 * records of a node (chronik_node_store_set), or those of a log without a node (chronik_log_store_set in chronik/log.h).
 *
 * Objects are written whole, never changed, and read in parts. Their keys are valid UTF-8 of 1 to 900 bytes without control
 * characters, and a path: neither "", "." nor ".." stands between their slashes.
 *
 * Threads: each function may be called from any thread, and by several at once. All of them block, for seconds if a store
 * is far away or has trouble, so call them from worker threads. Pointers are borrowed for the call. */
#ifndef CHRONIK_STORE_H
#define CHRONIK_STORE_H

#include <stddef.h>
#include <stdint.h>

#include <chronik/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct chronik_store_object {
    size_t size; /* sizeof(chronik_store_object) */
    const char *key;
    uint64_t length;
    int64_t time_ms; /* when it was written, by the store's clock: Unix time */
} chronik_store_object;

/* What an object is made of. It may be read more than once, and from any place, for a store tries again. */
typedef struct chronik_store_body {
    size_t size;                                                 /* sizeof(chronik_store_body) */
    uint64_t length;                                             /* of the whole */
    uint32_t crc32c;                                             /* of the whole (RFC 3720) */
    int (*read)(void *arg, uint64_t pos, void *buf, size_t len); /* all of it, and 0; else CHRONIK_E* */
    void *arg;
} chronik_store_body;

/* A store's functions; `self` is the store. All may answer EACCES (the store does not let us in, and its sentence says what to do),
 * EAGAIN (it is busy, or does not answer: later), EINVAL (no such key is possible), EIO, ENOMEM. */
typedef struct chronik_store_ops {
    size_t size; /* sizeof(chronik_store_ops) */
    /* Writes an object, all or nothing: it is durable when this returns. only_new: EEXIST where there is one with this key. A retry
     * can get EEXIST for its own object, if the first response was lost. To find out, read the object and compare it. ECORRUPT: the bytes
     * do not fit their CRC. Else what `body->read` says. */
    int (*put)(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err);
    /* Reads [pos, pos + len), or as far as the object goes, and returns the number of bytes. *ret_length (may be NULL): how long the whole
     * is; len 0 asks for that alone. ENOTFOUND: there is no such object. */
    int64_t (*get)(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                   uint64_t *ret_length);
    /* Calls back for each object whose key begins with `prefix` ("": all) and comes after `after` (NULL: from the start), in the order
     * of their bytes; some buckets list "a/" before "a-b/". A return other than 0 ends the walk, and is returned. */
    int (*list)(void *self, const char *prefix, const char *after,
                int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *err);
    int (*remove)(void *self, const char *key, chronik_error *err); /* 0 also where there is none */
} chronik_store_ops;

typedef struct chronik_store chronik_store;

/* Opens s3://, gs:// or az://bucket/prefix, file:///directory, or a path. url NULL: the store that the config names. The config has
 * keys, region and endpoint, and is copied; NULL: the defaults. No request goes to a bucket yet.
 * EINVAL: no such URL. ENOTFOUND: the directory is missing. EUNSUPPORTED: a library is missing. ENOMEM. */
CHRONIK_API int chronik_store_open(const chronik_config *config, const char *url, chronik_error *err,
                                   chronik_store **ret_store);

/* Makes a store of the host's functions; the table is copied. They get valid keys, and an `err` that is never NULL, whose text they
 * may fill. They must be thread-safe, give up in bounded time, and not call the node or log that uses the store.
 * release (may be NULL) runs once, in the call that gives up the last reference; it does not run if this function fails.
 * EINVAL: the table's size or one of its functions is missing. ENOMEM. */
CHRONIK_API int chronik_store_new(const chronik_store_ops *ops, void *self, void (*release)(void *self),
                                  chronik_error *err, chronik_store **ret_store);

/* Gives up the caller's reference. Nodes and logs hold their own, so the order of frees does not matter. NULL-safe. In a forked
 * child it does nothing. */
CHRONIK_API void chronik_store_free(chronik_store *store);

/* Returns the store's functions and their `self`, to call them or to wrap them in another store. Both are valid until chronik_store_free.
 * In a forked child the functions answer EFORKED. Returns NULL if an argument is NULL. */
CHRONIK_API const chronik_store_ops *chronik_store_ops_get(chronik_store *store, void **ret_self);

/* Returns the CRC-32C of a body. Begin with crc 0, and pass each result on with the next piece. */
CHRONIK_API uint32_t chronik_crc32c(uint32_t crc, const void *data, size_t len);

/* Gives a node its object store, before chronik_node_start, in place of one that was set before. The node knows it by the URL
 * `host:`, so recover.from=host: restores from it. The stores of a cluster's nodes must all reach the same objects.
 * The node holds a reference until it is freed. It calls the store within chronik_node_start and on its own threads, and a stop
 * waits for those calls. EINVAL: the node has been started, or its options name another store. EFORKED, ENOMEM. */
CHRONIK_API int chronik_node_store_set(chronik_node *node, chronik_store *store, chronik_error *err);

/* Finds out whether a store will do for Chronik, and tells what it finds, a line for each finding (borrowed for the call), on this
 * thread. It writes, lists, reads and removes a few small objects, and leaves nothing behind. url: s3://, gs:// or az://bucket/prefix, file:///directory or a
 * path; NULL: what the configuration names. Keys, region and endpoint are options (`s3.…`, `gcs.…`, `azure.…`). 0: it will do; EUNSUPPORTED: it
 * will not, or a library is missing, and the error says which. EINVAL: no such URL. Else what keeps us from looking, as above. */
CHRONIK_API int chronik_store_check(const chronik_config *config, const char *url,
                                    void (*line)(void *arg, const char *text), void *arg, chronik_error *err);

/* Looks for copies of data directories in a store (url as above), and tells of each directory's newest one, and of the kept ones, in lines. A node that is
 * started with recover.from and an empty data directory begins with these. verify: reads them, and checks that they are whole. 0; ENOTFOUND: there is
 * none; ECORRUPT: it is damaged, and the error says where. Damaged objects get a mark in the store, so that their node uploads them again.
 * Else as above. */
CHRONIK_API int chronik_store_backup(const chronik_config *config, const char *url, int verify,
                                     void (*line)(void *arg, const char *text), void *arg, chronik_error *err);

/* Makes the configuration's data directory from the newest copy, or a cluster's copies, as recover.from does, but starts no node. The
 * nodes that made them stop storing anything. 0; EEXIST: the directory has data; EBUSY: a node uses it, or a node of cluster.peers
 * still runs. Else as above. */
CHRONIK_API int chronik_store_restore(const chronik_config *config, const char *url,
                                      void (*line)(void *arg, const char *text), void *arg, chronik_error *err);

/* Works like chronik_store_restore, but makes a read-only data directory from the last backups up to at_ms, a Unix time. It changes nothing
 * in the store, and the nodes that use the store go on. A node on this directory serves the records of that time, and takes no new ones.
 * ENOTFOUND: no backup is so old. Else as above. */
CHRONIK_API int chronik_store_restore_at(const chronik_config *config, const char *url, int64_t at_ms,
                                         void (*line)(void *arg, const char *text), void *arg, chronik_error *err);

#ifdef __cplusplus
}
#endif
#endif
