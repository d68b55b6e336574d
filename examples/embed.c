/* A broker inside a program: appends two records, reads them back, and stops.
 *
 *     cc embed.c $(pkg-config --cflags --libs chronik) && ./a.out DIRECTORY
 *
 * Kafka clients may connect meanwhile, at the address that it prints. */
#include <stdio.h>

#include <chronik/chronik.h>

/* The topic is created by the first write. */
static int append(chronik_node *node, chronik_error *err, int64_t *ret_first) {
    const chronik_header header = {"language", 8, "en", 2};
    chronik_record records[2] = {CHRONIK_RECORD_INIT, CHRONIK_RECORD_INIT};
    records[0].value = "hello", records[0].value_len = 5;
    records[1].key = "k", records[1].key_len = 1;
    records[1].value = "world", records[1].value_len = 5;
    records[1].headers = &header, records[1].header_count = 1;

    const int rc = chronik_produce_sync(node, "greetings", CHRONIK_ANY_PARTITION, records, 2, err, ret_first);
    if (rc == 0) printf("appended and synced at offset %lld\n", (long long)*ret_first);
    return rc;
}

static void print(const chronik_record *r) {
    printf("%lld: %.*s", (long long)r->offset, (int)r->value_len, r->value ? (const char *)r->value : "");
    for (size_t i = 0; i < r->header_count; i++) {
        const chronik_header *h = &r->headers[i];
        printf(" (%.*s: %.*s)", (int)h->name_len, h->name, (int)h->value_len, h->value ? (const char *)h->value : "");
    }
    putchar('\n');
}

static int read_from(chronik_node *node, int64_t first, chronik_error *err) {
    chronik_range *range = NULL;
    const chronik_message *message;

    int rc = chronik_range_open(node, "greetings", 0, first, CHRONIK_OFFSET_END, err, &range);
    while (range && (rc = chronik_range_next_sync(range, err, &message)) == 1) print(message->record);

    chronik_range_free(range);
    return rc;
}

int main(int argc, char **argv) {
    const char *const settings[] = {"kafka.enable", "true", "kafka.port", "0", "bind.addr", "127.0.0.1", NULL};
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_node *node = NULL;
    int64_t first = 0;

    int rc = chronik_node_open(argc > 1 ? argv[1] : "./data", settings, NULL, &err, &node);
    if (rc == 0) printf("serving at %s\n", chronik_node_address(node, "kafka"));
    if (rc == 0) rc = append(node, &err, &first);
    if (rc == 0) rc = read_from(node, first, &err);
    chronik_node_free(node);

    if (rc < 0) fprintf(stderr, "%s\n", err.text);
    if (rc == 0) puts("done");
    return rc < 0;
}
