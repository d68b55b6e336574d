/* See claim_codec.h. */
#include "assembly/multiprocess/claim_codec.h"

#include <stdlib.h>

#include "broker/delivery/op_share.h"
#include "assembly/multiprocess/stream.h"

enum { LEADS = 1, REVOKED = 2, RESUBSCRIBED = 4, LENGTH_BYTES = 4 };

void cnk_shared_claim_write(void *writer, const cnk_client_claim *c) {
    cnk_writer *to = writer;
    cnk_write_u8(to, (uint8_t)c->kind);
    const size_t at = to->len;
    cnk_write_le32(to, 0);
    cnk_shared_string_write(to, c->text);

    if (c->kind == CNK_CLAIM_WORKER) {
        cnk_write_varint(to, c->worker.error);
        cnk_write_u8(to, c->worker.is_told);
    } else if (c->kind == CNK_CLAIM_MEMBER) {
        cnk_write_varint(to, c->member.generation);
        cnk_write_varint(to, c->member.partitions);
        cnk_write_u8(to, (uint8_t)(c->member.leads * LEADS | c->member.is_revoked * REVOKED |
                                   c->member.has_resubscribed * RESUBSCRIBED));
    } else {
        cnk_write_le64(to, c->job.event_id);
        cnk_write_uuid(to, &c->job.topic_id);
        cnk_write_varint(to, c->job.partition);
        cnk_write_varint(to, c->job.offset);
        cnk_write_varint(to, c->job.deliveries);
        cnk_write_u8(to, c->job.ack);
        cnk_write_varint(to, c->job.delay_ms);
    }

    if (!to->error) cnk_store_le32(to->data + at, (uint32_t)(to->len - at - LENGTH_BYTES));
}

static int64_t read_within(cnk_reader *from, int64_t least, int64_t most) {
    const int64_t number = cnk_read_varint(from);
    if (number < least || number > most) cnk_reader_fail(from);
    return from->error ? least : number;
}

static int read_fields(cnk_reader from, cnk_client_claim *c) {
    c->text = cnk_shared_string_read(&from);

    if (c->kind == CNK_CLAIM_WORKER) {
        c->worker.error = (int)read_within(&from, INT16_MIN, 0);
        c->worker.is_told = cnk_read_u8(&from);
    } else if (c->kind == CNK_CLAIM_MEMBER) {
        c->member.generation = (int32_t)read_within(&from, 0, INT32_MAX);
        c->member.partitions = cnk_read_varint(&from);

        const uint8_t flags = cnk_read_u8(&from);
        c->member.leads = flags & LEADS;
        c->member.is_revoked = flags & REVOKED;
        c->member.has_resubscribed = flags & RESUBSCRIBED;
    } else {
        c->job.event_id = cnk_read_le64(&from);
        c->job.topic_id = cnk_read_uuid(&from);
        c->job.partition = (int32_t)read_within(&from, 0, INT32_MAX);
        c->job.offset = read_within(&from, 0, INT64_MAX - 1);
        c->job.deliveries = (int16_t)read_within(&from, 1, INT16_MAX);
        c->job.ack = cnk_read_u8(&from);
        c->job.delay_ms = (int32_t)read_within(&from, -1, CNK_SHARE_DELAY_MAX_MS);
    }
    return from.error || !c->text || c->job.ack >= CNK_ACK_TYPES ? CHRONIK_EPROTO : 0;
}

static int by_subject(const cnk_client_claim *a, const cnk_client_claim *b) {
    if (a->kind != b->kind) return a->kind < b->kind ? -1 : 1;
    if (a->job.event_id != b->job.event_id) return a->job.event_id < b->job.event_id ? -1 : 1;
    return (a->job.offset > b->job.offset) - (a->job.offset < b->job.offset);
}

/* All texts stand in one buffer, so their addresses give the claims' order. */
static int by_subject_and_age(const void *x, const void *y) {
    const cnk_client_claim *a = x, *b = y;
    const int order = by_subject(a, b);
    return order != 0 ? order : (a->text > b->text) - (a->text < b->text);
}

int cnk_shared_claims_read(cnk_reader from, cnk_client_claim **ret_claims, size_t *ret_count) {
    cnk_client_claim *claims = NULL;
    size_t count = 0, capacity = 0, kept = 0;

    while (cnk_reader_left(&from) > 0) {
        cnk_client_claim claim = {.kind = cnk_read_u8(&from)};
        const cnk_text fields = cnk_read_text(&from);
        if (fields.p && claim.kind > CNK_CLAIM_JOB) continue;

        int rc = fields.p ? read_fields(cnk_reader_of(fields.p, fields.len), &claim) : CHRONIK_EPROTO;
        if (!rc) rc = cnk_array_reserve((void **)&claims, &capacity, count + 1, sizeof claim);
        if (rc) {
            cnk_free(claims);
            return rc;
        }
        claims[count++] = claim;
    }

    if (count > 1) qsort(claims, count, sizeof *claims, by_subject_and_age);
    for (size_t i = 0; i < count; i++)
        if (i + 1 == count || by_subject(&claims[i], &claims[i + 1]) != 0) claims[kept++] = claims[i];

    *ret_claims = claims;
    *ret_count = kept;
    return 0;
}
