/* See warnings.h. */
#include "node/client/warnings.h"

#define NAME "warning"

enum { WARNINGS_MAX = 64 };

void cnk_call_warn(client_call *call, const char *text) {
    if (!call->values) call->values = cnk_arena_alloc(&call->arena, WARNINGS_MAX * sizeof *call->values);
    if (!call->values || call->value_count == WARNINGS_MAX) return;

    const char *copy = cnk_call_text(call, text, strlen(text));
    if (copy) call->values[call->value_count++] = (client_value){NAME, copy};
}

const char *cnk_call_warning(const client_call *call, size_t n) {
    return n < call->value_count && strcmp(call->values[n].name, NAME) == 0 ? call->values[n].value : NULL;
}
