/* Gets the text of a key set: from a file, from a URL, by OIDC discovery, or from its copy in the data directory. All functions block. One
 * thread at a time. */
#ifndef CNK_OAUTH_SOURCE_H
#define CNK_OAUTH_SOURCE_H

#include <chronik/io.h>

#include "platform/conf/conf.h"
#include "storage/store/post.h"

typedef struct cnk_key_source {
    const chronik_io *io;
    const char *url;        /* of the keys, or of the issuer */
    const char *file;       /* NULL: they come over HTTP */
    bool discovers;         /* `url` is the issuer */
    const char *token_file; /* "": requests carry no token */
    cnk_poster poster;      /* without headers */
    atomic_bool given_up;   /* any thread may set it: a fetch ends within about a second */
    const char *data_dir;
    char copy_name[40];
} cnk_key_source;

/* Borrows the options. `number` names the copy. EINVAL or EUNSUPPORTED with the remedy, ENOMEM. Close it after a failure too. */
int cnk_key_source_open(cnk_key_source *source, const chronik_io *io, const cnk_conf *conf, size_t number,
                        chronik_error *err);
void cnk_key_source_close(cnk_key_source *source);

int cnk_key_source_fetch(cnk_key_source *source, chronik_error *err, cnk_writer *json); /* into an empty writer */

int cnk_key_source_save(const cnk_key_source *source, cnk_text json, int64_t fetched_ms, chronik_error *err);
/* Returns when the copy was fetched; 0: there is none of this URL. */
int64_t cnk_key_source_load(const cnk_key_source *source, cnk_writer *json);

#endif
