#include "input.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"

enum { FILE_BYTES_MAX = 64 << 20 };

bool input_append(FILE *from, cnk_writer *to) {
    char part[8192];
    for (size_t n; !to->error && (n = fread(part, 1, sizeof part, from)) > 0;) cnk_write_bytes(to, part, n);
    if (to->error) errno = to->error == CHRONIK_ENOMEM ? ENOMEM : EFBIG;
    return !to->error && !ferror(from);
}

char *input_read(const char *path, cnk_text_fallback fallback, chronik_error *err) {
    const bool is_piped = strcmp(path, "-") == 0;
    const char *name = is_piped ? "standard input" : path;
    FILE *file = is_piped ? stdin : fopen(path, "re");
    char *decoded = NULL, *text = NULL;
    size_t len;
    cnk_writer bytes;
    cnk_writer_growing(&bytes, FILE_BYTES_MAX);
    if (!file || !input_append(file, &bytes))
        cnk_error(err, CHRONIK_EINVAL, 0, "cannot read %s: %s", name, strerror(errno));
    else if (!cnk_text_file_decode((cnk_text){bytes.len ? (const char *)bytes.data : "", bytes.len}, fallback, name,
                                   err, &decoded, &len) &&
             !(text = strdup(decoded)))
        cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", name);
    if (file && !is_piped) fclose(file);
    cnk_free(decoded);
    cnk_writer_free(&bytes);
    return text;
}
