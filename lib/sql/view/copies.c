/* See copies.h. */
#include "sql/view/copies.h"

#include "platform/base/mem.h"

static int32_t partitions_of(const view_table *table, const cnk_meta_image *image) {
    const cnk_meta_topic *topic = table->followed ? NULL : cnk_meta_topic_by_id(image, &table->id);
    return topic && topic->settings.link == CNK_TOPIC_FOLLOWING ? topic->partition_count : 0;
}

int cnk_view_copies_list(view_copies *copies, const view_definition *d, const cnk_meta_image *image) {
    cnk_service_bounds *bounds = &copies->bounds;
    size_t count = 0;
    for (size_t i = 0; i < d->table_count; i++) count += (size_t)partitions_of(&d->tables[i], image);

    cnk_free(bounds->parts);
    *bounds = (cnk_service_bounds){0};
    if (count == 0) return 0;
    bounds->parts = cnk_calloc(count, sizeof *bounds->parts);
    if (!bounds->parts) return CHRONIK_ENOMEM;

    for (const view_table *t = d->tables; t < d->tables + d->table_count; t++)
        for (int32_t p = 0; p < partitions_of(t, image); p++)
            bounds->parts[bounds->part_count++].route = (cnk_route){.topic_id = t->id, .partition = p};
    return 0;
}

const cnk_service_bound *cnk_view_copies_lagging(const view_copies *copies) {
    for (size_t i = 0; i < copies->bounds.part_count; i++) {
        const cnk_service_bound *b = &copies->bounds.parts[i];
        if (b->error || b->unconfirmed || copies->asked_ms - b->behind_ms <= copies->needed_ms) return b;
    }
    return NULL;
}
