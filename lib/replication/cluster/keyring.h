/* The keys of a cluster's nodes, by their data directories. Pure. */
#ifndef CNK_CLUSTER_KEYRING_H
#define CNK_CLUSTER_KEYRING_H

#include "platform/base/bytes.h"
#include "platform/base/uuid.h"
#include "replication/meta/meta.h"

typedef struct cnk_keyring_row {
    cnk_uuid directory, key;
} cnk_keyring_row;

typedef struct cnk_keyring {
    size_t count; /* 0: the cluster has not recorded its keys */
    cnk_keyring_row rows[CNK_META_NODES_MAX];
} cnk_keyring;

enum { CNK_KEYRING_BYTES_MAX = CNK_META_NODES_MAX * sizeof(cnk_keyring_row) };

/* Returns the directory's key, or NULL. */
const cnk_uuid *cnk_keyring_find(const cnk_keyring *keyring, const cnk_uuid *directory);
/* Returns whether this is the directory's key. */
bool cnk_keyring_has(const cnk_keyring *keyring, const cnk_uuid *directory, const cnk_uuid *key);
/* Sets the directory's key. A full keyring takes no further directory. */
void cnk_keyring_set(cnk_keyring *keyring, const cnk_uuid *directory, const cnk_uuid *key);
/* Returns whether both have the same rows in the same order. */
bool cnk_keyring_equal(const cnk_keyring *a, const cnk_keyring *b);
/* Gives the keys that the metadata records. There are none below CNK_META_KEYS_LEVEL. */
void cnk_keyring_of_image(const cnk_meta_image *image, cnk_keyring *ret_keyring);

/* Appends the rows, each: 16 directory · 16 key. */
void cnk_keyring_write(const cnk_keyring *keyring, cnk_writer *w);
/* Reads rows up to the reader's end. Returns 0, or EPROTO and leaves the output alone. */
int cnk_keyring_read(cnk_reader *r, cnk_keyring *ret_keyring);

#endif
