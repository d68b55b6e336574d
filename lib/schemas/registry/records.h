/* The records of _schemas; records.c has their format. Any thread. */
#ifndef CNK_REGISTRY_RECORDS_H
#define CNK_REGISTRY_RECORDS_H

#include "schemas/registry/draft.h"
#include "storage/log/batch_reader.h"

#define CNK_REGISTRY_BATCH_BYTES_MAX 8388608

struct cnk_registry_archive;

/* The constant with this name, in any case; NULL: there is none. */
const char *cnk_registry_level_named(const char *name);
const char *cnk_registry_mode_named(const char *name);
const char *cnk_registry_member_flag(const cnk_json_value *object, const char *name); /* "true", "false" or NULL */

/* Applies a record, or counts it as skipped. `scratch` is reset. 0 or ENOMEM. */
int cnk_registry_record_apply(cnk_registry_image *draft, const chronik_record *record, cnk_arena *scratch);
/* Applies all records of the reader, and moves the draft's end. Returns their number, or an error. `archive` may be
 * NULL. */
int64_t cnk_registry_records_apply(cnk_registry_image *draft, cnk_log_batch_reader *reader,
                                   const struct cnk_registry_archive *archive);

/* The records of one change. They form one batch, so they are committed together. */
typedef struct cnk_registry_change {
    const cnk_registry_image *image; /* the one that it was made from */
    cnk_batch_builder batch;
    int64_t now_ms;
    int32_t id_leap; /* ids that it leaves out (G4) */
    bool begun;
    int error; /* sticky */
} cnk_registry_change;

void cnk_registry_write_version(cnk_registry_change *change, const cnk_registry_version *version, bool deleted);
void cnk_registry_write_tombstone(cnk_registry_change *change, const cnk_registry_version *version);
void cnk_registry_write_highest_id(cnk_registry_change *change, int32_t id);
void cnk_registry_write_context(cnk_registry_change *change, cnk_text context);
/* These write a tombstone if they get only 0 or NULL. The subject "" stands for all. */
void cnk_registry_write_deletion(cnk_registry_change *change, const char *subject, int32_t last_version);
void cnk_registry_write_config(cnk_registry_change *change, const char *subject, const char *level,
                               const char *normalize, const cnk_json_value *others); /* others: a list of members */
void cnk_registry_write_mode(cnk_registry_change *change, const char *subject, const char *mode);

#endif
