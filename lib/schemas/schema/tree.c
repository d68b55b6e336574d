#include "schemas/schema/tree.h"

#include "platform/base/json_writer.h"
#include "schemas/schema/names.h"

void cnk_schema_tree_print(cnk_schema_walk *w, const cnk_json_value *value, bool sorted, cnk_writer *to) {
    switch (value->type) {
    case CNK_JSON_OBJECT:
        cnk_json_object(to, NULL);
        cnk_schema_tree_print_members(w, value, "", sorted, to);
        cnk_json_object_end(to);
        break;
    case CNK_JSON_ARRAY:
        cnk_json_array(to, NULL);
        for (const cnk_json_value *v = value->first; v; v = v->next) cnk_schema_tree_print(w, v, sorted, to);
        cnk_json_array_end(to);
        break;
    case CNK_JSON_STRING: cnk_json_text(to, NULL, value->text); break;
    case CNK_JSON_NUMBER: cnk_json_raw(to, NULL, value->text.p); break;
    case CNK_JSON_TRUE: cnk_json_bool(to, NULL, true); break;
    case CNK_JSON_FALSE: cnk_json_bool(to, NULL, false); break;
    default: cnk_json_null(to, NULL); break;
    }
}

void cnk_schema_tree_print_members(cnk_schema_walk *w, const cnk_json_value *object, const char *except, bool sorted,
                                   cnk_writer *to) {
    const cnk_schema_names names = cnk_schema_names_of(w, sorted ? object : NULL);
    size_t i = 0;
    for (const cnk_json_value *v = object->first; v && !to->error; v = v->next) {
        const cnk_json_value *member = names.count ? names.entries[i++].item : v;
        if (cnk_schema_name_in(member->name, except)) continue;
        cnk_json_key_text(to, member->name);
        cnk_schema_tree_print(w, member, sorted, to);
    }
}
