/* Searches the target for this partition's last records, by their origins. That locates a loss (L18), and settles a range
 * in doubt that has no receipt (L11).
 *
 * It reads each partition that has got records in growing windows, from its end back to a confirmed record. No offset is
 * read twice. Owner: the partition's shard. */
#include <stdio.h>
#include <stdlib.h>

#include "links/link/forward.h"

enum { WIDTH_FIRST = 64, FETCH_BYTES = 64 << 10, SEARCH_BYTES_MAX = 64 << 20 };

typedef struct reading {
    int64_t next, has_below, in_doubt;
    cnk_forward_tail found;
    cnk_forward_content content;
} reading;

/* Returns the local offset in the record's last origin, or -1. `own` is "/TOPIC-ID/PARTITION/", since an edge's name may change. */
static int64_t origin_offset(const cnk_record *r, const char *own, uint32_t *ret_hash,
                             cnk_forward_content *ret_content) {
    char origin[CNK_FORWARD_ORIGIN_MAX] = "";
    cnk_record_header h;
    for (cnk_reader headers = cnk_record_headers(r); cnk_record_header_next(&headers, &h) == 1;) {
        if (!h.value || !cnk_text_is((cnk_text){(const char *)h.key, (size_t)h.key_len}, CNK_FORWARD_ORIGIN_HEADER))
            continue;

        snprintf(origin, sizeof origin, "%.*s", (int)h.value_len, (const char *)h.value);
        *ret_hash = cnk_forward_origin_hash(&h);
    }

    const char *place = strstr(origin, own);
    if (!place) return -1;

    char *rest;
    const int64_t offset = strtoll(place + strlen(own), &rest, 10);
    if (*rest == '/') snprintf(ret_content->text, sizeof ret_content->text, "%s", rest + 1);
    return offset;
}

/* No write is repeated within an epoch, so the receipt's producer has written each record of the range once. */
static bool is_in_doubt(const cnk_forward *f, const cnk_batch *batch, int64_t offset) {
    const cnk_forward_range *doubt = &f->state.doubt;
    return offset >= f->state.confirmed && offset < doubt->end && batch->producer_id == doubt->receipt.producer_id &&
           batch->producer_epoch == doubt->receipt.epoch;
}

/* Reads the window's records in a slice, except those of the listed transactions. It counts those of the range in doubt. */
static int read_origins(const cnk_forward *f, const struct iovec *slice, const cnk_log_aborted *aborted,
                        size_t aborted_count, reading *ret) {
    char id[CNK_UUID_TEXT_SIZE], own[CNK_UUID_TEXT_SIZE + 16];
    cnk_uuid_format(&f->worker->topic_id, id);
    snprintf(own, sizeof own, "/%s/%d/", id, (int)f->worker->number);

    cnk_log_batch_reader reader = {0};
    cnk_log_batch_reader_set(&reader, slice, 1, f->search.next, f->search.to);
    cnk_log_batch_reader_set_aborted(&reader, aborted, aborted_count);

    /* Records from the confirmed position on may have arrived after a loss, so they prove nothing about it. */
    int rc;
    for (cnk_record r; (rc = cnk_log_batch_reader_next(&reader, &r)) == 1;) {
        uint32_t origin = 0;
        cnk_forward_content content = {{0}};
        const int64_t offset = origin_offset(&r, own, &origin, &content);
        const bool is_confirmed = offset >= 0 && (offset < f->state.confirmed || offset < f->state.annex.moved_end);
        const bool in_doubt = is_in_doubt(f, &reader.batch, offset);

        if (is_confirmed) {
            ret->has_below = offset + 1;
            ret->content = content;
        }
        ret->in_doubt += in_doubt;
        if (f->search.seeks_doubt ? in_doubt : is_confirmed)
            ret->found = (cnk_forward_tail){.origin = origin, .partition = f->search.partition, .end = r.offset + 1};
    }

    ret->next = cnk_log_batch_reader_next_offset(&reader);
    cnk_log_batch_reader_free(&reader);
    return rc;
}

/* Returns the length of the whole and intact batches at the beginning. */
static size_t intact_len(cnk_kafka_bytes records) {
    const size_t len = records.len > 0 ? (size_t)records.len : 0;
    size_t at = 0;
    cnk_batch b;
    while (at < len && cnk_batch_parse(records.data + at, len - at, &b) == 0 && cnk_batch_crc_valid(&b) &&
           b.base_offset >= 0 && b.base_offset < INT64_MAX / 2)
        at += b.len;
    return at;
}

static int by_first_offset(const void *a, const void *b) {
    const cnk_log_aborted *x = a, *y = b;
    return (x->first_offset > y->first_offset) - (x->first_offset < y->first_offset);
}

static int read_answer(cnk_forward *f, const cnk_fetch_response_partition_data *a) {
    const size_t count = a->aborted_transactions.count > 0 ? (size_t)a->aborted_transactions.count : 0;
    cnk_log_aborted *aborted = cnk_calloc(count + 1, sizeof *aborted);
    if (!aborted) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++)
        aborted[i] = (cnk_log_aborted){a->aborted_transactions.items[i].producer_id,
                                       a->aborted_transactions.items[i].first_offset};
    qsort(aborted, count, sizeof *aborted, by_first_offset);

    cnk_forward_search *s = &f->search;
    const struct iovec slice = {(void *)(uintptr_t)a->records.data, intact_len(a->records)};
    const int64_t base = slice.iov_len ? (int64_t)cnk_load_be64(a->records.data) : s->from;
    if (base < s->from) s->from = s->next = base; /* so one fetch crosses a leap */

    reading committed = {0}, all = {0};
    int rc = read_origins(f, &slice, aborted, count, &committed);
    if (rc == 0 && s->seeks_doubt) rc = read_origins(f, &slice, aborted, 0, &all);
    cnk_free(aborted);

    if (committed.has_below) {
        s->has_below = committed.has_below;
        s->content = committed.content;
        s->likeness = s->content.text[0] ? CNK_FORWARD_UNCOMPARED : CNK_FORWARD_UNKNOWN;
    }
    if (committed.found.end > s->found.end) s->found = committed.found;
    s->doubt_committed += committed.in_doubt;
    s->doubt_written += all.in_doubt;
    s->next = committed.next;
    s->bytes += slice.iov_len;
    return rc;
}

static const cnk_fetch_response_partition_data *take_answer(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_fetch_response_partition_data *a = cnk_forward_take_fetched(call, f->to, f->search.partition);
    if (!a || !a->error_code) return a;

    if (a->error_code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED)
        f->search.obstacle = "the link's user lacks READ on the target's topic";
    else
        cnk_forward_fail_code(f, "Fetch", f->to, a->error_code);
    return NULL;
}

/* Some brokers deliver no markers. Passing over records can only have more of them sent again. */
static void on_stalled(cnk_forward *f, bool is_stable) {
    if (is_stable) {
        f->search.next = f->search.to;
    } else if (f->search.seeks_doubt) {
        f->doubt_searches = 0;
        cnk_forward_fail(f, CNK_LINK_WAITING,
                         "the last records wait behind an open transaction in the target's topic %s", f->to);
    }
}

static void on_fetched(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    cnk_forward_search *s = &f->search;
    const int64_t asked = s->next;
    const cnk_fetch_response_partition_data *a = take_answer(call);
    if (!a) return;

    if (read_answer(f, a) != 0)
        s->obstacle = "a batch of the target cannot be read";
    else if (s->next > asked)
        f->repeats = 0;
    else if (!cnk_forward_repeat(f))
        on_stalled(f, a->last_stable_offset > asked);
}

/* The first fetch is at the end, and only tells where the log starts. */
static void on_start(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_fetch_response_partition_data *a = take_answer(call);
    if (!a) return;

    f->search.start = a->log_start_offset > 0 ? a->log_start_offset : 0;
    f->search.width = WIDTH_FIRST;
}

static void on_end(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    cnk_forward_search *s = &f->search;
    if (call->status == CHRONIK_EUNSUPPORTEDVERSION) {
        s->obstacle = "the target does not tell its ends";
        cnk_forward_wake(f);
        return;
    }

    s->from = s->next = s->to = cnk_forward_take_end(call);
    if (s->to >= 0) cnk_forward_fetch(f, f->to, s->partition, s->to, 1, false, on_start);
}

static void end_window(cnk_forward_search *s) {
    if (!s->has_below && s->from > s->start) {
        s->to = s->from;
        s->from = s->next = s->to - s->start > s->width ? s->to - s->width : s->start;
        if (s->width < INT32_MAX) s->width *= 2;
    } else if (s->has_below && s->likeness == CNK_FORWARD_OTHER) {
        s->obstacle = CNK_FORWARD_NAMESAKE;
    } else if (!s->has_below && s->seeks_move && s->start > 0) {
        s->obstacle = "the other cluster has deleted its older records, which may have been these";
    } else if (s->has_below || s->seeks_doubt || s->seeks_move || s->seeks_tail) {
        s->has_uncompared |= s->has_below && s->content.text[0] && s->likeness == CNK_FORWARD_UNKNOWN;
        if (!s->all_have_below || s->has_below < s->all_have_below) s->all_have_below = s->has_below;
        s->partition++;
        s->width = s->has_below = 0;
    } else {
        s->obstacle = "a partition there has no record from here";
    }
}

bool cnk_forward_search_step(cnk_forward *f) {
    cnk_forward_search *s = &f->search;
    const bool has_read_window = s->width && s->next >= s->to;
    if (has_read_window && s->has_below && !s->seeks_doubt && s->likeness == CNK_FORWARD_UNCOMPARED) {
        cnk_forward_compare(f, s->has_below - 1, s->content);
        return false;
    }

    if (has_read_window && s->seeks_move) f->acknowledged[s->partition] = s->has_below;
    if (has_read_window) end_window(s);
    if (s->bytes > SEARCH_BYTES_MAX) s->obstacle = "too many other records follow it there";

    while (s->partition < f->target_count && !(f->state.annex.written >> s->partition % 64 & 1)) s->partition++;
    if (s->obstacle || s->partition >= f->target_count) return true;

    if (s->width)
        cnk_forward_fetch(f, f->to, s->partition, s->next, FETCH_BYTES, true, on_fetched);
    else
        cnk_forward_ask_end(f, s->partition, on_end);
    return false;
}
