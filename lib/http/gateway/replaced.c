/* See replaced.h. */
#include "http/gateway/replaced.h"

#include <stdlib.h>

#include "http/gateway/key_forms.h"
#include "platform/base/error.h"
#include "replication/meta/schedule_topic.h"

static int compare_keys(const cnk_record_spec *a, const void *key, size_t len) {
    return a->key_len != len ? (a->key_len > len) - (a->key_len < len) : memcmp(a->key, key, len);
}

static int by_key_and_place(const void *left, const void *right) {
    const cnk_record_spec *a = *(const cnk_record_spec *const *)left, *b = *(const cnk_record_spec *const *)right;
    const int order = compare_keys(a, b->key, b->key_len);
    return order != 0 ? order : (a > b) - (a < b);
}

static int count_own(const cnk_gateway_lines *l, cnk_arena *arena, size_t *ret_count) {
    const cnk_record_spec **keyed = (const cnk_record_spec **)cnk_arena_alloc(arena, l->count * sizeof(void *));
    if (!keyed) return CHRONIK_ENOMEM;

    size_t count = 0;
    for (size_t i = 0; i < l->count; i++)
        if (l->records[i].spec.key) keyed[count++] = &l->records[i].spec;
    qsort((void *)keyed, count, sizeof(void *), by_key_and_place);

    *ret_count = 0;
    for (size_t i = 1; i < count; i++)
        *ret_count += keyed[i - 1]->value && compare_keys(keyed[i - 1], keyed[i]->key, keyed[i]->key_len) == 0;
    return 0;
}

static bool is_kept(const cnk_gateway_replaced *replaced, const cnk_text *form) {
    int32_t id;
    return cnk_schema_frame(form->p, form->len, &id) && id == replaced->kept_schema_id;
}

static int list_tombstones(const cnk_gateway_lines *l, const cnk_gateway_schema *schema, cnk_arena *arena,
                           cnk_gateway_replaced *replaced) {
    cnk_api_append *a = &replaced->tombstones;
    const size_t room = cnk_gateway_key_versions(schema) + 1;
    cnk_text *forms = cnk_arena_alloc(arena, room * sizeof *forms);
    a->records = cnk_arena_alloc(arena, l->count * room * sizeof *a->records);
    if (!forms || !a->records) return CHRONIK_ENOMEM;

    for (size_t i = 0; i < l->count; i++) {
        size_t count = 0;
        if (l->given_keys[i].p && cnk_gateway_key_forms(schema, l->given_keys[i], arena, forms, &count))
            return CHRONIK_ENOMEM;

        for (const cnk_text *form = forms; form < forms + count; form++)
            if (compare_keys(&l->records[i].spec, form->p, form->len) != 0 && !is_kept(replaced, form))
                a->records[a->count++] =
                    (cnk_api_record){.spec = {.timestamp = -1, .key = form->p, .key_len = form->len}, .partition = -1};
    }
    return 0;
}

int cnk_gateway_replaced_find(cnk_gateway_lines *l, const cnk_gateway_schema *key_schema, cnk_arena *arena,
                              chronik_error *err, cnk_gateway_replaced *replaced) {
    for (size_t i = 0; i < l->count; i++) {
        const cnk_record_spec *r = &l->records[i].spec;
        const bool is_given_empty = l->given_keys && l->given_keys[i].p && l->given_keys[i].len == 0;
        if (!r->value || !r->key || (r->key_len > 0 && !is_given_empty)) continue;

        l->line = l->form == CNK_GATEWAY_WHOLE ? 0 : l->numbers[i];
        return cnk_error(err, CHRONIK_EINVAL, 0, CNK_SCHEDULE_EMPTY_KEY_WHY);
    }

    const int rc = count_own(l, arena, &replaced->own);
    return rc || !l->given_keys ? rc : list_tombstones(l, key_schema, arena, replaced);
}
