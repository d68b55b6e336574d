/* A known mistake, which a simulation puts back to see that it finds it. */
#ifndef CNK_META_BUGS_H
#define CNK_META_BUGS_H

#include <stdbool.h>

#ifdef CNK_TEST_HOOKS
extern bool cnk_meta_bug_revives; /* a snapshot lacks the mark of a deleted topic */
#define CNK_META_BUG_REVIVES cnk_meta_bug_revives
#else
#define CNK_META_BUG_REVIVES false
#endif

#endif
