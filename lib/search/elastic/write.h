/* The rules for ids and documents, which _doc and _bulk share. Any thread. */
#ifndef CNK_ELASTIC_WRITE_H
#define CNK_ELASTIC_WRITE_H

#include "node/dispatch/api.h"
#include "platform/http/server.h"
#include "replication/meta/meta.h"

enum { CNK_ELASTIC_MADE_ID_BYTES = 24, CNK_ELASTIC_WHY_BYTES = 128 };

/* Returns whether the text is a JSON object. Otherwise it writes a sentence that names the place. */
bool cnk_elastic_is_document(cnk_text text, char ret_why[CNK_ELASTIC_WHY_BYTES]);
/* Returns NULL if a document may have this id, or else a constant sentence. */
const char *cnk_elastic_why_no_id(cnk_text id);
/* Writes `count` random ids, one behind the other and without a NUL. */
void cnk_elastic_make_ids(const chronik_io *io, size_t count, char *ret_ids);
/* Returns the partition of a document with this id, or -1 if its key chooses it as usual. `topic` may be NULL. */
int32_t cnk_elastic_partition_of(const cnk_meta_topic *topic, cnk_text id);
/* Adds the members that tell of a committed record to a JSON object. */
void cnk_elastic_put_stored(cnk_writer *to, const char *result, int64_t offset, bool of_documents);

#endif
