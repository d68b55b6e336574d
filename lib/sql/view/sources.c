/* See sources.h. */
#include "sql/view/sources.h"

#include "platform/base/error.h"

int cnk_view_sources_list(const view_definition *d, const cnk_meta_image *image, view_state *s,
                          cnk_service_bounds *bounds, chronik_error *err) {
    const int count = cnk_view_definition_check(d, image, bounds->context, err);
    if (count < 0) return count;
    for (const view_table *t = d->tables; t < d->tables + d->table_count; t++) {
        const int32_t partitions = cnk_meta_topic_by_id(image, &t->id)->partition_count;
        for (int32_t p = 0; t->followed && p < partitions; p++)
            if (!cnk_view_input_add(s, t->slot, p)) return CHRONIK_ENOMEM;
    }
    if (s->input_count != (size_t)count)
        return cnk_error(err, CHRONIK_EAGAIN, 0, "its checkpoint has partitions that this node does not know");
    cnk_free(bounds->parts);
    bounds->parts = cnk_calloc(s->input_count + 1, sizeof *bounds->parts);
    bounds->part_count = bounds->parts ? s->input_count : 0;
    if (!bounds->parts) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < s->input_count; i++)
        bounds->parts[i].route = (cnk_route){.topic_id = cnk_view_definition_table(d, s->inputs[i].table)->id,
                                             .partition = s->inputs[i].partition};
    return 0;
}

int cnk_view_sources_error(const view_definition *d, const view_state *s, const cnk_service_bounds *bounds,
                           chronik_error *err) {
    for (size_t i = 0; i < bounds->part_count; i++) {
        const cnk_service_bound *b = &bounds->parts[i];
        const int rc = b->unconfirmed ? b->unconfirmed : b->error;
        if (rc != 0)
            return cnk_error(err, rc, 0, "partition %d of '%s' cannot be read: %s", (int)b->route.partition,
                             cnk_view_definition_table(d, s->inputs[i].table)->topic, chronik_strerror(rc));
    }
    return 0;
}
