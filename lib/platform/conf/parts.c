/* See parts.h. */
#include "platform/conf/parts.h"

#include <string.h>

#include "platform/base/error.h"
#include "platform/base/parts.h"

static const struct {
    cnk_conf_id option;
    cnk_part part;
    const char *value; /* that asks for the part; NULL: any does */
} wishes[] = {{CNK_CONF_HTTP_ENABLE, CNK_PART_HTTP, "true"},          {CNK_CONF_HTTP_PORT, CNK_PART_HTTP, NULL},
              {CNK_CONF_METRICS_PORT, CNK_PART_HTTP, NULL},           {CNK_CONF_REGISTRY_PORT, CNK_PART_REGISTRY, NULL},
              {CNK_CONF_REGISTRY_PORT, CNK_PART_HTTP, NULL},          {CNK_CONF_REST_PROXY_PORT, CNK_PART_HTTP, NULL},
              {CNK_CONF_REST_PROXY_PORT, CNK_PART_REGISTRY, NULL},    {CNK_CONF_REGISTRY, CNK_PART_REGISTRY, "on"},
              {CNK_CONF_REGISTRY_URL, CNK_PART_REGISTRY, NULL},       {CNK_CONF_SQL_PORT, CNK_PART_SQL, NULL},
              {CNK_CONF_DEFAULT_SEARCHABLE, CNK_PART_SEARCH, "true"}, {CNK_CONF_NODE_ROLE, CNK_PART_SEARCH, "query"},
              {CNK_CONF_TEST_CONTROLS, CNK_PART_TESTKIT, "true"}};

static bool is_given(const cnk_conf *c, cnk_conf_id option) {
    return cnk_conf_source_of(c, option) > CNK_CONF_FROM_AMBIENT && cnk_conf_text(c, option)[0];
}

static bool asks(const cnk_conf *c, cnk_conf_id option, const char *value) {
    char plain[16];
    if (!is_given(c, option)) return false;
    if (option == CNK_CONF_HTTP_PORT) return !is_given(c, CNK_CONF_HTTP_ENABLE); /* that has its own row */
    if (!value) return true;
    cnk_conf_format(c, option, plain, sizeof plain);
    return strcmp(plain, value) == 0;
}

int cnk_conf_check_parts(const cnk_conf *c, chronik_error *err) {
    for (size_t i = 0; i < sizeof wishes / sizeof *wishes; i++) {
        const char *value = wishes[i].value;
        if (!cnk_part_is_left_out(wishes[i].part) || !asks(c, wishes[i].option, value)) continue;
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s%s%s: %s. Leave the option out, or use a full build",
                         cnk_conf_option_at(wishes[i].option)->name, value ? "=" : "", value ? value : "",
                         cnk_part_refusal(wishes[i].part));
    }
    return 0;
}
