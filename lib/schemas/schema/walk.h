/* The state of one walk over a schema or a JSON tree: its place, its limits, and its first error.
 *
 * The error is sticky. Functions that return false or NULL have set it. A walk belongs to one call. */
#ifndef CNK_SCHEMA_WALK_H
#define CNK_SCHEMA_WALK_H

#include "platform/base/json.h"
#include "platform/base/map.h"
#include "schemas/schema/schema.h"

enum { CNK_SCHEMA_WALK_DEPTH_MAX = 256, CNK_SCHEMA_PLACE_BYTES = 100, CNK_SCHEMA_INDEX_BYTES = 24 };

/* The members that annotate a record's JSON. */
#define CNK_SCHEMA_BRANCH "@type"
#define CNK_SCHEMA_UNKNOWN "@unknown"
#define CNK_SCHEMA_UNPACKED "@value"
#define CNK_SCHEMA_LOST "@lost"

typedef struct cnk_schema_walk {
    int rc;
    chronik_error *err; /* may be NULL */
    unsigned quiet;     /* above 0, EINVAL gets no text: the caller only tries */
    bool is_final;      /* the EINVAL ends all tries, and has its text */
    cnk_arena *arena;
    const cnk_schema *schema; /* an encoder's */
    size_t steps;
    unsigned depth, depth_max;
    const char *path[CNK_SCHEMA_WALK_DEPTH_MAX];
} cnk_schema_walk;

/* Sets EINVAL, with the place before the sentence. */
bool cnk_schema_fail(cnk_schema_walk *w, const char *format, ...) CHRONIK_PRINTF(2, 3);
bool cnk_schema_exceed(cnk_schema_walk *w, int limit, const char *unit); /* sets ETOOLARGE */
bool cnk_schema_ok(cnk_schema_walk *w, int rc);                          /* takes another function's result */
bool cnk_schema_step(cnk_schema_walk *w, size_t steps);

/* Goes one level down, unless it returns false. `name` may be NULL. */
bool cnk_schema_enter(cnk_schema_walk *w, const char *name);
static inline void cnk_schema_leave(cnk_schema_walk *w) { w->depth--; }
/* Goes down into the element of a list. `room` holds its name until the walk leaves it. */
bool cnk_schema_enter_index(cnk_schema_walk *w, size_t index, char room[CNK_SCHEMA_INDEX_BYTES]);
/* Joins the names of the levels with dots. A long place loses its beginning. */
void cnk_schema_place(const cnk_schema_walk *w, char ret_place[CNK_SCHEMA_PLACE_BYTES]);

/* These results live in the arena. */
void *cnk_schema_alloc(cnk_schema_walk *w, size_t count, size_t size); /* zeroed */
/* The next three return "" on failure. */
const char *cnk_schema_copy(cnk_schema_walk *w, cnk_text text);
const char *cnk_schema_prefix(cnk_schema_walk *w, char first, const char *name);
const char *cnk_schema_join(cnk_schema_walk *w, const char *scope, const char *name); /* the scope may be "" */
const cnk_json_value *cnk_schema_read_json(cnk_schema_walk *w, cnk_text text);

#endif
