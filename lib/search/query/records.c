/* See records.h. All copies lie in the call's arena, because its event may outlive the node. */
#include "search/query/records.h"

#include "node/client/warnings.h"
#include "search/query/hits.h"
#include "search/query/notes.h"

/* Points *bytes to a copy; NULL stays NULL. False: no memory. */
static bool keep(client_call *call, const uint8_t **bytes, int64_t len) {
    if (!*bytes) return true;
    *bytes = (const uint8_t *)cnk_call_text(call, (const char *)*bytes, (size_t)len);
    return *bytes != NULL;
}

/* Its topic is NULL if there is no memory. */
static client_row row_of(client_call *call, const search_target *t) {
    return CLIENT_ROW(cnk_call_text(call, t->topic.p, t->topic.len), t->partition);
}

static int copy_hits(const query_search *s, client_call *call) {
    client_hit *hits = cnk_arena_alloc(&call->arena, (s->page.shown + 1) * sizeof *hits);
    if (!hits) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < s->page.shown; i++) {
        const search_hit *hit = s->page.hits[s->from + i];
        hits[i] = (client_hit){row_of(call, hit->target), hit->record};
        cnk_record *r = &hits[i].record;
        hits[i].row.offset = r->offset;
        hits[i].row.time_ms = r->timestamp;
        if (!hits[i].row.topic || !keep(call, &r->key, r->key_len) || !keep(call, &r->value, r->value_len) ||
            !keep(call, &r->headers, r->headers_len))
            return CHRONIK_ENOMEM;
    }
    call->u.request.hits = hits;
    call->u.request.hit_count = s->page.shown;
    return 0;
}

static int copy_missing(const query_search *s, client_call *call) {
    size_t count = s->unread > 0;
    for (size_t i = 0; i < s->target_count; i++) count += cnk_query_target_error(s, &s->targets[i]) != 0;
    client_row *row = call->rows = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *row);
    if (!row) return CHRONIK_ENOMEM;
    if (s->unread) {
        *row = CLIENT_ROW("", -1);
        row->error = CHRONIK_ECORRUPTMESSAGE;
        row->text = "some batches are damaged, or too large to decompress for a search";
        row++;
    }
    for (size_t i = 0; i < s->target_count; i++) {
        const int error = cnk_query_target_error(s, &s->targets[i]);
        if (!error) continue;
        *row = row_of(call, &s->targets[i]);
        if (!row->topic) return CHRONIK_ENOMEM;
        row->error = error;
        row->text = cnk_query_failure_text(error);
        row++;
    }
    call->missing = call->row_count = count;
    return 0;
}

static void copy_note(void *call, const char *note) { cnk_call_warn(call, note); }

int cnk_query_records_copy(const query_search *s, client_call *call) {
    call->event.a = (int64_t)s->found;
    call->event.b = cnk_query_is_whole(s);
    (void)cnk_query_notes_each(s, copy_note, call);
    const int rc = copy_hits(s, call);
    return rc ? rc : copy_missing(s, call);
}
