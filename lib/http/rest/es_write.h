/* Serves Elasticsearch's paths that write. They need the admin key, or a login with the right that Kafka's protocol
 * asks for. Shard 0's thread. */
#ifndef CNK_REST_ES_WRITE_H
#define CNK_REST_ES_WRITE_H

#include "http/rest/rest.h"
#include "platform/http/server.h"
#include "replication/meta/meta.h"

/* Serves a change of an index or a document. Returns the status, CNK_HTTP_LATER, or CNK_HTTP_ELSEWHERE for other
 * paths. */
int cnk_rest_es_write(cnk_http_request *request);

/* Decodes like cnk_http_decode, but a '+' stays. */
size_t cnk_rest_es_path_decode(char *text);

/* _bulk stores documents in the same way, so it shares the functions below. They are for any thread. */
enum { CNK_REST_ES_MADE_ID_BYTES = 24, CNK_REST_ES_WHY_BYTES = 128 };

/* Returns whether the text is a JSON object. Otherwise it writes a sentence that names the place. */
bool cnk_rest_es_is_document(cnk_text text, char ret_why[CNK_REST_ES_WHY_BYTES]);
/* Returns NULL if a document may have this id, or else a constant sentence. */
const char *cnk_rest_es_why_no_id(cnk_text id);
/* Writes `count` random ids, one behind the other and without a NUL. */
void cnk_rest_es_make_ids(const chronik_io *io, size_t count, char *ret_ids);
/* Returns how many partitions the keys of HTTP's writes choose from. An index keeps those that it was made with. */
int32_t cnk_rest_es_key_partitions(const cnk_meta_topic *topic);
/* Returns the partition of a document with this id, or -1 if its key chooses it as usual. `topic` may be NULL. */
int32_t cnk_rest_es_partition_of(const cnk_meta_topic *topic, cnk_text id);
/* Adds the members that tell of a committed record to a JSON object. */
void cnk_rest_es_put_stored(cnk_writer *to, const char *result, int64_t offset, bool of_documents);

#endif
