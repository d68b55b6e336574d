/* See state.h. */
#include "sql/view/state.h"

#include "platform/base/mem.h"

static uint64_t key_of(uint32_t table, int32_t partition) { return (uint64_t)table << 32 | (uint32_t)partition; }

view_input *cnk_view_input_find(const view_state *s, uint32_t table, int32_t partition) {
    const uintptr_t place = (uintptr_t)cnk_map_get(&s->places, key_of(table, partition));
    return place ? &s->inputs[place - 1] : NULL;
}

view_input *cnk_view_input_add(view_state *s, uint32_t table, int32_t partition) {
    view_input *in = cnk_view_input_find(s, table, partition);
    if (in) return in;
    if (cnk_array_reserve((void **)&s->inputs, &s->input_capacity, s->input_count + 1, sizeof *in) != 0 ||
        cnk_map_put(&s->places, key_of(table, partition), (void *)(uintptr_t)(s->input_count + 1)) != 0)
        return NULL;
    in = &s->inputs[s->input_count++];
    *in = (view_input){.table = table,
                       .partition = partition,
                       .max_ms = -VIEW_NEVER,
                       .time_ms = -VIEW_NEVER,
                       .ahead_ms = -VIEW_NEVER,
                       .quiet_since_ms = VIEW_NEVER};
    return in;
}

int cnk_view_inputs_remove(view_state *s, uint32_t table) {
    size_t kept = 0;
    for (size_t i = 0; i < s->input_count; i++) {
        if (s->inputs[i].table == table)
            cnk_free(s->inputs[i].hidden.at);
        else
            s->inputs[kept++] = s->inputs[i];
    }
    s->input_count = kept;
    cnk_map_free(&s->places);
    for (size_t i = 0; i < kept; i++)
        if (cnk_map_put(&s->places, key_of(s->inputs[i].table, s->inputs[i].partition), (void *)(uintptr_t)(i + 1)) !=
            0)
            return CHRONIK_ENOMEM;
    return 0;
}

int cnk_view_ranges_add(view_ranges *r, view_range range) {
    if (r->count > 0 && r->at[r->count - 1].to == range.from) {
        r->at[r->count - 1].to = range.to;
        return 0;
    }
    if (cnk_array_reserve((void **)&r->at, &r->capacity, r->count + 1, sizeof range) != 0) return CHRONIK_ENOMEM;
    r->at[r->count++] = range;
    return 0;
}

bool cnk_view_ranges_have(const view_ranges *r, int64_t offset) {
    size_t low = 0, high = r->count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (r->at[middle].to <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < r->count && r->at[low].from <= offset;
}
