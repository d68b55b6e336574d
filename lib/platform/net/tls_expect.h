/* A hint for a TLS stream, from a user that knows the length of its messages. The loop's thread only. */
#ifndef CNK_NET_TLS_EXPECT_H
#define CNK_NET_TLS_EXPECT_H

#include "platform/net/tls_stream.h"

/* Says, after a short receive, that the user needs so much more plaintext. The stream may hold back less for a moment. */
void cnk_net_tls_stream_expect(cnk_net_tls_stream *secure, size_t bytes);

#endif
