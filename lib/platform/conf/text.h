/* Text as people, editors and shells hand it over: encodings, line ends, blanks, quotes, characters that are not seen.
 * Private to conf. */
#ifndef CNK_CONF_TEXT_H
#define CNK_CONF_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

enum { CNK_TEXT_FILE_BYTES_MAX = 1 << 20, CNK_TEXT_SHOWN_MAX = 100 };

/* The character at p, and its length in bytes; -1 and 1 where the bytes are not UTF-8 (RFC 3629). p < end. */
int32_t cnk_text_char(const char *p, const char *end, size_t *ret_len);

/* Writes the character in UTF-8, of up to 4 bytes, and returns their number. */
size_t cnk_text_put(char *to, int32_t c);

/* A file as UTF-8 with '\n' at the ends of lines: a byte-order mark is taken off, UTF-16 is converted, CR and CR LF become
 * '\n'. Bytes that are not UTF-8 are Latin-1 where `latin1` allows it, else EINVAL with the line. The result ends with a
 * NUL that *ret_len does not count; free it with cnk_free. */
int cnk_text_decode(const char *bytes, size_t len, bool latin1, const char *path, chronik_error *err, char **ret_text,
                    size_t *ret_len);

/* The part of `text` without what surrounds a value by accident: blanks, line ends, characters that are not seen and, where
 * `quotes` says so, pairs of quotes. */
const char *cnk_text_trim(const char *text, bool quotes, size_t *ret_len);

/* The text for a message: characters that are not seen as \x0d or \u00a0, and cut where it is long. Returns buf. */
const char *cnk_text_show(const char *text, size_t len, char buf[CNK_TEXT_SHOWN_MAX]);

#endif
