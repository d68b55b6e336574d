/* Finds the schemas by which a request's keys and values are encoded, and registers new ones (N15, N19). The functions
 * are for the call's shard, unless they say otherwise. */
#ifndef CNK_GATEWAY_SCHEMAS_H
#define CNK_GATEWAY_SCHEMAS_H

#include "http/gateway/encoder.h"
#include "node/dispatch/call.h"
#include "schemas/decode/decode.h"

typedef struct cnk_gateway_schema {
    /* asked; borrowed */
    const char *subject; /* its latest version is meant; NULL: `id` is */
    int32_t id;          /* -1, without a subject: no schema is wanted */
    /* answered */
    const cnk_registry_version *version; /* NULL: there is none */
    cnk_registry_image *image;           /* keeps the version alive, or the softly deleted ones */
    int64_t existed_ms; /* a missing subject may have had a version until then; INT64_MAX: it is softly deleted */
} cnk_gateway_schema;

typedef struct cnk_gateway_schemas { /* zeroed at first */
    cnk_gateway_schema of[CNK_DECODE_PARTS];
    bool may_forget_deletions; /* the registry may, so `existed_ms` proves nothing */
    /* schemas.c's */
    cnk_api_call *call;
    chronik_post post;
    cnk_decode_session session;
    cnk_decode_lookup lookup;
    char scope[CNK_DECODE_SUBJECT_BYTES];
    size_t part, tries;
    uint64_t begun_ns;
    int error;
} cnk_gateway_schemas;

/* Returns false if this node has no registry to ask, so that no subject exists. It costs no message. */
bool cnk_gateway_schemas_may_exist(const cnk_api_call *call);
/* Looks both schemas up, as an operation of the call's task. It sees each schema that was registered before. A missing
 * one is no error. ELEADERUNAVAILABLE: the registry cannot be read (U5). EPROTO: it has no usable schema. Both have a text. */
void cnk_gateway_schemas_find(cnk_api_call *call, cnk_gateway_schemas *schemas, cnk_service_step *next);
/* Parses a schema that was looked up, so it belongs in a job. Sets the encoder's schema and id, unless there is none.
 * EPROTO: the schema is invalid. ENOMEM. */
int cnk_gateway_schema_parse(const cnk_gateway_schema *schema, chronik_error *err, cnk_gateway_encoder *encoder);
/* Gives the schemas back. Their encoders end with them. */
void cnk_gateway_schemas_free(cnk_gateway_schemas *schemas);

typedef struct cnk_gateway_registration {
    /* asked; borrowed until the next step */
    const char *subject;
    cnk_schema_type type;
    cnk_text text;
    bool dry_run; /* nothing is added */
    /* answered */
    bool is_new;     /* the subject lacked the schema. After a dry run, `id` means nothing then */
    int code;        /* 0, or the registry's error code */
    const char *why; /* with a code; in the call's arena */
    int32_t id;
} cnk_gateway_registration;

/* Finds the schema in its subject, or adds it, as an operation of the call's task. The caller checks the right WRITE on
 * the subject's topic. */
void cnk_gateway_schema_register(cnk_api_call *call, cnk_gateway_registration *registration, cnk_service_step *next);

#endif
