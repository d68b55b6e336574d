/* The state of a node's controls. The thread of the only shard. */
#ifndef CNK_CONTROLS_KIT_H
#define CNK_CONTROLS_KIT_H

#include "broker/testing/hooks.h"
#include "platform/base/map.h"
#include "testkit/controls/clients.h"
#include "testkit/controls/faults.h"
#include "testkit/controls/testkit.h"

struct cnk_testkit {
    cnk_runtime *rt;
    cnk_shard *shard;      /* NULL until the broker is open, and while the controls are off */
    chronik_error refusal; /* the guard that has turned the controls off; code 0: they are on */
    cnk_test_hooks hooks;
    testkit_clients clients;
    testkit_faults faults;
    cnk_map left_behind;       /* the hashed ids of the groups for which a reset has waited in vain */
    cnk_writer first_settings; /* a member of JSON; empty before the first reset between tests */
};

#endif
