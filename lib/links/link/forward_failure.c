/* Names the failures of a forwarded partition, and finds the records that its target refuses.
 *
 * The target may list those records. Otherwise the refused batch is halved until one record stands alone. A refusal that
 * teaches something ends the epoch without a report and without a pause. Owner: the partition's shard. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "links/link/forward.h"
#include "platform/base/backoff.h"
#include "platform/base/siphash.h"
#include "platform/codec/codec.h"

enum { REPEAT_MS = 2, REPEAT_MS_MAX = 500, REPEATS_MAX = 16, MESSAGE_BYTES_MAX = 150 };

void cnk_forward_fail(cnk_forward *f, cnk_link_state state, const char *format, ...) {
    cnk_forward_wake(f);
    if (f->failed) return;
    f->failed = true;
    /* A single failure is usual: the target closes idle connections, and its leaders move. */
    if (f->failures++ == 0 && state == CNK_LINK_WAITING && f->worker->state == CNK_LINK_FORWARDING) return;
    if (f->state.annex.diverged_end) return;

    char reason[CNK_LINK_REASON_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    cnk_link_worker_say(f->worker, state, "%s", reason);
}

void cnk_forward_fail_memory(cnk_forward *f) { cnk_forward_fail(f, CNK_LINK_WAITING, "this node is out of memory"); }

/* The coordinator also fences a transaction that has timed out. */
static void fail_fenced(cnk_forward *f) {
    if (f->round.open && (cnk_forward_now_ns(f) - f->round.began_ns) / 1000000 >= f->pace.timeout_ms) {
        f->line_failed = true;
        cnk_forward_fail(f, CNK_LINK_WAITING,
                         "a transaction has timed out after %u ms, since the line or a disk is slow",
                         f->pace.timeout_ms);
        return;
    }
    f->fenced = f->exactly_once;
    cnk_forward_fail(f, CNK_LINK_WAITING, "another producer has fenced this one");
}

void cnk_forward_fail_code(cnk_forward *f, const char *api, const char *topic, int16_t code) {
    const char *token = strrchr(f->state.id, '.');
    const bool receipts = topic && strcmp(topic, CNK_LINK_RECEIPTS) == 0;
    if (receipts && code == CNK_KAFKA_INVALID_TIMESTAMP) f->dates_receipts = !f->dates_receipts;

    if (code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED || code == CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        cnk_forward_fail(f, CNK_LINK_DENIED, "the link's user needs %s on the target's topic %s",
                         receipts ? "READ and WRITE" : "WRITE", topic ? topic : f->to);
    } else if (code == CNK_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED && token) {
        f->abandoned = false;
        cnk_forward_fail(f, CNK_LINK_DENIED,
                         "the link's user needs WRITE on the transactional ids with the prefix %.*s",
                         (int)(token + 1 - f->state.id), f->state.id);
    } else if (code == CNK_KAFKA_PRODUCER_FENCED || code == CNK_KAFKA_INVALID_PRODUCER_EPOCH) {
        fail_fenced(f);
    } else {
        cnk_forward_fail(f, CNK_LINK_WAITING, "the target answers %s%s%s with %s (%d)", api, topic ? " for topic " : "",
                         topic ? topic : "", cnk_kafka_error_name(code), code);
    }
}

/* Ties the position to the cluster that gets the first records (L16). If another one answers, it fails and returns false. */
static bool check_cluster(cnk_forward *f) {
    const char *id = cnk_kclient_cluster_id(f->link->client);
    const uint64_t cluster = cnk_siphash_of((const uint64_t[2]){0, 0}, id, strlen(id)).part[0] | 1;
    if (!id[0] || cluster == f->state.cluster) return true;
    if (f->state.cluster) {
        cnk_forward_fail(f, CNK_LINK_GONE,
                         "another cluster answers, with the id %.100s. It may lack records before offset %" PRId64
                         ", which went to the earlier one. Correct bootstrap.servers, send them all again with "
                         "'chronik-ctl link reset', or let 'chronik-ctl link skip' send only those that it lacks",
                         id, f->state.confirmed);
        return false;
    }
    if (f->round.open || f->state.confirmed > 0 || f->state.doubt.end) {
        f->state.cluster = cluster;
        f->store_by_ns = 0;
    }
    return true;
}

const void *cnk_forward_take_response(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    cnk_forward_wake(f);
    if (call->status == 0) return check_cluster(f) ? call->response : NULL;
    f->line_failed = true;
    if (call->status == CHRONIK_EUNSUPPORTEDVERSION)
        cnk_forward_fail(f, CNK_LINK_REFUSED, "%s%s", call->why,
                         f->exactly_once ? ". For a target without transactions, set delivery=at-least-once" : "");
    else if (call->status == CHRONIK_ECLUSTERAUTH)
        cnk_forward_fail(f, CNK_LINK_DENIED, "%s" CNK_LINK_RESTART, call->why);
    else
        cnk_forward_fail(f, CNK_LINK_WAITING, "%s", call->why);
    return NULL;
}

bool cnk_forward_repeat(cnk_forward *f) {
    f->rest_until_ns = cnk_forward_now_ns(f) + cnk_backoff(REPEAT_MS, f->repeats, REPEAT_MS_MAX) * 1000000;
    return f->repeats++ < REPEATS_MAX;
}

/* ---- refused records ------------------------------------------------------------------------------------------------ */

static void describe(int16_t code, cnk_kafka_string message, char *text, size_t size) {
    const int len = message.len < MESSAGE_BYTES_MAX ? message.len : MESSAGE_BYTES_MAX;
    if (len > 0)
        snprintf(text, size, "%s (%.*s)", cnk_kafka_error_name(code), len, message.data);
    else
        snprintf(text, size, "%s", cnk_kafka_error_name(code));
}

/* A full list keeps the lowest offsets. A forgotten record is sent again, so no acknowledgement may cover it. */
static void note_refused(cnk_forward *f, int64_t offset, int16_t code, cnk_kafka_string message) {
    const size_t max = f->skips ? CNK_FORWARD_REFUSED_MAX : 1;
    size_t at = f->refused_count;
    while (at > 0 && f->refused[at - 1] >= offset) at--;
    if (at == 0) describe(code, message, f->refusal, sizeof f->refusal);
    if (at == max || (at < f->refused_count && f->refused[at] == offset)) return;
    if (f->refused_count == max) {
        const int64_t forgotten = f->refused[--f->refused_count];
        for (int32_t p = 0; f->skips && p < f->target_count; p++) {
            f->targets[p].failed = true;
            if (f->acknowledged[p] > forgotten) f->acknowledged[p] = forgotten;
        }
    }
    memmove(f->refused + at + 1, f->refused + at, (f->refused_count++ - at) * sizeof *f->refused);
    f->refused[at] = offset;
}

/* Returns false if the answer does not tell which records are at fault. */
static bool note_culprits(cnk_forward *f, const cnk_forward_batch *batch,
                          const cnk_produce_response_partition_produce_response *answer) {
    const bool all = batch->count == 1;
    bool told = all;
    for (int32_t i = 0; all && i < batch->count; i++)
        note_refused(f, batch->offsets[i], answer->error_code, answer->error_message);
    for (int32_t i = 0; i < answer->record_errors.count && i < batch->count; i++) {
        const cnk_produce_response_batch_index_and_error_message *e = &answer->record_errors.items[i];
        if (e->batch_index < 0 || e->batch_index >= batch->count) continue;
        note_refused(f, batch->offsets[e->batch_index], answer->error_code, e->batch_index_error_message);
        told = true;
    }
    return told;
}

static void fail_records(cnk_forward *f, const cnk_forward_chunk *chunk, const cnk_forward_batch *batch,
                         const cnk_produce_response_partition_produce_response *answer) {
    if (!f->refused) f->refused = cnk_calloc(CNK_FORWARD_REFUSED_MAX, sizeof *f->refused);
    if (!f->refused) {
        cnk_forward_fail_memory(f);
        return;
    }
    if (note_culprits(f, batch, answer)) {
        if (!f->failed && batch->count == 1) f->batch_bytes = CNK_FORWARD_CHUNK_BYTES;
    } else if (!f->failed) {
        if (chunk->from >= f->narrow_from) f->earlier_bytes = f->batch_bytes;
        f->narrow_from = chunk->from;
        f->batch_bytes = batch->plain_bytes / 2;
    }
    if (!f->skips && f->refused_count && f->refused[0] == f->state.confirmed) {
        f->stuck_end = f->state.confirmed + 1;
        cnk_forward_fail(f, CNK_LINK_REFUSED,
                         "the target refuses the record at offset %" PRId64
                         " with %s. Change the target's topic %s, run 'chronik-ctl link skip', or set errors=skip",
                         f->state.confirmed, f->refusal, f->to);
    }
    if (!f->failed) f->failures = 0;
    f->failed = true;
}

void cnk_forward_fail_batch(cnk_forward *f, const cnk_forward_chunk *chunk, const cnk_forward_batch *batch,
                            const cnk_produce_response_partition_produce_response *answer) {
    const int16_t code = answer->error_code;
    /* Event Hubs refuses a codec with the second code. */
    const bool of_codec =
        code == CNK_KAFKA_UNSUPPORTED_COMPRESSION_TYPE || code == CNK_KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT;
    char text[sizeof f->refusal];

    if (code == CNK_KAFKA_MESSAGE_TOO_LARGE || code == CNK_KAFKA_RECORD_LIST_TOO_LARGE ||
        code == CNK_KAFKA_INVALID_RECORD || code == CNK_KAFKA_INVALID_TIMESTAMP) {
        fail_records(f, chunk, batch, answer);
    } else if (of_codec && f->codec != CNK_CODEC_NONE) {
        if (!f->failed) f->codec = f->codec == CNK_CODEC_ZSTD ? CNK_CODEC_GZIP : CNK_CODEC_NONE;
        f->failed = true;
    } else if (code == CNK_KAFKA_POLICY_VIOLATION || code == CNK_KAFKA_INVALID_TOPIC_EXCEPTION ||
               code == CNK_KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT) {
        describe(code, answer->error_message, text, sizeof text);
        cnk_forward_fail(f, CNK_LINK_REFUSED,
                         "the target's topic %s takes no records: %s. The option `to` names another", f->to, text);
    } else {
        cnk_forward_fail_code(f, "Produce", f->to, code);
    }
}
