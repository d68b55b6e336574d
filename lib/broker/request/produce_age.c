/* Finds the records of a produce that are past their topic's retention when they arrive.
 * Kafka's clients cannot be refused: mirroring tools and Kafka Streams keep old timestamps, and
 * INVALID_TIMESTAMP would stop them for good. */
#include "broker/request/state.h"
#include "broker/shard/problems.h"
#include "broker/shard/shard.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"

/* A compressed batch counts by its first record, since opening it would hold up the loop. */
static bool has_expired_record(const cnk_topic_settings *s, const cnk_batch *batch, int64_t now_ms) {
    bool found = cnk_meta_is_expired(s, batch->base_timestamp, now_ms);
    cnk_records records;
    if (found || batch->count == 1 || !cnk_meta_is_expired(s, 0, now_ms)) return found;
    if (cnk_batch_codec(batch) != CNK_CODEC_NONE || cnk_records_open(batch, 0, &records) != 0) return false;

    for (cnk_record record; !found && cnk_records_next(&records, &record) == 1;)
        found = cnk_meta_is_expired(s, record.timestamp, now_ms);
    cnk_records_close(&records);
    return found;
}

/* Retention does not follow a clock that is ahead. This time is costly, so the node's own clock judges first. */
static int64_t majority_ms(cnk_shard *shard) { return shard->broker->hooks->majority_ms(shard); }

/* Once a second, since a client that copies old records sends nothing else. */
static void tell_of_expired(cnk_shard *shard, const cnk_meta_topic *topic, int64_t latest_ms, int64_t now_ms) {
    if (shard->broker->options.retention_check_ms == 0) return;
    if (shard->request->told_expired.second == now_ms / 1000 &&
        cnk_uuid_equal(&shard->request->told_expired.topic_id, &topic->id))
        return;

    shard->request->told_expired.second = now_ms / 1000;
    shard->request->told_expired.topic_id = topic->id;
    if (!cnk_meta_is_expired(&topic->settings, latest_ms, majority_ms(shard))) return;

    cnk_shard_problem(shard, CNK_PROBLEM_EXPIRED_ON_ARRIVAL, topic->name,
                      "a Kafka client writes records to topic %s that are older than its retention.ms. They are "
                      "acknowledged, and may be deleted at once",
                      topic->name);
}

int cnk_produce_check_age(cnk_shard *shard, const cnk_meta_topic *topic, cnk_produce_part *part, int64_t now_ms) {
    if (part->op->refuses_expired && has_expired_record(&topic->settings, &part->batch, now_ms) &&
        has_expired_record(&topic->settings, &part->batch, majority_ms(shard))) {
        part->error_text = CNK_EXPIRED_REFUSAL;
        return CHRONIK_EINVALIDTIMESTAMP;
    }

    if (cnk_meta_is_expired(&topic->settings, part->batch.latest, now_ms) &&
        part->op->version != CNK_PRODUCE_VERSION_INTERNAL)
        tell_of_expired(shard, topic, part->batch.latest, now_ms);
    return 0;
}
