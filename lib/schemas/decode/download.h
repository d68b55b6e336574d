/* Gets one schema and its references over Confluent's API. Any thread. */
#ifndef CNK_DECODE_DOWNLOAD_H
#define CNK_DECODE_DOWNLOAD_H

#include "schemas/decode/decode.h"
#include "storage/store/post.h"

enum { DECODE_PATH_BYTES = 3 * CNK_DECODE_SUBJECT_BYTES + 64 };

typedef struct decode_download {
    /* asked */
    const cnk_poster *poster;
    cnk_text address; /* without a final slash */
    char path[DECODE_PATH_BYTES];
    int32_t id;        /* that the path names; 0: the answer tells it */
    bool for_subjects; /* as in the lookup */
    bool lacks_health; /* the registry has no /_health; it lasts from one download to the next, until an outage */
    /* answered */
    cnk_registry_image *image; /* a reference for the caller; NULL after an error */
    int64_t retry_s;           /* with EAGAIN: the registry's Retry-After, or 0 or less */
    chronik_error err;
} decode_download;

/* The path of the lookup's schema. It is also its key in the cache. */
void cnk_decode_download_path(const cnk_decode_lookup *lookup, char ret_path[DECODE_PATH_BYTES]);
/* Blocks. These are the registry's verdicts on the schema. ENOTFOUND: it has none. ETOPICAUTH: it refuses this one.
 * EINVAL: the schema exceeds a limit, or lacks a reference.
 * Any other error is an outage, and has a sentence. EAGAIN: the registry is busy, or still loads its schemas. */
int cnk_decode_download(decode_download *download);
static inline bool cnk_decode_is_outage(int error) {
    return error && error != CHRONIK_ENOTFOUND && error != CHRONIK_ETOPICAUTH && error != CHRONIK_EINVAL;
}
const cnk_registry_version *cnk_decode_downloaded(const cnk_registry_image *image); /* NULL for NULL */

#endif
