/* Reads the headers Accept and Accept-Encoding (RFC 9110, section 12.4). No state; any thread. */
#ifndef CNK_HTTP_ACCEPT_H
#define CNK_HTTP_ACCEPT_H

#include "platform/base/bytes.h"

/* Returns whether a header's value names this media type or coding with a weight above 0. Wildcards do not count. */
bool cnk_http_accepts(cnk_text list, const char *name);

#endif
