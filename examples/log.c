/* A journal of measurements, without a broker: records with offsets and times, which are there once although they are sent
 * again.
 *
 *     cc log.c $(pkg-config --cflags --libs chronik) && ./a.out DIRECTORY [COUNT]
 *
 * A sensor numbers its measurements. Where the program was killed, it does not know which of them the log has, and simply
 * sends the newest ones again: the log leaves out those that it has. The program appends COUNT measurements (default 100),
 * prints `synced N` whenever all up to N are safe, and keeps the newest 5000. At last it reads all that there are. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <chronik/log.h>

enum { STREAM = 1, SENSOR = 42, GROUP = 10, AGAIN = 35, KEEP = 5000 };

static int fail(const char *what, const chronik_error *err) {
    fprintf(stderr, "%s: %s\n", what, err->text);
    return 1;
}

/* Measurement n, as the sensor gives it, however often it is asked. */
static int measure(long long n, char text[64]) {
    return snprintf(text, 64, "measurement %lld: %lld", n, n * 7919 % 1000);
}

/* Sends the measurements [from, end), a group with each call, and makes two groups durable with one sync. */
static int send_all(chronik_wal *wal, chronik_log *log, long long from, long long end) {
    chronik_error err = CHRONIK_ERROR_INIT;
    for (int turn = 1; from < end; turn++) {
        char text[GROUP][64];
        chronik_record records[GROUP];
        const chronik_log_source source = {SENSOR, from};
        size_t count = 0;
        for (; count < GROUP && from < end; count++, from++) {
            records[count] = (chronik_record)CHRONIK_RECORD_INIT;
            records[count].value = text[count];
            records[count].value_len = (size_t)measure(from, text[count]);
        }
        if (chronik_log_append(log, records, count, &source, &err, NULL)) return fail("append", &err);
        if (turn % 2 && from < end) continue;
        if (chronik_wal_sync(wal, &err)) return fail("sync", &err);
        printf("synced %lld\n", from);
        fflush(stdout);
        if (from > KEEP && chronik_log_trim(log, from - KEEP, &err)) return fail("trim", &err);
    }
    return 0;
}

/* Each measurement is there once, in its order: its number is its offset. */
static int check(chronik_log *log) {
    chronik_error err = CHRONIK_ERROR_INIT;
    long long first = -1, next = -1;
    for (int64_t offset = CHRONIK_OFFSET_START;;) {
        chronik_event *event;
        chronik_record r = CHRONIK_RECORD_INIT;
        char text[64];
        if (chronik_log_read(log, offset, 1 << 20, &err, &event)) return fail("read", &err);
        offset = chronik_event_next_offset(event);
        if (first < 0) first = next = chronik_event_start_offset(event);
        const int at_end = offset == chronik_event_end_offset(event);
        int more;
        for (; (more = chronik_event_record(event, &r)) == 1; next++) {
            if (r.offset == next && (int)r.value_len == measure(next, text) && !memcmp(r.value, text, r.value_len))
                continue;
            fprintf(stderr, "offset %lld: %.*s\n", (long long)r.offset, (int)r.value_len, (const char *)r.value);
            chronik_event_free(event);
            return 1;
        }
        chronik_event_free(event);
        if (more < 0) {
            fprintf(stderr, "offset %lld: %s\n", next, chronik_strerror(more));
            return 1;
        }
        if (at_end) break;
    }
    printf("read %lld to %lld\n", first, next - 1);
    return 0;
}

int main(int argc, char **argv) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_wal *wal = NULL;
    chronik_log *log = NULL;
    int64_t end = 0;
    chronik_wal_options options = CHRONIK_WAL_OPTIONS_INIT;
    options.file_bytes = 4 << 20; /* small, so that space is given back before long */
    options.budget_bytes = 32 << 20;
    if (chronik_wal_open(argc > 1 ? argv[1] : "measurements", &options, &err, &wal)) return fail("open", &err);
    int code = chronik_log_open(wal, STREAM, &err, &log);
    if (!code) code = chronik_log_find(log, CHRONIK_OFFSET_END, &err, &end);
    if (code) code = fail("log", &err);
    if (!code) code = check(log);
    if (!code) code = send_all(wal, log, end > AGAIN ? end - AGAIN : 0, end + (argc > 2 ? atoll(argv[2]) : 100));
    if (!code) code = check(log);
    chronik_log_close(log);
    chronik_wal_close(wal);
    if (!code) puts("done");
    return code;
}
