/* The schemas at one offset of the topic _schemas (G1). An image never changes, and any thread may use it. All that its
 * functions return lives as long as the image. NULL is the empty image, and every function accepts it.
 *
 * A subject such as ":.staging:orders-value" lies in the context ":.staging:". All others lie in the default context,
 * which is the empty text. Each context has ids of its own (G7). */
#ifndef CNK_REGISTRY_IMAGE_H
#define CNK_REGISTRY_IMAGE_H

#include <stdatomic.h>

#include "platform/base/map.h"
#include "platform/base/uuid.h"

#define CNK_REGISTRY_TOPIC "_schemas"

enum { CNK_REGISTRY_LATEST = -1 };
enum { CNK_REGISTRY_VERSIONS_MAX = 100000, CNK_REGISTRY_BYTES_MAX = 64 << 20, CNK_REGISTRY_SUBJECT_BYTES_MAX = 512 };
enum { CNK_REGISTRY_PURGE_SLOTS = 256 };

struct cnk_schema;

typedef struct cnk_registry_reference {
    const char *name, *subject;
    int32_t version;
} cnk_registry_reference;

/* One version of a subject. Images share it. */
typedef struct cnk_registry_version {
    const char *subject;
    size_t context_len; /* of the subject's prefix. With 0, the subjects of its references are taken as they are */
    int32_t version, id;
    const char *type; /* "AVRO", "PROTOBUF", "JSON", or another registry's own */
    cnk_text text;    /* with a NUL behind it */
    const cnk_registry_reference *references;
    size_t reference_count;
    const char *metadata, *rule_set; /* JSON objects, or "" */
    cnk_uuid guid;
    bool deleted;   /* softly: its id still works */
    bool moved;     /* another registry has made its text (G8) */
    int64_t offset; /* of its record */
    /* set by cnk_registry_draft_put */
    uint64_t hash; /* of text and references; the same on every node and in every release */
    size_t bytes;
    atomic_size_t refs;
    struct cnk_registry_parsed *_Atomic parsed;
    _Atomic uint64_t likeness; /* likeness.c's; 0: it is not known yet */
} cnk_registry_version;

/* The settings of a subject or a context, or with the subject "" the global ones. */
typedef struct cnk_registry_settings {
    const char *level, *mode, *normalize; /* constants; NULL: not set */
    char *others;                         /* the other members of its CONFIG, as a JSON object; NULL: none */
    char *alias;                          /* the subject that it stands for; NULL: none */
    bool unknown_mode;                    /* another registry's own mode, which counts as READONLY */
    char subject[];
} cnk_registry_settings;

typedef struct cnk_registry_image {
    atomic_size_t refs;
    cnk_registry_version **versions; /* by subject, then by version */
    size_t count, capacity;
    cnk_map by_id, by_guid, settings;
    cnk_map odd_keys; /* keys.c's */
    size_t *contexts; /* the index of each context's first version, without the default context */
    size_t context_count;
    bool ids_by_context; /* a CONTEXT record says that contexts count their own ids. Karapace's never do */
    bool has_moved;      /* some version is moved */
    cnk_uuid topic_id;
    int64_t end;         /* the offset behind its last record */
    int64_t last_offset; /* of that record; a leap may lie between it and `end` */
    int32_t highest_id;
    uint64_t bytes;                              /* of all versions */
    uint64_t skipped;                            /* records that are no registry's */
    bool foreign;                                /* another registry has written last (G5) */
    int64_t purged_ms[CNK_REGISTRY_PURGE_SLOTS]; /* the last permanent deletion among each slot's subjects; 0: none */
} cnk_registry_image;

typedef struct cnk_registry_range {
    cnk_registry_version *const *at;
    size_t count;
} cnk_registry_range;

/* Takes a reference, and returns the image. */
cnk_registry_image *cnk_registry_image_ref(cnk_registry_image *image);
/* Gives a reference back; the last one frees the image. */
void cnk_registry_image_unref(cnk_registry_image *image);

/* Returns the subject's prefix that names its context. */
cnk_text cnk_registry_context_of(const char *subject);
/* Returns the subject's place in `purged_ms`, which is the same in all contexts. */
size_t cnk_registry_purge_slot(const char *subject);
/* Returns the subject without ":.:", which names the default context. */
const char *cnk_registry_plain(const char *subject);
/* Returns the subject that an alias stands for, or else the subject itself. */
const char *cnk_registry_unaliased(const cnk_registry_image *image, const char *subject);
/* Resolves an alias for a reader: a subject that the default context lacks is taken from the first context that has
 * it. */
const char *cnk_registry_subject_for(const cnk_registry_image *image, const char *subject);

/* Returns a version with this id in the default context, or NULL. This and the lookups below find softly deleted
 * versions too. */
const cnk_registry_version *cnk_registry_by_id(const cnk_registry_image *image, int32_t id);
/* Returns a version with this id in the given context, or NULL. */
const cnk_registry_version *cnk_registry_by_id_in(const cnk_registry_image *image, cnk_text context, int32_t id);
/* Looks in the context in which the subject has this id, or else in the subject's own. `subject` may be NULL. */
const cnk_registry_version *cnk_registry_by_id_for(const cnk_registry_image *image, int32_t id, const char *subject);
/* Finds the subject's version with this id. It follows an alias, and also tries the other contexts for a subject of
 * the default one. The time grows with the subject's versions. */
const cnk_registry_version *cnk_registry_id_in_subject(const cnk_registry_image *image, int32_t id,
                                                       const char *subject);
/* Finds the target of a reference. A subject without a context lies in that of `from`. */
const cnk_registry_version *cnk_registry_referred(const cnk_registry_image *image, const cnk_registry_version *from,
                                                  const cnk_registry_reference *reference);
/* Returns the earliest version with this GUID, or NULL. */
const cnk_registry_version *cnk_registry_by_guid(const cnk_registry_image *image, const cnk_uuid *guid);
/* Returns a subject's version, or NULL. CNK_REGISTRY_LATEST is the highest version that is not deleted. */
const cnk_registry_version *cnk_registry_by_subject(const cnk_registry_image *image, const char *subject,
                                                    int32_t version);
/* Returns the versions of a subject, the oldest first. With NULL, those of all subjects. */
cnk_registry_range cnk_registry_versions(const cnk_registry_image *image, const char *subject);
/* Returns the index of the first version that does not sort before this one. */
size_t cnk_registry_position(const cnk_registry_image *image, const char *subject, int64_t version);
/* Returns the subject's own settings, or empty ones. It never returns NULL. */
const cnk_registry_settings *cnk_registry_settings_of(const cnk_registry_image *image, const char *subject);

/* Returns whether a version refers directly to one of a subject's versions from `first` to `last`. */
bool cnk_registry_refers(const cnk_registry_version *from, const char *subject, int32_t first, int32_t last);

/* Returns the prefix of the version's subject that names its context. */
static inline cnk_text cnk_registry_context_at(const cnk_registry_version *v) {
    return (cnk_text){v->subject, v->context_len};
}

/* Returns whether the settings have a member of a CONFIG record. A mode does not count. */
static inline bool cnk_registry_has_config(const cnk_registry_settings *s) {
    return s->level || s->normalize || s->others;
}

/* Returns the key in `by_id`. `first` is the index of the context's first version, and SIZE_MAX for the default
 * context. */
static inline uint64_t cnk_registry_id_key(size_t first, int32_t id) {
    return (uint64_t)(first + 1) << 32 | (uint32_t)id;
}

/* Gives the leniently parsed schema, with its references. The first call parses, so it belongs in a job. Errors:
 * ENOMEM; ENOTFOUND if the image lacks a reference; any other if the schema is invalid. `err` may be NULL. */
int cnk_registry_schema(const cnk_registry_image *image, const cnk_registry_version *version, chronik_error *err,
                        const struct cnk_schema **ret_schema);
/* Parses like cnk_registry_schema, but each time, and the caller owns the result. The version need not be in the
 * image. */
int cnk_registry_parse(const cnk_registry_image *image, const cnk_registry_version *version, chronik_error *err,
                       struct cnk_schema **ret_schema);

#endif
