/* See references.h. A reference that cannot be resolved is an error: left in place, its text would be a password that anybody can guess. */
#include "platform/conf/references.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/internal.h"
#include "platform/conf/scope.h"
#include "platform/conf/text.h"

#define OPENING "${file:"

enum { REFERENCE_BYTES = 4400 };

/* The length of ${PROVIDER:…} at p; 0: there is none. */
static size_t reference_at(const char *p) {
    if (p[0] != '$' || p[1] != '{') return 0;
    const size_t len = 2 + strcspn(p + 2, "{}");
    return p[len] == '}' && memchr(p, ':', len) ? len + 1 : 0;
}

static int put_value(cnk_text reference, cnk_conf_file_reader *read_file, void *arg, cnk_writer *out,
                     chronik_error *err) {
    char path[REFERENCE_BYTES], *bytes = NULL, *text = NULL;
    size_t len = 0;
    if (strncmp(reference.p, OPENING, strlen(OPENING)) != 0)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "the only config provider is 'file'; write ${file:PATH:KEY}");
    snprintf(path, sizeof path, "%.*s", (int)(reference.len - strlen(OPENING) - 1), reference.p + strlen(OPENING));
    char *key = strchr(path, ':');
    if (!key || reference.len >= sizeof path)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a reference is malformed; write ${file:PATH:KEY}");
    *key++ = '\0';
    int rc = read_file(arg, path, err, &bytes, &len);
    if (!rc) rc = cnk_text_decode(bytes, len, true, path, err, &text, &len);
    if (!rc) rc = cnk_conf_property_write(text, path, key, out, err);
    cnk_free(bytes);
    cnk_free(text);
    return rc;
}

int cnk_conf_resolve(cnk_conf *conf, cnk_conf_id id, cnk_conf_file_reader *read_file, void *arg, chronik_error *err) {
    const char *p = cnk_conf_text(conf, id);
    if (!strstr(p, "${")) return 0;
    const int64_t max = cnk_conf_option_at(id)->max;
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_writer out;
    int rc = 0;
    cnk_writer_growing(&out, 0);
    while (!rc && *p) {
        const size_t len = reference_at(p);
        if (len)
            rc = put_value((cnk_text){p, len}, read_file, arg, &out, &why);
        else
            cnk_write_u8(&out, (uint8_t)*p);
        p += len ? len : 1;
        if (!rc && (int64_t)out.len > max)
            rc = cnk_error(&why, CHRONIK_EINVAL, 0, "the value has more than %d bytes; shorten it", (int)max);
    }
    cnk_write_u8(&out, 0);
    if (!rc && (out.error || cnk_conf_rewrite(conf, id, (const char *)out.data)))
        rc = cnk_error(&why, CHRONIK_ENOMEM, 0, "out of memory");
    cnk_writer_free(&out);
    return rc ? cnk_error(err, rc, 0, "%s: %s", cnk_conf_origin(conf, id), why.text) : 0;
}
