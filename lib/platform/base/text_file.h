/* The one reader of text files that a person wrote: byte order marks, encodings and line ends. Pure; any thread.
 *
 * A whole file has one encoding:
 *
 *     the file has                              its encoding
 *     a byte order mark                         that of the mark: UTF-8 or UTF-16
 *     a valid multi-byte character of UTF-8     UTF-8
 *     neither                                   the caller's fallback
 *
 * A file is refused if it is invalid in that encoding, or has a NUL. */
#ifndef CNK_BASE_TEXT_FILE_H
#define CNK_BASE_TEXT_FILE_H

#include <chronik/error.h>

#include "platform/base/bytes.h"

#define CNK_TEXT_FILE_MARK "\xef\xbb\xbf" /* the byte order mark of UTF-8 */

/* CNK_TEXT_REFUSED accepts only ASCII as the fallback. */
typedef enum cnk_text_fallback { CNK_TEXT_REFUSED, CNK_TEXT_LATIN_1, CNK_TEXT_WINDOWS_1252 } cnk_text_fallback;

/* Returns the length of the byte order mark: 3 in UTF-8, 2 in UTF-16, or 0. */
size_t cnk_text_file_mark(cnk_text bytes);

/* Converts a file to UTF-8 without a mark, in which '\n' ends each line. The result ends with a NUL that *ret_len does not
 * count; free it with cnk_free. EINVAL names `path`, the line and the remedy. ENOMEM. */
int cnk_text_file_decode(cnk_text bytes, cnk_text_fallback fallback, const char *path, chronik_error *err,
                         char **ret_text, size_t *ret_len);

#endif
