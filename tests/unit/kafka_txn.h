/* A Kafka client's producer with a transactional id, which writes into partition 0 of a topic. */
#ifndef CNK_TESTS_KAFKA_TXN_H
#define CNK_TESTS_KAFKA_TXN_H

#include "kafka_wire.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"

typedef struct txn_producer {
    const char *id, *topic;
    int64_t pid;
    int16_t epoch;
    int32_t sequence;
} txn_producer;

/* The coordinator comes into being, or completes the transaction before. */
static inline bool txn_passing(int error) { return error == 14 || error == 15 || error == 16 || error == 51; }

static inline txn_producer txn_begin(wire *w, const char *id, const char *topic_name) {
    cnk_find_coordinator_request find;
    cnk_find_coordinator_response found;
    cnk_init_producer_id_request in;
    cnk_init_producer_id_response out;
    cnk_add_partitions_to_txn_request add;
    cnk_add_partitions_to_txn_response added;
    int32_t zero = 0;
    cnk_add_partitions_to_txn_request_add_partitions_to_txn_topic topic = {cnk_kafka_string_of(topic_name), {&zero, 1}};
    cnk_kafka_defaults(cnk_find_coordinator_request_message.root, &find);
    find.key = (cnk_kafka_string){id, (int32_t)strlen(id)};
    find.key_type = 1;
    ck_assert(wire_ask(w, CNK_KAFKA_API_FIND_COORDINATOR, 3, &find, &found));
    cnk_kafka_defaults(cnk_init_producer_id_request_message.root, &in);
    in.transactional_id = find.key;
    in.transaction_timeout_ms = 60000;
    do {
        ck_assert(wire_ask(w, CNK_KAFKA_API_INIT_PRODUCER_ID, 4, &in, &out));
        if (txn_passing(out.error_code)) usleep(2000);
    } while (txn_passing(out.error_code));
    ck_assert_int_eq(out.error_code, 0);
    const txn_producer p = {id, topic_name, out.producer_id, out.producer_epoch, 0};
    cnk_kafka_defaults(cnk_add_partitions_to_txn_request_message.root, &add);
    add.v3_and_below_transactional_id = find.key;
    add.v3_and_below_producer_id = p.pid;
    add.v3_and_below_producer_epoch = p.epoch;
    add.v3_and_below_topics.items = &topic;
    add.v3_and_below_topics.count = 1;
    ck_assert(wire_ask(w, CNK_KAFKA_API_ADD_PARTITIONS_TO_TXN, 3, &add, &added));
    return p;
}

/* Adds a request to `frames`. */
static inline void txn_produce_frame(cnk_writer *frames, txn_producer *p, const char *value) {
    cnk_batch_builder b;
    cnk_writer bytes, frame;
    const cnk_record_spec r = {.timestamp = 1700000000000, .value = value, .value_len = strlen(value)};
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, p->pid, p->epoch, p->sequence++);
    b.attributes = CNK_BATCH_TRANSACTIONAL;
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    cnk_produce_request_partition_produce_data part = {.index = 0, .records = {bytes.data, (int32_t)bytes.len}};
    cnk_produce_request_topic_produce_data topic = {.name = cnk_kafka_string_of(p->topic),
                                                    .partition_data = {&part, 1}};
    cnk_produce_request in = {.transactional_id = {p->id, (int32_t)strlen(p->id)},
                              .acks = -1,
                              .timeout_ms = 10000,
                              .topic_data = {&topic, 1}};
    client_frame(&frame, CNK_KAFKA_API_PRODUCE, 9, 77, &in);
    cnk_write_bytes(frames, frame.data, frame.len);
    cnk_writer_free(&frame);
    cnk_writer_free(&bytes);
}

/* The error in the next answer. */
static inline int txn_produced(wire *w) {
    cnk_produce_response out;
    cnk_reader body;
    ck_assert_int_eq(wire_next(w, &body), 77);
    ck_assert(wire_read(w, CNK_KAFKA_API_PRODUCE, 9, &body, &out));
    return out.responses.items[0].partition_responses.items[0].error_code;
}

static inline void txn_produce(wire *w, txn_producer *p, const char *value) {
    cnk_writer frames;
    cnk_writer_growing(&frames, 0);
    txn_produce_frame(&frames, p, value);
    ck_assert(wire_put(w, frames.data, frames.len));
    cnk_writer_free(&frames);
    ck_assert_int_eq(txn_produced(w), 0);
}

/* Of partition 0 of the producer's topic, for the group. */
static inline void txn_offset(wire *w, const txn_producer *p, const char *group, int64_t offset) {
    const cnk_kafka_string id = cnk_kafka_string_of(p->id);
    cnk_add_offsets_to_txn_request add = {id, p->pid, p->epoch, cnk_kafka_string_of(group)};
    cnk_add_offsets_to_txn_response added;
    cnk_txn_offset_commit_request_txn_offset_commit_request_partition part = {0, offset, -1, CNK_KAFKA_STRING("")};
    cnk_txn_offset_commit_request_txn_offset_commit_request_topic topic = {.name = cnk_kafka_string_of(p->topic),
                                                                           .partitions = {&part, 1}};
    cnk_txn_offset_commit_request in;
    cnk_txn_offset_commit_response out;
    do {
        ck_assert(wire_ask(w, CNK_KAFKA_API_ADD_OFFSETS_TO_TXN, 3, &add, &added));
    } while (txn_passing(added.error_code));
    ck_assert_int_eq(added.error_code, 0);
    cnk_kafka_defaults(cnk_txn_offset_commit_request_message.root, &in);
    in.transactional_id = id;
    in.group_id = add.group_id;
    in.producer_id = p->pid;
    in.producer_epoch = p->epoch;
    in.topics.items = &topic;
    in.topics.count = 1;
    int16_t error;
    do {
        ck_assert(wire_ask(w, CNK_KAFKA_API_TXN_OFFSET_COMMIT, 3, &in, &out));
        error = out.topics.items[0].partitions.items[0].error_code;
    } while (txn_passing(error));
    ck_assert_int_eq(error, 0);
}

/* What the group has committed of the topic's partition 0; -1: nothing. */
static inline int64_t txn_offset_of(wire *w, const char *group, const char *topic_name) {
    int32_t zero = 0;
    cnk_offset_fetch_request_offset_fetch_request_topic topic = {cnk_kafka_string_of(topic_name), {&zero, 1}};
    cnk_offset_fetch_request in;
    cnk_offset_fetch_response out;
    cnk_kafka_defaults(cnk_offset_fetch_request_message.root, &in);
    in.group_id = cnk_kafka_string_of(group);
    in.topics.items = &topic;
    in.topics.count = 1;
    in.require_stable = true;
    do {
        ck_assert(wire_ask(w, CNK_KAFKA_API_OFFSET_FETCH, 7, &in, &out));
    } while (txn_passing(out.error_code) || out.topics.items[0].partitions.items[0].error_code == 88);
    ck_assert_int_eq(out.error_code, 0);
    return out.topics.items[0].partitions.items[0].committed_offset;
}

/* Asked twice: the second answer comes when all partitions have been told. */
static inline void txn_end(wire *w, const txn_producer *p, bool commit) {
    cnk_end_txn_request in = {{p->id, (int32_t)strlen(p->id)}, p->pid, p->epoch, commit};
    cnk_end_txn_response out;
    for (int done = 0; done < 2;) {
        ck_assert(wire_ask(w, CNK_KAFKA_API_END_TXN, 3, &in, &out));
        ck_assert(out.error_code == 0 || txn_passing(out.error_code));
        done += out.error_code == 0;
    }
}

#endif
