#include "program.h"

#include <stdio.h>

#include "text.h"

const char *program_name = "chronikd";

int program_fail(const char *message, const char *detail) {
    text_print(stderr, "%s: %s%s%s\n", program_name, message, detail ? ": " : "", detail ? detail : "");
    return 1;
}
