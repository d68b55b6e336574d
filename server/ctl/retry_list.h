/* The text of a list of skipped letters: "skipped 3-7,9". Its ranges ascend, and spaces may follow the last one. */
#ifndef CTL_RETRY_LIST_H
#define CTL_RETRY_LIST_H

#include <stdint.h>
#include <stdio.h>

typedef struct ctl_retry_list {
    const char *rest; /* NULL: no range is left */
    int64_t position; /* the committed offset; all listed letters are before it */
    int64_t at, end;  /* the range that was read last */
} ctl_retry_list;

/* Borrows the metadata. Metadata without the label is another program's, and has no ranges. */
ctl_retry_list ctl_retry_list_of(const char *metadata, int64_t position);
/* Reads the next range. Returns 1; 0 at the end; or -1 for any text that ctl_retry_list_put does not write. */
int ctl_retry_list_next(ctl_retry_list *list);
/* Appends a range, unless it is empty. The list begins at the file's start. */
void ctl_retry_list_put(FILE *f, int64_t at, int64_t end);

#endif
