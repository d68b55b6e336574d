/* One issuer of tokens: the rules for them, and its keys, which are kept fresh.
 *
 *     job: cnk_oauth_verify ─► loop: cnk_oauth_judge ─► ACCEPTED, REFUSED or UNDECIDED
 *             ▲                        │  ▲      │
 *             └──────── VERIFY ────────┘  └ WAIT ┘ */
#ifndef CNK_OAUTH_OAUTH_H
#define CNK_OAUTH_OAUTH_H

#include <chronik/io.h>

#include "broker/oauth/jwt.h"
#include "platform/conf/conf.h"

typedef struct cnk_oauth cnk_oauth;

typedef struct cnk_oauth_options { /* all is borrowed */
    const cnk_conf *conf;
    const chronik_io *io;
    size_t number;                                       /* among the node's providers */
    void (*log)(void *arg, int level, const char *text); /* any thread */
    void *arg;
} cnk_oauth_options;

/* Opens the issuer that the options name. It reads files, but asks no other machine. EINVAL or EUNSUPPORTED with the
 * remedy, ENOMEM, errors of the keys' file. */
int cnk_oauth_open(const cnk_oauth_options *options, chronik_error *err, cnk_oauth **ret_oauth);
/* Frees the issuer and its keys. Call it after cnk_oauth_unwatch. NULL-safe. */
void cnk_oauth_close(cnk_oauth *oauth);
/* Returns whether `conf` has the same OAuth options as this issuer. */
bool cnk_oauth_serves(const cnk_oauth *oauth, const cnk_conf *conf);

/* Fetches the keys at once, and then regularly. Returns 0 or ENOMEM. The loop's thread. */
int cnk_oauth_watch(cnk_oauth *oauth, const chronik_loop *loop);
/* Stops fetching, and returns true once no fetch is under way. A stopping node repeats the call until then. The loop's
 * thread. */
bool cnk_oauth_settle(cnk_oauth *oauth);
/* Frees the timer of the regular fetches. The loop's thread. */
void cnk_oauth_unwatch(cnk_oauth *oauth);

/* ---- any thread ----------------------------------------------------------------------------------------------------- */

enum { CNK_OAUTH_PAUSE_MS = 10 };

typedef enum cnk_oauth_verdict {
    CNK_OAUTH_ACCEPTED,
    CNK_OAUTH_REFUSED,
    CNK_OAUTH_UNDECIDED, /* keys or memory are lacking; the client should try again */
    CNK_OAUTH_WAIT,      /* keys are being fetched; judge again after CNK_OAUTH_PAUSE_MS */
    CNK_OAUTH_VERIFY     /* new keys have come */
} cnk_oauth_verdict;

typedef struct cnk_oauth_check { /* the caller zeroes it, and sets the first two */
    cnk_text token;
    int64_t now_ms;
    cnk_jwt_result result;
    const char *subject; /* of an accepted token: the user without its prefix */
    uint64_t generation; /* of the keys that were used */
    int code;
    uint64_t fetch;    /* the number of the fetch that this token has caused; 0: none */
    uint64_t until_ns; /* the end of its wait */
} cnk_oauth_check;

/* Checks the token against the current keys, and leaves the outcome in `check`. It may take milliseconds, so it belongs
 * in a job. */
void cnk_oauth_verify(cnk_oauth *oauth, cnk_oauth_check *check);
/* Turns that outcome into a verdict, and counts it. A token that the keys do not verify may start a fetch. `own_loop`
 * is the caller's loop. */
cnk_oauth_verdict cnk_oauth_judge(cnk_oauth *oauth, cnk_oauth_check *check, const chronik_loop *own_loop);

/* Returns whether the issuer has withdrawn the key of an accepted token (cnk_jwt_result.key). *generation is that of
 * the last keys that had it, and is updated. The call takes no lock while the keys stay the same. */
bool cnk_oauth_is_withdrawn(cnk_oauth *oauth, uint64_t key, uint64_t *generation);

typedef struct cnk_oauth_stats {
    uint64_t generation; /* grows when the keys change */
    uint64_t keys;       /* that serve at `now_ms` */
    uint64_t fetches_failed, accepted, refused, undecided;
} cnk_oauth_stats;
/* Returns a consistent copy of the counters. */
cnk_oauth_stats cnk_oauth_stats_get(cnk_oauth *oauth, int64_t now_ms);

#endif
