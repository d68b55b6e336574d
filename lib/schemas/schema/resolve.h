/* Schema resolution: reads a writer's records as a consumer with another version of the schema does. Any thread. */
#ifndef CNK_SCHEMA_RESOLVE_H
#define CNK_SCHEMA_RESOLVE_H

#include "schemas/schema/avro.h"

enum {
    CNK_SCHEMA_DIFFERS = 1, /* the reader sees other names or values than the writer */
    CNK_SCHEMA_UNFIT = 2,   /* the reader cannot hold some values, or lacks a default */
    CNK_SCHEMA_MISREAD = 4, /* the bytes mean something else to a reader that does not know their writer */
    CNK_SCHEMA_ALL_CHANGES = 7
};

/* Returns these bits for one field, such as "after.id", or with the path "" for whole records; or ENOMEM. `message` is
 * the records' Protobuf type; NULL: any. */
int cnk_schema_changes(const cnk_schema *reader, const cnk_schema *writer, const char *message, const char *path);
/* Makes a schema that decodes the writer's records with the reader's names, defaults and types, and serves for nothing
 * else. It borrows both schemas. Avro values that do not fit stay as they were written. With `adopts_times`, a plain
 * number takes the reader's date or time. Returns NULL without memory. */
cnk_schema *cnk_schema_resolve(const cnk_schema *reader, const cnk_schema *writer, bool adopts_times);

enum { CNK_SCHEMA_PATH_NAMES_MAX = 16 };

/* Finds the fields on a path such as "after.id", also if they have been renamed: Avro's by their aliases, and Protobuf's
 * by their numbers in `earlier`, which may be NULL. Returns how many names it has written, or 0 if a field is missing. */
size_t cnk_schema_follow(const cnk_schema *schema, const cnk_schema *earlier, const char *message, const char *path,
                         cnk_text ret_names[CNK_SCHEMA_PATH_NAMES_MAX]);

/* ---- between the formats ------------------------------------------------------------------------------------------ */

typedef struct cnk_schema_resolver {
    cnk_schema_checker c;
    int changes;
    bool adopts_times;
} cnk_schema_resolver;

/* Returns the rest of a path below the field `name`, or NULL if the path leads elsewhere. */
const char *cnk_schema_path_below(const char *path, const char *name);
/* Notes the changes on a path, and returns the resolved type. That is complete only for the path "". */
const cnk_avro_type *cnk_avro_resolve(cnk_schema_resolver *r, const cnk_avro_type *reader, const cnk_avro_type *writer,
                                      const char *path);

#endif
