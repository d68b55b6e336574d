/* See start_watch.h. The main thread makes all calls. */
#include "start_watch.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

enum { PATIENCE_S = 10 };

static struct {
    pthread_t thread;
    bool runs;
    int ends[2]; /* of a pipe, whose closing ends the thread */
    atomic_int idle_s;
    const char *data_dir;
    void (*warn)(const char *text);
} watch;

static void *run(void *arg) {
    char text[4300];

    while (poll(&(struct pollfd){watch.ends[0], POLLIN, 0}, 1, 1000) <= 0) {
        if (++watch.idle_s != PATIENCE_S) continue;

        snprintf(text, sizeof text,
                 "the start has made no progress for %d seconds. Unless a line above says why, the disk of %s or the "
                 "object store may hang",
                 PATIENCE_S, watch.data_dir);
        watch.warn(text);
        break;
    }
    return arg;
}

void start_watch_begin(const char *data_dir, void (*warn)(const char *text)) {
    if (pipe(watch.ends) != 0) return;

    watch.data_dir = data_dir;
    watch.warn = warn;
    watch.runs = pthread_create(&watch.thread, NULL, run, NULL) == 0;
    if (watch.runs) return;

    close(watch.ends[0]);
    close(watch.ends[1]);
}

void start_watch_progress(void) { watch.idle_s = 0; }

void start_watch_end(void) {
    if (!watch.runs) return;

    watch.runs = false;
    close(watch.ends[1]);
    pthread_join(watch.thread, NULL);
    close(watch.ends[0]);
}
