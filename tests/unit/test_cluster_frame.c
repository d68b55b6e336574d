/* What nodes send each other, as bytes: it comes back as it was; cut off it is incomplete; changed in any bit it is refused. */
#include <check.h>
#include <stdlib.h>

#include "platform/base/crc32c.h"
#include "replication/cluster/frame.h"

enum { STREAM = 77, ENTRIES = 3, PROOFS_BYTES = 1 + 3 * 16 + 1 + 2 * CNK_HMAC_BYTES };

static const char *const texts[ENTRIES] = {"one", "", "the third entry"};
static chronik_raft_message append = {.type = 3,
                                      .flags = 2,
                                      .term = 9,
                                      .index = 40,
                                      .commit = 39,
                                      .hint = UINT64_MAX,
                                      .log_term = 8,
                                      .round = 5,
                                      .count = ENTRIES};
static const chronik_raft_message beat = {
    .type = 5, .term = UINT32_MAX, .index = 1, .commit = 2, .hint = 3, .log_term = 4};

static cnk_wal_entry entry_at(size_t i) {
    cnk_wal_entry e = {.index = append.index + 1 + i,
                       .term = 8 + (uint32_t)i,
                       .kind = (uint16_t)(i + 1),
                       .count = 10 * (uint32_t)i,
                       .base_offset = INT64_MAX - (int64_t)i,
                       .max_timestamp = -1,
                       .len = (uint32_t)strlen(texts[i])};
    memset(e.aux, (int)(0xa0 + i), sizeof e.aux);
    return e;
}

/* Two messages, the first with entries. */
static cnk_writer raft_frame(void) {
    cnk_writer w;
    size_t payload = 0;
    cnk_writer_growing(&w, 0);
    cnk_frame_begin(&w);
    cnk_frame_message_write(&w, STREAM, &append);
    for (size_t i = 0; i < ENTRIES; i++) {
        const cnk_wal_place place = {.entry = entry_at(i), .crc = cnk_crc32c(0, texts[i], strlen(texts[i]))};
        cnk_frame_row_write(&w, &place);
        payload += strlen(texts[i]);
    }
    cnk_frame_message_write(&w, STREAM + 1, &beat);
    ck_assert_uint_eq(w.len, CNK_FRAME_HEADER_BYTES + 2 * CNK_FRAME_MESSAGE_BYTES + ENTRIES * CNK_FRAME_ROW_BYTES);
    cnk_frame_end(&w, CNK_FRAME_RAFT, 2, payload);
    for (size_t i = 0; i < ENTRIES; i++) cnk_write_bytes(&w, texts[i], strlen(texts[i]));
    ck_assert_int_eq(w.error, 0);
    return w;
}

/* Of the exact size, so that a sanitizer sees whoever reads beyond it. */
static int read_copy(const uint8_t *p, size_t len, size_t *ret_needed) {
    cnk_frame f;
    uint8_t *copy = malloc(len ? len : 1);
    memcpy(copy, p, len);
    const int rc = cnk_frame_read(copy, len, &f, ret_needed);
    free(copy);
    return rc;
}

static void check_message(const chronik_raft_message *m, const chronik_raft_message *sent) {
    ck_assert_uint_eq(m->type, sent->type);
    ck_assert_uint_eq(m->flags, sent->flags);
    ck_assert_uint_eq(m->term, sent->term);
    ck_assert_uint_eq(m->index, sent->index);
    ck_assert_uint_eq(m->commit, sent->commit);
    ck_assert_uint_eq(m->hint, sent->hint);
    ck_assert_uint_eq(m->log_term, sent->log_term);
    ck_assert_uint_eq(m->round, sent->round);
    ck_assert_uint_eq(m->count, sent->count);
}

START_TEST(messages_come_back_as_they_were) {
    cnk_writer w = raft_frame();
    cnk_frame f;
    size_t needed;
    chronik_raft_message m;
    cnk_replica_entry e;
    cnk_write_bytes(&w, "the next frame", 14);
    ck_assert_int_eq(cnk_frame_read(w.data, w.len, &f, &needed), 0);
    ck_assert_uint_eq(f.len, w.len - 14);
    ck_assert_uint_eq(needed, f.len);
    ck_assert_uint_eq(f.type, CNK_FRAME_RAFT);
    ck_assert_uint_eq(f.items, 2);
    ck_assert_uint_eq(cnk_frame_message_read(&f.head, &m), STREAM);
    check_message(&m, &append);
    for (size_t i = 0; i < ENTRIES; i++) {
        const cnk_wal_entry sent = entry_at(i);
        ck_assert_int_eq(cnk_frame_row_read(&f.head, &f.payload, sent.index, &e), 0);
        ck_assert_uint_eq(e.entry.index, sent.index);
        ck_assert_uint_eq(e.entry.term, sent.term);
        ck_assert_uint_eq(e.entry.kind, sent.kind);
        ck_assert_uint_eq(e.entry.count, sent.count);
        ck_assert_int_eq(e.entry.base_offset, sent.base_offset);
        ck_assert_int_eq(e.entry.max_timestamp, sent.max_timestamp);
        ck_assert_mem_eq(e.entry.aux, sent.aux, sizeof sent.aux);
        ck_assert_uint_eq(e.entry.len, sent.len);
        ck_assert_int_eq(e.payload.iov_count, sent.len > 0);
        ck_assert_uint_eq(e.payload.iov[0].iov_len, sent.len);
        ck_assert_mem_eq(e.payload.iov[0].iov_base, texts[i], sent.len);
        ck_assert_uint_eq(e.payload.crc, cnk_crc32c(0, texts[i], sent.len));
    }
    ck_assert_uint_eq(cnk_frame_message_read(&f.head, &m), STREAM + 1);
    check_message(&m, &beat);
    ck_assert_int_eq(f.head.error, 0);
    ck_assert_uint_eq(cnk_reader_left(&f.head), 0);
    ck_assert_uint_eq(cnk_reader_left(&f.payload), 0);
    cnk_writer_free(&w);
}
END_TEST

START_TEST(frames_cut_off_are_incomplete) {
    cnk_writer w = raft_frame();
    for (size_t len = 0; len < w.len; len++) {
        size_t needed = 0;
        ck_assert_int_eq(read_copy(w.data, len, &needed), CHRONIK_EAGAIN);
        ck_assert_uint_eq(needed, len < CNK_FRAME_HEADER_BYTES ? CNK_FRAME_HEADER_BYTES : w.len);
    }
    cnk_writer_free(&w);
}
END_TEST

/* A payload has the checksum of its row, which the log compares. */
START_TEST(frames_with_a_flipped_bit_are_refused) {
    cnk_writer w = raft_frame();
    size_t needed, payload = 0;
    for (size_t i = 0; i < ENTRIES; i++) payload += strlen(texts[i]);
    for (size_t bit = 0; bit < (w.len - payload) * 8; bit++) {
        w.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        const int rc = read_copy(w.data, w.len, &needed);
        ck_assert_msg(rc == CHRONIK_EPROTO || (rc == CHRONIK_EAGAIN && needed > w.len), "bit %zu: %d", bit, rc);
        w.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    ck_assert_int_eq(read_copy(w.data, w.len, &needed), 0);
    cnk_writer_free(&w);
}
END_TEST

START_TEST(lengths_have_limits) {
    static const struct {
        uint32_t all, head;
        int rc;
    } cases[] = {{0, 0, CHRONIK_EPROTO},
                 {11, 0, CHRONIK_EPROTO},
                 {12, 1, CHRONIK_EPROTO},
                 {100, 89, CHRONIK_EPROTO},
                 {100, UINT32_MAX, CHRONIK_EPROTO},
                 {100, 88, CHRONIK_EAGAIN},
                 {CNK_CLUSTER_FRAME_BYTES_MAX, 0, CHRONIK_EAGAIN},
                 {CNK_CLUSTER_FRAME_BYTES_MAX + 1, 0, CHRONIK_EPROTO},
                 {UINT32_MAX, 0, CHRONIK_EPROTO}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint8_t header[CNK_FRAME_HEADER_BYTES] = {0};
        size_t needed;
        cnk_store_le32(header, cases[i].all);
        cnk_store_le32(header + 8, cases[i].head);
        ck_assert_msg(read_copy(header, sizeof header, &needed) == cases[i].rc, "case %zu", i);
        if (cases[i].rc == CHRONIK_EAGAIN) ck_assert_uint_eq(needed, cases[i].all + 4u);
    }
}
END_TEST

/* A row may claim more bytes than there are. */
START_TEST(entries_without_their_bytes_are_refused) {
    cnk_writer w = raft_frame();
    cnk_frame f;
    size_t needed;
    cnk_replica_entry e = {.entry = {.index = 1}};
    ck_assert_int_eq(cnk_frame_read(w.data, w.len, &f, &needed), 0);
    (void)cnk_read_bytes(&f.head, CNK_FRAME_MESSAGE_BYTES);
    for (size_t left = 0; left < CNK_FRAME_ROW_BYTES; left++) {
        cnk_reader head = cnk_reader_of(f.head.p, left), payload = f.payload;
        ck_assert_int_eq(cnk_frame_row_read(&head, &payload, 41, &e), CHRONIK_EPROTO);
    }
    for (size_t left = 0; left < strlen(texts[0]); left++) {
        cnk_reader head = f.head, payload = cnk_reader_of(f.payload.p, left);
        ck_assert_int_eq(cnk_frame_row_read(&head, &payload, 41, &e), CHRONIK_EPROTO);
    }
    ck_assert_uint_eq(e.entry.index, 1); /* untouched */
    cnk_writer_free(&w);
}
END_TEST

static cnk_found_say say_of(uint8_t nodes) {
    cnk_found_say say = {.directory = {{1, 2, 3}},
                         .founding = {.stage = CNK_FOUND_AGREED,
                                      .number = UINT64_MAX - 1,
                                      .cluster_id = {{4, 5, 6}},
                                      .nodes = {.count = nodes},
                                      .proofs = true,
                                      .secret = {{11}}},
                         .place = nodes,
                         .stranger = {.host = "there", .kafka = 1, .wal = 2, .raft = nodes},
                         .bits = CNK_FOUND_ALWAYS,
                         .nonce = {{12}},
                         .key = {{13}},
                         .proofs = {.count = 2, .at = {{14}, {15}}}};
    for (uint8_t i = 0; i < nodes; i++) say.founding.nodes.voter[i] = (cnk_voter){INT32_MAX - i, {{7, i}}};
    return say;
}

START_TEST(founding_records) {
    for (uint8_t nodes = 0; nodes <= CNK_REPLICA_VOTERS_MAX; nodes++) {
        uint8_t bytes[1024];
        cnk_writer w;
        cnk_found_say say = say_of(nodes), back;
        cnk_writer_fixed(&w, bytes, sizeof bytes);
        cnk_found_write(&say, &w);
        ck_assert_int_eq(w.error, 0);
        cnk_reader r = cnk_reader_of(bytes, w.len);
        ck_assert_int_eq(cnk_found_read(&r, &back), 0);
        ck_assert_uint_eq(cnk_reader_left(&r), 0);
        ck_assert(cnk_uuid_equal(&back.directory, &say.directory));
        ck_assert_int_eq(back.founding.stage, say.founding.stage);
        ck_assert_uint_eq(back.founding.number, say.founding.number);
        ck_assert(cnk_uuid_equal(&back.founding.cluster_id, &say.founding.cluster_id));
        ck_assert_uint_eq(back.founding.nodes.count, nodes);
        ck_assert_uint_eq(back.place, nodes);
        ck_assert_int_eq(back.stranger.raft, nodes);
        ck_assert_str_eq(back.stranger.host, "there");
        for (uint8_t i = 0; i < nodes; i++) {
            int32_t id = 0;
            ck_assert(cnk_founding_has(&back.founding, &say.founding.nodes.voter[i].directory, &id));
            ck_assert_int_eq(id, INT32_MAX - i);
        }
        ck_assert(back.founding.proofs && cnk_uuid_equal(&back.founding.secret, &say.founding.secret));
        ck_assert(cnk_uuid_equal(&back.nonce, &say.nonce) && cnk_uuid_equal(&back.key, &say.key));
        ck_assert_mem_eq(&back.proofs, &say.proofs, sizeof say.proofs);
        const size_t plain = w.len - PROOFS_BYTES;
        for (size_t len = 0; len < w.len; len++) {
            r = cnk_reader_of(bytes, len);
            ck_assert_int_eq(cnk_found_read(&r, &back), len == plain ? 0 : CHRONIK_EPROTO);
            if (len == plain) ck_assert_uint_eq(back.bits, 0);
        }
    }
}
END_TEST

START_TEST(founding_records_that_are_wrong) {
    uint8_t bytes[1024] = {0};
    cnk_writer w;
    cnk_found_say say = say_of(3), back;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_found_write(&say, &w);
    bytes[0] = CNK_FOUND_BEGUN + 1;
    cnk_reader r = cnk_reader_of(bytes, sizeof bytes);
    ck_assert_int_eq(cnk_found_read(&r, &back), CHRONIK_EPROTO);
    bytes[0] = CNK_FOUND_BEGUN;
    bytes[41] = CNK_REPLICA_VOTERS_MAX + 1; /* nodes */
    r = cnk_reader_of(bytes, sizeof bytes);
    ck_assert_int_eq(cnk_found_read(&r, &back), CHRONIK_EPROTO);
    bytes[41] = CNK_REPLICA_VOTERS_MAX;
    r = cnk_reader_of(bytes, sizeof bytes);
    ck_assert_int_eq(cnk_found_read(&r, &back), 0);
}
END_TEST

int main(void) {
    Suite *s = suite_create("cluster_frame");
    TCase *t = tcase_create("cluster_frame");
    tcase_add_test(t, messages_come_back_as_they_were);
    tcase_add_test(t, frames_cut_off_are_incomplete);
    tcase_add_test(t, frames_with_a_flipped_bit_are_refused);
    tcase_add_test(t, lengths_have_limits);
    tcase_add_test(t, entries_without_their_bytes_are_refused);
    tcase_add_test(t, founding_records);
    tcase_add_test(t, founding_records_that_are_wrong);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
