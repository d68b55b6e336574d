/* Writes the audit log, to a file or into the node's log. Any shard adds lines, and a job writes the file. */
#ifndef CNK_RUNTIME_AUDIT_H
#define CNK_RUNTIME_AUDIT_H

#include "node/runtime/runtime.h"

/* Sets rt->authorizer from the options, and opens the audit log if one is configured. */
int cnk_runtime_audit_open(cnk_runtime *rt, chronik_error *err);
/* Returns true if no write is under way, so that shard 0 may end. Later lines are written at the close. Shard 0's
 * thread. */
bool cnk_runtime_audit_settled(cnk_runtime *rt);
/* Writes the remaining lines, and closes the audit log, if there is one. It blocks. */
void cnk_runtime_audit_close(cnk_runtime *rt);

#endif
