/* Appends a list of records to one topic, with the caller's rights, on any node (N13, N14). The call's shard.
 *
 * The records of a partition keep their order. They form one batch, or several if they exceed the topic's
 * max.message.bytes. A batch is stored whole or not at all, and none is sent after a failed one of its partition. */
#ifndef CNK_DISPATCH_APPEND_H
#define CNK_DISPATCH_APPEND_H

#include "node/dispatch/call.h"

enum {
    CNK_API_APPEND_MS = 30000,            /* for all of one append */
    CNK_API_RECORDS_MAX = 100000,         /* in one request */
    CNK_API_RECORDS_BYTES_MAX = 64 << 20, /* of these, once they are encoded */
};

#define CNK_API_EMPTY_KEY "the idempotency key is empty; give each new request its own"

typedef enum cnk_api_state {
    CNK_API_NOT_STORED,
    CNK_API_STORED, /* and committed */
    CNK_API_UNKNOWN /* it may be in the log, or may yet get there (E12) */
} cnk_api_state;

/* How a duplicate compares with the stored batch. A batch has the greatest value of its records. */
typedef enum cnk_api_likeness { CNK_API_SAME, CNK_API_NOT_COMPARED, CNK_API_DIFFERENT } cnk_api_likeness;

/* How keys or values have got their bytes. It decides which bytes of an unchanged retry may differ. */
typedef enum cnk_api_encoding {
    CNK_API_AS_SENT,         /* none */
    CNK_API_BY_OWN_SCHEMA,   /* the id of the schema that the request has brought */
    CNK_API_BY_TOPIC_SCHEMA, /* all, if the id differs or only one side has an id */
    CNK_API_BY_BARE_SCHEMA   /* all: value.schema writes no id */
} cnk_api_encoding;

/* The outcome of one batch, or of records that were refused before they had one. */
typedef struct cnk_api_outcome {
    cnk_api_state state;
    int error;              /* 0 if it is stored */
    int status;             /* 200; 504 if it is unknown; otherwise as the error says */
    const char *why;        /* a sentence; NULL if it is stored */
    int32_t partition;      /* -1: none was chosen */
    int64_t offset;         /* of the first record; -1 unless it is stored */
    uint32_t count;         /* of its records */
    bool duplicate;         /* the partition knew the idempotency key, and has stored nothing new */
    cnk_api_likeness match; /* of a duplicate */
    uint32_t body;          /* of a duplicate: the hash of the first request's body; 0: not known */
    uint32_t first;         /* the index of its first record. cnk_api_record.next leads to the others */
    uint32_t adopted;       /* append.c's: so many records of a recalled batch have got their offsets */
    uint32_t last;          /* append.c's: the last of these */
    struct cnk_api_outcome *next;
    struct cnk_api_outcome *next_duplicate; /* append.c's */
} cnk_api_outcome;

#define CNK_API_NO_RECORD UINT32_MAX

typedef struct cnk_api_record {
    /* asked */
    cnk_record_spec spec; /* a negative timestamp stands for now */
    int32_t partition;    /* -1: the key's, as in Kafka's Java client. Records without a key share one partition */
    /* answered */
    uint32_t next;                  /* the next record of the same outcome, or CNK_API_NO_RECORD */
    const cnk_api_outcome *outcome; /* never NULL */
    int64_t offset;                 /* -1 unless it is stored, and its place is known */
} cnk_api_record;

typedef struct cnk_api_append { /* zeroed at first */
    /* asked; borrowed until the next step */
    const char *topic;
    cnk_api_record *records;
    size_t count;              /* from 1 to CNK_API_RECORDS_MAX */
    cnk_text idempotency_key;  /* p NULL: none */
    int32_t key_schema_id;     /* of the schema that has encoded the keys, and so chooses their partitions; 0: none */
    int64_t had_key_schema_ms; /* until then, a deleted one may have encoded the keys of an earlier try */
    bool doubts_key_schema;    /* so may one of which no trace is left */
    /* With an idempotency key: why the records cannot be made now. `records` is NULL then, and the append only succeeds if
     * the key has stored `count` records before. Otherwise it fails with EPROTO and this text. NULL: there are records. */
    const char *misfit;
    int misfit_error; /* replaces that EPROTO unless it is 0. It needs no key, and there may be records */
    /* For comparing a duplicate. A retry may change the headers that are copied from HTTP, such as a signature. */
    cnk_api_encoding key_encoding, value_encoding;
    const cnk_text *copied_headers; /* their names */
    size_t copied_header_count;
    uint32_t
        time_hash; /* of the due time or the delay that the request asks for; 0: none. It counts as part of the body */
    int64_t
        relative_stamp_ms; /* the records' timestamp, if it follows from the request's time and so differs in a retry */
    const char *schedule_target; /* not NULL: the topic must have this schedule.target, and is created with it */
    bool dry_run; /* it ends before the first batch is sent, and only `worst` counts. It creates no topic */
    bool keyless; /* the route takes no idempotency key, so no error advises one */
    bool creates; /* a missing topic is created, if it takes the records, and options and ACLs allow it */
    bool
        each_alone; /* a record that is too large, lacks a needed key, breaks its schema or names no partition fails alone.
                        Otherwise it keeps all records from being stored */
    /* answered; in the call's arena */
    cnk_api_outcome *outcomes;    /* a list: refused records, then the batches by partition */
    const cnk_api_outcome *worst; /* an unknown one, else one that is not stored; NULL: all records are stored */
    uint32_t at_fault;            /* the record that has kept all from being stored, or CNK_API_NO_RECORD */
    const char *warning; /* a duplicate differs from the stored records, or a check was not possible; otherwise NULL */
    /* duplicates.c's */
    struct cnk_api_comparison *comparison;
    /* append.c's */
    struct append_run *run;
    cnk_api_outcome refusal;
} cnk_api_append;

/* Runs the append on the call's task, and then `next`, never from inside. It checks the right WRITE, and extends the
 * request's time. It encodes nothing by a schema. The caller checks and charges the quota. A call may run several appends,
 * one after the other. */
void cnk_api_append_run(cnk_api_call *call, cnk_api_append *append, cnk_service_step *next);
/* Cuts the call's append short if the node stops, as a handler's `cancel`. After a client has left, the append goes on. */
void cnk_api_append_cancel(cnk_api_call *call);
/* Returns the topic as a write would create it, with one partition. It is in no image, and borrows the name. */
cnk_meta_topic cnk_api_planned_topic(const cnk_api_call *call, const char *name);
/* Returns the size of a record as the first of a batch. Any thread. */
size_t cnk_api_record_bytes(const cnk_record_spec *record);

#endif
