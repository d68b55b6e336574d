/* One version of a subject: its memory, its identity, and its JSON. Any thread. */
#ifndef CNK_REGISTRY_VERSION_H
#define CNK_REGISTRY_VERSION_H

#include "platform/base/json.h"
#include "schemas/registry/image.h"

enum { CNK_REGISTRY_ARENA_CHUNK_BYTES = 16 << 10 };

typedef struct cnk_registry_parsed {
    struct cnk_schema *schema; /* NULL: the text is invalid */
    chronik_error why;
} cnk_registry_parsed;

/* Returns a copy in one piece, with one reference. It gets its hash, and a GUID if it has none. NULL: no memory. */
cnk_registry_version *cnk_registry_version_copy(const cnk_registry_version *from);
/* Gives a reference back; the last one frees the version. NULL-safe. */
void cnk_registry_version_unref(cnk_registry_version *version);

/* Reads a version as requests, answers and records have it. Only `schema` is required: other texts are "" and numbers
 * -1 if they are absent. The result points into the tree and the arena. EINVAL with a sentence, ENOMEM. */
int cnk_registry_version_read(const cnk_json_value *object, cnk_arena *arena, chronik_error *err,
                              cnk_registry_version *ret_version);
/* Writes a version as JSON members, without braces. A GUID of zero is left out. */
void cnk_registry_version_put(cnk_writer *to, const cnk_registry_version *version);
/* Writes the same members as cnk_registry_version_put, but without subject, version and id. */
void cnk_registry_content_put(cnk_writer *to, const cnk_registry_version *version);

/* Writes a parsed JSON value as text again. */
void cnk_registry_tree_put(cnk_writer *to, const cnk_json_value *value);
/* Returns whether a value is absent, null, or has only such members. Clients send these in the place of absent
 * members. */
bool cnk_registry_is_empty(const cnk_json_value *value);
/* Returns whether a value is empty in that sense, false or "". */
bool cnk_registry_is_unset(const cnk_json_value *value);
/* Returns the value as JSON in the arena: "" if it is empty, NULL without memory. */
const char *cnk_registry_json_text(const cnk_json_value *value, cnk_arena *arena);

/* Reads a GUID of 32 hexadecimal digits and four dashes. Returns false for any other text. */
bool cnk_registry_guid_read(const char *text, cnk_uuid *ret_guid);
/* Returns the number in a text, or -1 if it is not one from 0 to INT32_MAX. */
int32_t cnk_registry_number(const char *text);
/* Returns a member's number, which may be quoted, or -1 if it is absent or not one from 0 to INT32_MAX. */
int32_t cnk_registry_member_number(const cnk_json_value *object, const char *name);
/* Returns a member's string, borrowed, or "" if it is absent, is no string, or contains a NUL. */
const char *cnk_registry_member_text(const cnk_json_value *object, const char *name);

#endif
