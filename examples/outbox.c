/* An outbox: each line of a file becomes one record, exactly once, however often the program is killed.
 *
 *     cc outbox.c $(pkg-config --cflags --libs chronik) && ./a.out DIRECTORY FILE TOPIC
 *
 * Each transaction has some lines, and the place in the file behind them. The next run goes on from there, so the file may
 * grow in between. With a table of a database, the position would be the id of the last row. */
#include <stdio.h>
#include <stdlib.h>

#include <chronik/producer.h>

enum { TRANSACTION_LINES = 10 };

/* Sends the next lines, and moves *position behind them. Returns their number, or an error. */
static int send_lines(chronik_producer *producer, FILE *file, const char *topic, int64_t *position,
                      chronik_error *err) {
    char *line = NULL;
    size_t room = 0;
    int count = 0, rc = 0;
    for (; !rc && count < TRANSACTION_LINES && !feof(file); count++) {
        const ssize_t len = getline(&line, &room, file);
        if (len <= 0 || line[len - 1] != '\n') break; /* an unfinished line waits for the next run */
        chronik_record record = CHRONIK_RECORD_INIT;
        record.value = line;
        record.value_len = (size_t)len - 1;
        rc = chronik_producer_send_sync(producer, topic, -1, &record, 1, err, NULL);
        *position += len;
    }
    free(line);
    return rc ? rc : count;
}

/* No error needs care: the next start aborts an open transaction, and finds the last committed position. */
static int publish(chronik_producer *producer, FILE *file, const char *topic, chronik_error *err) {
    int64_t position;
    int rc = chronik_producer_start_sync(producer, err, &position);
    if (rc) return rc;
    if (position == CHRONIK_POSITION_NONE) position = 0;
    if (fseeko(file, position, SEEK_SET)) return CHRONIK_EIO;
    while ((rc = send_lines(producer, file, topic, &position, err)) > 0) {
        rc = chronik_producer_commit_sync(producer, position, err);
        if (rc) return rc;
        printf("committed %lld\n", (long long)position);
        fflush(stdout);
    }
    return ferror(file) ? CHRONIK_EIO : rc;
}

int main(int argc, char **argv) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_node *node = NULL;
    chronik_producer *producer = NULL;
    if (argc < 4) {
        fprintf(stderr, "usage: outbox DIRECTORY FILE TOPIC [OPTION VALUE]...\n");
        return 2;
    }
    FILE *file = fopen(argv[2], "r");
    if (!file) {
        perror(argv[2]);
        return 1;
    }
    int rc = chronik_node_open(argv[1], (const char *const *)argv + 4, NULL, &err, &node);
    if (!rc) rc = chronik_producer_new(node, "outbox", NULL, NULL, &err, &producer);
    if (!rc) rc = publish(producer, file, argv[3], &err);
    if (rc) fprintf(stderr, "%s\n", err.code ? err.text : "the file cannot be read");
    chronik_producer_free(producer);
    chronik_node_free(node);
    fclose(file);
    return rc != 0;
}
