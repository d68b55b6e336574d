#include "schema/tree.h"

#include "base/put.h"
#include "schema/names.h"

void cnk_schema_tree_print(cnk_schema_walk *w, const cnk_json_value *value, bool sorted, cnk_writer *to) {
    switch (value->type) {
    case CNK_JSON_OBJECT:
        cnk_put(to, "{");
        cnk_schema_tree_print_members(w, value, "", sorted, to);
        cnk_put(to, "}");
        break;
    case CNK_JSON_ARRAY:
        cnk_put(to, "[");
        for (const cnk_json_value *v = value->first; v; v = v->next) {
            cnk_schema_tree_print(w, v, sorted, to);
            if (v->next) cnk_put(to, ",");
        }
        cnk_put(to, "]");
        break;
    case CNK_JSON_STRING: cnk_json_write(to, value->text.p, value->text.len); break;
    case CNK_JSON_NUMBER: cnk_put(to, value->text.p); break;
    case CNK_JSON_TRUE: cnk_put(to, "true"); break;
    case CNK_JSON_FALSE: cnk_put(to, "false"); break;
    default: cnk_put(to, "null"); break;
    }
}

void cnk_schema_tree_print_members(cnk_schema_walk *w, const cnk_json_value *object, const char *except, bool sorted,
                                   cnk_writer *to) {
    const cnk_schema_names names = cnk_schema_names_of(w, sorted ? object : NULL);
    size_t i = 0;
    for (const cnk_json_value *v = object->first; v && !to->error; v = v->next) {
        const cnk_json_value *member = names.count ? names.entries[i++].item : v;
        if (cnk_schema_name_in(member->name, except)) continue;
        if (to->data[to->len - 1] != '{') cnk_put(to, ",");
        cnk_json_write(to, member->name.p, member->name.len);
        cnk_put(to, ":");
        cnk_schema_tree_print(w, member, sorted, to);
    }
}
