/* The audit log: who was refused what, who has changed something, and who has logged in: a line of JSON each, in a file of its own or in the log.
 *
 *     any shard ─► a line in `waiting` ─► a job appends it to the file
 *
 * Limits. What repeats within a second is counted, and told with the next line of its kind. Of more than LINES_MAX lines in a second, and of what
 * finds no room in memory, the number is told. Changes have as many lines of their own, so that nobody hides one behind a flood of
 * refusals. Texts of clients are cut at TEXT_MAX bytes, and escaped.
 *
 * Nothing waits for the file, and nothing is synced: after a crash of the machine the last lines may be missing. */
#include "node/runtime/audit.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/base/siphash.h"
#include "platform/io/system.h"
#include "platform/problem/list.h"

enum { LINES_MAX = 1000, TEXT_MAX = 256, WAITING_MAX = 8 << 20, SEEN = 256 };

struct runtime_audit {
    cnk_runtime *rt;
    chronik_file *file; /* NULL: lines go to the log */
    pthread_mutex_t mutex;
    cnk_writer waiting, writing; /* writing: the job's, while it is busy */
    chronik_job job;
    bool busy, settled;
    uint64_t secret[2]; /* of the hashes */
    struct {
        uint64_t what; /* a hash */
        int64_t at_ms;
        unsigned repeated;
    } seen[SEEN];
    int64_t second;
    unsigned lines[2]; /* in it: others, and changes */
    uint64_t unsaid;   /* since the last line */
};

/* ---- the file ---------------------------------------------------------------------------------------------------- */

/* Appends what `writing` has. */
static void write_lines(struct runtime_audit *a) {
    const chronik_io *io = a->rt->io;
    const struct iovec iov = {a->writing.data, a->writing.len};
    chronik_error why = CHRONIK_ERROR_INIT;
    uint64_t end = 0;
    if (a->writing.len == 0) return;
    int rc = io->disk_ops->size_get(io->disk, a->file, &why, &end); /* somebody may have truncated it */
    if (rc == 0) rc = io->disk_ops->write(io->disk, a->file, &iov, 1, end, &why);
    if (rc != 0)
        cnk_problem_raise(a->rt->problems, CNK_PROBLEM_AUDIT_FAILING, "",
                          "the audit log cannot be written, so some lines are lost: %s", why.text);
    else
        cnk_problem_clear(a->rt->problems, CNK_PROBLEM_AUDIT_FAILING, "");
    a->writing.len = 0;
}

static int64_t write_waiting(chronik_job *job) {
    struct runtime_audit *a = CNK_CONTAINER(job, struct runtime_audit, job);
    pthread_mutex_lock(&a->mutex);
    const cnk_writer empty = a->writing;
    a->writing = a->waiting;
    a->waiting = empty;
    pthread_mutex_unlock(&a->mutex);
    write_lines(a);
    return CHRONIK_JOB_DONE;
}

static void submit(struct runtime_audit *a);

static void written(chronik_job *job) {
    struct runtime_audit *a = CNK_CONTAINER(job, struct runtime_audit, job);
    pthread_mutex_lock(&a->mutex);
    a->busy = false;
    if (a->waiting.len > 0) submit(a);
    pthread_mutex_unlock(&a->mutex);
}

static void submit(struct runtime_audit *a) {
    a->busy = true;
    a->job = (chronik_job){.loop = a->rt->shards[0].loop, .step = write_waiting, .done = written};
    a->rt->io->jobs_ops->submit(a->rt->io->jobs, CHRONIK_LANE_BACKGROUND, &a->job);
}

/* ---- lines ------------------------------------------------------------------------------------------------------- */

static void put(cnk_writer *w, const char *name, cnk_text value) {
    if (value.p && value.len > 0)
        cnk_json_text(w, name, (cnk_text){value.p, value.len < TEXT_MAX ? value.len : TEXT_MAX});
}

static void put_time(cnk_writer *w, int64_t now_ms) {
    const time_t seconds = (time_t)(now_ms / 1000);
    struct tm tm;
    char text[64];
    gmtime_r(&seconds, &tm);
    strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &tm);
    cnk_json_stringf(w, "time", "%s.%03dZ", text, (int)(now_ms % 1000));
}

/* False: it is only counted. */
static bool admit_line(struct runtime_audit *a, const cnk_writer *body, bool change, int64_t now_ms,
                       unsigned *ret_repeated) {
    const uint64_t what = cnk_siphash_of(a->secret, body->data, body->len).part[0];
    const size_t at = what % SEEN;
    const bool same = a->seen[at].what == what;
    if (same && now_ms - a->seen[at].at_ms < 1000) {
        a->seen[at].repeated++;
        return false;
    }
    *ret_repeated = same ? a->seen[at].repeated : 0;
    if (!same) a->unsaid += a->seen[at].repeated;
    if (a->second != now_ms / 1000) {
        a->second = now_ms / 1000;
        a->lines[0] = a->lines[1] = 0;
    }
    a->seen[at].what = what;
    a->seen[at].at_ms = now_ms;
    a->seen[at].repeated = 0;
    if (a->lines[change]++ < LINES_MAX) return true;
    a->unsaid += 1 + *ret_repeated;
    return false;
}

static void put_event(cnk_writer *w, const cnk_audit *e) {
    put(w, "event", cnk_text_of(e->event));
    put(w, "principal", e->principal);
    put(w, "host", e->host);
    put(w, "client", e->client_id);
    put(w, "action", cnk_text_of(e->action));
    put(w, "resource", cnk_text_of(e->resource));
    put(w, "name", e->name);
    put(w, "detail", e->detail);
    put(w, "error", cnk_text_of(e->error));

    const bool is_cut = e->change.len > CNK_AUDIT_CHANGE_MAX;
    if (e->change.len > 0)
        cnk_json_text(w, "change", (cnk_text){e->change.p, is_cut ? CNK_AUDIT_CHANGE_MAX : e->change.len});
    if (is_cut) cnk_json_bool(w, "cut", true);
}

/* A line, to the log or to the file. False: there is no room. */
static bool say(struct runtime_audit *a, const cnk_writer *body, int64_t now_ms, unsigned repeated) {
    cnk_writer *w = &a->waiting;
    if (w->len + body->len > WAITING_MAX) return false;
    const size_t from = w->len;
    cnk_json_object(w, NULL);
    put_time(w, now_ms);
    cnk_json_splice(w, body->data, body->len);
    if (repeated > 0) cnk_json_uint(w, "repeated", repeated);
    if (a->unsaid > 0) cnk_json_uint(w, "unsaid", a->unsaid);
    cnk_json_finish(w);
    if (w->error) { /* no memory: what waits is lost with it */
        cnk_writer_free(w);
        cnk_writer_growing(w, 0);
        return false;
    }
    if (a->file) {
        if (!a->busy && !a->settled) submit(a);
        return true;
    }
    cnk_runtime_log(a->rt, CHRONIK_LOG_INFO, "audit: %.*s", (int)(w->len - from - 1), (const char *)w->data + from);
    w->len = from;
    return true;
}

/* Any thread. */
static void on_audit(void *arg, const cnk_audit *e) {
    cnk_runtime *rt = arg;
    struct runtime_audit *a = rt->audit;
    uint8_t bytes[10 * (6 * TEXT_MAX + 32) + 6 * CNK_AUDIT_CHANGE_MAX]; /* a byte takes six at most */
    const int64_t now_ms = cnk_wall_ms();
    unsigned repeated;
    cnk_writer body;
    if (strcmp(e->event, "refused") == 0) atomic_fetch_add(&rt->rights_refused, 1);
    if (!a) return;
    cnk_writer_fixed(&body, bytes, sizeof bytes);
    put_event(&body, e);
    pthread_mutex_lock(&a->mutex);
    if (admit_line(a, &body, strcmp(e->event, "changed") == 0 || strcmp(e->event, "unknown") == 0, now_ms, &repeated))
        a->unsaid = say(a, &body, now_ms, repeated) ? 0 : a->unsaid + 1;
    pthread_mutex_unlock(&a->mutex);
}

/* What has only been counted, at the end. */
static void say_rest(struct runtime_audit *a) {
    uint8_t bytes[64];
    cnk_writer body;
    for (size_t i = 0; i < SEEN; i++) a->unsaid += a->seen[i].repeated;
    if (a->unsaid == 0) return;
    cnk_writer_fixed(&body, bytes, sizeof bytes);
    put(&body, "event", cnk_text_of("end"));
    a->settled = true;
    (void)say(a, &body, cnk_wall_ms(), 0);
}

/* ---- opening and closing ------------------------------------------------------------------------------------------ */

static int open_file(struct runtime_audit *a, const char *path, chronik_error *err) {
    const chronik_io *io = a->rt->io;
    const unsigned flags = CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE | CHRONIK_OPEN_PRIVATE;
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = io->disk_ops->open(io->disk, path, flags, &why, &a->file);
    return rc ? cnk_error(err, rc, 0, "audit.log: %s", why.text) : 0;
}

int cnk_runtime_audit_open(cnk_runtime *rt, chronik_error *err) {
    const char *path = cnk_conf_text(rt->conf, CNK_CONF_AUDIT_LOG);
    cnk_authorizer *to = &rt->authorizer;
    *to = (cnk_authorizer){.enforced = cnk_conf_text(rt->conf, CNK_CONF_AUTHORIZER)[0] != 0,
                           .open = cnk_conf_bool(rt->conf, CNK_CONF_ALLOW_IF_NO_ACL),
                           .multi_tenant = cnk_conf_bool(rt->conf, CNK_CONF_MULTI_TENANT),
                           .restricts = !cnk_conf_is_of_kafka(rt->conf),
                           .super_users = cnk_conf_text(rt->conf, CNK_CONF_SUPER_USERS)};
    to->audit = to->enforced || path[0] ? on_audit : NULL;
    to->audit_arg = rt;
    if (!path[0]) return 0;
    struct runtime_audit *a = cnk_calloc(1, sizeof *a);
    if (!a) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    a->rt = rt;
    pthread_mutex_init(&a->mutex, NULL);
    cnk_writer_growing(&a->waiting, 0);
    cnk_writer_growing(&a->writing, 0);
    rt->io->entropy(rt->io->entropy_self, a->secret, sizeof a->secret);
    rt->audit = a;
    return strcmp(path, "log") == 0 ? 0 : open_file(a, path, err);
}

bool cnk_runtime_audit_settled(cnk_runtime *rt) {
    struct runtime_audit *a = rt->audit;
    if (!a) return true;
    pthread_mutex_lock(&a->mutex);
    a->settled = !a->busy; /* what still comes is written at the end */
    const bool settled = a->settled;
    pthread_mutex_unlock(&a->mutex);
    return settled;
}

void cnk_runtime_audit_close(cnk_runtime *rt) {
    struct runtime_audit *a = rt->audit;
    if (!a) return;
    if (a->file) {
        say_rest(a);
        write_waiting(&a->job);
        rt->io->disk_ops->close(rt->io->disk, a->file);
    }
    cnk_writer_free(&a->waiting);
    cnk_writer_free(&a->writing);
    pthread_mutex_destroy(&a->mutex);
    cnk_free(a);
    rt->audit = NULL;
}
