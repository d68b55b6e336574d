/* See retry_lock.h. */
#include "retry_lock.h"

#include <string.h>
#include <time.h>

#include <openssl/rand.h>

#include "client.h"
#include "platform/base/uuid.h"
#include "print.h"
#include "range.h"

enum { SESSION_MS = 30000, BEAT_MS = 2000, WAIT_MS = SESSION_MS + 15000, PAUSE_NS = 200000000 };
enum { SUBSCRIPTION_BYTES = 12 }; /* without the topic's name */

static ctl_group *held;
static int64_t beat_ms;

/* The subscription is a consumer's, so that tools can describe the group. */
static const cnk_join_group_response *join(const ctl_group *g, const char *protocol, const char *topic) {
    uint8_t bytes[SUBSCRIPTION_BYTES + UINT8_MAX] = {[5] = 1};
    const uint8_t len = bytes[7] = (uint8_t)strlen(topic);
    memcpy(bytes + 8, topic, len);

    cnk_join_group_request q = {.group_id = ctl_string(g->name),
                                .session_timeout_ms = SESSION_MS,
                                .rebalance_timeout_ms = SESSION_MS,
                                .member_id = ctl_string(""),
                                .group_instance_id = CNK_KAFKA_STRING_NULL,
                                .protocol_type = ctl_string("consumer"),
                                .reason = CNK_KAFKA_STRING_NULL};
    CTL_PUSH(q.protocols, .name = ctl_string(protocol), .metadata = {.data = bytes, .len = SUBSCRIPTION_BYTES + len});
    return CTL_ASK(join_group, g->node, &q);
}

static const cnk_join_group_response *join_in_turn(const ctl_group *g, const char *topic) {
    char protocol[CNK_UUID_TEXT_SIZE];
    cnk_uuid id;
    if (RAND_bytes(id.bytes, sizeof id.bytes) != 1) ctl_die(CTL_FAILED, "OpenSSL gives no random numbers");
    cnk_uuid_format(&id, protocol);

    for (int64_t began = 0, until_ms = 0;;) {
        const cnk_join_group_response *a = join(g, protocol, topic);
        if (ctl_again(a->error_code, &began)) continue;
        if (a->error_code != RD_KAFKA_RESP_ERR_INCONSISTENT_GROUP_PROTOCOL) return a;

        if (until_ms == 0) {
            ctl_note("waiting for another retry, which is a member of the group %s", g->name);
            until_ms = ctl_now_ms() + WAIT_MS;
        }
        if (ctl_interrupted) ctl_die(130, "interrupted; no letter is sent");
        if (ctl_now_ms() > until_ms) ctl_die(CTL_FAILED, "the other retry still runs; repeat this one after its end");
        nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    }
}

/* If the broker is gone, this fails too. The first failure is then still printed. */
static void unlock_at_failure(int error, const char *text) {
    (void)error;
    char *note = ctl_last_note;

    ctl_last_note = text ? ctl_text("%s", text) : note;
    ctl_client_wait(BEAT_MS);
    ctl_retry_unlock();
    ctl_last_note = note;
}

static void check(const ctl_group *g, int error) {
    if (error) ctl_die(CTL_FAILED, "group %s, which locks the retry: %s", g->name, ctl_error(error, NULL));
}

void ctl_retry_lock(ctl_group *keeper, const char *letter_topic) {
    const cnk_join_group_response *joined = join_in_turn(keeper, letter_topic);
    if (joined->error_code == RD_KAFKA_RESP_ERR_INVALID_SESSION_TIMEOUT) {
        ctl_note("the broker allows no session of %d s, so this retry has no lock; start no second one",
                 SESSION_MS / 1000);
        return;
    }
    check(keeper, joined->error_code);

    keeper->own_id = ctl_chars(joined->member_id);
    keeper->own_generation = joined->generation_id;
    held = keeper;
    beat_ms = ctl_now_ms();
    ctl_on_failure = unlock_at_failure;

    const cnk_sync_group_request q = {.group_id = ctl_string(keeper->name),
                                      .generation_id = joined->generation_id,
                                      .member_id = joined->member_id,
                                      .group_instance_id = CNK_KAFKA_STRING_NULL,
                                      .protocol_type = CNK_KAFKA_STRING_NULL,
                                      .protocol_name = CNK_KAFKA_STRING_NULL};
    check(keeper, CTL_ASK(sync_group, keeper->node, &q)->error_code);
}

void ctl_retry_lock_keep(void) {
    if (!held || ctl_now_ms() - beat_ms < BEAT_MS) return;
    beat_ms = ctl_now_ms();

    const cnk_heartbeat_request q = {.group_id = ctl_string(held->name),
                                     .generation_id = held->own_generation,
                                     .member_id = ctl_string(held->own_id),
                                     .group_instance_id = CNK_KAFKA_STRING_NULL};
    const cnk_heartbeat_response *a = CTL_ASK(heartbeat, held->node, &q);
    check(held, a->error_code);
    ctl_response_free(a);
}

void ctl_retry_unlock(void) {
    const ctl_group *g = held;
    if (!g) return;
    held = NULL;
    ctl_on_failure = NULL;

    const cnk_leave_group_request q = {.group_id = ctl_string(g->name), .member_id = ctl_string(g->own_id)};
    ctl_response_free(CTL_ASK(leave_group, g->node, &q));
}
