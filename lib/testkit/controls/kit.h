/* The state of a node's controls. The thread of the only shard. */
#ifndef CNK_CONTROLS_KIT_H
#define CNK_CONTROLS_KIT_H

#include "broker/testing/hooks.h"
#include "platform/base/map.h"
#include "testkit/controls/faults.h"
#include "testkit/controls/fetches.h"
#include "testkit/controls/testkit.h"

struct cnk_testkit {
    cnk_runtime *rt;
    cnk_shard *shard;      /* NULL until the broker is open, and while the controls are off */
    chronik_error refusal; /* the guard that has turned the controls off; code 0: they are on */
    cnk_test_hooks hooks;
    testkit_fetches fetches;
    testkit_faults faults;
    cnk_map left_behind; /* the hashed ids of the groups for which a reset has waited in vain */
};

/* Forgets what the last test has set on this node. A reset calls it first. */
void cnk_testkit_reset_node(cnk_testkit *kit);

#endif
