/* The parameters `at` and `in` of POST /_topics/T/records (N23). The call's shard. */
#ifndef CNK_GATEWAY_SCHEDULE_H
#define CNK_GATEWAY_SCHEDULE_H

#include "node/dispatch/append.h"

typedef struct cnk_gateway_schedule {
    int64_t due_ms;     /* 0: the request has neither parameter */
    const char *topic;  /* that stores the records */
    const char *target; /* that has them in the end, so its schemas encode them */
    uint32_t time_hash; /* of `asked`; 0: the request has neither parameter */
    bool keys_order;    /* the request names an ordered queue, so its keys are no ids (N23) */
    /* schedule.c's */
    char asked[32]; /* "at=MS" or "in=MS", which is the same in a retry */
    char name[CNK_TOPIC_NAME_MAX + 1];
    cnk_api_append trial;
} cnk_gateway_schedule;

/* Reads the parameters, and finds both topics. Returns 0, or EINVAL with a sentence. */
int cnk_gateway_schedule_read(cnk_api_call *call, chronik_error *err, cnk_gateway_schedule *ret_schedule);
/* Tries the append's records at the target, and then runs `next`, perhaps from inside. It may instead refuse the call. */
void cnk_gateway_schedule_try(cnk_api_call *call, cnk_gateway_schedule *schedule, const cnk_api_append *append,
                              cnk_service_step *next);
/* Gives the tried records their due time, and works like cnk_api_append_run. Refuses the call if the try has failed. */
void cnk_gateway_schedule_append(cnk_api_call *call, const cnk_gateway_schedule *schedule, cnk_api_append *append,
                                 cnk_service_step *next);

#endif
