/* Prints the kinds of files, for chronikd(1) and for the tests. Tabs separate the path, the contents, the backups that have it, and its loss. */
#include <stdio.h>

#include "platform/io/file_kinds.h"

static const char *backups_of(const cnk_file_kind *kind) {
    if (kind->flags & CNK_FILE_IN_STORE) return "all";
    return kind->flags & CNK_FILE_IN_COPY ? "directory" : "";
}

int main(void) {
    for (const cnk_file_kind *kind = cnk_file_kinds; kind->path; kind++)
        printf("%s\t%s\t%s\t%s\n", kind->path, kind->contents, backups_of(kind), kind->loss);
    return 0;
}
