/* A log on the program's own event loop: one thread writes and reads, and never waits for a sync or for room.
 *
 *     cc log_loop.c $(pkg-config --cflags --libs chronik) && ./a.out DIRECTORY [COUNT]
 *
 * The writer appends COUNT numbers (default 1000), and prints `synced N` when a flush has made all before N safe. The reader
 * follows the log from its start, and keeps the newest 5000. Your sockets go into the same epoll set. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <chronik/log.h>

enum { STREAM = 1, TURN = 20, KEEP = 5000, RETRY_MS = 5 };

typedef struct journal {
    chronik_wal *wal;
    chronik_log *log;
    chronik_queue *queue;
    int64_t goal, appended, flushing, synced, read; /* offsets */
    chronik_error err;
} journal;

/* Appends a few records. While one flush is under way, the records for the next one gather. */
static int write_some(journal *j, int *ret_pause_ms) {
    chronik_error why = CHRONIK_ERROR_INIT;
    chronik_record r = CHRONIK_RECORD_INIT;
    int code = 0;
    r.value = &j->appended;
    r.value_len = sizeof j->appended;
    for (int i = 0; !code && i < TURN && j->appended < j->goal; i++)
        if ((code = chronik_log_append(j->log, &r, 1, NULL, &why, NULL)) == 0) j->appended++;
    if (code && code != CHRONIK_EAGAIN) {
        j->err = why;
        return code;
    }
    *ret_pause_ms = code ? RETRY_MS : j->appended < j->goal ? 0 : -1;
    if (j->flushing > j->synced || j->appended == j->synced) return 0;
    j->flushing = j->appended;
    return chronik_wal_flush(j->wal, j->queue, j->wal);
}

/* New records come from memory. Old ones come from the disk, and then the read blocks. */
static int read_some(journal *j) {
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_event *event = NULL;
    int code = chronik_log_read(j->log, j->read, 1 << 20, &j->err, &event);
    int more = 0;
    for (; !code && (more = chronik_event_record(event, &r)) == 1; j->read++)
        if (r.value_len != sizeof j->read || memcmp(r.value, &j->read, r.value_len) != 0) code = CHRONIK_ECORRUPT;
    if (more < 0) code = more;
    if (event && code) snprintf(j->err.text, sizeof j->err.text, "a record cannot be read: %s", chronik_strerror(code));
    chronik_event_free(event);
    if (!code && j->read > KEEP) code = chronik_log_trim(j->log, j->read - KEEP, &j->err);
    return code ? code : chronik_log_wait(j->log, j->read, -1, j->queue, j->log);
}

static int handle(journal *j, const chronik_event *event) {
    if (chronik_event_error(event)) {
        snprintf(j->err.text, sizeof j->err.text, "%s", chronik_event_text(event));
        return chronik_event_error(event);
    }
    if (chronik_event_opaque(event) == j->log) return read_some(j);
    j->synced = j->flushing;
    printf("synced %lld\n", (long long)j->synced);
    return 0;
}

static int run(journal *j) {
    struct epoll_event ready = {.events = EPOLLIN};
    const int loop = epoll_create1(EPOLL_CLOEXEC);
    if (loop < 0) return CHRONIK_EIO;
    int code = epoll_ctl(loop, EPOLL_CTL_ADD, chronik_queue_fd(j->queue), &ready) ? CHRONIK_EIO : 0;
    if (!code) code = chronik_log_wait(j->log, j->read, -1, j->queue, j->log);
    while (!code && (j->synced < j->goal || j->read < j->goal)) {
        int pause_ms = 0;
        code = write_some(j, &pause_ms);
        if (code || epoll_wait(loop, &ready, 1, pause_ms) < 1) continue;
        for (chronik_event *event; !code && chronik_queue_poll(j->queue, 0, &event) == 1; chronik_event_free(event))
            code = handle(j, event);
    }
    close(loop);
    return code;
}

int main(int argc, char **argv) {
    journal j = {.err = CHRONIK_ERROR_INIT};
    chronik_wal_options options = CHRONIK_WAL_OPTIONS_INIT;
    options.flags = CHRONIK_WAL_NO_WAIT;
    options.file_bytes = 1 << 20;
    options.budget_bytes = 32 << 20;
    setvbuf(stdout, NULL, _IOLBF, 0);
    int code = chronik_queue_new(&j.err, &j.queue);
    if (!code) code = chronik_wal_open(argc > 1 ? argv[1] : "numbers", &options, &j.err, &j.wal);
    if (!code) code = chronik_log_open(j.wal, STREAM, &j.err, &j.log);
    if (!code) code = chronik_log_find(j.log, CHRONIK_OFFSET_START, &j.err, &j.read);
    if (!code) code = chronik_log_find(j.log, CHRONIK_OFFSET_END, &j.err, &j.synced);
    if (!code) printf("recovered %lld to %lld\n", (long long)j.read, (long long)j.synced - 1);
    j.appended = j.flushing = j.synced;
    j.goal = j.synced + (argc > 2 ? atoll(argv[2]) : 1000);
    if (!code) code = run(&j);
    chronik_log_close(j.log); /* cancels the reader's wait */
    chronik_wal_close(j.wal);
    chronik_queue_free(j.queue);
    if (code)
        fprintf(stderr, "%s\n", j.err.text[0] ? j.err.text : chronik_strerror(code));
    else
        puts("done");
    return code != 0;
}
