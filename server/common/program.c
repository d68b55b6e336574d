#include "program.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/map.h"
#include "text.h"

enum { WARNINGS_MAX = 100 };

const char *program_name = "chronikd";

int program_fail(const char *message, const char *detail) {
    text_print(stderr, "%s: %s%s%s\n", program_name, message, detail ? ": " : "", detail ? detail : "");
    return 1;
}

void program_warn_once(const char *text) {
    static uint64_t told[WARNINGS_MAX];
    static size_t count;
    const uint64_t hash = cnk_hash_bytes(text, strlen(text));
    for (size_t i = 0; i < count && i < WARNINGS_MAX; i++)
        if (told[i] == hash) return;
    told[count++ % WARNINGS_MAX] = hash;

    fprintf(stderr, "%s: ", program_name);
    text_put_shown(stderr, text, strlen(text), false);
    fputc('\n', stderr);
}
