/* Kafka's lists of listeners: "NAME://host:port,…" and "NAME:protocol,…"; and the protocols. Pure. */
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/conf/internal.h"
#include "platform/conf/scope.h"

static const char *const protocols[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};

const char *cnk_conf_protocol_name(cnk_conf_protocol protocol) { return protocols[protocol]; }

bool cnk_conf_entry_next(const char **list, cnk_conf_entry *ret) {
    const char *p = *list + strspn(*list, " ,"), *end = p + strcspn(p, ",");
    *list = end;
    if (p == end) return false;
    while (end[-1] == ' ') end--;
    ret->name = p;
    ret->name_len = strcspn(p, ":, ");
    const char *value = p + ret->name_len;
    if (value < end && *value == ':') value++;
    while (value < end && *value == '/') value++;
    ret->value = value;
    ret->value_len = (size_t)(end - value);
    return true;
}

bool cnk_conf_entry_find(const char *list, const char *name, size_t name_len, cnk_conf_entry *ret) {
    while (cnk_conf_entry_next(&list, ret))
        if (ret->name_len == name_len && strncasecmp(ret->name, name, name_len) == 0) return true;
    return false;
}

size_t cnk_conf_entry_told_len(const cnk_conf_entry *e) {
    return e->value_len > 2 && memcmp(e->value + e->value_len - 2, ":0", 2) == 0 ? e->value_len - 2 : e->value_len;
}

bool cnk_conf_key_is_of(const char *key, const char *name, size_t name_len) {
    const size_t prefix = strlen(CNK_CONF_LISTENER_PREFIX);
    return strncmp(key, CNK_CONF_LISTENER_PREFIX, prefix) == 0 && cnk_conf_scope_equal(key + prefix, name, name_len) &&
           key[prefix + name_len] == '.';
}

/* Names that are protocols stand for them, unless the map says otherwise. -1: none. */
int cnk_conf_protocol_of(const char *map, const char *name, size_t name_len) {
    cnk_conf_entry e;
    if (cnk_conf_entry_find(map, name, name_len, &e)) name = e.value, name_len = e.value_len;
    for (int i = 0; i < 4; i++)
        if (strlen(protocols[i]) == name_len && strncasecmp(protocols[i], name, name_len) == 0) return i;
    return -1;
}
