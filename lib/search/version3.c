#include "search/version3.h"

#include "search/query.h"

/* A whole value of printable ASCII that is no number has the same words in both versions. */
static bool has_same_words(const search_leaf *leaf) {
    if (leaf->kind != LEAF_EXACT || !leaf->field.whole || leaf->number_count > 0) return false;
    for (const cnk_text *text = leaf->texts; text < leaf->texts + leaf->count; text++)
        for (size_t i = 0; i < text->len; i++)
            if (text->p[i] < ' ' || text->p[i] > '~') return false;
    return true;
}

static bool agrees(void *arg, const search_field *field, const search_leaf *leaf) {
    (void)arg;
    switch (field->part) {
    case PART_ANY: return false;
    case PART_KEY: return field->path.len == 0 && leaf && has_same_words(leaf);
    case PART_VALUE:
    case PART_HEADER:
        return field->path.len > 0 && field->reach == REACH_PATH &&
               (!leaf || leaf->kind == LEAF_RANGE || leaf->kind == LEAF_EXISTS || has_same_words(leaf));
    default: return true;
    }
}

bool cnk_version3_decides(const cnk_query *query, const cnk_aggs *aggs, const cnk_order *order, bool by_score) {
    for (uint32_t i = 0; i < query->leaf_count; i++)
        if (!agrees(NULL, &query->leaves[i]->field, query->leaves[i])) return false;
    return !by_score && (!aggs || cnk_aggs_fields(aggs, agrees, NULL)) &&
           (!order || cnk_order_fields(order, agrees, NULL));
}
