/* Text as people, editors and shells hand it over: encodings, line ends, blanks, quotes, characters that are not seen.
 * Private to conf. */
#ifndef CNK_CONF_TEXT_H
#define CNK_CONF_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

enum { CNK_TEXT_FILE_BYTES_MAX = 1 << 20, CNK_TEXT_SHOWN_MAX = 100 };

/* Calls cnk_text_file_decode for a file of up to 1 MiB. `latin1` allows that encoding as the fallback. */
int cnk_text_decode(const char *bytes, size_t len, bool latin1, const char *path, chronik_error *err, char **ret_text,
                    size_t *ret_len);

/* The part of `text` without what surrounds a value by accident: blanks, line ends, characters that are not seen and, where
 * `quotes` says so, pairs of quotes. */
const char *cnk_text_trim(const char *text, bool quotes, size_t *ret_len);

/* The text for a message: characters that are not seen as \x0d or \u00a0, and cut where it is long. Returns buf. */
const char *cnk_text_show(const char *text, size_t len, char buf[CNK_TEXT_SHOWN_MAX]);

#endif
