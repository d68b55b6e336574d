/* The storage knows streams by number, and people know topics. Any thread. */
#ifndef CNK_META_STREAM_NAMES_H
#define CNK_META_STREAM_NAMES_H

#include "replication/meta/meta.h"

enum { CNK_META_NAMED_BYTES = 1400 };

/* Copies a message of the storage, with "partition 0 of topic t" or "the metadata" for each "stream N" that the image knows. The
 * stream `named`, unless it is 0, is left out: the caller names it. `image` may be NULL. Returns `ret_text`. */
const char *cnk_meta_name_streams(const cnk_meta_image *image, uint64_t named, const char *text,
                                  char ret_text[CNK_META_NAMED_BYTES]);

#endif
