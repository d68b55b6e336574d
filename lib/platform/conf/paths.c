#include "platform/conf/paths.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/conf/scope.h"

bool cnk_conf_store_is_relative(const char *url) {
    return url[0] && url[0] != '/' && !strstr(url, "://") && strcmp(url, "host:") != 0;
}

static bool is_read_by_disk_ops(cnk_conf_id id) {
    return id == CNK_CONF_AUDIT_LOG || id == CNK_CONF_SSL_KEYSTORE || id == CNK_CONF_TLS_KEY ||
           id == CNK_CONF_SSL_TRUSTSTORE || id == CNK_CONF_OAUTH_KEYS || id == CNK_CONF_OAUTH_TOKEN_FILE;
}

/* The relative path with which an option's text ends, or NULL. */
static const char *relative_path(const cnk_conf_option *o, const char *text) {
    if (o->id == CNK_CONF_STORE_URL || o->id == CNK_CONF_RECOVER_FROM || o->id == CNK_CONF_LOCAL_STORAGE_PATH)
        return cnk_conf_store_is_relative(text) ? text : NULL;
    if (o->id == CNK_CONF_AUDIT_LOG && strcmp(text, "log") == 0) return NULL; /* the node's log, and no file */
    if (o->id == CNK_CONF_OAUTH_KEYS && strncmp(text, "file:", 5) == 0)
        text += strncmp(text, "file://", 7) == 0 ? 7 : 5;
    else if (strcmp(o->unit, "path") != 0 || o->id == CNK_CONF_DATA_DIR)
        return NULL;
    return text[0] && text[0] != '/' ? text : NULL;
}

static int anchor(cnk_conf *conf, const cnk_conf_option *o, const char *base) {
    const char *text = cnk_conf_text(conf, o->id), *path = relative_path(o, text);
    if (!path) return 0;
    const size_t size = strlen(base) + strlen(text) + 2;
    char *whole = cnk_malloc(size);
    if (!whole) return CHRONIK_ENOMEM;
    snprintf(whole, size, "%.*s%s/%s", (int)(path - text), text, base, path);
    const int rc = cnk_conf_rewrite(conf, o->id, whole);
    cnk_free(whole);
    return rc;
}

static int anchor_all(cnk_conf *conf, const char *base, bool host_disk) {
    int rc = 0;
    for (size_t i = 0; !rc && i < CNK_CONF_COUNT; i++) {
        const cnk_conf_option *o = cnk_conf_option_at(i);
        const bool given = o->type == CNK_CONF_TEXT && cnk_conf_source_of(conf, o->id) != CNK_CONF_FROM_DEFAULT;
        if (given && !(host_disk && is_read_by_disk_ops(o->id))) rc = anchor(conf, o, base);
    }
    return rc;
}

int cnk_conf_paths_anchor(cnk_conf *conf, const char *base, bool host_disk) {
    int rc = anchor_all(conf, base, host_disk);
    const cnk_conf_scope *scope;
    for (size_t i = 0; !rc && (scope = cnk_conf_scope_at(conf, i)); i++) rc = anchor_all(scope->own, base, host_disk);
    return rc;
}
