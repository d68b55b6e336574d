#include "platform/base/put.h"

#include <stdarg.h>

#include "platform/base/ascii.h"

void cnk_putf(cnk_writer *w, const char *format, ...) {
    char text[512];
    va_list args;
    va_start(args, format);
    cnk_vsnprintf(text, sizeof text, format, args);
    va_end(args);
    cnk_put(w, text);
}
