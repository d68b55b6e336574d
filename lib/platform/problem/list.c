/* See list.h. The log gets a problem's end only if it got its beginning, and in that order. */
#include "platform/problem/list.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"

#define SECOND_NS UINT64_C(1000000000)
enum { LINE_BYTES = CNK_PROBLEM_CAUSE_BYTES + 600 };

#define ROW(name, code, severity, scope, life_s, delay_s, ended, remedy)                                               \
    {code, ended, remedy, CNK_SEVERITY_##severity, CNK_SCOPE_##scope, life_s, delay_s},
static const struct {
    const char *code, *ended, *remedy;
    uint8_t severity, scope;
    int16_t life_s, delay_s;
} kinds[] = {CNK_PROBLEM_KINDS(ROW)};

typedef struct entry {
    char *subject, *cause; /* NULL: there was no memory */
    int64_t since_ms;
    uint64_t since_ns, raised_ns;
    bool is_logged;
    bool is_fresh; /* raised since the last sweep */
} entry;

struct cnk_problems {
    cnk_problems_hooks hooks;
    pthread_mutex_t mutex;
    _Atomic size_t counts[CNK_PROBLEM_KIND_COUNT];
    entry entries[CNK_PROBLEM_KIND_COUNT][CNK_PROBLEM_SUBJECTS_MAX + 1];
};

cnk_problems *cnk_problems_new(const cnk_problems_hooks *hooks) {
    cnk_problems *list = cnk_calloc(1, sizeof *list);
    if (!list) return NULL;

    list->hooks = *hooks;
    pthread_mutex_init(&list->mutex, NULL);
    return list;
}

void cnk_problems_free(cnk_problems *list) {
    if (!list) return;

    for (cnk_problem_kind kind = 0; kind < CNK_PROBLEM_KIND_COUNT; kind++)
        for (size_t i = 0; i < list->counts[kind]; i++) {
            cnk_free(list->entries[kind][i].subject);
            cnk_free(list->entries[kind][i].cause);
        }
    pthread_mutex_destroy(&list->mutex);
    cnk_free(list);
}

cnk_problem cnk_problem_of_kind(cnk_problem_kind kind) {
    return (cnk_problem){kinds[kind].code, "", "", kinds[kind].remedy, kinds[kind].severity, kinds[kind].scope, 0};
}

const char *cnk_problem_severity_name(cnk_problem_severity severity) {
    static const char *const names[CNK_SEVERITIES] = {"error", "warning", "unfit", "note"};
    return names[severity];
}

static const char *or_empty(const char *text) { return text ? text : ""; }

static cnk_problem problem_of(cnk_problem_kind kind, const entry *e) {
    cnk_problem p = cnk_problem_of_kind(kind);
    p.subject = or_empty(e->subject);
    p.cause = or_empty(e->cause);
    p.since_ms = e->since_ms;

    if (p.scope == CNK_SCOPE_TOPIC && (!p.subject[0] || strcmp(p.subject, CNK_PROBLEM_OTHERS) == 0))
        p.scope = CNK_SCOPE_DATA;
    if (p.scope == CNK_SCOPE_GROUP && strcmp(p.subject, CNK_PROBLEM_OTHERS) == 0)
        p.cause = "further groups have this problem";
    return p;
}

static void log_entry(const cnk_problems *list, cnk_problem_kind kind, const entry *e, bool has_ended) {
    const cnk_problem p = problem_of(kind, e);
    char line[LINE_BYTES];
    if (!list->hooks.log) return;

    if (has_ended)
        snprintf(line, sizeof line, "%s%s%s [%s ended after %llu s]", kinds[kind].ended, p.subject[0] ? ": " : "",
                 p.subject, p.code, (unsigned long long)((list->hooks.now_ns() - e->since_ns) / SECOND_NS));
    else
        snprintf(line, sizeof line, "%s. %s [%s]", p.cause, p.remedy, p.code);
    list->hooks.log(list->hooks.arg, &p, has_ended, line);
}

static entry *find(cnk_problems *list, cnk_problem_kind kind, const char *subject) {
    for (size_t i = 0; i < list->counts[kind]; i++)
        if (strcmp(or_empty(list->entries[kind][i].subject), subject) == 0) return &list->entries[kind][i];
    return NULL;
}

static entry *find_or_add(cnk_problems *list, cnk_problem_kind kind, const char *subject) {
    entry *e = find(list, kind, subject);
    if (!e && list->counts[kind] >= CNK_PROBLEM_SUBJECTS_MAX) {
        subject = CNK_PROBLEM_OTHERS;
        e = find(list, kind, subject);
    }
    if (e) return e;
    if (list->counts[kind] > CNK_PROBLEM_SUBJECTS_MAX) /* the others' entry lacks its subject */
        return &list->entries[kind][CNK_PROBLEM_SUBJECTS_MAX];

    e = &list->entries[kind][list->counts[kind]++];
    *e = (entry){.subject = cnk_strdup(subject), .since_ms = list->hooks.wall_ms(), .since_ns = list->hooks.now_ns()};
    return e;
}

void cnk_problem_raise(cnk_problems *list, cnk_problem_kind kind, const char *subject, const char *cause_format, ...) {
    char cause[CNK_PROBLEM_CAUSE_BYTES];
    va_list args;
    if (!list) return;

    va_start(args, cause_format);
    vsnprintf(cause, sizeof cause, cause_format, args);
    va_end(args);

    pthread_mutex_lock(&list->mutex);
    entry *e = find_or_add(list, kind, subject);
    const bool has_changed = strcmp(or_empty(e->cause), cause) != 0;
    if (has_changed) {
        cnk_free(e->cause);
        e->cause = cnk_strdup(cause);
    }
    e->raised_ns = list->hooks.now_ns();
    e->is_fresh = true;

    const bool is_due = (int64_t)((e->raised_ns - e->since_ns) / SECOND_NS) >= kinds[kind].delay_s;
    if ((is_due && !e->is_logged) || (has_changed && kinds[kind].delay_s == CNK_EACH_CAUSE)) {
        e->is_logged = true;
        log_entry(list, kind, e, false);
    }
    pthread_mutex_unlock(&list->mutex);
}

static void end(cnk_problems *list, cnk_problem_kind kind, entry *e) {
    CNK_ASSERT(list->counts[kind] > 0);
    const entry *last = &list->entries[kind][--list->counts[kind]];

    if (e->is_logged) log_entry(list, kind, e, true);
    cnk_free(e->subject);
    cnk_free(e->cause);
    memmove(e, e + 1, (size_t)(last - e) * sizeof *e);
}

void cnk_problem_clear(cnk_problems *list, cnk_problem_kind kind, const char *subject) {
    if (cnk_problem_count(list, kind) == 0) return;

    pthread_mutex_lock(&list->mutex);
    entry *e = find(list, kind, subject);
    if (e) end(list, kind, e);
    pthread_mutex_unlock(&list->mutex);
}

static bool is_over(const cnk_problems *list, cnk_problem_kind kind, const entry *e) {
    const int life_s = kinds[kind].life_s;
    if (life_s == CNK_SURVEYED) return !e->is_fresh;

    return life_s != CNK_UNTIL_CLEARED && list->hooks.now_ns() - e->raised_ns >= (uint64_t)life_s * SECOND_NS;
}

void cnk_problems_sweep(cnk_problems *list, bool (*has_topic)(const void *arg, const char *name), const void *arg) {
    pthread_mutex_lock(&list->mutex);
    for (cnk_problem_kind kind = 0; kind < CNK_PROBLEM_KIND_COUNT; kind++)
        for (size_t i = list->counts[kind]; i-- > 0;) {
            entry *e = &list->entries[kind][i];
            const cnk_problem p = problem_of(kind, e);

            if (is_over(list, kind, e) || (p.scope == CNK_SCOPE_TOPIC && !has_topic(arg, p.subject)))
                end(list, kind, e);
            else
                e->is_fresh = false;
        }
    pthread_mutex_unlock(&list->mutex);
}

size_t cnk_problem_count(const cnk_problems *list, cnk_problem_kind kind) {
    return list ? atomic_load(&list->counts[kind]) : 0;
}

void cnk_problems_each(cnk_problems *list, void (*visit)(void *arg, const cnk_problem *problem), void *arg) {
    pthread_mutex_lock(&list->mutex);
    for (unsigned severity = 0; severity < CNK_SEVERITIES; severity++)
        for (cnk_problem_kind kind = 0; kind < CNK_PROBLEM_KIND_COUNT; kind++)
            for (size_t i = 0; kinds[kind].severity == severity && i < list->counts[kind]; i++) {
                const cnk_problem p = problem_of(kind, &list->entries[kind][i]);
                visit(arg, &p);
            }
    pthread_mutex_unlock(&list->mutex);
}
