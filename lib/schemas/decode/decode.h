/* Finds schemas in the topic _schemas, or at schema.registry.url. Shard 0's thread, unless a function says otherwise. */
#ifndef CNK_DECODE_DECODE_H
#define CNK_DECODE_DECODE_H

#include "platform/conf/conf.h"
#include "replication/meta/meta.h"
#include "schemas/decode/frame.h"
#include "schemas/registry/registry.h"
#include "schemas/registry/rights.h"

#define CNK_DECODE_OPTION "value.schema"
#define CNK_DECODE_TYPES_OPTION "schema.logical.types"
enum { CNK_DECODE_SUBJECT_BYTES = 1024, CNK_DECODE_WHY_BYTES = 160 };

/* Why a key or value stays bytes. Splits and subqueries have these numbers. */
typedef enum cnk_decode_problem {
    CNK_DECODE_FINE,
    CNK_DECODE_UNKNOWN,
    CNK_DECODE_INVALID,
    CNK_DECODE_MISFIT,
    CNK_DECODE_TOO_LARGE,
    CNK_DECODE_NOT_ASKED,
    CNK_DECODE_UNAVAILABLE,
    CNK_DECODE_REFUSED, /* only from cluster level 8 on; before, it counts as unknown */
    CNK_DECODE_PROBLEMS
} cnk_decode_problem;

/* Returns a constant text that explains the problem. Any thread. */
const char *cnk_decode_problem_text(cnk_decode_problem problem);
/* Returns whether the topic's option schema.logical.types is "all". That is the default, except for a pinned view. Any
 * thread; NULL-safe. */
bool cnk_decode_has_all_types(const cnk_meta_topic *topic, bool is_pinned);
/* Returns whether a link copies the topic, but not the schemas: an id may then mean another schema here. Any thread;
 * `topic` may be NULL. */
bool cnk_decode_has_foreign_ids(const cnk_meta_image *image, const cnk_meta_topic *topic);

typedef struct cnk_decode {
    /* given, and borrowed */
    cnk_shard *shard;
    const chronik_loop *loop;
    const chronik_io *io;
    cnk_registry *registry;
    _Atomic uint64_t *calls_open;
    /* its own */
    struct decode_outside *outside; /* NULL: schemas come from _schemas */
    _Atomic uint64_t undecoded, downloads, download_failures;
} cnk_decode;

/* Copies `given`, and prepares the outside registry if one is configured. Call it before the loops run. Errors have a
 * message; free *ret_decode after one, too. */
int cnk_decode_open(const cnk_decode *given, const cnk_conf *conf, chronik_error *err, cnk_decode **ret_decode);
/* Stops the downloads from an outside registry. NULL-safe. */
void cnk_decode_stop(cnk_decode *decode);
/* Frees the state and the downloaded schemas. NULL-safe. */
void cnk_decode_free(cnk_decode *decode);
/* Appends the metrics of decoding in Prometheus' format. They are zero if `decode` is NULL. */
void cnk_decode_metrics_put(cnk_decode *decode, cnk_writer *to);

/* The schemas as one query sees them (U1). Zeroed, it decodes nothing. */
typedef struct cnk_decode_session {
    cnk_decode *decode;
    bool confirm;
    bool is_plain;     /* it decodes for a view without a dialect (U6). May be set after the begin, like the next one */
    bool is_for_view;  /* it asks an outside registry for each id, however many are unknown */
    cnk_permit permit; /* of its user (U13). May be taken before or after the begin; the end releases it */
    unsigned misses;   /* at the outside registry */
    atomic_bool synced; /* from then on the next three are constant */
    cnk_registry_image *image;
    int error;
    uint64_t linked_ns;              /* when it read a _schemas that a link copies (U12); else 0 */
    atomic_bool caught_up;           /* the wait for that link is over; from then on the next one is constant */
    cnk_registry_image *later_image; /* NULL: the link still lags */
} cnk_decode_session;

/* Begins a zeroed session. With `confirm`, only the leader of the metadata can tell that there is no _schemas. `decode`
 * may be NULL. */
void cnk_decode_session_begin(cnk_decode_session *session, cnk_decode *decode, bool confirm);
/* Begins a session on the thread of another shard. The session's lookups still begin on shard 0. */
void cnk_decode_session_begin_on(cnk_decode_session *session, cnk_decode *decode, const cnk_shard *shard, bool confirm);
/* Ends the session, but keeps its permit for another begin. */
void cnk_decode_session_reset(cnk_decode_session *session);
/* Releases the session's image, and zeroes the session. */
void cnk_decode_session_end(cnk_decode_session *session);

typedef struct cnk_decode_lookup {
    /* asked */
    cnk_decode_session *session;
    cnk_decode_name name;
    const char *subject; /* unless NULL, its latest version is meant */
    const char *scope;   /* unless NULL, the subject in whose context an id is meant */
    /* These three are for an outside registry alone. */
    bool is_optional;  /* it only serves a warning, so its failure holds up no other lookup */
    bool is_current;   /* only a download that begins after the lookup may answer it */
    bool for_subjects; /* the image has no schema, but an empty version of each subject that has the id or GUID */
    void (*done)(struct cnk_decode_lookup *lookup);
    /* answered */
    cnk_decode_problem problem;
    cnk_registry_image *image; /* a reference for the caller */
    const cnk_registry_version *version;
    char why[CNK_DECODE_WHY_BYTES]; /* the registry is unavailable */
    /* private; zeroed at first */
    cnk_registry_sync sync;
    chronik_timer *timer; /* while it waits for a link */
    cnk_list link;
    bool checks_subjects;    /* it asks an outside registry for the subjects of the id, and then for the schema (U13) */
    uint64_t first_download; /* with `is_current`: the number of the first one that may answer */
} cnk_decode_lookup;

/* Answers a lookup from the session's image, without `done`. Returns false if it needs cnk_decode_lookup_begin. Any
 * thread. */
bool cnk_decode_lookup_try(cnk_decode_lookup *lookup);
/* Begins a lookup. `done` follows, perhaps before this returns. */
void cnk_decode_lookup_begin(cnk_decode_lookup *lookup);
/* Ends a pending lookup as unavailable, and calls `done` before it returns. */
void cnk_decode_lookup_cancel(cnk_decode_lookup *lookup);

#endif
