/* The header `traceparent` (W3C Trace Context, section 3.2), in lower-case hex:
 *
 *     version (2) - trace id (32) - parent's span id (16) - flags (2)
 *
 * Versions after 00 may go on behind another dash. Version ff and ids of zeros are not valid. */
#include <string.h>

#include "platform/trace/trace.h"

enum { TRACE_AT = 3, SPAN_AT = 36, FLAGS_AT = 53, PARENT_BYTES = 55 };

static bool read_hex(const char *from, uint8_t *to, size_t len) {
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < len; i++) {
        const char *high = memchr(digits, from[2 * i], 16), *low = memchr(digits, from[2 * i + 1], 16);
        if (!high || !low) return false;
        to[i] = (uint8_t)((high - digits) * 16 + (low - digits));
    }
    return true;
}

bool cnk_trace_parent_read(cnk_text text, cnk_trace_parent *ret_parent) {
    static const uint8_t zeros[16];
    cnk_trace_parent p;
    uint8_t version, flags;
    if (text.len < PARENT_BYTES || !read_hex(text.p, &version, 1) || version == 0xff) return false;
    if (text.len > PARENT_BYTES && (version == 0 || text.p[PARENT_BYTES] != '-')) return false;
    if (text.p[TRACE_AT - 1] != '-' || text.p[SPAN_AT - 1] != '-' || text.p[FLAGS_AT - 1] != '-') return false;
    if (!read_hex(text.p + TRACE_AT, p.trace, sizeof p.trace) || !read_hex(text.p + SPAN_AT, p.span, sizeof p.span) ||
        !read_hex(text.p + FLAGS_AT, &flags, 1))
        return false;
    if (memcmp(p.trace, zeros, sizeof p.trace) == 0 || memcmp(p.span, zeros, sizeof p.span) == 0) return false;
    p.sampled = flags & 1;
    *ret_parent = p;
    return true;
}
