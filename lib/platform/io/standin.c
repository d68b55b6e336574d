/* The stand-in of a thread that now and then leaves its duty for a blocking call, which is short as a rule.
 *
 *     ASLEEP ──(the owner leaves)──► WATCHING ──(one absence outlasts a period)──► ON_DUTY ──(duty returns)──► ASLEEP
 *        ▲                               │
 *        └──(a period without absence)───┘
 *
 * While the stand-in watches, leaving and returning cost no system call. While the owner stays, the stand-in never wakes.
 * The duty's memory passes from one thread to the other with the mutex. */
#include "platform/io/standin.h"

#include <stdatomic.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/io/bell.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"
#include "platform/io/threads.h"

struct cnk_standin {
    void (*duty)(void *arg), (*recall)(void *arg), *arg;
    pthread_t thread;
    pthread_mutex_t mutex;
    cnk_bell changed;
    enum { ASLEEP, WATCHING, ON_DUTY } state;
    uint64_t absences;
    bool away, ending;
    atomic_bool took_over; /* in this absence; the owner also reads it without the mutex */
};

/* Waits for one period. Returns true if the owner has left again meanwhile. */
static bool watch(cnk_standin *s) {
    const uint64_t absences = s->absences, until_ns = cnk_posix_now_ns() + CNK_STANDIN_PERIOD_MS * UINT64_C(1000000);
    while (!s->ending && cnk_posix_now_ns() < until_ns) cnk_bell_wait(&s->changed, &s->mutex, until_ns);
    return s->absences != absences;
}

static void take_over(cnk_standin *s) {
    s->state = ON_DUTY;
    atomic_store(&s->took_over, true);
    pthread_mutex_unlock(&s->mutex);
    s->duty(s->arg);
    pthread_mutex_lock(&s->mutex);
    cnk_bell_ring(&s->changed);
}

static void *standin_main(void *arg) {
    cnk_standin *s = arg;
    cnk_thread_name_set("chronik-standin");
    pthread_mutex_lock(&s->mutex);
    while (!s->ending) {
        if (s->state == ASLEEP) {
            cnk_bell_wait(&s->changed, &s->mutex, UINT64_MAX);
        } else if (!watch(s)) {
            if (s->away) take_over(s);
            s->state = ASLEEP;
        }
    }
    pthread_mutex_unlock(&s->mutex);
    return NULL;
}

cnk_standin *cnk_standin_new(void (*duty)(void *arg), void (*recall)(void *arg), void *arg) {
    cnk_standin *s = cnk_calloc(1, sizeof *s);
    if (!s) return NULL;
    s->duty = duty;
    s->recall = recall;
    s->arg = arg;
    const bool has_mutex = pthread_mutex_init(&s->mutex, NULL) == 0;
    const bool has_bell = has_mutex && cnk_bell_init(&s->changed) == 0;
    if (has_bell && cnk_thread_start(&s->thread, CNK_LOOP_STACK_BYTES, standin_main, s)) return s;
    if (has_bell) cnk_bell_free(&s->changed);
    if (has_mutex) pthread_mutex_destroy(&s->mutex);
    cnk_free(s);
    return NULL;
}

void cnk_standin_free(cnk_standin *s) {
    if (!s) return;
    pthread_mutex_lock(&s->mutex);
    CNK_ASSERT(!s->away);
    s->ending = true;
    cnk_bell_ring_and_unlock(&s->changed, &s->mutex);
    pthread_join(s->thread, NULL);
    cnk_bell_free(&s->changed);
    pthread_mutex_destroy(&s->mutex);
    cnk_free(s);
}

void cnk_standin_leave(cnk_standin *s) {
    pthread_mutex_lock(&s->mutex);
    CNK_ASSERT(!s->away && s->state != ON_DUTY);
    s->away = true;
    s->absences++;
    if (s->state == WATCHING) {
        pthread_mutex_unlock(&s->mutex);
        return;
    }
    s->state = WATCHING;
    cnk_bell_ring_and_unlock(&s->changed, &s->mutex);
}

bool cnk_standin_took_over(const cnk_standin *s) { return atomic_load(&s->took_over); }

bool cnk_standin_return(cnk_standin *s) {
    pthread_mutex_lock(&s->mutex);
    CNK_ASSERT(s->away);
    s->away = false;
    const bool took_over = atomic_exchange(&s->took_over, false);
    if (s->state == ON_DUTY) s->recall(s->arg);
    while (s->state == ON_DUTY) cnk_bell_wait(&s->changed, &s->mutex, UINT64_MAX);
    pthread_mutex_unlock(&s->mutex);
    return took_over;
}
