/* Names and copies of messages, by their descriptors. Pure. */
#include "broker/protocol/messages.h"
#include "platform/base/assert.h"

/* Arrays, strings and bytes all have this layout. */
typedef struct slice {
    uint8_t *items;
    int32_t count;
} slice;

static bool own_struct(const cnk_kafka_struct *s, uint8_t *value, cnk_arena *arena);

cnk_text cnk_kafka_name_of_api(const cnk_kafka_message *request) {
    return (cnk_text){request->root->name, strlen(request->root->name) - strlen("Request")};
}

/* In a schema, the response follows its request. */
const cnk_kafka_message *cnk_kafka_response_to(const cnk_kafka_message *request) {
    const cnk_kafka_message *const *m = cnk_kafka_messages;
    while (*m && *m != request) m++;
    CNK_ASSERT(m[0] && m[1] && m[1]->api_key == request->api_key);
    return m[1];
}

/* Points the slice at a copy of its items. A NUL follows them. */
static bool own_slice(uint8_t *at, size_t item_bytes, cnk_arena *arena, slice *ret) {
    memcpy(ret, at, sizeof *ret);
    if (ret->count < 0) return true;
    const size_t len = (size_t)ret->count * item_bytes;
    uint8_t *copy = cnk_arena_alloc(arena, len + 1);
    if (!copy) return false;
    if (len > 0) memcpy(copy, ret->items, len);
    copy[len] = '\0';
    ret->items = copy;
    memcpy(at, ret, sizeof *ret);
    return true;
}

static bool own_single(const cnk_kafka_field *f, uint8_t *at, cnk_arena *arena) {
    slice bytes;
    if (f->type == CNK_KAFKA_STRUCT) return own_struct(f->sub, at, arena);
    const bool points = f->type == CNK_KAFKA_STRING || f->type == CNK_KAFKA_BYTES || f->type == CNK_KAFKA_RECORDS;
    return !points || own_slice(at, 1, arena, &bytes);
}

static bool own_struct(const cnk_kafka_struct *s, uint8_t *value, cnk_arena *arena) {
    for (int i = 0; i < s->field_count; i++) {
        const cnk_kafka_field *f = &s->fields[i];
        const size_t size = cnk_kafka_element_size(f);
        slice values = {value + f->offset, 1};
        if (f->array && !own_slice(value + f->offset, size, arena, &values)) return false;
        for (int32_t n = 0; n < values.count; n++)
            if (!own_single(f, values.items + (size_t)n * size, arena)) return false;
    }
    return true;
}

void *cnk_kafka_copy(const cnk_kafka_struct *s, const void *value, cnk_arena *arena) {
    uint8_t *copy = cnk_arena_alloc(arena, s->size);
    if (!copy) return NULL;
    memcpy(copy, value, s->size);
    return own_struct(s, copy, arena) ? copy : NULL;
}
