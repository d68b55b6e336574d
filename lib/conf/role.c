/* See role.h. */
#include "conf/role.h"

#include <stdio.h>

#include "conf/internal.h"
#include "conf/text.h"

static const char *role_of(const char *list) {
    const bool stores = cnk_conf_list_has(list, "broker") || cnk_conf_list_has(list, "ingest");
    if (cnk_conf_list_has(list, "all")) return "all";
    if (cnk_conf_list_has(list, "controller")) return stores ? "all" : "controller";
    if (stores) return "ingest";
    return cnk_conf_list_has(list, "query") ? "query" : NULL;
}

int cnk_conf_role_set(cnk_conf *conf, const char *value, cnk_conf_source source, const char *where,
                      chronik_error *err) {
    char list[64], shown[CNK_TEXT_SHOWN_MAX];
    size_t len;
    const char *text = cnk_text_trim(value, true, &len);
    if (len == 0 || cnk_conf_source_of(conf, CNK_CONF_NODE_ROLE) >= source) return 0;
    snprintf(list, sizeof list, "%.*s", len < sizeof list ? (int)len : 0, text);
    const char *role = role_of(list);
    if (role) return cnk_conf_set(conf, "node.role", role, source, where, err);
    return cnk_conf_note(conf, false, "%s is '%s', and is not read; node.role is all, controller, ingest or query",
                         where, cnk_text_show(text, len, shown));
}
