/* A request of Confluent's API. Its handler gets an image, and makes the answer and the records of the change. It does
 * no I/O, and may run again with a later image (G3). One thread at a time. */
#ifndef CNK_REGISTRY_REQUEST_H
#define CNK_REGISTRY_REQUEST_H

#include "platform/http/arguments.h"
#include "platform/http/server.h"
#include "replication/meta/meta.h"
#include "schemas/registry/records.h"
#include "schemas/registry/rights.h"

/* Confluent's error codes. The first three digits are the HTTP status. */
enum {
    REGISTRY_BAD_REQUEST = 400,
    REGISTRY_INCOMPATIBLE = 409,
    REGISTRY_BUSY = 429,
    REGISTRY_DENIED = 40301,
    REGISTRY_NO_SUBJECT = 40401,
    REGISTRY_NO_VERSION = 40402,
    REGISTRY_NO_SCHEMA = 40403,
    REGISTRY_SUBJECT_DELETED = 40404,
    REGISTRY_SUBJECT_NOT_DELETED = 40405,
    REGISTRY_VERSION_DELETED = 40406,
    REGISTRY_VERSION_NOT_DELETED = 40407,
    REGISTRY_NO_LEVEL = 40408,
    REGISTRY_NO_MODE = 40409,
    REGISTRY_BAD_SCHEMA = 42201,
    REGISTRY_BAD_VERSION = 42202,
    REGISTRY_BAD_LEVEL = 42203,
    REGISTRY_BAD_MODE = 42204,
    REGISTRY_NOT_PERMITTED = 42205,
    REGISTRY_REFERENCED = 42206,
    REGISTRY_OTHER_ID = 42207,
    REGISTRY_BAD_SUBJECT = 42208,
    REGISTRY_TOO_LARGE = 42209,
    REGISTRY_STORE_ERROR = 50001,
    REGISTRY_TIMEOUT = 50002,
    REGISTRY_NO_LEADER = 50004
};

enum { CNK_REGISTRY_ANSWER_BYTES_MAX = 16 << 20 };

typedef struct cnk_registry_request {
    /* set by cnk_registry_request_set */
    const struct cnk_registry_route *route;
    char context[CNK_HTTP_TARGET_MAX]; /* of a path below /contexts/NAME, as a subject's prefix */
    char named[CNK_HTTP_TARGET_MAX];   /* the path's subject, with its context; "": it has none */
    char subject[CNK_HTTP_TARGET_MAX]; /* the same, until a run has followed an alias */
    char key[CNK_HTTP_TARGET_MAX];     /* the path's version, id or GUID */
    const cnk_http_arguments *arguments;
    cnk_right right; /* that a user needs on the subject's topic; without a subject, on the cluster */
    /* asked; borrowed */
    cnk_text content;
    const cnk_registry_image *image;
    cnk_permit permit;
    const bool *hidden; /* for each version of the image: lists leave it out. May be NULL */
    bool may_import;    /* the user may alter the cluster: imported ids concern all subjects */
    bool only_referred; /* the user lacks the route's right, and gets only a version that another refers to */
    bool old_client;    /* the client refuses members that it does not know */
    int32_t id_leap;    /* for its change */
    cnk_uuid cluster_id;
    atomic_bool abandoned; /* any thread: long work ends early */
    /* answered */
    int code; /* 0, or an error code */
    cnk_writer body;
    cnk_writer batch; /* the answer holds once this is committed at the image's end; empty: it holds already */
    char denied[CNK_TOPIC_NAME_MAX + 1]; /* for the audit log: the topic on which the user lacked DESCRIBE, or "" */
    char ignored[48];                    /* an unknown member of the body, or "" */
    /* while the handler runs */
    cnk_arena arena;
    cnk_registry_change change;
} cnk_registry_request;

/* Returns 0, or the result of a refusal. */
typedef int cnk_registry_handler(cnk_registry_request *q);

static inline int cnk_registry_status(int code) { return code == 0 ? 200 : code < 1000 ? code : code / 100; }

void cnk_registry_error_put(cnk_writer *to, int code, const char *message);
void cnk_registry_answer_clear(cnk_registry_request *q); /* frees `body` and `batch` */
/* These replace the answer, and return its code. The second takes the library's ENOMEM, ETOOLARGE or ETIMEDOUT. */
int cnk_registry_refuse(cnk_registry_request *q, int code, const char *format, ...) CHRONIK_PRINTF(3, 4);
int cnk_registry_fail(cnk_registry_request *q, int error);
int cnk_registry_no_subject(cnk_registry_request *q);
/* Sets `denied` to the subject's topic. */
void cnk_registry_note_denial(cnk_registry_request *q, const char *subject);

/* The decoded value of a parameter, in `room`; "": it is absent. */
const char *cnk_registry_parameter(const cnk_registry_request *q, const char *name, char room[CNK_HTTP_TARGET_MAX]);
/* The same for a subject or a prefix of one. It lies in the path's context, unless it names its own. */
const char *cnk_registry_subject_parameter(const cnk_registry_request *q, const char *name,
                                           char room[CNK_HTTP_TARGET_MAX]);
bool cnk_registry_flag(const cnk_registry_request *q, const char *name);
bool cnk_registry_is_utf8(cnk_text text);
bool cnk_registry_wants_latest(const cnk_registry_request *q);
bool cnk_registry_has_subject(const cnk_registry_request *q, bool with_deleted);

/* Parses JSON of the registry's own into the arena. NULL: the text is NULL or "", or the request is refused. */
const cnk_json_value *cnk_registry_tree(cnk_registry_request *q, const char *json);

/* These return NULL after they have refused the request. */
const cnk_json_value *cnk_registry_content(cnk_registry_request *q);
const cnk_registry_version *cnk_registry_named_version(cnk_registry_request *q, bool with_deleted);

#endif
