/* See response.h. */
#include "response.h"

#include <stdlib.h>
#include <time.h>

#include "common/text.h"
#include "platform/base/json_view.h"
#include "print.h"

const char *ctl_value_text(const char *value) {
    size_t len;
    char *text = text_from_json(value, &len);
    const char *kept = ctl_text("%s", text ? text : "");
    free(text);
    return kept;
}

const char *ctl_member_text(const char *object, const char *name) {
    return ctl_value_text(cnk_json_view_member(object, name));
}

int64_t ctl_member_number(const char *object, const char *name) {
    const char *value = cnk_json_view_member(object, name);
    return value && *value != 'n' ? strtoll(value, NULL, 10) : -1;
}

const char *ctl_time_text(int64_t ms) {
    char text[40] = "";
    struct tm parts;
    if (gmtime_r(&(time_t){ms / 1000}, &parts)) strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &parts);
    return ctl_text("%s", text);
}
