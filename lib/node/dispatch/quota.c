/* See quota.h. */
#include "node/dispatch/quota.h"

#include <inttypes.h>
#include <stdio.h>

#define SECOND_NS UINT64_C(1000000000)

uint64_t cnk_api_quota_wait_s(const cnk_runtime_caller *caller, cnk_quota_kind kind,
                              char ret_why[CNK_RUNTIME_WHY_BYTES]) {
    const uint64_t seconds = (cnk_runtime_caller_charge(caller, kind, 0) + SECOND_NS - 1) / SECOND_NS;
    if (seconds == 0) return 0;
    snprintf(ret_why, CNK_RUNTIME_WHY_BYTES,
             "%s has exceeded its %s_byte_rate. Try again in %" PRIu64 " s, or raise the quota", caller->principal,
             kind == CNK_QUOTA_PRODUCE ? "producer" : "consumer", seconds);
    return seconds;
}
