/* examples/kv.c with a mistake put back, which test_machine_cluster.py must find: reads ask the local replica, and not the leader. */
#include "../../examples/kv.c" /* NOLINT(bugprone-suspicious-include): the same program */

#include "mutations/switches.h"

__attribute__((constructor)) static void put_mistake_back(void) {
#ifdef CNK_TEST_HOOKS
    cnk_broker_bug = CNK_BROKER_BUG_STALE_READ;
#else
    die("this library was built without test switches");
#endif
}
