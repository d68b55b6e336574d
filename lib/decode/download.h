/* Gets one schema and its references over Confluent's API. Any thread. */
#ifndef CNK_DECODE_DOWNLOAD_H
#define CNK_DECODE_DOWNLOAD_H

#include "decode/decode.h"
#include "store/post.h"

enum { DECODE_PATH_BYTES = 3 * CNK_DECODE_SUBJECT_BYTES + 64 };

/* The path of the subject's latest version; with NULL, that of the id or GUID. */
void cnk_decode_download_path(const cnk_decode_name *name, const char *subject, char ret_path[DECODE_PATH_BYTES]);
/* Blocks. ENOTFOUND: the registry has no such schema. EINVAL: the schema exceeds a limit, or lacks a reference.
 * Any other error has a sentence, and may pass. */
int cnk_decode_download(const cnk_poster *poster, const char *path, chronik_error *err, cnk_registry_image **ret_image);
const cnk_registry_version *cnk_decode_downloaded(const cnk_registry_image *image); /* NULL for NULL */

#endif
