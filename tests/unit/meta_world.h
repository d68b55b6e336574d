/* Metadata by itself, with the nodes of a cluster and a topic on them. Included by test_meta_*.c. */
#ifndef CNK_TESTS_META_WORLD_H
#define CNK_TESTS_META_WORLD_H

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/mem.h"
#include "replication/meta/internal.h"

static inline const char *broker_value(void *arg, const char *name) {
    (void)arg, (void)name;
    return NULL;
}
static inline void published(void *arg, cnk_meta_image *image) { (void)arg, (void)image; }
static const cnk_meta_options options = {.broker_value = broker_value, .published = published, .node_id = 1};

static cnk_meta *meta;
static uint64_t applied;

static inline void setup(void) {
    applied = 0;
    ck_assert_int_eq(cnk_meta_new(&options, &meta), 0);
}
static inline void teardown(void) { cnk_meta_free(meta); }

static inline const cnk_meta_image *now(void) { return cnk_meta_image_now(meta); }

static inline cnk_meta_node node_of(int32_t id, const char *host) {
    cnk_meta_node n = {.who = {id, {{0xd0, (uint8_t)id}}}, .port = (uint16_t)(9000 + id)};
    snprintf(n.host, sizeof n.host, "%s", host);
    if (id % 2) snprintf(n.rack, sizeof n.rack, "rack-%d", (int)id);
    return n;
}

static inline int apply(cnk_meta_command *c) {
    ck_assert_int_eq(c->bytes.error, 0);
    const int rc = cnk_meta_apply(meta, NULL, ++applied, c->bytes.data, c->bytes.len);
    cnk_meta_command_free(c);
    return rc;
}

static inline int add_node(const cnk_meta_node *n) {
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    cnk_meta_command_node(&c, n);
    return apply(&c);
}

static inline void add_nodes(int32_t count) {
    for (int32_t id = 1; id <= count; id++) {
        const cnk_meta_node n = node_of(id, "host");
        ck_assert_int_eq(add_node(&n), 0);
    }
}

static inline void check_node(const cnk_meta_node *is, const cnk_meta_node *wanted) {
    ck_assert_ptr_nonnull(is);
    ck_assert_int_eq(is->who.node, wanted->who.node);
    ck_assert(cnk_uuid_equal(&is->who.directory, &wanted->who.directory));
    ck_assert_uint_eq(is->port, wanted->port);
    ck_assert_str_eq(is->host, wanted->host);
    ck_assert_str_eq(is->rack, wanted->rack);
    ck_assert_uint_eq(is->flags, wanted->flags);
    ck_assert_str_eq(is->link.host, wanted->link.host);
    ck_assert_uint_eq(is->link.wal, wanted->link.wal);
    ck_assert_uint_eq(is->link.raft, wanted->link.raft);
}

/* The image comes back the same from its snapshot. */
static inline void check_snapshot(void) {
    cnk_meta *copy = NULL;
    cnk_writer a, b;
    cnk_writer_growing(&a, 0), cnk_writer_growing(&b, 0);
    ck_assert_int_eq(cnk_meta_snapshot(meta, &a), 0);
    ck_assert_int_eq(cnk_meta_new(&options, &copy), 0);
    ck_assert_int_eq(cnk_meta_restore(copy, a.data, a.len, applied), 0);
    const cnk_meta_nodes *is = cnk_meta_image_now(copy)->nodes, *wanted = now()->nodes;
    ck_assert(!is == !wanted);
    for (size_t i = 0; wanted && i < wanted->count; i++) check_node(&is->at[i], &wanted->at[i]);
    ck_assert_int_eq(cnk_meta_snapshot(copy, &b), 0);
    ck_assert_uint_eq(a.len, b.len);
    ck_assert_mem_eq(a.data, b.data, a.len);
    cnk_writer_free(&a), cnk_writer_free(&b);
    cnk_meta_free(copy);
}

static const cnk_uuid topic_id = {{7, 7}};

static inline void add_topic(void) { /* on nodes 3 1 2, and on 2 alone */
    static const int32_t replicas[] = {3, 1, 2, 2};
    static const uint8_t counts[] = {3, 1};
    const cnk_meta_topic_spec spec = {.name = "t",
                                      .name_len = 1,
                                      .id = topic_id,
                                      .partition_count = 2,
                                      .replicas = replicas,
                                      .replica_counts = counts};
    cnk_meta_command c;
    uint64_t next = 0;
    cnk_meta_command_init(&c);
    cnk_meta_command_topic(&c, cnk_meta_image_head(meta), &next, &spec);
    cnk_meta_command_online(&c, &topic_id);
    ck_assert_int_eq(apply(&c), 0);
}

#endif
