/* Finds out whether standard output works, for a command that pays for each record that it takes. */
#ifndef CTL_OUTPUT_H
#define CTL_OUTPUT_H

#include <stdbool.h>

/* Writes nothing. Returns an errno if a write would fail. A full disk shows only at a write. */
int ctl_output_probe(void);
/* Flushes, and gives the reader of a pipe a second to empty it. False: some output is lost. */
bool ctl_output_deliver(void);

#endif
