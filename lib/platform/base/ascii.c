/* Numbers are converted by the C library, with the calling thread switched to the C locale for the call. */
#include "platform/base/ascii.h"

#include <errno.h>
#include <locale.h>
#include <stdio.h>
#ifdef __APPLE__
#include <xlocale.h>
#endif

#undef strtod

typedef struct locales {
    locale_t c, before;
} locales;

int cnk_strncasecmp(const char *a, const char *b, size_t len) {
    for (size_t i = 0; i < len; i++) {
        const int difference = cnk_tolower((unsigned char)a[i]) - cnk_tolower((unsigned char)b[i]);
        if (difference != 0 || a[i] == '\0') return difference;
    }
    return 0;
}

/* glibc and musl return a static object for this locale. If another library has no memory for it, the host's locale stays. */
static locales c_locale_enter(void) {
    const locale_t c = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    return (locales){c, uselocale(c)};
}

static void c_locale_leave(locales l) {
    const int e = errno;
    uselocale(l.before);
    if (l.c) freelocale(l.c);
    errno = e;
}

double cnk_strtod(const char *text, char **ret_end) {
    const locales l = c_locale_enter();
    const double value = strtod(text, ret_end);
    c_locale_leave(l);
    return value;
}

int cnk_vsnprintf(char *ret_text, size_t size, const char *format, va_list args) {
    const locales l = c_locale_enter();
    const int len = vsnprintf(ret_text, size, format, args);
    c_locale_leave(l);
    return len;
}

int cnk_snprintf(char *ret_text, size_t size, const char *format, ...) {
    va_list args;
    va_start(args, format);
    const int len = cnk_vsnprintf(ret_text, size, format, args);
    va_end(args);
    return len;
}
