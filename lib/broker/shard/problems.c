/* See problems.h. */
#include "broker/shard/problems.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include "broker/shard/shard.h"

void cnk_shard_problem(cnk_shard *shard, cnk_problem_kind kind, const char *subject, const char *cause_format, ...) {
    char cause[CNK_PROBLEM_CAUSE_BYTES];
    va_list args;

    va_start(args, cause_format);
    vsnprintf(cause, sizeof cause, cause_format, args);
    va_end(args);

    if (shard->broker->options.problems)
        cnk_problem_raise(shard->broker->options.problems, kind, subject, "%s", cause);
    else
        cnk_shard_notice(shard, kind == CNK_PROBLEM_DATA_DAMAGED ? CHRONIK_ECORRUPT : CHRONIK_EIO, "%s", cause);
}

void cnk_shard_problem_clear(const cnk_shard *shard, cnk_problem_kind kind, const char *subject) {
    cnk_problem_clear(shard->broker->options.problems, kind, subject);
}

void cnk_shard_problem_timestamp(cnk_shard *shard, const cnk_meta_topic *topic) {
    const time_t seconds = (time_t)(cnk_shard_wall_ms(shard) / 1000);
    char when[32];
    struct tm utc;
    if (!topic || !gmtime_r(&seconds, &utc) || !strftime(when, sizeof when, "%Y-%m-%d %H:%M", &utc)) return;

    cnk_problem_raise(shard->broker->options.problems, CNK_PROBLEM_TIMESTAMPS, topic->name,
                      "topic %s refuses records with INVALID_TIMESTAMP: their time is too far from this node's, %s UTC",
                      topic->name, when);
}
