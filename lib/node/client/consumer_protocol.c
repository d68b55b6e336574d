/* What members of a group exchange, and how its leader divides the partitions. Byte tables (all big-endian):
 *
 *     subscription   i16 version · i32 topics · each: i16 length, name · i32 length of user data (-1: none) · more in later versions
 *     assignment     i16 version · i32 topics · each: i16 length, name, i32 partitions, each i32 · i32 length of user data (-1: none)
 *
 * A reader takes every version, and passes over what later ones add. */
#include "node/client/consumer_protocol.h"

#include <stdlib.h>
#include <string.h>

typedef struct share { /* a member's part of a topic */
    cnk_text topic;
    size_t member;
    int32_t first, count;
} share;

static void write_text(cnk_writer *to, cnk_text text) {
    cnk_write_be16(to, (uint16_t)text.len);
    cnk_write_bytes(to, text.p, text.len);
}

static cnk_text read_text(cnk_reader *r) {
    const uint16_t len = cnk_read_be16(r);
    return (cnk_text){(const char *)cnk_read_bytes(r, len), len};
}

void cnk_client_subscription_write(cnk_writer *to, const cnk_text *topics, size_t count) {
    cnk_write_be16(to, 0);
    cnk_write_be32(to, (uint32_t)count);
    for (size_t i = 0; i < count; i++) write_text(to, topics[i]);
    cnk_write_be32(to, UINT32_MAX);
}

/* ---- the leader ---------------------------------------------------------------------------------------------------- */

/* All subscriptions as shares that are still empty. With shares NULL they are counted. */
static int read_shares(const cnk_coord_member *members, size_t count, share *shares, size_t *ret_count) {
    size_t n = 0;
    for (size_t m = 0; m < count; m++) {
        cnk_reader r = cnk_reader_of(members[m].metadata.p, members[m].metadata.len);
        (void)cnk_read_be16(&r);
        const uint32_t topics = cnk_read_be32(&r);
        if (topics > cnk_reader_left(&r)) return CHRONIK_EGROUPPROTOCOL;
        for (uint32_t t = 0; t < topics; t++, n++) {
            const cnk_text topic = read_text(&r);
            if (r.error) return CHRONIK_EGROUPPROTOCOL;
            if (shares) shares[n] = (share){.topic = topic, .member = m};
        }
        if (r.error) return CHRONIK_EGROUPPROTOCOL;
    }
    *ret_count = n;
    return 0;
}

static int text_order(cnk_text a, cnk_text b) {
    const size_t len = a.len < b.len ? a.len : b.len;
    const int c = len ? memcmp(a.p, b.p, len) : 0;
    return c ? c : a.len < b.len ? -1 : a.len > b.len;
}

/* Kafka's order: static members by their instance, others by their id. */
static int member_order(const void *a, const void *b) {
    const cnk_coord_member *x = a, *y = b;
    if (x->instance_id.p && y->instance_id.p) return text_order(x->instance_id, y->instance_id);
    return text_order(x->id, y->id);
}

static int by_topic(const void *a, const void *b) {
    const share *x = a, *y = b;
    const int c = text_order(x->topic, y->topic);
    return c ? c : x->member < y->member ? -1 : x->member > y->member;
}

static int by_member(const void *a, const void *b) {
    const share *x = a, *y = b;
    return x->member != y->member ? (x->member < y->member ? -1 : 1) : text_order(x->topic, y->topic);
}

/* The first members get one partition more where they do not divide evenly. */
static void divide(share *shares, size_t count, int32_t partitions) {
    const int32_t each = partitions / (int32_t)count, more = partitions % (int32_t)count;
    int32_t next = 0;
    for (size_t i = 0; i < count; i++) {
        shares[i].first = next;
        shares[i].count = each + ((int32_t)i < more);
        next += shares[i].count;
    }
}

static int write_assignment(cnk_arena *arena, const share *shares, size_t count, cnk_text *ret_bytes) {
    size_t len = 2 + 4 + 4;
    uint32_t topics = 0;
    for (size_t i = 0; i < count; i++) {
        if (shares[i].count == 0) continue;
        topics++;
        len += 2 + shares[i].topic.len + 4 + 4 * (size_t)shares[i].count;
    }
    void *room = cnk_arena_alloc(arena, len);
    if (!room) return CHRONIK_ENOMEM;
    cnk_writer w;
    cnk_writer_fixed(&w, room, len);
    cnk_write_be16(&w, 0);
    cnk_write_be32(&w, topics);
    for (size_t i = 0; i < count; i++) {
        if (shares[i].count == 0) continue;
        write_text(&w, shares[i].topic);
        cnk_write_be32(&w, (uint32_t)shares[i].count);
        for (int32_t p = 0; p < shares[i].count; p++) cnk_write_be32(&w, (uint32_t)(shares[i].first + p));
    }
    cnk_write_be32(&w, UINT32_MAX);
    *ret_bytes = (cnk_text){room, len};
    return w.error;
}

int cnk_client_range_assign(cnk_arena *arena, cnk_coord_member *members, size_t count,
                            int32_t (*partitions_of)(void *arg, cnk_text topic), void *arg) {
    size_t n = 0;
    if (count > 1) qsort(members, count, sizeof *members, member_order);
    int rc = read_shares(members, count, NULL, &n);
    share *shares = rc ? NULL : cnk_arena_alloc(arena, (n + 1) * sizeof *shares);
    if (rc || !shares) return rc ? rc : CHRONIK_ENOMEM;
    (void)read_shares(members, count, shares, &n);
    if (n > 1) qsort(shares, n, sizeof *shares, by_topic);
    for (size_t i = 0, end; i < n; i = end) {
        for (end = i + 1; end < n && text_order(shares[end].topic, shares[i].topic) == 0;) end++;
        const int32_t partitions = partitions_of(arg, shares[i].topic);
        if (partitions > 0) divide(shares + i, end - i, partitions);
    }
    if (n > 1) qsort(shares, n, sizeof *shares, by_member);
    for (size_t m = 0, i = 0; m < count && !rc; m++) {
        const size_t first = i;
        while (i < n && shares[i].member == m) i++;
        rc = write_assignment(arena, shares + first, i - first, &members[m].assignment);
    }
    return rc;
}

/* ---- every member -------------------------------------------------------------------------------------------------- */

int cnk_client_assignment_read(cnk_text bytes, int (*each)(void *arg, cnk_text topic, int32_t partition), void *arg) {
    if (bytes.len == 0) return 0; /* a member that gets nothing */
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    (void)cnk_read_be16(&r);
    const uint32_t topics = cnk_read_be32(&r);
    for (uint32_t t = 0; t < topics && !r.error; t++) {
        const cnk_text topic = read_text(&r);
        const uint32_t partitions = cnk_read_be32(&r);
        for (uint32_t i = 0; i < partitions && !r.error; i++) {
            const int32_t partition = (int32_t)cnk_read_be32(&r);
            const int rc = r.error ? 0 : each(arg, topic, partition);
            if (rc) return rc;
        }
    }
    return r.error ? CHRONIK_EGROUPPROTOCOL : 0;
}
