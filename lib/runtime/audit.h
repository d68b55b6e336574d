/* The audit log. */
#ifndef CNK_RUNTIME_AUDIT_H
#define CNK_RUNTIME_AUDIT_H

#include "runtime/runtime.h"

int cnk_runtime_audit_open(cnk_runtime *rt, chronik_error *err); /* and rt->authorizer */
bool cnk_runtime_audit_settled(cnk_runtime *rt); /* shard 0's, which ends: true, and the log needs it no more */
void cnk_runtime_audit_close(cnk_runtime *rt);

#endif
