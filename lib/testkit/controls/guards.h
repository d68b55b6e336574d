/* The conditions under which a node may have the controls. They keep a broker with real data from getting them. The starting thread. */
#ifndef CNK_CONTROLS_GUARDS_H
#define CNK_CONTROLS_GUARDS_H

#include "node/runtime/runtime.h"

/* Checks a node whose listeners are bound, and whose log is not open yet. EINVAL names the option that excludes the controls. */
int cnk_testkit_guards_check(const cnk_runtime *rt, chronik_error *err);

#endif
