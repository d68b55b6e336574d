/* The parts that `configure` can leave out. lib/assembly/stubs stands in for them. Any thread. */
#ifndef CNK_BASE_PARTS_H
#define CNK_BASE_PARTS_H

#include <stdbool.h>

typedef enum cnk_part {
    CNK_PART_SQL = 1,
    CNK_PART_SEARCH = 2,
    CNK_PART_REGISTRY = 4,
    CNK_PART_CONSOLE = 8,
    CNK_PART_HTTP = 16,
    CNK_PART_LINKS = 32,
    CNK_PART_TESTKIT = 64
} cnk_part;

#define CNK_NO_REGISTRY "this build of Chronik has no schema registry (configure --without-registry)"

extern const unsigned cnk_parts_left_out; /* The Makefile writes its definition. */

/* Returns whether this build lacks the part. */
static inline bool cnk_part_is_left_out(cnk_part part) { return cnk_parts_left_out & part; }

/* Returns the constant sentence with which a build without the part refuses it. */
static inline const char *cnk_part_refusal(cnk_part part) {
    switch (part) {
    case CNK_PART_SQL: return "this build of Chronik has no SQL (configure --without-sql)";
    case CNK_PART_SEARCH: return "this build of Chronik has no search (configure --without-search)";
    case CNK_PART_REGISTRY: return CNK_NO_REGISTRY;
    case CNK_PART_CONSOLE: return "this build of Chronik has no console (configure --without-console)";
    case CNK_PART_LINKS: return "this build of Chronik has no links (configure --without-links)";
    case CNK_PART_TESTKIT: return "this build of Chronik has no controls for tests (configure --without-testkit)";
    default: return "this build of Chronik has no HTTP (configure --without-http)";
    }
}

#endif
