/* See warnings.h. */
#include "node/client/warnings.h"

#include "platform/base/warnings.h"

#define NAME "warning"

enum { WARNINGS_MAX = 64, BATCH_FIRST_TIME_AT = 27 };
enum { FRESH_MS = 1000 }; /* a younger batch saves the lookup of its topic */

void cnk_call_warn(client_call *call, const char *text) {
    if (!call->values) call->values = cnk_arena_alloc(&call->arena, WARNINGS_MAX * sizeof *call->values);
    if (!call->values || call->value_count == WARNINGS_MAX) return;

    const char *copy = cnk_call_text(call, text, strlen(text));
    if (copy) call->values[call->value_count++] = (client_value){NAME, copy};
}

/* Retention deletes only whole batches, so one with a young first record stays. */
void cnk_call_warn_if_expired(client_call *call, const cnk_produce_part *part) {
    if (call->value_count > 0 || part->len < CNK_BATCH_HEADER_BYTES) return;

    const int64_t first_ms = (int64_t)cnk_load_be64((const uint8_t *)part->data + BATCH_FIRST_TIME_AT);
    const int64_t now_ms = call->shard->loop->ops->wall_ms(call->shard->loop->self);
    if (first_ms > now_ms - FRESH_MS) return;

    const cnk_view view = cnk_shard_view_of(call->shard->broker, &call->context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, cnk_text_of(call->topic), NULL);
    if (topic && cnk_meta_is_expired(&topic->settings, first_ms, now_ms)) cnk_call_warn(call, CNK_EXPIRED_WARNING);
}

const char *cnk_call_warning(const client_call *call, size_t n) {
    return n < call->value_count && strcmp(call->values[n].name, NAME) == 0 ? call->values[n].value : NULL;
}
