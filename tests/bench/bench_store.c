/* Parts of tests/bench/store that need the library.
 *
 *     bench_store ranges URL            reads all segments in ranges of 4 MiB, eight at once, and prints MB/s
 *     bench_store terabyte DIRECTORY    starts a node, loads the manifest of a terabyte into it, and prints the ms of both */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "platform/base/assert.h"
#include "replication/replica/manifest.h"
#include "platform/io/posix.h"
#include "assembly/wiring/node.h"
#include "storage/store/store.h"

enum {
    THREADS = 8,
    RANGE_BYTES = 4 << 20,
    RANGES_MAX = 4096,
    SEGMENT_BYTES = 64 << 20,
    SEGMENTS = 16384,
    ENTRIES = 64,
    GROUP = 1000
};

static cnk_store store;
static struct {
    char key[CNK_TIER_KEY_BYTES];
    uint64_t pos;
} ranges[RANGES_MAX];
static int count;
static atomic_int next;
static atomic_llong bytes;

static int note(void *arg, const chronik_store_object *object) {
    (void)arg;
    for (uint64_t pos = 0; pos < object->length && count < RANGES_MAX; pos += RANGE_BYTES) {
        snprintf(ranges[count].key, sizeof ranges[count].key, "%s", object->key);
        ranges[count++].pos = pos;
    }
    return 0;
}

static void *read_ranges(void *arg) {
    void *buf = malloc(RANGE_BYTES);
    for (int i; buf && (i = next++) < count;) {
        const int64_t got = store.ops->get(store.self, ranges[i].key, ranges[i].pos, buf, RANGE_BYTES, NULL, NULL);
        CNK_ASSERT(got > 0);
        bytes += got;
    }
    free(buf);
    return arg;
}

static int measure_ranges(const char *url) {
    cnk_conf *conf = NULL;
    cnk_store_options options;
    pthread_t threads[THREADS];
    CNK_ASSERT(cnk_conf_new(&conf) == 0 && cnk_conf_load_env(conf, environ, NULL) == 0);
    cnk_store_options_of(conf, &options);
    CNK_ASSERT(cnk_store_open(url, &options, NULL, &store) == 0);
    CNK_ASSERT(store.ops->list(store.self, "segments/", NULL, note, NULL, NULL) == 0);
    const uint64_t began_ns = cnk_posix_now_ns();
    for (int i = 0; i < THREADS; i++) CNK_ASSERT(pthread_create(&threads[i], NULL, read_ranges, NULL) == 0);
    for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
    printf("%f\n", (double)bytes * 1e3 / (double)(cnk_posix_now_ns() - began_ns));
    cnk_store_close(&store);
    cnk_conf_free(conf);
    return 0;
}

/* The snapshot of a manifest, as a checkpoint has it. */
static void write_terabyte(cnk_writer *out) {
    static cnk_stored_segment segments[SEGMENTS];
    for (int64_t i = 0; i < SEGMENTS; i++)
        segments[i].segment = (cnk_segment){.bytes = SEGMENT_BYTES,
                                            .directory_pos = SEGMENT_BYTES - 4096,
                                            .section = {.stream = GROUP,
                                                        .first_index = (uint64_t)i * ENTRIES + 1,
                                                        .last_index = (uint64_t)(i + 1) * ENTRIES,
                                                        .first_offset = i * ENTRIES,
                                                        .end_offset = (i + 1) * ENTRIES,
                                                        .pos = 4096,
                                                        .data_bytes = SEGMENT_BYTES - 16384,
                                                        .block_count = 1,
                                                        .entries = ENTRIES}};
    const cnk_manifest m = {.name.place = "segments/events/0/",
                            .end_index = (uint64_t)SEGMENTS * ENTRIES,
                            .segments = segments,
                            .count = SEGMENTS};
    CNK_ASSERT(cnk_replica_manifest_snapshot(&m, out) == 0);
}

static int measure_manifest(const char *directory) {
    chronik_node *node = NULL;
    cnk_manifest *m = NULL;
    cnk_writer state;
    cnk_writer_growing(&state, 0);
    write_terabyte(&state);
    const uint64_t began_ns = cnk_posix_now_ns();
    CNK_ASSERT(chronik_node_open(directory, NULL, NULL, NULL, &node) == 0);
    const uint64_t open_ns = cnk_posix_now_ns();
    CNK_ASSERT(cnk_replica_manifest_restore(&m, node->rt.tier, GROUP, state.data, state.len) == 0 &&
               m->count == SEGMENTS);
    printf("%f %f\n", (double)(open_ns - began_ns) / 1e6, (double)(cnk_posix_now_ns() - open_ns) / 1e6);
    cnk_replica_manifest_free(m);
    cnk_writer_free(&state);
    chronik_node_free(node);
    return 0;
}

int main(int argc, char **argv) {
    if (argc == 3 && strcmp(argv[1], "ranges") == 0) return measure_ranges(argv[2]);
    if (argc == 3 && strcmp(argv[1], "terabyte") == 0) return measure_manifest(argv[2]);
    fputs("usage: bench_store ranges URL | terabyte DIRECTORY\n", stderr);
    return 2;
}
