/* Caches the schemas that one reader of a topic has met. One thread at a time. */
#ifndef CNK_DECODE_SCHEMAS_H
#define CNK_DECODE_SCHEMAS_H

#include "schemas/decode/decode.h"
#include "schemas/schema/selection.h"

enum {
    CNK_DECODE_KEPT_MAX = 1024,    /* the first schemas, which are never forgotten */
    CNK_DECODE_SCHEMAS_MAX = 8192, /* then the others are */
    CNK_DECODE_NOTE_BYTES = 640
};

typedef struct cnk_decode_entry {
    cnk_decode_name name;
    size_t number;              /* in the order of their first use */
    cnk_decode_problem problem; /* of the schema */
    cnk_decode_problem noted;   /* of a record */
    const cnk_schema *schema;   /* NULL with a problem, and for the subject of the keys */
    cnk_schema_type type;
    int32_t id;           /* of the schema, in its registry */
    uint64_t fingerprint; /* equal ones decode alike; 0 with a problem */
    cnk_registry_image *image;
    const cnk_registry_version *version;
    unsigned part; /* that named it first */
    enum {
        CNK_NEEDLES_UNTRIED,
        CNK_NEEDLES_STORED,
        CNK_NEEDLES_ADDED
    } needles;                  /* these two are search/match/decoded.c's */
    cnk_schema_symbols symbols; /* those with a needle */
    bool selected;              /* these two are decoder.c's */
    cnk_schema_selection *selection;
    /* These belong to evolution.h. */
    bool is_compared, is_outdated, is_checked;
    cnk_registry_image *latest_image;
    const cnk_schema *latest; /* of its subject; NULL: unknown */
    cnk_schema *resolved;     /* unless NULL, it decodes in the place of `schema` */
    const char *message;      /* the Protobuf type of an outdated entry's first record */
    bool has_other_messages;
    /* These belong to renames.h. */
    struct cnk_decode_rename *renames; /* NULL: the JSON keeps the schema's names */
    size_t rename_count, rename_capacity;
} cnk_decode_entry;

/* What a decoder does about the other versions of a subject. Each includes those before it. */
typedef enum cnk_decode_evolution {
    CNK_DECODE_AS_WRITTEN,
    CNK_DECODE_CHECKS_OPTION, /* it notes if those of value.schema differ in their encoding */
    CNK_DECODE_COMPARES,      /* it finds the latest version of each schema */
    CNK_DECODE_RESOLVES       /* it decodes with that version as the reader's */
} cnk_decode_evolution;

enum { CNK_DECODE_PATH_BYTES = 256 };

/* Returns the nth path that a reader needs of a key or value, which may lie in `room`. "": all of it. NULL: there are no more. */
typedef const char *cnk_decode_paths(void *arg, unsigned part, size_t n, char room[CNK_DECODE_PATH_BYTES]);

typedef struct cnk_decode_schemas { /* zeroed at first */
    const char *topic, *option;     /* option: value.schema, or NULL */
    const char *message;            /* the option's Protobuf type */
    bool has_all_types;             /* may be set after the begin: see cnk_decode_has_all_types */
    bool has_foreign_ids;           /* may be set after the begin: see cnk_decode_has_foreign_ids */
    cnk_decode_evolution evolution; /* may be set after the begin */
    bool reads_envelopes;           /* likewise: see connect.h */
    bool needs_all_fields;          /* likewise: the reader must learn of broken JSON (U16) */
    cnk_decode_paths *paths;        /* likewise; NULL: it needs all */
    void *paths_arg;
    bool is_unfit;                            /* the next note tells of records that the latest version cannot read */
    char version_note[CNK_DECODE_NOTE_BYTES]; /* a sentence about the versions of a subject, or "" */
    char note[CNK_DECODE_NOTE_BYTES]; /* a sentence about foreign ids, or the first record that stayed bytes; or "" */
    bool unavailable;                 /* one did because the registry is unavailable; the note is about that one */
    uint64_t undecoded;               /* keys and values */
    cnk_decode_entry *recent[CNK_DECODE_PARTS], *of_keys, *of_option; /* the decoder's last ones; NULL after a trim */
    unsigned part; /* that the decoder looks up, since a GUID does not tell */
    /* May be set after the begin. Returns the nth field that keeps its name across versions, or NULL (U15). */
    const char *(*followed_path)(const void *arg, size_t n);
    const void *followed_arg;
    /* private */
    cnk_decode_entry **at;
    size_t count, capacity;
    cnk_map by_name;
    cnk_decode_lookup lookup;
    bool answered; /* the lookup is no entry yet */
    char subject[CNK_DECODE_SUBJECT_BYTES], scope[CNK_DECODE_SUBJECT_BYTES];
    void (*done)(void *arg);
    void *arg;
} cnk_decode_schemas;

/* Begins the set of a topic's schemas, and borrows all arguments. `option` may be NULL. */
void cnk_decode_schemas_begin(cnk_decode_schemas *s, cnk_decode_session *session, const char *topic,
                              const char *option);
/* Frees all entries, and zeroes the struct. Call it before the session ends. */
void cnk_decode_schemas_free(cnk_decode_schemas *s);
/* Finds or makes the entry of a schema. It parses, so it belongs in a job. EAGAIN: call it again after
 * cnk_decode_schemas_wait. ENOMEM. */
int cnk_decode_schemas_get(cnk_decode_schemas *s, const cnk_decode_name *name, cnk_decode_entry **ret_entry);
/* Looks up the schema for which cnk_decode_schemas_get returned EAGAIN. Shard 0's thread. `done` follows, perhaps from
 * inside; cnk_decode_lookup_cancel(&s->lookup) cuts the wait short. */
void cnk_decode_schemas_wait(cnk_decode_schemas *s, void (*done)(void *arg), void *arg);
/* Frees the entries from CNK_DECODE_KEPT_MAX on. */
void cnk_decode_schemas_trim(cnk_decode_schemas *s);
/* Notes why a record with this schema stays bytes. `note` keeps the first problem, but an unavailable registry replaces
 * any other. */
void cnk_decode_schemas_note(cnk_decode_schemas *s, cnk_decode_entry *entry, cnk_decode_problem problem);

/* Returns whether the session decodes at all. */
static inline bool cnk_decode_is_on(const cnk_decode_schemas *s) { return s->lookup.session->decode != NULL; }
/* Returns the style of JSON that the session and the topic ask for. */
static inline cnk_schema_style cnk_decode_style(const cnk_decode_schemas *s) {
    return s->lookup.session->is_plain ? CNK_SCHEMA_PLAIN
           : s->has_all_types          ? CNK_SCHEMA_ALL_TYPES
                                       : CNK_SCHEMA_ANNOTATED;
}

#endif
