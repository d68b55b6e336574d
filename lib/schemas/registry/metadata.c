/* Confluent's registry gives a version without metadata that of the latest one. Chronik does so where a subject may
 * rely on it: if it has a moved version, or a compatibilityGroup. */
#include "schemas/registry/metadata.h"

#include "platform/base/json_writer.h"
#include "schemas/registry/likeness.h"

enum { MERGED_LEVELS = 2 }; /* the metadata, and its tags, properties and sensitive names */

static bool has_string(const cnk_json_value *array, const cnk_json_value *string) {
    for (const cnk_json_value *m = array->first; m; m = m->next)
        if (m->type == CNK_JSON_STRING && cnk_text_equal(m->text, string->text)) return true;
    return false;
}

static void put_merged(cnk_writer *to, const cnk_json_value *base, const cnk_json_value *top, int level) {
    const bool object = base->type == CNK_JSON_OBJECT, both = !cnk_registry_is_empty(top);
    if (!both || level == MERGED_LEVELS || base->type != top->type || (!object && base->type != CNK_JSON_ARRAY)) {
        cnk_registry_tree_put(to, both ? top : base);
        return;
    }
    (object ? cnk_json_object : cnk_json_array)(to, NULL);
    for (const cnk_json_value *m = base->first; m; m = m->next) {
        if (object) cnk_json_key_text(to, m->name);
        put_merged(to, m, object ? cnk_json_member(top, m->name.p) : NULL, level + 1);
    }
    for (const cnk_json_value *m = top->first; m; m = m->next) {
        if (object ? cnk_json_member(base, m->name.p) != NULL : has_string(base, m)) continue;
        if (object) cnk_json_key_text(to, m->name);
        cnk_registry_tree_put(to, m);
    }
    (object ? cnk_json_object_end : cnk_json_array_end)(to);
}

/* Either may be NULL. */
static const cnk_json_value *merge(cnk_registry_request *q, const cnk_json_value *base, const cnk_json_value *top) {
    cnk_writer text;
    if (!top || top->type != CNK_JSON_OBJECT) return base && base->type == CNK_JSON_OBJECT ? base : NULL;
    if (!base) return top;
    cnk_writer_growing(&text, 0);
    put_merged(&text, base, top, 0);
    cnk_write_u8(&text, 0);
    if (text.error) cnk_registry_fail(q, CHRONIK_ENOMEM);
    const cnk_json_value *merged = text.error ? NULL : cnk_registry_tree(q, (const char *)text.data);
    cnk_writer_free(&text);
    return merged;
}

static const cnk_json_value *property(const cnk_json_value *metadata, const char *name) {
    return cnk_json_member(cnk_json_member(metadata, "properties"), name);
}

static const cnk_json_value *inherited(cnk_registry_request *q, const cnk_json_value *others, int64_t number) {
    const cnk_registry_range all = cnk_registry_versions(q->image, q->subject);
    const cnk_registry_version *latest = cnk_registry_by_subject(q->image, q->subject, CNK_REGISTRY_LATEST);
    bool inherits = cnk_registry_member_text(others, "compatibilityGroup")[0] != '\0';
    char stamp[80] = "";
    cnk_writer w;
    if (!latest || !latest->metadata[0]) return NULL;
    for (size_t i = 0; !inherits && i < all.count; i++) inherits = all.at[i]->moved;
    const cnk_json_value *metadata = inherits ? cnk_registry_tree(q, latest->metadata) : NULL;
    if (!property(metadata, "confluent:version")) return metadata;
    cnk_writer_fixed(&w, stamp, sizeof stamp - 1);
    cnk_json_object(&w, NULL);
    cnk_json_object(&w, "properties");
    cnk_json_stringf(&w, "confluent:version", "%lld", (long long)number);
    cnk_json_object_end(&w);
    cnk_json_object_end(&w);
    return merge(q, metadata, cnk_registry_tree(q, stamp));
}

const char *cnk_registry_metadata_for(cnk_registry_request *q, const cnk_json_value *others, const char *own,
                                      int64_t number) {
    const cnk_json_value *tree = own[0] ? cnk_registry_tree(q, own) : inherited(q, others, number);
    tree = merge(q, merge(q, cnk_json_member(others, "defaultMetadata"), tree),
                 cnk_json_member(others, "overrideMetadata"));
    const char *text = cnk_registry_json_text(tree, &q->arena);
    if (!text) cnk_registry_fail(q, CHRONIK_ENOMEM);
    return text ? text : "";
}

static bool trees_alike(const cnk_json_value *a, const cnk_json_value *b) {
    return a && b ? cnk_registry_likeness_of_setting(a) == cnk_registry_likeness_of_setting(b) : a == b;
}

bool cnk_registry_same_group(cnk_registry_request *q, const cnk_json_value *others, const char *a, const char *b) {
    const char *name = cnk_registry_member_text(others, "compatibilityGroup");
    return !name[0] || trees_alike(property(cnk_registry_tree(q, a), name), property(cnk_registry_tree(q, b), name));
}

bool cnk_registry_alike(cnk_registry_request *q, const char *a, const char *b) {
    return strcmp(a, b) == 0 || trees_alike(cnk_registry_tree(q, a), cnk_registry_tree(q, b));
}
