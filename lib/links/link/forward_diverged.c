/* Stops a partition whose target has lost records, and finds the offset from which to send them again (L18).
 *
 * A log loses only its end. So each partition of the target has all its records up to the last one with this partition's
 * origin, and the least of these offsets is safe. Owner: the partition's shard. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "links/link/forward.h"
#include "links/link/frame.h"
#include "platform/base/assert.h"

#define LOST "the target has lost confirmed records before offset %" PRId64
#define REMEDY "'chronik-ctl link reset %s %s -p %d --to %" PRId64 "' sends %s again; 'link skip' goes on without them"

enum { WIDTH_FIRST = 64, FETCH_BYTES = 64 << 10, SEARCH_BYTES_MAX = 64 << 20 };

void cnk_forward_diverge(cnk_forward *f, const char *evidence) {
    f->failed = true;
    cnk_forward_wake(f);
    if (f->state.annex.diverged_end) return;

    /* The acknowledgements beyond the confirmed position are void, too. */
    cnk_forward_tail_forget(f);
    for (int32_t p = 0; p < f->target_count; p++) {
        f->targets[p].failed = true;
        f->acknowledged[p] = 0;
    }

    f->state.annex.diverged_end = f->state.confirmed;
    f->store_by_ns = 0;
    if (cnk_link_line_take(cnk_link_local_of(f->link)))
        cnk_link_log(f->link, true, "partition %d of topic %s: the target has gone back: %s",
                     (int)f->worker->partition->number, f->worker->topic, evidence);
}

void cnk_forward_converge(cnk_forward *f) {
    cnk_forward_tail_forget(f);
    f->state.annex.diverged_end = 0;
    f->state.annex.located = false;
    f->search = (cnk_forward_search){0};
    f->store_by_ns = 0;
    cnk_link_worker_set(f->worker, CNK_LINK_STARTING);
}

void cnk_forward_say_diverged(cnk_forward *f) {
    cnk_link_worker *w = f->worker;
    const int64_t end = f->state.annex.diverged_end;
    const int partition = (int)w->partition->number;
    if (f->state.annex.located)
        cnk_link_worker_say(w, CNK_LINK_DIVERGED, LOST ". " REMEDY, end, f->link->name, w->topic, partition,
                            f->state.confirmed, "them");
    else
        cnk_link_worker_say(w, CNK_LINK_DIVERGED, LOST ". The first one is unknown: %s. " REMEDY, end,
                            f->search.obstacle ? f->search.obstacle : "the link still looks for it", f->link->name,
                            w->topic, partition, cnk_forward_first_kept(f), "all records");
}

/* ---- the search ----------------------------------------------------------------------------------------------------- */

/* Returns the local offset in the record's last origin, or -1. `own` is "/TOPIC-ID/PARTITION/", since an edge's name may change. */
static int64_t origin_offset(const cnk_record *r, const char *own) {
    char origin[CNK_FORWARD_ORIGIN_MAX] = "";
    cnk_record_header h;
    for (cnk_reader headers = cnk_record_headers(r); cnk_record_header_next(&headers, &h) == 1;)
        if (h.value && cnk_text_is((cnk_text){(const char *)h.key, (size_t)h.key_len}, CNK_FORWARD_ORIGIN_HEADER))
            snprintf(origin, sizeof origin, "%.*s", (int)h.value_len, (const char *)h.value);

    const char *place = strstr(origin, own);
    return place ? strtoll(place + strlen(own), NULL, 10) : -1;
}

/* Records from the confirmed position on may have arrived after the loss, so they prove nothing. */
static int read_origins(cnk_forward *f, cnk_log_batch_reader *reader) {
    char id[CNK_UUID_TEXT_SIZE], own[CNK_UUID_TEXT_SIZE + 16];
    cnk_uuid_format(&f->worker->partition->topic_id, id);
    snprintf(own, sizeof own, "/%s/%d/", id, (int)f->worker->partition->number);

    int rc;
    for (cnk_record r; (rc = cnk_log_batch_reader_next(reader, &r)) == 1;) {
        const int64_t offset = origin_offset(&r, own);
        if (offset >= 0 && offset < f->state.confirmed) f->search.has_below = offset + 1;
    }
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

    cnk_log_batch_reader reader = {0};
    cnk_log_batch_reader_set(&reader, &slice, 1, s->next, s->to);
    cnk_log_batch_reader_set_aborted(&reader, aborted, count);
    const int rc = read_origins(f, &reader);
    s->next = cnk_log_batch_reader_next_offset(&reader);
    s->bytes += slice.iov_len;

    cnk_log_batch_reader_free(&reader);
    cnk_free(aborted);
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
    else if (!cnk_forward_repeat(f) && a->last_stable_offset > asked)
        s->next = s->to; /* Some brokers deliver no markers. Passing over records can only lower the result. */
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
    s->from = s->next = s->to = cnk_forward_take_end(call);
    if (s->to >= 0) cnk_forward_fetch(f, f->to, s->partition, s->to, 1, false, on_start);
}

/* The lost records become a backlog again, which retention spares. */
static void conclude(cnk_forward *f, int64_t missing_from) {
    const int64_t kept = cnk_forward_first_kept(f), end = f->state.confirmed;
    CNK_ASSERT(missing_from > 0 && missing_from <= end && !f->round.open);
    if (missing_from == end) {
        cnk_forward_converge(f);
        return;
    }

    cnk_forward_count_resent(f, f->state.doubt.records);
    f->state.doubt = (cnk_forward_range){0};
    f->state.confirmed = missing_from;
    f->state.annex.located = true;
    f->store_by_ns = 0;
    cnk_forward_rewind(f);
    if (kept > missing_from) cnk_forward_lose(f, kept, "the target has lost them, and they are deleted here");
}

static void end_window(cnk_forward_search *s) {
    if (s->has_below) {
        const bool is_least = !s->all_have_below || s->has_below < s->all_have_below;
        *s = (cnk_forward_search){.partition = s->partition + 1,
                                  .all_have_below = is_least ? s->has_below : s->all_have_below,
                                  .bytes = s->bytes};
    } else if (s->from <= s->start) {
        s->obstacle = "a partition there has no record from here";
    } else {
        s->to = s->from;
        s->from = s->next = s->to - s->start > s->width ? s->to - s->width : s->start;
        if (s->width < INT32_MAX) s->width *= 2;
    }
}

void cnk_forward_locate_loss(cnk_forward *f) {
    cnk_forward_search *s = &f->search;
    const uint64_t written = f->state.annex.written;
    if (s->width && s->next >= s->to) end_window(s);
    if (s->bytes > SEARCH_BYTES_MAX) s->obstacle = "too many other records follow it there";
    if (s->obstacle || f->state.annex.located) return;

    while (s->partition < f->target_count && !(written >> s->partition % 64 & 1)) s->partition++;
    if (s->partition < f->target_count && s->width) {
        cnk_forward_fetch(f, f->to, s->partition, s->next, FETCH_BYTES, true, on_fetched);
    } else if (s->partition < f->target_count) {
        cnk_forward_ask_end(f, s->partition, on_end);
    } else if (!s->all_have_below || (f->target_count < 64 && written != UINT64_MAX && written >> f->target_count)) {
        s->obstacle = "a partition is missing there";
    } else {
        conclude(f, s->all_have_below);
        cnk_forward_wake(f);
    }
}
