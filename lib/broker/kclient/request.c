/* Frames: a length, a header and a message. No I/O; the client's thread. */
#include "broker/kclient/request.h"

#include "platform/auth/auth.h"

enum { CHUNK_BYTES = 4096, DECODED_BYTES_MAX = 512 << 20 };

cnk_kclient_request *cnk_kclient_request_new(const cnk_kafka_message *message, int version_min, int version_max) {
    cnk_kclient_request *r = cnk_calloc(1, sizeof *r);
    if (!r) return NULL;
    r->message = message;
    r->version_min = version_min;
    r->version_max = version_max == 0 ? INT16_MAX : version_max == CNK_KCLIENT_VERSION_0 ? 0 : version_max;
    r->deadline_ns = UINT64_MAX;
    cnk_arena_init(&r->arena, CHUNK_BYTES, 2 * (size_t)CNK_KCLIENT_REQUEST_BYTES_MAX);
    cnk_writer_growing(&r->frame, CNK_KCLIENT_REQUEST_BYTES_MAX);
    return r;
}

void cnk_kclient_request_free(cnk_kclient_request *r) {
    if (!r) return;
    cnk_list_remove(&r->link);
    if (r->of_setup && r->frame.data) cnk_wipe(r->frame.data, r->frame.len);
    cnk_writer_free(&r->frame);
    cnk_arena_free(&r->arena);
    cnk_kclient_response_free(r->response);
    cnk_free(r->failure);
    cnk_free(r);
}

cnk_text cnk_kclient_request_api(const cnk_kclient_request *r) {
    return cnk_kafka_name_of_api(r->message ? r->message : &cnk_api_versions_request_message);
}

int cnk_kclient_request_hold(cnk_kclient_request *r, const void *value) {
    r->value = cnk_kafka_copy(r->message->root, value, &r->arena);
    return r->value ? 0 : CHRONIK_ENOMEM;
}

int cnk_kclient_request_encode(cnk_kclient_request *r, const char *client_id, const void *value) {
    const cnk_request_header header = {.request_api_key = (int16_t)r->message->api_key,
                                       .request_api_version = (int16_t)r->version,
                                       .correlation_id = (int32_t)r->correlation,
                                       .client_id = cnk_kafka_string_of(client_id)};
    cnk_write_be32(&r->frame, 0);
    int rc = cnk_kafka_encode(&cnk_request_header_message, r->version >= r->message->flexible_min ? 2 : 1, &header,
                              &r->frame);
    if (!rc) rc = cnk_kafka_encode(r->message, r->version, value, &r->frame);
    if (!rc) cnk_store_be32(r->frame.data, (uint32_t)r->frame.len - 4);
    cnk_arena_free(&r->arena);
    r->value = NULL;
    return rc;
}

static int32_t throttle_of(const cnk_kafka_struct *s, const uint8_t *value) {
    int32_t ms = 0;
    for (int i = 0; i < s->field_count; i++)
        if (strcmp(s->fields[i].name, "ThrottleTimeMs") == 0) memcpy(&ms, value + s->fields[i].offset, sizeof ms);
    return ms;
}

/* Bytes behind the message are ignored, as by Java's client. The header of ApiVersions never has tags (KIP-511). */
int cnk_kclient_request_decode(cnk_kclient_request *r, int32_t *ret_throttle_ms) {
    const cnk_kafka_message *m = r->response_message ? r->response_message : cnk_kafka_response_to(r->message);
    cnk_kclient_response *response = r->response;
    cnk_reader reader = cnk_reader_of(response->bytes, response->len);
    if (cnk_read_be32(&reader) != r->correlation) return CHRONIK_EPROTO;
    if (r->version >= m->flexible_min && m->api_key != CNK_KAFKA_API_API_VERSIONS) cnk_kafka_skip_tags(&reader);
    response->value = cnk_arena_alloc(&response->arena, m->root->size);
    if (!response->value) return CHRONIK_ENOMEM;
    const int rc = cnk_kafka_decode(m, r->version, &reader, &response->arena, response->value);
    if (!rc) *ret_throttle_ms = throttle_of(m->root, response->value);
    return rc;
}

cnk_kclient_response *cnk_kclient_response_new(size_t len) {
    cnk_kclient_response *response = cnk_malloc(sizeof *response + len);
    if (!response) return NULL;
    cnk_arena_init(&response->arena, CHUNK_BYTES, DECODED_BYTES_MAX);
    response->value = NULL;
    response->len = len;
    return response;
}

void cnk_kclient_response_free(cnk_kclient_response *response) {
    if (!response) return;
    cnk_arena_free(&response->arena);
    cnk_free(response);
}
