/* A host that uses libevent from two threads. It offers its base while a node runs, and prints the error's text or "accepted".
 * The argument names its locks: pthreads, debugging, custom, or none for a base with EVENT_BASE_FLAG_NOLOCK.
 * debug-mode is pthreads in libevent's debug mode. */
#include <event2/event.h>
#include <event2/thread.h>

#include <assert.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <chronik/io_event.h>
#include <chronik/node.h>

enum { POSTS = 2000 };

static struct event_base *base;
static const chronik_loop *loop;
static bool locked;
static int ran;
static _Thread_local int custom_locks_taken;

/* A custom lock is a pointer to a mutex, so code that takes it for a mutex fails. */
static void *custom_alloc(unsigned type) {
    pthread_mutex_t **lock = malloc(sizeof *lock);
    assert(lock && (*lock = malloc(sizeof **lock)) && pthread_mutex_init(*lock, NULL) == 0);
    return (void)type, lock;
}

static void custom_free(void *lock, unsigned type) { (void)type, free(*(void **)lock), free(lock); }
static int custom_unlock(unsigned mode, void *lock) { return (void)mode, pthread_mutex_unlock(*(void **)lock); }

static int custom_lock(unsigned mode, void *lock) {
    custom_locks_taken++;
    return (void)mode, pthread_mutex_lock(*(void **)lock);
}

static void make_base(const char *locks) {
    const struct evthread_lock_callbacks custom = {
        EVTHREAD_LOCK_API_VERSION, 0, custom_alloc, custom_free, custom_lock, custom_unlock};
    if (strcmp(locks, "debug-mode") == 0) event_enable_debug_mode();
    if (strcmp(locks, "debugging") == 0) evthread_enable_lock_debugging();
    assert((strcmp(locks, "custom") == 0 ? evthread_set_lock_callbacks(&custom) : evthread_use_pthreads()) == 0);

    struct event_config *config = event_config_new();
    locked = strcmp(locks, "none") != 0;
    assert(config && event_config_set_flag(config, locked ? 0 : EVENT_BASE_FLAG_NOLOCK) == 0);
    assert((base = event_base_new_with_config(config)));
    event_config_free(config);
}

static void on_post(chronik_post *post) { (void)post, ran++; }
static void on_event(evutil_socket_t fd, short what, void *arg) { (void)fd, (void)what, (void)arg, ran++; }

static void *send_work(void *arg) {
    static chronik_post posts[POSTS];
    for (int i = 0; i < POSTS; i++) {
        if (locked) assert(event_base_once(base, -1, EV_TIMEOUT, on_event, NULL, NULL) == 0);
        posts[i].run = on_post;
        loop->ops->post(loop->self, &posts[i]);
    }
    return arg;
}

int main(int argc, char **argv) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_io_event *event = NULL;
    chronik_node *node;
    pthread_t sender;

    assert(argc == 2 && chronik_node_open("data", NULL, NULL, NULL, &node) == 0);
    make_base(argv[1]);

    custom_locks_taken = 0;
    const int rc = chronik_io_event_new(base, &err, &event);
    assert(rc == 0 || (rc == CHRONIK_EUNSUPPORTED && !event));

    if (rc == 0) {
        assert(custom_locks_taken > 0 || strcmp(argv[1], "custom") != 0);
        loop = chronik_io_event_loop(event);
        assert(pthread_create(&sender, NULL, send_work, NULL) == 0);
        while (ran < (locked ? 2 * POSTS : POSTS)) assert(event_base_loop(base, EVLOOP_ONCE) == 0);
        assert(pthread_join(sender, NULL) == 0);
    }

    chronik_io_event_free(event);
    event_base_free(base);
    chronik_node_free(node);
    puts(rc ? err.text : "accepted");
}
