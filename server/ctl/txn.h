/* The commands `txn …` (KIP-664). */
#ifndef CTL_TXN_H
#define CTL_TXN_H

#include "commands.h"

int ctl_txn_list(const ctl *c);
int ctl_txn_abort(const ctl *c);
void ctl_txns_each(void (*tell)(const char *id, const char *state)); /* the open ones */

#endif
