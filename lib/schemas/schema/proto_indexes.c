/* Finds a record's message type. A payload begins with the path to it in zigzag varints: their count, then an index among
 * the messages of each level. A count of 0 stands for the file's first message. */
#include "schemas/schema/proto.h"

static const cnk_proto_node *message_at(const cnk_proto_node *parent, uint64_t index, bool count_maps) {
    CNK_PROTO_EACH (message, parent, PROTO_MESSAGE)
        if ((count_maps || !message->map_entry) && index-- == 0) return message;
    return NULL;
}

static const cnk_proto_node *message_called(const cnk_schema *schema, const char *name, size_t len) {
    const cnk_proto_node *node = cnk_map_get_bytes(&schema->names, name, len);
    return node && node->kind == PROTO_MESSAGE ? node : NULL;
}

const cnk_proto_node *cnk_proto_message_named(const cnk_schema *schema, const char *name) {
    const cnk_proto_node *file = schema->proto;
    char full[CNK_SCHEMA_NAME_BYTES_MAX];
    if (!name || !*name) return message_at(file, 0, true);
    name += *name == '.';
    const size_t len = strlen(name), at = file->name_len + 1;
    const cnk_proto_node *message = message_called(schema, name, len);
    if (message || at + len > sizeof full) return message;
    memcpy(full, file->name, file->name_len);
    full[file->name_len] = '.';
    memcpy(full + at, name, len);
    return message_called(schema, full, at + len);
}

bool cnk_proto_is_any(const cnk_proto_node *message) {
    if (message->members.count != 2 || strcmp(message->full_name, "google.protobuf.Any") != 0) return false;
    const cnk_proto_node *url = message->by_number[0], *value = message->by_number[1];
    return url->type == CNK_PROTO_STRING && value->type == CNK_PROTO_BYTES && url->label != PROTO_REPEATED &&
           value->label != PROTO_REPEATED;
}

const cnk_proto_node *cnk_proto_message_at_url(const cnk_schema *schema, cnk_text url) {
    size_t at = url.len;
    while (at > 0 && url.p[at - 1] != '/') at--;
    if (at == url.len || url.len - at > CNK_SCHEMA_NAME_BYTES_MAX) return NULL;
    const cnk_proto_node *message = message_called(schema, url.p + at, url.len - at);
    for (size_t i = 0; !message && i < schema->reference_count; i++)
        message = message_called(schema->references[i].schema, url.p + at, url.len - at);
    return message;
}

static const cnk_proto_node *read_path(const cnk_proto_node *file, cnk_reader *payload) {
    const cnk_proto_node *at = file;
    const uint64_t count = (uint64_t)cnk_read_varint(payload);
    if (count > CNK_SCHEMA_DEPTH_MAX) cnk_reader_fail(payload);
    if (count == 0 && file) at = message_at(file, 0, true);
    for (uint64_t i = 0; i < count && !payload->error; i++) {
        const uint64_t index = (uint64_t)cnk_read_varint(payload);
        if (index > INT32_MAX) cnk_reader_fail(payload);
        const cnk_proto_node *message = at ? message_at(at, index, true) : NULL;
        /* No record is a map's entry. Such an index comes from a serializer that counts the messages of the text. */
        at = message && message->map_entry ? message_at(at, index, false) : message;
    }
    return payload->error ? NULL : at;
}

/* The serializer of KafkaJS writes no indexes. Its payload is empty or begins with a tag, which no short path does. */
const cnk_proto_node *cnk_proto_read_indexes(const cnk_proto_node *file, cnk_reader *payload) {
    enum { LEAST_TAG = 1 << 3 };
    const cnk_reader whole = *payload;
    const cnk_proto_node *message = read_path(file, payload);
    if (message || !file || (whole.p < whole.end && *whole.p < LEAST_TAG)) return message;
    *payload = whole;
    return message_at(file, 0, true);
}

static void write_path(const cnk_proto_node *node, int64_t depth, cnk_writer *to) {
    if (node->parent) write_path(node->parent, depth + 1, to);
    cnk_write_varint(to, node->parent ? (int64_t)node->index : depth);
}

void cnk_proto_write_indexes(const cnk_proto_node *message, cnk_writer *to) {
    if (message->index == 0 && message->parent->kind == PROTO_FILE)
        cnk_write_u8(to, 0);
    else
        write_path(message, 0, to);
}
