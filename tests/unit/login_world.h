/* What lib/broker/kafka needs for logins, in tests: a user, and jobs that run when the test says so. With kafka_fake_broker.h. */
#ifndef CNK_TESTS_LOGIN_WORLD_H
#define CNK_TESTS_LOGIN_WORLD_H

#include "platform/auth/auth.h"
#include "broker/kafka/conn.h"

static chronik_job *login_job; /* one connection has one at a time */

static void login_submit(void *jobs, unsigned lane, chronik_job *job) {
    (void)jobs;
    if (login_job || lane != CHRONIK_LANE_COMPUTE) abort();
    login_job = job;
}
static void login_entropy(void *self, void *buf, size_t len) {
    (void)self;
    memset(buf, 7, len);
}

static const chronik_jobs_ops login_jobs_ops = {.size = sizeof login_jobs_ops, .submit = login_submit};
static const chronik_io login_io = {.size = sizeof login_io, .jobs_ops = &login_jobs_ops, .entropy = login_entropy};
static const cnk_kafka_door login_door = {.host = "broker.example", .port = 9093, .login = true};

/* What waits is done. The nanoseconds that it wanted to wait meanwhile. */
static inline int64_t login_run(void) {
    int64_t waited = 0, wait;
    for (chronik_job *job; (job = login_job) != NULL; job->done(job)) {
        while ((wait = job->step(job)) != CHRONIK_JOB_DONE) waited += wait;
        login_job = NULL;
    }
    return waited;
}

/* alice and carol, with the password secret. Made once, since it takes a while. */
static inline void login_options(cnk_kafka_options *o) {
    static cnk_users *users;
    if (!users && cnk_users_new("alice:secret,carol:secret", (cnk_text){"s", 1}, NULL, &users)) abort();
    o->io = &login_io;
    o->users = users;
    o->login_secret = (cnk_text){"s", 1};
    o->login_delay_ms = 100;
}

#endif
