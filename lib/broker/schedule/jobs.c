/* See jobs.h. The jobs stand in one array, and the tables and heaps hold indexes into it; 0 is none. Every table has room for all
 * jobs, so only adding a job or a body can fail. */
#include "broker/schedule/jobs.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"

enum { CAPACITY_MIN = 64, BODY_OVERHEAD = 128, WINDOW_MIN = 128, WINDOW_MAX = 16384 };

static uint32_t index_of(const cnk_schedule_jobs *s, const cnk_schedule_job *job) { return (uint32_t)(job - s->at); }

static uint32_t *number_chain(const cnk_schedule_jobs *s, int64_t number) {
    return &s->by_number[cnk_hash_u64((uint64_t)number) & (s->capacity - 1)];
}

static uint32_t *id_chain(const cnk_schedule_jobs *s, const cnk_schedule_id *id) {
    return &s->by_id[id->word[0] & (s->capacity - 1)];
}

cnk_schedule_job *cnk_schedule_job_by_number(const cnk_schedule_jobs *s, int64_t number) {
    for (uint32_t i = s->capacity ? *number_chain(s, number) : 0; i != 0; i = s->at[i].next_by_number)
        if (s->at[i].number == number) return &s->at[i];
    return NULL;
}

cnk_schedule_job *cnk_schedule_job_by_id(const cnk_schedule_jobs *s, const cnk_schedule_id *id) {
    for (uint32_t i = s->capacity ? *id_chain(s, id) : 0; i != 0; i = s->at[i].next_by_id)
        if (memcmp(&s->at[i].id, id, sizeof *id) == 0) return &s->at[i];
    return NULL;
}

uint32_t cnk_schedule_jobs_count(const cnk_schedule_jobs *s) {
    uint32_t count = 0;
    for (int stage = 0; stage <= CNK_JOB_CLAIMED; stage++) count += s->counts[stage];
    return count;
}

/* ---- heaps ------------------------------------------------------------------------------------------------------ */

static cnk_schedule_rank rank_of(const cnk_schedule_job *job) { return (cnk_schedule_rank){job->due_ms, job->number}; }

static bool is_lower(cnk_schedule_rank a, cnk_schedule_rank b) {
    return a.due_ms != b.due_ms ? a.due_ms < b.due_ms : a.number < b.number;
}

static bool is_before(const cnk_schedule_job *a, const cnk_schedule_job *b) { return is_lower(rank_of(a), rank_of(b)); }

static void heap_set(cnk_schedule_jobs *s, uint32_t *heap, uint32_t at, uint32_t index) {
    heap[at] = index;
    s->at[index].heap_at = at;
}

/* Fills the empty slot `at` of the job's heap, and moves the job up or down to its place. */
static void heap_settle(cnk_schedule_jobs *s, const cnk_schedule_job *job, uint32_t at) {
    uint32_t *heap = s->heaps[job->stage];
    const uint32_t count = s->counts[job->stage];

    for (; at > 0 && is_before(job, &s->at[heap[(at - 1) / 2]]); at = (at - 1) / 2)
        heap_set(s, heap, at, heap[(at - 1) / 2]);
    for (uint32_t child = 2 * at + 1; child < count; at = child, child = 2 * at + 1) {
        if (child + 1 < count && is_before(&s->at[heap[child + 1]], &s->at[heap[child]])) child++;
        if (!is_before(&s->at[heap[child]], job)) break;
        heap_set(s, heap, at, heap[child]);
    }
    heap_set(s, heap, at, index_of(s, job));
}

static void enter(cnk_schedule_jobs *s, cnk_schedule_job *job, cnk_schedule_stage stage) {
    job->stage = (uint8_t)stage;
    const uint32_t at = s->counts[stage]++;
    if (job->stage < CNK_JOB_HEAPS) heap_settle(s, job, at);
}

static void leave(cnk_schedule_jobs *s, const cnk_schedule_job *job) {
    CNK_ASSERT(job->stage < CNK_JOB_FREE && s->counts[job->stage] > 0);
    const uint32_t last = --s->counts[job->stage];
    if (job->stage < CNK_JOB_HEAPS && job->heap_at != last)
        heap_settle(s, &s->at[s->heaps[job->stage][last]], job->heap_at);
}

cnk_schedule_job *cnk_schedule_job_first(const cnk_schedule_jobs *s, cnk_schedule_stage stage) {
    CNK_ASSERT((int)stage < CNK_JOB_HEAPS);
    return s->counts[stage] > 0 ? &s->at[s->heaps[stage][0]] : NULL;
}

size_t cnk_schedule_jobs_list(cnk_schedule_jobs *s, cnk_schedule_stage stage, int64_t until_ms,
                              cnk_schedule_job **ret_jobs, size_t max) {
    size_t count = 0;
    for (cnk_schedule_job *job; count < max && (job = cnk_schedule_job_first(s, stage)) && job->due_ms <= until_ms;) {
        ret_jobs[count++] = job;
        leave(s, job);
    }

    for (size_t i = count; i-- > 0;) enter(s, ret_jobs[i], stage);
    return count;
}

/* ---- all heaps in order ----------------------------------------------------------------------------------------- */

static int compare_ranks(const void *a, const void *b) {
    const cnk_schedule_rank *x = a, *y = b;
    return is_lower(*y, *x) - is_lower(*x, *y);
}

static size_t ranks_below(const cnk_schedule_window *w, cnk_schedule_rank rank) {
    size_t from = 0;
    for (size_t to = w->count; from < to;) {
        const size_t middle = from + (to - from) / 2;
        if (is_lower(w->at[middle], rank))
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

/* A job enters the heaps. The window lacks it, and so ends before it. */
static void window_cut(cnk_schedule_window *w, const cnk_schedule_job *job) {
    if (is_lower(rank_of(job), w->from) || !is_lower(rank_of(job), w->to)) return;

    w->to = rank_of(job);
    w->count = ranks_below(w, w->to);
}

static void window_sort(cnk_schedule_window *w, size_t most) {
    qsort(w->at, w->count, sizeof *w->at, compare_ranks);
    if (w->count > most) w->to = w->at[w->count = most];
}

/* It visits all jobs before `from`, too. So each window of a long list is twice as large as the last one. */
static int window_fill(cnk_schedule_jobs *s, cnk_schedule_rank from, size_t most) {
    cnk_schedule_window *w = &s->window;
    cnk_schedule_rank *at = cnk_realloc(w->at, 2 * most * sizeof *at);
    if (!at) return CHRONIK_ENOMEM;
    *w = (cnk_schedule_window){from, {INT64_MAX, INT64_MAX}, at, 0};

    for (int stage = 0; stage < CNK_JOB_HEAPS; stage++) {
        uint32_t open[2 * 32] = {0}; /* each level of the heap leaves one slot here */
        for (size_t count = 1; count > 0;) {
            const uint32_t slot = open[--count];
            const cnk_schedule_rank rank = slot < s->counts[stage] ? rank_of(&s->at[s->heaps[stage][slot]]) : w->to;
            if (!is_lower(rank, w->to)) continue;

            if (!is_lower(rank, from)) w->at[w->count++] = rank;
            if (w->count == 2 * most) window_sort(w, most);
            open[count++] = 2 * slot + 2;
            open[count++] = 2 * slot + 1;
        }
    }
    window_sort(w, most);
    return 0;
}

int cnk_schedule_job_from(cnk_schedule_jobs *s, cnk_schedule_rank from, const cnk_schedule_job **ret_job) {
    const cnk_schedule_window *w = &s->window;
    int rc = is_lower(from, w->from) || is_lower(w->to, from) || !w->at ? window_fill(s, from, WINDOW_MIN) : 0;

    while (rc == 0) {
        for (size_t i = ranks_below(w, from); i < w->count; i++) {
            *ret_job = cnk_schedule_job_by_number(s, w->at[i].number);
            if (*ret_job && (*ret_job)->stage < CNK_JOB_HEAPS && (*ret_job)->due_ms == w->at[i].due_ms) return 0;
        }
        if (w->to.number == INT64_MAX) break;

        const size_t most = 2 * w->count < WINDOW_MAX ? 2 * w->count : WINDOW_MAX;
        rc = window_fill(s, from, most > WINDOW_MIN ? most : WINDOW_MIN);
    }
    *ret_job = NULL;
    return rc;
}

/* ---- bodies ----------------------------------------------------------------------------------------------------- */

const cnk_record *cnk_schedule_body_of(const cnk_schedule_jobs *s, const cnk_schedule_job *job) {
    return cnk_map_get(&s->bodies, (uint64_t)job->number);
}

static const uint8_t *append(uint8_t **to, const uint8_t *from, size_t len) {
    if (!from) return NULL;
    memcpy(*to, from, len);
    *to += len;
    return *to - len;
}

int cnk_schedule_body_keep(cnk_schedule_jobs *s, cnk_schedule_job *job, const cnk_record *r) {
    CNK_ASSERT(job->stage == CNK_JOB_UNREAD || job->stage == CNK_JOB_CLAIMED);
    const size_t key_len = r->key ? (size_t)r->key_len : 0, value_len = r->value ? (size_t)r->value_len : 0;
    cnk_record *body = cnk_malloc(sizeof *body + key_len + value_len + r->headers_len);
    if (!body || cnk_map_put(&s->bodies, (uint64_t)job->number, body) != 0) {
        cnk_free(body);
        return CHRONIK_ENOMEM;
    }

    uint8_t *to = (uint8_t *)(body + 1);
    *body = *r;
    body->key = append(&to, r->key, key_len);
    body->value = append(&to, r->value, value_len);
    body->headers = append(&to, r->headers, r->headers_len);

    s->body_bytes += job->bytes + BODY_OVERHEAD;
    if (job->stage == CNK_JOB_UNREAD) cnk_schedule_job_move(s, job, CNK_JOB_READY);
    return 0;
}

static void drop_body(cnk_schedule_jobs *s, const cnk_schedule_job *job) {
    void *body = s->bodies.count > 0 ? cnk_map_remove(&s->bodies, (uint64_t)job->number) : NULL;
    if (body) s->body_bytes -= job->bytes + BODY_OVERHEAD;
    cnk_free(body);
}

/* ---- adding and removing ---------------------------------------------------------------------------------------- */

static void link_job(cnk_schedule_jobs *s, cnk_schedule_job *job) {
    uint32_t *chain = number_chain(s, job->number);
    job->next_by_number = *chain;
    *chain = index_of(s, job);
    if (!job->has_id) return;

    chain = id_chain(s, &job->id);
    job->next_by_id = *chain;
    *chain = index_of(s, job);
}

/* An array that has grown before a failure does no harm. */
static int grow(cnk_schedule_jobs *s) {
    const uint32_t capacity = s->capacity ? 2 * s->capacity : CAPACITY_MIN;
    cnk_schedule_job *at = capacity <= INT32_MAX ? cnk_realloc(s->at, (capacity + (size_t)1) * sizeof *at) : NULL;
    if (!at) return CHRONIK_ENOMEM;
    s->at = at;

    uint32_t **tables[] = {&s->by_number, &s->by_id, &s->heaps[0], &s->heaps[1], &s->heaps[2]};
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        uint32_t *table = cnk_realloc(*tables[i], capacity * sizeof *table);
        if (!table) return CHRONIK_ENOMEM;
        *tables[i] = table;
    }

    s->capacity = capacity;
    memset(s->by_number, 0, capacity * sizeof *s->by_number);
    memset(s->by_id, 0, capacity * sizeof *s->by_id);
    for (uint32_t i = 1; i <= s->used; i++) link_job(s, &s->at[i]); /* none is FREE */
    return 0;
}

int cnk_schedule_job_add(cnk_schedule_jobs *s, const cnk_schedule_job *from) {
    CNK_ASSERT(from->stage == CNK_JOB_UNREAD || from->stage == CNK_JOB_UNCONFIRMED);
    if (s->first_free == 0 && s->used == s->capacity && grow(s) != 0) return CHRONIK_ENOMEM;

    cnk_schedule_job *job = &s->at[s->first_free ? s->first_free : ++s->used];
    if (s->first_free) s->first_free = job->next_by_number;

    *job = *from;
    link_job(s, job);
    enter(s, job, (cnk_schedule_stage)from->stage);
    window_cut(&s->window, job);
    s->bytes += job->bytes;
    return 0;
}

void cnk_schedule_job_drop_id(cnk_schedule_jobs *s, cnk_schedule_job *job) {
    if (!job->has_id) return;

    uint32_t *link = id_chain(s, &job->id);
    while (*link != index_of(s, job)) link = &s->at[*link].next_by_id;
    *link = job->next_by_id;
    job->has_id = false;
}

void cnk_schedule_job_remove(cnk_schedule_jobs *s, cnk_schedule_job *job) {
    leave(s, job);
    drop_body(s, job);
    cnk_schedule_job_drop_id(s, job);

    uint32_t *link = number_chain(s, job->number);
    while (*link != index_of(s, job)) link = &s->at[*link].next_by_number;
    *link = job->next_by_number;

    s->bytes -= job->bytes;
    job->stage = CNK_JOB_FREE;
    job->next_by_number = s->first_free;
    s->first_free = index_of(s, job);
}

void cnk_schedule_job_move(cnk_schedule_jobs *s, cnk_schedule_job *job, cnk_schedule_stage stage) {
    CNK_ASSERT(stage != job->stage && stage <= CNK_JOB_CLAIMED);
    if (job->stage >= CNK_JOB_HEAPS) window_cut(&s->window, job);
    leave(s, job);
    if (stage != CNK_JOB_READY && stage != CNK_JOB_CLAIMED) drop_body(s, job);
    enter(s, job, stage);
}

void cnk_schedule_jobs_free(cnk_schedule_jobs *s) {
    void *body;
    for (size_t it = 0; (body = cnk_map_next(&s->bodies, &it)) != NULL;) cnk_free(body);
    cnk_map_free(&s->bodies);

    for (int i = 0; i < CNK_JOB_HEAPS; i++) cnk_free(s->heaps[i]);
    cnk_free(s->window.at);
    cnk_free(s->by_number);
    cnk_free(s->by_id);
    cnk_free(s->at);
    *s = (cnk_schedule_jobs){0};
}

void cnk_schedule_jobs_check(const cnk_schedule_jobs *s) {
    uint32_t counts[CNK_JOB_FREE + 1] = {0};
    uint64_t bytes = 0, body_bytes = 0;

    for (uint32_t i = 1; i <= s->used; i++) {
        const cnk_schedule_job *job = &s->at[i];
        counts[job->stage]++;
        if (job->stage == CNK_JOB_FREE) continue;

        const bool has_body = cnk_schedule_body_of(s, job) != NULL;
        bytes += job->bytes;
        body_bytes += has_body ? job->bytes + BODY_OVERHEAD : 0;
        CNK_ASSERT(cnk_schedule_job_by_number(s, job->number) == job && job->number <= job->position);
        CNK_ASSERT(!job->has_id || cnk_schedule_job_by_id(s, &job->id) == job);
        CNK_ASSERT(job->stage == CNK_JOB_CLAIMED || (has_body == (job->stage == CNK_JOB_READY) && !job->has_ended));
        if (job->stage >= CNK_JOB_HEAPS) continue;

        const uint32_t *heap = s->heaps[job->stage];
        CNK_ASSERT(job->heap_at < s->counts[job->stage] && heap[job->heap_at] == i);
        CNK_ASSERT(job->heap_at == 0 || is_before(&s->at[heap[(job->heap_at - 1) / 2]], job));
    }
    CNK_ASSERT(memcmp(counts, s->counts, sizeof s->counts) == 0 && bytes == s->bytes && body_bytes == s->body_bytes);
}
