/* See recall.h. Each round looks for the next batch in the partitions that had the last one. */
#include "node/dispatch/recall.h"

#include "broker/core/broker.h"
#include "platform/codec/codec.h"

enum { FEATURE_PAUSE_MS = 10 };

static void ask(cnk_service_task *task);

/* Logs store these keys, so the derivation never changes. No principal is empty, so no client can name such a key. */
int cnk_api_key_of_round(uint64_t key, uint64_t round, uint64_t *ret_key) {
    uint8_t both[16];
    *ret_key = key;
    if (!key || round == 0) return 0;
    cnk_store_be64(both, key);
    cnk_store_be64(both + 8, round);
    return cnk_produce_key(cnk_text_of(""), (cnk_text){(const char *)both, sizeof both}, ret_key);
}

static void end(cnk_api_call *call, int error) {
    cnk_api_recall *r = call->recall;
    cnk_writer_free(&r->batch);
    call->recall = NULL;
    cnk_service_task_begin(&call->task, NULL, r->next);
    cnk_service_task_end(&call->task, error, NULL);
}

static int note(cnk_api_call *call, const cnk_produce_part *part) {
    cnk_api_recall *r = call->recall;
    const int32_t p = part->route.partition;
    cnk_api_outcome *o = *r->ends[p] = cnk_api_array(call, 1, sizeof *o);
    if (!o) return CHRONIK_ENOMEM;
    *o = (cnk_api_outcome){.state = CNK_API_STORED,
                           .status = 200,
                           .partition = p,
                           .offset = part->base_offset,
                           .count = (uint32_t)part->duplicate_count,
                           .duplicate = true,
                           .body = part->duplicate_body,
                           .first = CNK_API_NO_RECORD};
    r->ends[p] = &o->next;
    r->count += o->count;
    return 0;
}

static int take_parts(cnk_api_call *call) {
    cnk_api_recall *r = call->recall;
    cnk_produce *op = &r->produce;
    size_t open = 0;
    for (size_t i = 0; i < op->part_count; i++) {
        if (op->parts[i].error != CHRONIK_ECONFLICT || r->has_other_tag) continue;
        r->has_other_tag = true; /* the round is repeated for any tag */
        return 0;
    }
    for (const cnk_produce_part *part = op->parts; part < op->parts + op->part_count; part++) {
        if (part->error == CHRONIK_ENOTFOUND) continue;

        const int rc = part->error ? part->error : note(call, part);
        if (rc) return rc;
        op->parts[open++].route.partition = part->route.partition;
    }
    op->part_count = open;
    r->round++;
    return 0;
}

static void on_answered(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    const int rc = task->refused ? task->error : take_parts(call);
    if (task->refused && rc == CHRONIK_EAGAIN)
        cnk_service_sleep(task, FEATURE_PAUSE_MS, ask);
    else if (rc || call->recall->produce.part_count == 0)
        end(call, rc);
    else
        ask(task);
}

/* A leader takes a key only with a valid batch. */
static int build_batch(cnk_writer *to, int64_t now_ms) {
    cnk_batch_builder builder;
    to->len = 0;
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&builder, -1, -1, -1);
    int rc = cnk_batch_builder_add(&builder, &(cnk_record_spec){.timestamp = now_ms, .key = ""});
    if (!rc) rc = cnk_batch_builder_finish(&builder, to);
    cnk_batch_builder_free(&builder);
    return rc;
}

static void ask(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    cnk_api_recall *r = call->recall;
    const chronik_loop *loop = cnk_shard_loop(task->shard);
    const uint64_t now_ns = loop->ops->now_ns(loop->self);
    const int32_t ms = now_ns < r->deadline_ns ? (int32_t)((r->deadline_ns - now_ns) / 1000000) : 0;

    r->produce = (cnk_produce){.context = cnk_api_context(call, ms),
                               .acks = -1,
                               .timeout_ms = ms,
                               .version = CNK_PRODUCE_VERSION_INTERNAL,
                               .key_tag = r->has_other_tag ? 0 : r->tag,
                               .key_partitions = (int32_t)r->partition_count,
                               .only_looks = true,
                               .parts = r->produce.parts,
                               .part_count = r->produce.part_count};
    int rc = ms > 0 ? cnk_api_key_of_round(r->key, r->round, &r->produce.key) : CHRONIK_ETIMEDOUT;
    if (!rc) rc = build_batch(&r->batch, loop->ops->wall_ms(loop->self));
    for (cnk_produce_part *part = r->produce.parts; part < r->produce.parts + r->produce.part_count; part++)
        *part = (cnk_produce_part){.route = {.topic = cnk_text_of(r->topic), .partition = part->route.partition},
                                   .data = r->batch.data,
                                   .len = (uint32_t)r->batch.len};
    if (rc)
        end(call, rc);
    else
        cnk_service_produce(task, &r->produce, on_answered);
}

void cnk_api_recall_run(cnk_api_call *call, cnk_api_recall *r, cnk_service_step *next) {
    call->recall = r;
    r->next = next;
    cnk_writer_growing(&r->batch, 0);
    r->batches = (cnk_api_outcome **)cnk_api_array(call, r->partition_count, sizeof(cnk_api_outcome *));
    r->ends = (cnk_api_outcome ***)cnk_api_array(call, r->partition_count, sizeof *r->ends);
    r->produce.parts = cnk_api_array(call, r->partition_count, sizeof *r->produce.parts);
    if (!r->batches || !r->ends || !r->produce.parts) {
        end(call, CHRONIK_ENOMEM);
        return;
    }
    for (size_t p = 0; p < r->partition_count; p++) {
        r->ends[p] = &r->batches[p];
        if (!r->only || r->only[p]) r->produce.parts[r->produce.part_count++].route.partition = (int32_t)p;
    }
    ask(&call->task);
}
