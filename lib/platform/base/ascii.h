/* Letters and numbers as the C locale has them, whichever locale the host has set. In Turkish the small I is no i, and many
 * languages have a decimal comma.
 *
 * A file that includes this header gets these functions under the standard names. tests/lint/check_symbols finds the files that
 * use the C library's. Any thread. */
#ifndef CNK_BASE_ASCII_H
#define CNK_BASE_ASCII_H

#include <ctype.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Returns whether `c` is one of 0 to 9. */
static inline bool cnk_isdigit(int c) { return c >= '0' && c <= '9'; }
/* Returns whether `c` is one of a to z. */
static inline bool cnk_islower(int c) { return c >= 'a' && c <= 'z'; }
/* Returns whether `c` is one of A to Z. */
static inline bool cnk_isupper(int c) { return c >= 'A' && c <= 'Z'; }
/* Returns whether `c` is an ASCII letter. */
static inline bool cnk_isalpha(int c) { return cnk_islower(c) || cnk_isupper(c); }
/* Returns whether `c` is an ASCII letter or digit. */
static inline bool cnk_isalnum(int c) { return cnk_isalpha(c) || cnk_isdigit(c); }
/* Returns whether `c` is a space, or one of \t, \n, \v, \f and \r. */
static inline bool cnk_isspace(int c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
/* Converts A to Z to lower case, and returns any other value unchanged. */
static inline int cnk_tolower(int c) { return cnk_isupper(c) ? c - 'A' + 'a' : c; }
/* Converts a to z to upper case, and returns any other value unchanged. */
static inline int cnk_toupper(int c) { return cnk_islower(c) ? c - 'a' + 'A' : c; }
/* Returns whether `c` is a hexadecimal digit of either case. */
static inline bool cnk_isxdigit(int c) { return cnk_isdigit(c) || (cnk_tolower(c) >= 'a' && cnk_tolower(c) <= 'f'); }

/* Compares at most `len` bytes like strncmp, but ignores the case of ASCII letters. */
int cnk_strncasecmp(const char *a, const char *b, size_t len);
/* Compares like strcmp, but ignores the case of ASCII letters. */
static inline int cnk_strcasecmp(const char *a, const char *b) { return cnk_strncasecmp(a, b, SIZE_MAX); }

/* Calls strtod in the C locale, so the decimal separator is a point. */
double cnk_strtod(const char *text, char **ret_end);

/* Calls snprintf in the C locale, which formats with %f, %e or %g need. cnk_putf and cnk_error format this way too. */
int cnk_snprintf(char *ret_text, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Calls vsnprintf in the C locale. */
int cnk_vsnprintf(char *ret_text, size_t size, const char *format, va_list args) __attribute__((format(printf, 3, 0)));

#undef isalnum
#define isalnum cnk_isalnum
#undef isalpha
#define isalpha cnk_isalpha
#undef isdigit
#define isdigit cnk_isdigit
#undef islower
#define islower cnk_islower
#undef isspace
#define isspace cnk_isspace
#undef isupper
#define isupper cnk_isupper
#undef isxdigit
#define isxdigit cnk_isxdigit
#undef strcasecmp
#define strcasecmp cnk_strcasecmp
#undef strncasecmp
#define strncasecmp cnk_strncasecmp
#undef strtod
#define strtod cnk_strtod
#undef tolower
#define tolower cnk_tolower
#undef toupper
#define toupper cnk_toupper

#endif
