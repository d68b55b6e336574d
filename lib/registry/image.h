/* The schemas at one offset of the topic _schemas (G1). An image never changes, and any thread may use it. All that its
 * functions return lives as long as the image. NULL is the empty image, and every function accepts it. */
#ifndef CNK_REGISTRY_IMAGE_H
#define CNK_REGISTRY_IMAGE_H

#include <stdatomic.h>

#include "base/map.h"
#include "base/uuid.h"

#define CNK_REGISTRY_TOPIC "_schemas"

enum { CNK_REGISTRY_LATEST = -1 };
enum { CNK_REGISTRY_VERSIONS_MAX = 100000, CNK_REGISTRY_BYTES_MAX = 64 << 20, CNK_REGISTRY_SUBJECT_BYTES_MAX = 512 };

struct cnk_schema;

typedef struct cnk_registry_reference {
    const char *name, *subject;
    int32_t version;
} cnk_registry_reference;

/* One version of a subject. Images share it. */
typedef struct cnk_registry_version {
    const char *subject;
    int32_t version, id;
    const char *type; /* "AVRO", "PROTOBUF", "JSON", or another registry's own */
    cnk_text text;    /* with a NUL behind it */
    const cnk_registry_reference *references;
    size_t reference_count;
    const char *metadata, *rule_set; /* JSON objects, or "" */
    cnk_uuid guid;
    bool deleted;   /* softly: its id still works */
    int64_t offset; /* of its record */
    /* set by cnk_registry_draft_put */
    uint64_t hash; /* of text and references; the same on every node and in every release */
    size_t bytes;
    atomic_size_t refs;
    struct cnk_registry_parsed *_Atomic parsed;
} cnk_registry_version;

/* The settings of a subject, or with the subject "" those of all. */
typedef struct cnk_registry_settings {
    const char *level, *mode, *normalize; /* constants; NULL: not set */
    char subject[];
} cnk_registry_settings;

typedef struct cnk_registry_image {
    atomic_size_t refs;
    cnk_registry_version **versions; /* by subject, then by version */
    size_t count, capacity;
    cnk_map by_id, by_guid, settings;
    cnk_uuid topic_id;
    int64_t end; /* the offset behind its last record */
    int32_t highest_id;
    uint64_t bytes;   /* of all versions */
    uint64_t skipped; /* records that are no registry's */
    bool foreign;     /* another registry has written last (G5) */
} cnk_registry_image;

typedef struct cnk_registry_range {
    cnk_registry_version *const *at;
    size_t count;
} cnk_registry_range;

cnk_registry_image *cnk_registry_image_ref(cnk_registry_image *image); /* returns it */
void cnk_registry_image_unref(cnk_registry_image *image);

/* These find softly deleted versions too. NULL: there is none. */
const cnk_registry_version *cnk_registry_by_id(const cnk_registry_image *image, int32_t id);
const cnk_registry_version *cnk_registry_by_guid(const cnk_registry_image *image, const cnk_uuid *guid);
/* CNK_REGISTRY_LATEST is the highest version that is not deleted. */
const cnk_registry_version *cnk_registry_by_subject(const cnk_registry_image *image, const char *subject,
                                                    int32_t version);
/* The versions of a subject, the oldest first. With NULL, those of all subjects. */
cnk_registry_range cnk_registry_versions(const cnk_registry_image *image, const char *subject);
/* The index of the first version that does not sort before this one. */
size_t cnk_registry_position(const cnk_registry_image *image, const char *subject, int64_t version);
const cnk_registry_settings *cnk_registry_settings_of(const cnk_registry_image *image,
                                                      const char *subject); /* never NULL */

/* The parsed schema, with its references. The first call parses, so it belongs in a job. Errors: ENOMEM; ENOTFOUND if
 * the image lacks a reference; any other if the schema is invalid. `err` may be NULL. */
int cnk_registry_schema(const cnk_registry_image *image, const cnk_registry_version *version, chronik_error *err,
                        const struct cnk_schema **ret_schema);
/* The same, but it parses each time, and the caller owns the result. The version need not be in the image. */
int cnk_registry_parse(const cnk_registry_image *image, const cnk_registry_version *version, chronik_error *err,
                       struct cnk_schema **ret_schema);

#endif
