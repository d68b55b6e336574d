/* See page.h.
 *
 *     ask the scheduler ─► read each entry's batch ─► the cursor
 *            ▲── a pass has moved an entry ─────────┘ */
#include "broker/schedule/page.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { TRIES_MAX = 4, DIGITS_MAX = 18 };

static const char *read_number(const char *text, char end, int64_t *ret_number) {
    const size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > DIGITS_MAX || text[digits] != end) return NULL;

    *ret_number = strtoll(text, NULL, 10);
    return text + digits + 1;
}

bool cnk_schedule_cursor_read(const char *text, cnk_schedule_cursor *ret_cursor) {
    cnk_schedule_cursor last;
    text = read_number(text, '-', &last.due_ms);
    if (!text || !read_number(text, '\0', &last.number)) return false;

    *ret_cursor = (cnk_schedule_cursor){last.due_ms, last.number + 1};
    return true;
}

static const cnk_schedule_item *item_at(const cnk_schedule_opened *read, const cnk_schedule_entry *e) {
    /* It begins where the entry stands if the items' offsets are consecutive. */
    const size_t first = read->count > 0 ? (size_t)(e->position - read->items->record.offset) % read->count : 0;

    for (size_t i = 0; i < read->count; i++) {
        const cnk_schedule_item *item = &read->items[(first + i) % read->count];
        if (item->record.offset == e->position && cnk_schedule_number_of(item) == e->number) return item;
    }
    return NULL;
}

static bool copy(cnk_schedule_page *page, const uint8_t **bytes, size_t len) {
    if (!*bytes) return true;

    uint8_t *to = cnk_arena_alloc(page->arena, len + 1);
    if (to) *bytes = memcpy(to, *bytes, len);
    page->bytes += len;
    return to != NULL;
}

/* Returns the record without its value, and with no header but the key of its copy (Y23). */
static cnk_record keys_of(const cnk_record *r) {
    cnk_record kept = {.offset = r->offset, .timestamp = r->timestamp, .key = r->key, .key_len = r->key_len};
    cnk_reader headers = cnk_record_headers(r);
    const uint8_t *start = headers.p;

    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1; start = headers.p) {
        if (!cnk_text_is((cnk_text){(const char *)h.key, (size_t)h.key_len}, CNK_SCHEDULE_HEADER_KEY)) continue;

        kept.headers = start;
        kept.headers_len = (uint32_t)(headers.p - start);
        kept.header_count = 1;
    }
    return kept;
}

static int keep(cnk_schedule_page *page, const cnk_schedule_item *item, const cnk_schedule_entry *e) {
    cnk_record r = item->record;
    r.offset = e->number;
    r.timestamp = e->due_ms;

    if (item->kind == CNK_SCHEDULE_MOVED) { /* its first header has the number */
        cnk_reader headers = cnk_record_headers(&r);
        (void)cnk_record_header_next(&headers, &(cnk_record_header){0});
        r.headers = headers.p;
        r.headers_len = (uint32_t)cnk_reader_left(&headers);
        r.header_count--;
    }
    if (!page->has_values) r = keys_of(&r);

    if (!copy(page, &r.key, (size_t)r.key_len) || !copy(page, &r.value, (size_t)r.value_len) ||
        !copy(page, &r.headers, r.headers_len))
        return CHRONIK_ENOMEM;
    page->records[page->count++] = r;
    return 0;
}

/* A leader of 0.1.6 does not say whether more entries follow, and gives only first pages. */
static void write_next(cnk_schedule_page *page) {
    const cnk_schedule_call *op = &page->op;
    const bool is_first = op->key_count == 0 && op->from.number == 0;
    const bool has_more = op->has_more || page->count < (is_first ? (size_t)op->waiting : op->entry_count);
    if (page->count == 0 || !has_more) return;

    const cnk_schedule_entry *last = &op->entries[page->count - 1];
    snprintf(page->next, sizeof page->next, "%" PRId64 "-%" PRId64, last->due_ms, last->number);
}

static int ask(cnk_service_task *task, cnk_schedule_page *page, cnk_service_step *again) {
    cnk_schedule_opened_free(&page->read);
    if (page->tries++ == TRIES_MAX) return CHRONIK_EAGAIN;

    page->count = page->bytes = 0;
    cnk_schedule_ask(task, &page->op, again);
    return CNK_PENDING;
}

int cnk_schedule_page_read(cnk_service_task *task, cnk_schedule_page *page, cnk_service_step *again) {
    const cnk_schedule_call *op = &page->op;
    if (page->tries == 0) return ask(task, page, again);

    int rc = task->error;
    while (rc == 0 && page->count < op->entry_count && page->bytes < CNK_SCHEDULE_PAGE_BYTES) {
        const cnk_schedule_entry *e = &op->entries[page->count];
        const cnk_schedule_item *item = item_at(&page->read, e);
        if (item) {
            rc = keep(page, item, e);
            continue;
        }
        if (page->read.whole && page->read.scan.offset == e->position) return ask(task, page, again);

        cnk_schedule_opened_free(&page->read);
        page->read.whole = true;
        page->read.scan = (cnk_service_scan){.context = *op->context,
                                             .route = {.topic = op->route.topic, .topic_id = op->route.topic_id},
                                             .offset = e->position,
                                             .bytes = 1,
                                             .wait_ms = CNK_SERVICE_SCAN_WAIT_MS,
                                             .uncommitted = true};
        cnk_schedule_read(task, &page->read, again);
        return CNK_PENDING;
    }

    cnk_schedule_opened_free(&page->read);
    if (rc == 0) write_next(page);
    return rc == 0 ? CNK_DONE : rc;
}
