/* Asks a node for the best ten of a rare word, again and again. ci_search_instructions counts the instructions, and those of the start.
 *
 *     bench_search_again SEARCHES
 *
 * The topic has no index, and little more than the sample for scores. So the sample is most of a search that has to parse it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <chronik/admin.h>

#include "platform/base/rng.h"

enum { BATCHES = 20, BATCH_RECORDS = 54, VALUE_BYTES = 400 };

static chronik_node *node;
static chronik_error err = CHRONIK_ERROR_INIT;

static void must(int rc) {
    if (rc == 0) return;
    fprintf(stderr, "bench_search_again: %s\n", err.text);
    exit(1);
}

static size_t make_value(unsigned n, char value[VALUE_BYTES]) {
    cnk_rng rng;
    cnk_rng_seed(&rng, n);
    int len = snprintf(value, VALUE_BYTES,
                       "{\"level\":\"info\",\"host\":\"10.0.%u.%u\",\"user\":%u,\"path\":\"/api/v1/carts/%u\","
                       "\"status\":200,\"message\":\"%s",
                       n % 4, n % 251, n * 7919, n, n % 100 ? "paid" : "refund");
    for (unsigned i = 0; i < 10 + n % 23; i++)
        len += snprintf(value + len, VALUE_BYTES - (size_t)len, " w%x", (unsigned)(cnk_rng_next(&rng) % 4096));
    return (size_t)len + (size_t)snprintf(value + len, VALUE_BYTES - (size_t)len, "\"}");
}

static void produce(unsigned first) {
    static char values[BATCH_RECORDS][VALUE_BYTES];
    chronik_record records[BATCH_RECORDS];
    for (unsigned i = 0; i < BATCH_RECORDS; i++) {
        records[i] = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].value = values[i];
        records[i].value_len = make_value(first + i, values[i]);
    }
    must(chronik_produce_sync(node, "logs", 0, records, BATCH_RECORDS, &err, NULL));
}

/* The second word is in no record. It only makes the query another one. */
static void search(int other_word) {
    char query[128];
    chronik_event *e;
    snprintf(query, sizeof query, "{\"query\":{\"match\":{\"message\":\"refund zq%d\"}},\"sort\":\"_score\"}",
             other_word);
    must(chronik_search_sync(node, "logs", query, &err, &e));
    if (!strstr(chronik_event_text(e), "refund")) abort();
    chronik_event_free(e);
}

int main(int argc, char **argv) {
    const int searches = argc == 2 ? atoi(argv[1]) : 0;
    char dir[] = "/tmp/chronik-bench-XXXXXX", remove[64];
    if (searches < 1 || !mkdtemp(dir)) return fprintf(stderr, "usage: bench_search_again SEARCHES\n"), 2;
    printf("loaded: %s\n", chronik_version());
    must(chronik_node_open(dir, (const char *const[]){"shards", "1", NULL}, NULL, &err, &node));
    printf("first start of a node: %s\n", dir);
    must(chronik_topic_create_sync(node, "logs", NULL, &err));
    for (unsigned i = 0; i < BATCHES; i++) produce(i * BATCH_RECORDS);
    search(0);
    printf("produced: %d records\n", BATCHES * BATCH_RECORDS);
    for (int i = 1; i <= searches; i++) search(i);
    printf("best ten on a node, new searches: %d\n", searches);
    for (int i = 1; i <= searches; i++) search(0);
    printf("best ten on a node, repeated searches: %d\n", searches);
    chronik_node_free(node);
    snprintf(remove, sizeof remove, "rm -r %s", dir);
    return system(remove) != 0;
}
