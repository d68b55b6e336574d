/* See reasons.h. */
#include "broker/delivery/reasons.h"

#include "platform/base/mem.h"

#define GAP "\n[...]\n"
enum { UTF8_TAIL_MAX = 3, ENTRY_BYTES = 2 * sizeof(cnk_map_slot) };

typedef struct kept_reason {
    size_t len;
    char text[];
} kept_reason;

static bool is_inside_character(char byte) { return ((uint8_t)byte & 0xc0) == 0x80; }

/* A message begins with its cause, and a traceback ends with it. So both ends stay. */
size_t cnk_broker_share_reason_fit(cnk_text reason, char ret_text[CNK_SHARE_REASON_BYTES_MAX]) {
    if (reason.len <= CNK_SHARE_REASON_BYTES_MAX) {
        memcpy(ret_text, reason.p, reason.len);
        return reason.len;
    }

    const size_t gap = sizeof GAP - 1, half = (CNK_SHARE_REASON_BYTES_MAX - gap) / 2;
    size_t head = half, tail = half;
    while (half - head < UTF8_TAIL_MAX && is_inside_character(reason.p[head])) head--;
    while (half - tail < UTF8_TAIL_MAX && is_inside_character(reason.p[reason.len - tail])) tail--;

    memcpy(ret_text, reason.p, head);
    memcpy(ret_text + head, GAP, gap);
    memcpy(ret_text + head + gap, reason.p + reason.len - tail, tail);
    return head + gap + tail;
}

/* A claim may repeat the answer of an attempt that was not the last. */
static bool has_given_up(const cnk_delivery_window *w, const cnk_share_ack *ack) {
    if (ack->first != ack->last || (ack->type != CNK_ACK_RELEASE && ack->type != CNK_ACK_REJECT)) return false;

    const cnk_window_span *s = cnk_delivery_window_span_at(w, ack->first);
    return s && s->state == CNK_SHARE_ARCHIVING && (ack->claim == 0 || ack->claim == s->count);
}

void cnk_delivery_reason_keep(cnk_share_queue *q, const cnk_share_ack *ack) {
    const size_t len = ack->reason.len;
    if (len == 0 || len > CNK_SHARE_REASON_BYTES_MAX || !has_given_up(&q->window, ack)) return;
    if (cnk_map_get(&q->letters.reasons, (uint64_t)ack->first)) return;
    if (cnk_delivery_memory_full(q->shard, q->tenant, q->group_key, CNK_DELIVERY_BYTES_MAX / 2)) return;

    kept_reason *r = cnk_malloc(sizeof *r + len);
    if (r == NULL || cnk_map_put(&q->letters.reasons, (uint64_t)ack->first, r) != 0) {
        cnk_free(r);
        return;
    }

    r->len = len;
    memcpy(r->text, ack->reason.p, len);
    q->letters.reason_bytes += ENTRY_BYTES + len;
    cnk_delivery_account(q);
}

cnk_text cnk_delivery_reason_find(const cnk_share_queue *q, int64_t offset) {
    const kept_reason *r = cnk_map_get(&q->letters.reasons, (uint64_t)offset);
    return r ? (cnk_text){r->text, r->len} : (cnk_text){0};
}

void cnk_delivery_reason_forget(cnk_share_queue *q, int64_t offset) {
    kept_reason *r = cnk_map_remove(&q->letters.reasons, (uint64_t)offset);
    if (r == NULL) return;

    q->letters.reason_bytes -= ENTRY_BYTES + r->len;
    cnk_free(r);
    if (q->letters.reasons.count == 0) cnk_map_free(&q->letters.reasons);
}

void cnk_delivery_reasons_free(cnk_share_queue *q) {
    kept_reason *r;
    for (size_t it = 0; (r = cnk_map_next(&q->letters.reasons, &it)) != NULL;) cnk_free(r);
    cnk_map_free(&q->letters.reasons);
}
