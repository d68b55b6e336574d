/* See setting.h. */
#include "platform/conf/setting.h"

#include <string.h>

#include "platform/base/error.h"
#include "platform/conf/internal.h"
#include "platform/conf/value.h"

bool cnk_conf_setting_is(const cnk_conf_option *setting, const char *name) {
    char folded[CNK_CONF_NAME_BYTES];
    return cnk_conf_fold(name, folded) && strcmp(folded, setting->name) == 0;
}

int cnk_conf_setting_parse(const cnk_conf_option *setting, const char *value, chronik_error *err, int64_t *ret_number) {
    char accepted[sizeof err->text];
    if (cnk_value_parse(setting, value, ret_number) == 0) return 0;

    cnk_value_describe(setting, accepted, sizeof accepted);
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s cannot be '%.40s': give %s", setting->name, value, accepted);
}
