/* The commands `context …`: named clusters. */
#ifndef CTL_CONTEXT_H
#define CTL_CONTEXT_H

#include "commands.h"

int ctl_context_list(const ctl *c);
int ctl_context_add(const ctl *c);
int ctl_context_use(const ctl *c);
int ctl_context_delete(const ctl *c);
void ctl_contexts_each(void (*tell)(const char *name, const char *brokers));

const char *ctl_context_chosen(const ctl *c);   /* NULL: the command runs without one */
const char *ctl_context_file(const char *name); /* ends the program if there is no such context */

/* Returns whether the command line names a broker. Call it before the properties add theirs. */
bool ctl_context_is_typed(const ctl *c);
/* Returns whether a variable or a context does. */
bool ctl_context_is_inherited(const ctl *c);

#endif
