/* The tag of the idempotency keys that the broker gives to copies of scheduled records. Logs store it. Such keys have a limit of
 * their own, so they evict no key of a client (K15). */
#ifndef CNK_LOG_COPY_TAG_H
#define CNK_LOG_COPY_TAG_H

enum { CNK_LOG_COPY_TAG = 1 };

#endif
