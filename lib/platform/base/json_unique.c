/* See json_unique.h. CNK_JSON_DEPTH_MAX limits the recursion. */
#include "platform/base/json_unique.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"

enum { MEMBERS_ON_STACK = 4 };

static bool is_same(const cnk_json_value *a, const cnk_json_value *b) {
    if (a->type != b->type || a->count != b->count || !cnk_text_equal(a->name, b->name) ||
        !cnk_text_equal(a->text, b->text))
        return false;
    for (a = a->first, b = b->first; a && b; a = a->next, b = b->next)
        if (!is_same(a, b)) return false;
    return true;
}

static int compare_names(const void *one, const void *other) {
    const cnk_text a = (*(const cnk_json_value *const *)one)->name, b = (*(const cnk_json_value *const *)other)->name;
    return a.len == b.len ? memcmp(a.p, b.p, a.len) : a.len < b.len ? -1 : 1;
}

/* The members are sorted, since an object may have too many to compare all pairs. */
static int check_members(const cnk_json_value *object, chronik_error *err) {
    const cnk_json_value *few[MEMBERS_ON_STACK];
    const cnk_json_value **members =
        object->count <= MEMBERS_ON_STACK ? few : cnk_calloc(object->count, sizeof(const cnk_json_value *));
    size_t count = 0;
    int rc = 0;
    if (!members) return CHRONIK_ENOMEM;
    for (const cnk_json_value *v = object->first; v; v = v->next) members[count++] = v;
    qsort(members, count, sizeof(const cnk_json_value *), compare_names);
    for (size_t i = 1; i < count && !rc; i++)
        if (cnk_text_equal(members[i - 1]->name, members[i]->name) && !is_same(members[i - 1], members[i]))
            rc = cnk_error(err, CHRONIK_EINVAL, 0, "an object has the member '%.40s' twice; give it only once",
                           members[i]->name.p);
    if (members != few) cnk_free(members);
    return rc;
}

int cnk_json_check_unique(const cnk_json_value *tree, chronik_error *err) {
    int rc = tree->type == CNK_JSON_OBJECT && tree->count > 1 ? check_members(tree, err) : 0;
    for (const cnk_json_value *v = tree->first; v && !rc; v = v->next) rc = cnk_json_check_unique(v, err);
    return rc;
}

int cnk_json_tree_unique(const void *p, size_t len, cnk_arena *arena, chronik_error *err,
                         const cnk_json_value **ret_value) {
    const cnk_json_value *tree;
    int rc = cnk_json_tree(p, len, arena, err, &tree);
    if (!rc) rc = cnk_json_check_unique(tree, err);
    if (!rc) *ret_value = tree;
    return rc;
}
