/* Reads the certificates, the key and the authorities that options name. All functions block. */
#ifndef CNK_NET_KEYSTORE_H
#define CNK_NET_KEYSTORE_H

#include <chronik/io.h>

#include "platform/conf/conf.h"

enum { CNK_NET_CHAIN, CNK_NET_KEY, CNK_NET_AUTHORITIES, CNK_NET_PARTS };

typedef struct cnk_net_keystore {
    char *part[CNK_NET_PARTS]; /* each ends with a NUL; NULL: no option names it */
    size_t len[CNK_NET_PARTS];
    uint64_t hash; /* of the bytes as they were read */
} cnk_net_keystore;

/* Fills a zeroed keystore. Free it after a failure too. EINVAL, ENOMEM, errors of files. */
int cnk_net_keystore_read(cnk_net_keystore *keystore, const chronik_io *io, const cnk_conf *conf, chronik_error *err);
/* Turns the parts into PEM. The errors are those of cnk_tls_pem_of_store. */
int cnk_net_keystore_decode(cnk_net_keystore *keystore, const cnk_conf *conf, chronik_error *err);
/* Frees the parts. The struct stays the caller's. */
void cnk_net_keystore_free(cnk_net_keystore *keystore);
/* Returns whether both configurations name the same files and texts. */
bool cnk_net_keystore_same(const cnk_conf *a, const cnk_conf *b);
/* Returns the path of a part's file, or the name of the option that holds the part, for messages. */
const char *cnk_net_keystore_name(const cnk_conf *conf, int part);

/* Reads a file's first MiB and adds a NUL. A file with a byte order mark is converted to UTF-8. Free the result with
 * cnk_free. */
int cnk_net_file_read(const chronik_io *io, const char *path, chronik_error *err, char **ret_bytes, size_t *ret_len);

#endif
