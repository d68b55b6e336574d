/* OpenTelemetry's settings, as its specification of environment variables has them. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/trace/trace.h"

enum { BILLION = 1000000000 };

/* By hand, since strtod follows the host's locale. */
static bool read_ratio(const char *p, uint32_t *ret_billionths) {
    uint32_t sum = *p == '1' ? BILLION : 0, unit = BILLION;
    if (!strpbrk(p, "0123456789")) return false;
    if (*p == '0' || *p == '1') p++;
    if (*p == '.')
        for (p++; *p >= '0' && *p <= '9'; p++) sum += (uint32_t)(*p - '0') * (unit /= 10);
    *ret_billionths = sum;
    return !*p && sum <= BILLION;
}

int cnk_sampler_read(const char *name, const char *ratio, chronik_error *err, cnk_sampler *ret_sampler) {
    cnk_sampler s = {.follows_parent = strncasecmp(name, "parentbased_", 12) == 0};
    const char *root = s.follows_parent ? name + 12 : name;
    if (strcasecmp(root, "always_on") == 0)
        ratio = "1";
    else if (strcasecmp(root, "always_off") == 0)
        ratio = "0";
    else if (strcasecmp(root, "traceidratio") != 0)
        return cnk_error(
            err, CHRONIK_EINVAL, 0,
            "otel.traces.sampler is always_on, always_off or traceidratio, with or without parentbased_ before it");
    if (!read_ratio(ratio, &s.billionths))
        return cnk_error(err, CHRONIK_EINVAL, 0, "otel.traces.sampler.arg is a number from 0 to 1, like 0.01");
    *ret_sampler = s;
    return 0;
}

/* `to` has room for len bytes and a NUL. */
static bool decode(const char *from, size_t len, char *to) {
    for (size_t i = 0; i < len; i++, to++) {
        *to = from[i];
        if (*to == '%') {
            if (strspn(from + i + 1, "0123456789abcdefABCDEF") < 2) return false;
            *to = (char)strtol((char[]){from[i + 1], from[i + 2], '\0'}, NULL, 16);
            i += 2;
        }
        if ((unsigned char)*to < ' ') return false;
    }
    *to = '\0';
    return true;
}

int cnk_trace_pair_next(const char **list, cnk_trace_pair *ret_pair) {
    const char *name = *list + strspn(*list, ", ");
    if (!*name) return 0;
    const size_t name_len = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/");
    const char *equals = name + name_len + strspn(name + name_len, " ");
    if (name_len == 0 || *equals != '=') return CHRONIK_EINVAL;
    const char *value = equals + 1 + strspn(equals + 1, " ");
    size_t len = strcspn(value, ",");
    while (len > 0 && value[len - 1] == ' ') len--;
    if (name_len + len + 2 > sizeof ret_pair->name || !decode(value, len, ret_pair->name + name_len + 1))
        return CHRONIK_EINVAL;
    memcpy(ret_pair->name, name, name_len);
    ret_pair->name[name_len] = '\0';
    ret_pair->value = ret_pair->name + name_len + 1;
    *list = value + len;
    return 1;
}
