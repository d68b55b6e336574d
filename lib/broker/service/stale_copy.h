/* The warning of searches and statements that read the copy of a link, while that lags or has stopped. Any thread. */
#ifndef CNK_SERVICE_STALE_COPY_H
#define CNK_SERVICE_STALE_COPY_H

enum { CNK_SERVICE_STALE_MS = 10000 }; /* a bound whose `behind_ms` has reached this gets the warning */

#define CNK_SERVICE_STALE_FORMAT                                                                                       \
    "'%s' is a copy that may lack records of its source. 'chronik-ctl link status' has its state and lag"

#endif
