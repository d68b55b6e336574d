/* Appends text to a writer, which keeps the errors. */
#ifndef CNK_BASE_PUT_H
#define CNK_BASE_PUT_H

#include <string.h>

#include <chronik/error.h>

#include "platform/base/bytes.h"

/* Appends a string without its NUL. */
static inline void cnk_put(cnk_writer *to, const char *text) { cnk_write_bytes(to, text, strlen(text)); }
/* Appends formatted text, cut at 511 bytes. */
void cnk_putf(cnk_writer *to, const char *format, ...) CHRONIK_PRINTF(2, 3);

#endif
