#include "program.h"

#include <stdio.h>

const char *program_name = "chronikd";

int program_fail(const char *message, const char *detail) {
    fprintf(stderr, "%s: %s%s%s\n", program_name, message, detail ? ": " : "", detail ? detail : "");
    return 1;
}
