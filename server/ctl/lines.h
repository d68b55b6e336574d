/* The lines of standard input, which may be text from Windows or binary data (lines.c). */
#ifndef CTL_LINES_H
#define CTL_LINES_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "platform/base/bytes.h"

/* Start with all zero, except for the first three. */
typedef struct ctl_lines {
    bool is_raw;       /* further lines lose only their LF */
    bool warns;        /* the next line that is not text gets a warning */
    bool needs_utf8;   /* the caller refuses other lines, so they get no warning */
    bool is_marked;    /* the input began with a byte order mark */
    int64_t number;    /* of the last line */
    int64_t bytes;     /* read so far */
    FILE *from;        /* stdin, or `whole` */
    char *line, *text; /* `text` is `whole` in UTF-8 */
    size_t room;
    cnk_writer whole; /* all input, if it begins like UTF-16 */
} ctl_lines;

/* Reads a line without its end. It has a NUL behind it, and lives until the next call.
 * Returns 1, or 0 at the end, or -1 with errno. */
int ctl_lines_next(ctl_lines *lines, cnk_text *ret_line);
bool ctl_lines_may_wait(const ctl_lines *lines); /* the next call may have to wait for input */
void ctl_lines_free(ctl_lines *lines);

bool ctl_is_utf8(cnk_text text);

#endif
