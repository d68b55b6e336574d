/* Serves Elasticsearch's paths that write. They need the admin key, or a login with the right that Kafka's protocol
 * asks for. Shard 0's thread. */
#ifndef CNK_ELASTIC_WRITE_H
#define CNK_ELASTIC_WRITE_H

#include "node/api/api.h"
#include "platform/http/server.h"
#include "replication/meta/meta.h"

/* Serves a change of an index or a document. Returns the status, CNK_HTTP_LATER, or CNK_HTTP_ELSEWHERE for other
 * paths. */
int cnk_elastic_write(cnk_http_request *request);

/* Decodes like cnk_http_decode, but a '+' stays. */
size_t cnk_elastic_path_decode(char *text);

/* _bulk stores documents in the same way, so it shares the functions below. They are for any thread. */
enum { CNK_ELASTIC_MADE_ID_BYTES = 24, CNK_ELASTIC_WHY_BYTES = 128 };

/* Returns whether the text is a JSON object. Otherwise it writes a sentence that names the place. */
bool cnk_elastic_is_document(cnk_text text, char ret_why[CNK_ELASTIC_WHY_BYTES]);
/* Returns NULL if a document may have this id, or else a constant sentence. */
const char *cnk_elastic_why_no_id(cnk_text id);
/* Writes `count` random ids, one behind the other and without a NUL. */
void cnk_elastic_make_ids(const chronik_io *io, size_t count, char *ret_ids);
/* Returns how many partitions the keys of HTTP's writes choose from. An index keeps those that it was made with. */
int32_t cnk_elastic_key_partitions(const cnk_meta_topic *topic);
/* Returns the partition of a document with this id, or -1 if its key chooses it as usual. `topic` may be NULL. */
int32_t cnk_elastic_partition_of(const cnk_meta_topic *topic, cnk_text id);
/* Adds the members that tell of a committed record to a JSON object. */
void cnk_elastic_put_stored(cnk_writer *to, const char *result, int64_t offset, bool of_documents);

#endif
