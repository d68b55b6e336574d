/* A store as the broker will use it: prog_store URL, with the environment's options. Writes objects of all sizes from several threads, reads them back
 * in parts, lists more of them than one page has, lets eight threads write the same new object at once, and removes all. Says what went
 * wrong, and ends with 1; else with 0. */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "platform/base/rng.h"
#include "storage/store/store.h"

enum { THREADS = 8, SMALL = 1100, ROUNDS = 20, LARGEST = 5000000 };

static cnk_store store;
static uint8_t *bytes; /* what all objects are parts of */
static atomic_int failures, winners[ROUNDS];

static void fail(const char *what, int64_t rc, const chronik_error *err) {
    fprintf(stderr, "%s: %" PRId64 " %s\n", what, rc, err->text);
    failures++;
}

static int put(const char *key, size_t at, size_t len, int only_new, chronik_error *err) {
    const chronik_store_body body = cnk_store_body(bytes + at, len);
    return store.ops->put(store.self, key, &body, only_new, err);
}

/* Each thread has a size of its own, from nothing to the largest. */
static void there_and_back(int thread) {
    static const size_t sizes[THREADS] = {0, 1, 4096, 65537, 1 << 20, 3000001, LARGEST, 17};
    chronik_error err = CHRONIK_ERROR_INIT;
    const size_t len = sizes[thread], part = len / 3;
    char key[64];
    uint64_t length = 1;
    uint8_t *room = malloc(len + 1);
    snprintf(key, sizeof key, "sizes/a key+%%/%zu", len);
    int64_t rc = put(key, (size_t)thread, len, 1, &err);
    if (rc) fail("put", rc, &err);
    rc = store.ops->get(store.self, key, 0, room, len + 1, &err, &length);
    if (rc != (int64_t)len || length != len || memcmp(room, bytes + thread, len) != 0) fail("get", rc, &err);
    rc = store.ops->get(store.self, key, part, room, part, &err, &length);
    if (rc != (int64_t)part || length != len || memcmp(room, bytes + (size_t)thread + part, part) != 0)
        fail("get a part", rc, &err);
    free(room);
}

static void *run(void *arg) {
    const int thread = (int)(intptr_t)arg;
    chronik_error err = CHRONIK_ERROR_INIT;
    char key[64];
    there_and_back(thread);
    for (int i = thread; i < SMALL; i += THREADS) {
        snprintf(key, sizeof key, "small/%04d", i);
        const int rc = put(key, (size_t)i, 10, 0, &err);
        if (rc) fail("put a small one", rc, &err);
    }
    for (int i = 0; i < ROUNDS; i++) {
        snprintf(key, sizeof key, "race/%d", i);
        const int rc = put(key, (size_t)thread, 100, 1, &err);
        if (rc == 0) winners[i]++;
        if (rc && rc != CHRONIK_EEXIST) fail("put if absent", rc, &err);
    }
    return NULL;
}

static int on_small(void *arg, const chronik_store_object *object) {
    int *count = arg;
    char key[64];
    snprintf(key, sizeof key, "small/%04d", (*count)++);
    return strcmp(key, object->key) == 0 && object->length == 10 ? 0 : CHRONIK_ECORRUPT;
}

static int remove_it(void *arg, const chronik_store_object *object) {
    return store.ops->remove(store.self, object->key, arg);
}

int main(int argc, char **argv) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_store_options options;
    cnk_conf *conf;
    cnk_rng rng;
    pthread_t threads[THREADS];
    if (argc != 2 || cnk_conf_new(&conf) || cnk_conf_load_env(conf, environ, &err)) return 2;
    cnk_store_options_of(conf, &options);
    int rc = cnk_store_open(argv[1], &options, &err, &store), count = 0;
    if (rc) fail(argv[1], rc, &err);
    bytes = malloc(LARGEST + SMALL);
    if (rc || !bytes) return 1;
    cnk_rng_seed(&rng, 1);
    cnk_rng_fill(&rng, bytes, LARGEST + SMALL);
    for (int i = 0; i < THREADS; i++) pthread_create(&threads[i], NULL, run, (void *)(intptr_t)i);
    for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
    for (int i = 0; i < ROUNDS; i++)
        if (winners[i] != 1) fail("writers that were told that theirs is the new object", winners[i], &err);
    rc = store.ops->list(store.self, "small/", NULL, on_small, &count, &err);
    if (rc || count != SMALL) fail("list", count, &err);
    count = 51;
    rc = store.ops->list(store.self, "small/", "small/0050", on_small, &count, &err);
    if (rc || count != SMALL) fail("list behind a key", count, &err);
    rc = store.ops->list(store.self, "", NULL, remove_it, &err, &err);
    if (rc) fail("remove all", rc, &err);
    cnk_store_close(&store);
    cnk_conf_free(conf);
    free(bytes);
    return failures > 0;
}
