/* A broker that serves Kafka clients, and a reader of its own that is in a group with theirs.
 *
 *     cc consumer.c $(pkg-config --cflags --libs chronik) && ./a.out DIRECTORY TOPIC GROUP
 *
 * Prints the broker's address, then each record that the group gives to this member, until SIGINT or SIGTERM. */
#include <signal.h>
#include <stdio.h>

#include <chronik/chronik.h>

static volatile sig_atomic_t stopped;

static void on_signal(int number) {
    (void)number;
    stopped = 1;
}

static void print(const chronik_message *m) {
    const chronik_record *r = m->record;
    printf("%s/%d %lld: %.*s\n", m->topic, (int)m->partition, (long long)r->offset, (int)r->value_len,
           r->value ? (const char *)r->value : "");
    fflush(stdout);
}

/* Asking for the next record says that the previous one is finished. The reader commits, and follows rebalances. */
static int read_on(chronik_reader *reader, chronik_error *err) {
    const chronik_message *message;
    int rc = 0;

    while (!stopped && (rc >= 0 || rc == CHRONIK_EAGAIN)) {
        rc = chronik_reader_next_sync(reader, 200, err, &message);
        if (rc == 1) print(message);
        if (rc == CHRONIK_EAGAIN) fprintf(stderr, "%s\n", err->text);
    }
    return rc < 0 ? rc : chronik_reader_commit_sync(reader, err);
}

int main(int argc, char **argv) {
    static const char *const settings[] = {"kafka.enable", "true",           "kafka.port", "0", "bind.addr",
                                           "127.0.0.1",    "num.partitions", "4",          NULL};
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_node *node = NULL;
    chronik_reader *reader = NULL;
    if (argc != 4) {
        fprintf(stderr, "usage: consumer DIRECTORY TOPIC GROUP\n");
        return 2;
    }
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    int rc = chronik_node_open(argv[1], settings, NULL, &err, &node);
    if (!rc) rc = chronik_reader_open(node, argv[2], argv[3], NULL, &err, &reader);
    if (!rc) {
        printf("serving at %s\n", chronik_node_address(node, "kafka"));
        fflush(stdout);
        rc = read_on(reader, &err);
    }
    if (rc) fprintf(stderr, "%s\n", err.text);
    chronik_reader_free(reader);
    chronik_node_free(node);
    return rc != 0;
}
