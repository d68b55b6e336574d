/* Options that hold a secret where none belongs; hide.c finds it. Pure. */
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/conf/internal.h"

bool cnk_conf_is_pasted(const cnk_conf *conf, cnk_conf_id id) {
    return cnk_conf_is_key(cnk_conf_option_at(id), cnk_conf_text(conf, id));
}

static bool has_scheme(const char *url, const char *scheme) {
    return strncmp(url, scheme, strlen(scheme)) == 0 && url[strlen(scheme)] == ':';
}

static bool uses_store(const cnk_conf *conf, const char *scheme, const char *backend) {
    const char *url = cnk_conf_text(conf, CNK_CONF_STORE_URL);
    if (!url[0]) url = cnk_conf_text(conf, CNK_CONF_RECOVER_FROM);
    if (!url[0]) return strcasecmp(cnk_conf_text(conf, CNK_CONF_STORE_BACKEND), backend) == 0;
    return has_scheme(url, scheme) || has_scheme(url, backend);
}

/* No store works with such a value, and its errors would repeat it. Options of other services are not looked at: their variables may be
 * meant for other programs. */
int cnk_conf_check_secrets(const cnk_conf *conf, chronik_error *err) {
    static const struct {
        cnk_conf_id id;
        const char *scheme, *backend; /* NULL: of every store */
    } options[] = {{CNK_CONF_STORE_URL, NULL, NULL},        {CNK_CONF_RECOVER_FROM, NULL, NULL},
                   {CNK_CONF_S3_ENDPOINT, "s3", "s3"},      {CNK_CONF_GCS_ENDPOINT, "gs", "gcs"},
                   {CNK_CONF_GCS_CREDENTIALS, "gs", "gcs"}, {CNK_CONF_AZURE_ENDPOINT, "az", "azure"}};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        const cnk_conf_option *o = cnk_conf_option_at(options[i].id);
        const char *text = cnk_conf_text(conf, o->id);
        const bool path = strcmp(o->unit, "path") == 0;
        const bool remote = !path && (options[i].scheme || (strstr(text, "://") && !has_scheme(text, "file")));
        if (options[i].scheme && !uses_store(conf, options[i].scheme, options[i].backend)) continue;
        if (path && cnk_conf_is_key(o, text))
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "%s holds a key; put the key into a file, and give the file's name", o->name);
        if (remote &&
            (cnk_conf_is_key(o, text) || cnk_conf_url_has_login(text) || (options[i].scheme && strchr(text, '?'))))
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "%s holds a login or a key, which is not used there; give the address alone, and the key "
                             "in its own option: see chronik-store(7)",
                             o->name);
    }
    return 0;
}
