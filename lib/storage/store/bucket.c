/* Put, get, list and remove as HTTP requests in a service's dialect, tried again as its verdict says.
 *
 * An operation has options.timeout_ms, and each try a fifth of it; both grow with the bytes to be moved. An operation of a minute
 * waits longer for keys, because Azure's metadata service may be away for 70 s. It also waits longer for a page of a list, because a versioned
 * bucket may search its delete markers for minutes. */
#include "storage/store/bucket.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "platform/io/posix.h"
#include "storage/store/archived.h"

enum { REST_STEP_NS = 20000000, REST_MS = 10000, TRIES = 5, MB_MS = 1000, SKEW_TOLD_MS = 60000 };
enum { PATIENT_MS = 60000, KEYS_LATE_MS = 30000, SLOW_MS = 9000, SLOW_LIST_MS = 180000 };

/* ---- a request's lines ------------------------------------------------------------------------------------------ */

void cnk_lines_add(cnk_lines *l, const char *format, ...) {
    va_list args;
    va_start(args, format);
    const int len = vsnprintf(NULL, 0, format, args);
    va_end(args);
    char *text = len < 0 || l->count == CNK_LINES_MAX ? NULL : cnk_malloc((size_t)len + 1);
    l->failed |= !text;
    if (!text) return;
    va_start(args, format);
    vsnprintf(text, (size_t)len + 1, format, args);
    va_end(args);
    l->text[l->count++] = text;
}

static void free_lines(cnk_lines *l) {
    while (l->count > 0) cnk_free(l->text[--l->count]);
}

/* ---- one operation ---------------------------------------------------------------------------------------------- */

static int read_framed(void *arg, uint64_t pos, void *buf, size_t len) {
    const cnk_bucket_call *c = arg;
    const chronik_store_body parts[] = {cnk_store_body(c->before.data, c->before.len), *c->body,
                                        cnk_store_body(c->behind.data, c->behind.len)};
    uint8_t *to = buf;
    for (size_t i = 0; i < sizeof parts / sizeof *parts && len > 0; i++) {
        if (pos >= parts[i].length) {
            pos -= parts[i].length;
            continue;
        }
        const size_t n = parts[i].length - pos < len ? (size_t)(parts[i].length - pos) : len;
        const int rc = parts[i].read(parts[i].arg, pos, to, n);
        if (rc) return rc;
        to += n, len -= n, pos = 0;
    }
    return 0;
}

static int try_once(cnk_bucket *b, cnk_bucket_call *c, uint32_t timeout_ms, chronik_error *err,
                    cnk_answer *ret_answer) {
    const char *query = (const char *)c->query.data;
    const chronik_store_body framed = {.size = sizeof framed,
                                       .length = c->body ? c->before.len + c->body->length + c->behind.len : 0,
                                       .read = read_framed,
                                       .arg = c};
    cnk_lines l = {0}, url = {0};
    cnk_keys keys;
    int rc = cnk_credentials_get(&b->credentials, err, &keys);
    c->keyless = rc != 0;
    if (rc) return rc;
    c->time_ms = cnk_store_now_ms() + b->skew_ms;
    rc = b->dialect->sign(b, c, &keys, &l);
    if (!rc)
        cnk_lines_add(&url, "%s%s%s%s%s", b->scheme, b->host, (const char *)c->path.data, query[0] ? "?" : "", query);
    if (l.failed || url.failed) rc = CHRONIK_ENOMEM;
    if (!rc)
        rc = cnk_transfer_run(b->transfer,
                              &(cnk_request){.method = c->method,
                                             .url = url.text[0],
                                             .headers = (const char *const *)l.text,
                                             .body = c->before.len ? &framed : c->body,
                                             .into = c->into,
                                             .into_len = c->into_len,
                                             .timeout_ms = c->is_slow ? SLOW_LIST_MS : timeout_ms,
                                             .may_pause = c->is_slow,
                                             .given_up = b->options.given_up},
                              ret_answer);
    free_lines(&l);
    free_lines(&url);
    if (rc == CHRONIK_EAGAIN)
        return cnk_error(err, rc, 0, "%s%s does not answer: %s", b->scheme, b->host, ret_answer->why);
    return rc ? cnk_error(err, rc, 0, "%s: %s", c->key, chronik_strerror(rc)) : 0;
}

/* ---- what the answer means -------------------------------------------------------------------------------------- */

/* The first line of the store's message. AWS begins with the caller's long ARN, which would leave no room for the missing permission. */
static void explain(const cnk_said *said, char *ret_text, size_t size) {
    const char *from = strstr(said->message, "not authorized to perform");
    if (!from) from = said->message;
    snprintf(ret_text, size, "%s%.*s", from[0] ? ". It says: " : "", (int)strcspn(from, "\r\n"), from);
}

static int refuse(const cnk_bucket *b, const cnk_bucket_call *c, const cnk_answer *a, const cnk_said *said,
                  const cnk_verdict *v, chronik_error *err) {
    const char *region = said->region, *scheme = b->dialect->scheme;
    const char *key = v->error == CHRONIK_EACCES ? "" : c->key,
               *slash = key[0] ? "/" : ""; /* that is about the bucket */
    if (region[0] && strcmp(region, b->options.region) != 0 && v->error != CHRONIK_ENOTFOUND)
        return cnk_error(err, CHRONIK_EACCES, 0, "the bucket %s is in region %s, and not in %s: set S3_REGION=%s",
                         b->name, region, b->options.region, region);
    char says[sizeof err->text] = "";
    if (v->error != CHRONIK_ENOTFOUND && v->error != CHRONIK_EEXIST) explain(said, says, sizeof says);
    if (v->text[0]) return cnk_error(err, v->error, 0, "%s://%s%s%s: %s%s", scheme, b->name, slash, key, v->text, says);
    return cnk_error(err, v->error, 0, "%s://%s%s%s: the store answers %d %s %s", scheme, b->name, slash, key,
                     a->status, said->code, said->message);
}

/* True: the clock is set by the store's, and another try is worth it. */
static bool set_clock(cnk_bucket *b, const cnk_answer *a) {
    if (a->date_ms < 0) return false;
    const int64_t skew = a->date_ms - cnk_store_now_ms(), change = skew - b->skew_ms;
    if (change > -SKEW_TOLD_MS && change < SKEW_TOLD_MS) return false;
    b->skew_ms = skew;
    if (b->options.tell && !atomic_exchange(&b->skew_told, true)) {
        char text[160];
        snprintf(text, sizeof text,
                 "this machine's clock is %lld s %s that of the object store, whose time is taken for requests",
                 (long long)(skew < 0 ? -skew : skew) / 1000, skew < 0 ? "ahead of" : "behind");
        b->options.tell(b->options.tell_arg, text);
    }
    return true;
}

/* 0: well done; else the error, and what to do next: END, AGAIN, REST, LIST, or KEYS for another try at once. */
static int judge(cnk_bucket *b, const cnk_bucket_call *c, const cnk_answer *a, chronik_error *err, cnk_then *ret_then) {
    cnk_said said = {0};
    if (a->status / 100 == 2 || (a->status == 416 && c->verb == CNK_BUCKET_GET)) return 0;
    const cnk_verdict v = b->dialect->judge(c, a, &said);
    *ret_then = v.then;
    if (v.then == CNK_THEN_CLOCK) *ret_then = set_clock(b, a) ? CNK_THEN_KEYS : CNK_THEN_END;
    if (v.then == CNK_THEN_KEYS && b->fixed_keys) *ret_then = CNK_THEN_REST; /* there are no others */
    if (v.then == CNK_THEN_KEYS) cnk_credentials_refused(&b->credentials);
    return refuse(b, c, a, &said, &v, err);
}

/* Nobody is served by a million requests with a wrong key: one in ten seconds finds out whether it is right now. */
static bool refuse_while_resting(cnk_bucket *b, chronik_error *err) {
    const uint64_t now = cnk_posix_now_ns();
    pthread_mutex_lock(&b->mutex);
    const bool yes = now < b->rest_until_ns;
    if (yes)
        (void)cnk_error_because(err, CHRONIK_EACCES, &b->refusal);
    else if (b->rest_until_ns)
        b->rest_until_ns = now + (uint64_t)REST_MS * 1000000; /* this one asks */
    pthread_mutex_unlock(&b->mutex);
    return yes;
}

/* why NULL: it lets us in. */
static void set_rest(cnk_bucket *b, const chronik_error *why) {
    pthread_mutex_lock(&b->mutex);
    b->rest_until_ns = why ? cnk_posix_now_ns() + (uint64_t)REST_MS * 1000000 : 0;
    if (why) b->refusal = *why;
    pthread_mutex_unlock(&b->mutex);
}

static bool given_up(const cnk_bucket *b) { return b->options.given_up && atomic_load(b->options.given_up); }

static void rest(const cnk_bucket *b, uint32_t ms) {
    const uint64_t until_ns = cnk_posix_now_ns() + (uint64_t)ms * 1000000;
    while (!given_up(b) && cnk_posix_now_ns() < until_ns) nanosleep(&(struct timespec){0, REST_STEP_NS}, NULL);
}

/* Takes the result of a try that began at `began_ns`. */
static void note_slow_list(cnk_bucket *b, cnk_bucket_call *c, int rc, uint64_t began_ns) {
    const uint64_t took_ms = (cnk_posix_now_ns() - began_ns) / 1000000;
    if (c->verb != CNK_BUCKET_LIST || b->options.timeout_ms < PATIENT_MS || took_ms < SLOW_MS) return;

    const bool has_waited = c->is_slow && rc == 0;
    c->is_slow |= rc == CHRONIK_EAGAIN;
    if (!has_waited || !b->options.tell || atomic_exchange(&b->slowness_told, true)) return;

    char text[200];
    snprintf(text, sizeof text,
             "a listing took %llu s. If the bucket has versioning, let a lifecycle rule remove expired delete markers; "
             "see chronik-store(7)",
             (unsigned long long)took_ms / 1000);
    b->options.tell(b->options.tell_arg, text);
}

/* Until it is done, refused, or out of time. An answer of 416 counts as done. The answer is to be freed if this returns 0. */
static int try_all(cnk_bucket *b, cnk_bucket_call *c, chronik_error *err, cnk_answer *ret_answer) {
    const uint64_t bytes = (c->body ? c->body->length : 0) + c->into_len;
    const uint64_t rate = c->body ? b->options.upload_bytes_per_s : 0;
    const uint64_t paced_ms = rate ? bytes * CNK_PACE_UPLOADS * 1000 / rate : 0;
    const uint32_t try_ms = b->options.timeout_ms / TRIES + (uint32_t)(bytes / 1000000 * MB_MS + paced_ms);
    const uint64_t end_ns = cnk_posix_now_ns() + (uint64_t)try_ms * TRIES * 1000000;
    cnk_rng rng;
    cnk_rng_seed(&rng, cnk_posix_now_ns());
    chronik_error why = CHRONIK_ERROR_INIT; /* of a try; only the last one's is told */
    if (refuse_while_resting(b, err)) return CHRONIK_EACCES;
    for (uint32_t pauses = 0, at_once = 0;;) {
        cnk_then then = CNK_THEN_END;
        *ret_answer = (cnk_answer){0};
        const uint64_t began_ns = cnk_posix_now_ns();
        int rc = try_once(b, c, try_ms, &why, ret_answer);
        note_slow_list(b, c, rc, began_ns);
        if (rc == CHRONIK_EAGAIN) then = CNK_THEN_AGAIN;
        if (!rc) rc = judge(b, c, ret_answer, &why, &then);
        if (!rc || rc == CHRONIK_ENOTFOUND || rc == CHRONIK_EEXIST) set_rest(b, NULL);
        if (!rc) return 0;
        c->doubtful = then == CNK_THEN_LIST;
        cnk_answer_free(ret_answer);
        if (then == CNK_THEN_REST) set_rest(b, &why);
        if (then == CNK_THEN_THAW) why.sys_errno = CNK_STORE_ARCHIVED;
        uint32_t pause_ms = 0;
        if (then == CNK_THEN_AGAIN)
            pause_ms =
                cnk_verdict_pause(pauses++, b->options.pause_min_ms, b->options.pause_max_ms, cnk_rng_next(&rng));
        else if (then != CNK_THEN_KEYS || ++at_once == TRIES)
            return cnk_error_because(err, rc, &why);
        const uint64_t grace_ms = c->keyless && b->options.timeout_ms >= PATIENT_MS ? KEYS_LATE_MS : 0;
        if (given_up(b) || cnk_posix_now_ns() + (uint64_t)pause_ms * 1000000 >= end_ns + grace_ms * 1000000)
            return cnk_error_because(err, rc, &why);
        rest(b, pause_ms);
    }
}

static void trim_dots(char *name) {
    char *out = name;
    for (const char *in = name; *in; in++) {
        while (*in == '/' && out > name && out[-1] == '.') out--;
        *out++ = *in;
    }
    *out = '\0';
}

/* The answer is to be freed if this returns 0. ret_answer may be NULL. */
static int run(cnk_bucket *b, cnk_bucket_call *c, chronik_error *err, cnk_answer *ret_answer) {
    static const char *const methods[] = {
        [CNK_BUCKET_PUT] = "PUT", [CNK_BUCKET_GET] = "GET", [CNK_BUCKET_LIST] = "GET", [CNK_BUCKET_REMOVE] = "DELETE"};
    cnk_writer *const texts[] = {&c->path, &c->query, &c->before, &c->behind};
    const size_t count = sizeof texts / sizeof texts[0];
    cnk_answer answer = {0};
    for (size_t i = 0; i < count; i++) cnk_writer_growing(texts[i], 0);
    snprintf(c->name, sizeof c->name, "%s%s", b->prefix, c->key);
    if (c->is_trimmed) trim_dots(c->name);
    c->method = methods[c->verb];
    cnk_sign_add(&c->path, b->base);
    int rc = b->dialect->prepare(b, c);
    cnk_write_u8(&c->path, 0);
    cnk_write_u8(&c->query, 0);
    for (size_t i = 0; i < count && !rc; i++) rc = texts[i]->error;
    rc = rc ? cnk_error(err, rc, 0, "%s: %s", c->key, chronik_strerror(rc)) : try_all(b, c, err, &answer);
    for (size_t i = 0; i < count; i++) cnk_writer_free(texts[i]);
    if (ret_answer)
        *ret_answer = answer;
    else if (!rc)
        cnk_answer_free(&answer);
    return rc;
}

/* ---- lists ------------------------------------------------------------------------------------------------------ */

typedef struct listing {
    const cnk_bucket *b;
    const char *after; /* keys up to it are skipped here; "": the store skips them */
    cnk_store_each each;
    void *arg;
    char asked[1100];   /* the name's beginning, with the bucket's prefix */
    size_t trimmed_len; /* the store has that beginning without its dots, in so many bytes; 0: as it is */
    char last[1100];    /* the name of the last object */
    cnk_list_end end;
    bool moved, disordered;
    bool by_bytes, by_folders; /* all names so far ascend in this order */
} listing;

/* Compares folder by folder, as SeaweedFS lists: orders/ comes before orders-v2/. */
static bool follows_by_folders(const char *name, const char *last) {
    while (*name && *name == *last) name++, last++;

    if (*name == '\0' || *last == '\0') return *name != '\0';
    if (*name == '/' || *last == '/') return *last == '/';
    return (unsigned char)*name > (unsigned char)*last;
}

static int take_object(listing *l, const chronik_store_object *object) {
    const size_t skip = strlen(l->b->prefix);
    l->by_bytes &= strcmp(object->key, l->last) > 0;
    l->by_folders &= follows_by_folders(object->key, l->last);
    l->disordered = !(l->by_bytes || l->by_folders) || strlen(object->key) >= sizeof l->last ||
                    strncmp(object->key, l->b->prefix, skip) != 0;
    if (l->disordered) return CHRONIK_ECORRUPT;
    snprintf(l->last, sizeof l->last, "%s", object->key);
    l->moved = true;
    chronik_store_object mine = *object;
    mine.key += skip;
    return strcmp(mine.key, l->after) > 0 ? l->each(l->arg, &mine) : 0; /* "" is an object for the folder itself */
}

static int on_object(void *arg, const chronik_store_object *object) {
    listing *l = arg;
    if (l->trimmed_len == 0) return take_object(l, object);

    char key[2 * sizeof l->asked];
    chronik_store_object renamed = *object;
    snprintf(key, sizeof key, "%s%s", l->asked, object->key + strnlen(object->key, l->trimmed_len));
    renamed.key = key;
    return take_object(l, &renamed);
}

static int bad_list(const cnk_bucket *b, const char *why, chronik_error *err) {
    return cnk_error(err, CHRONIK_ECORRUPT, 0, "%s://%s: the store's list %s", b->dialect->scheme, b->name, why);
}

static int list_page(cnk_bucket *b, const char *prefix, listing *l, chronik_error *err) {
    cnk_bucket_call c = {.verb = CNK_BUCKET_LIST, .key = prefix, .after = l->last, .token = l->end.token};
    c.is_trimmed = l->trimmed_len > 0;
    cnk_list_end end = {0};
    cnk_answer answer;
    int rc = run(b, &c, err, &answer);
    if (rc) return rc;
    l->moved = false;
    rc = b->dialect->read_page(answer.text.data, answer.text.len, on_object, l, &end);
    cnk_answer_free(&answer);
    if (rc == CHRONIK_ECORRUPT) return bad_list(b, l->disordered ? "is not in order" : "is none", err);
    if (!rc && end.more && !l->moved && strcmp(end.token, l->end.token) == 0) return bad_list(b, "does not go on", err);
    l->end = end;
    return rc;
}

static int bucket_list(void *self, const char *prefix, const char *after, cnk_store_each each, void *arg,
                       chronik_error *err) {
    cnk_bucket *b = self;
    listing l = {.b = b, .after = after ? after : "", .each = each, .arg = arg, .end.more = true};
    if (strlen(prefix) > CNK_STORE_KEY_MAX) return 0;

    l.by_bytes = l.by_folders = true;
    if (l.after[0] && b->dialect->lists_after) {
        snprintf(l.last, sizeof l.last, "%s%s", b->prefix, l.after);
        l.after = "";
    }

    int rc = 0;
    while (!rc && l.end.more) rc = list_page(b, prefix, &l, err);
    if (rc || l.last[0] || !b->dialect->trims_dots) return rc;

    /* An emulator keeps the dots, so the trimmed name is only the second choice. */
    char trimmed[sizeof l.asked];
    snprintf(l.asked, sizeof l.asked, "%s%s", b->prefix, prefix);
    memcpy(trimmed, l.asked, sizeof trimmed);
    trim_dots(trimmed);
    l.trimmed_len = strlen(trimmed);
    l.end = (cnk_list_end){.more = l.trimmed_len < strlen(l.asked)};

    while (!rc && l.end.more) rc = list_page(b, prefix, &l, err);
    return rc;
}

/* ---- objects ---------------------------------------------------------------------------------------------------- */

enum { LISTED = 1, NOT_LISTED };

/* A key comes first among the keys that begin with it. */
static int on_first(void *arg, const chronik_store_object *object) {
    const cnk_bucket_call *c = arg;
    return strcmp(object->key, c->key) == 0 ? LISTED : NOT_LISTED;
}

/* As `run`. If a 404 does not say what is missing, the bucket's list decides. */
static int run_on_object(cnk_bucket *b, cnk_bucket_call *c, chronik_error *err, cnk_answer *ret_answer) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = run(b, c, &why, ret_answer);
    const int found = rc && c->doubtful ? bucket_list(b, c->key, NULL, on_first, c, err) : NOT_LISTED;
    if (found < 0) return found;
    if (found == LISTED) return cnk_error(err, CHRONIK_EAGAIN, 0, "%s: the store lists it, but answers 404", c->key);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

/* A service that refuses the condition is used like one that ignores it. */
static int bucket_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err) {
    cnk_bucket *b = self;
    cnk_bucket_call c = {.verb = CNK_BUCKET_PUT, .key = key, .body = body, .only_new = only_new && !b->unconditional};
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = cnk_store_key_check(key, &why);
    if (!rc) rc = run(b, &c, &why, NULL);
    if (rc != CHRONIK_EUNSUPPORTED || !c.only_new) return rc ? cnk_error_because(err, rc, &why) : 0;
    c = (cnk_bucket_call){.verb = CNK_BUCKET_PUT, .key = key, .body = body};
    rc = run(b, &c, err, NULL);
    if (!rc) b->unconditional = true;
    return rc;
}

/* How much of the object was read, from an answer to a range. *ret_length: of the whole; -1: it ends before `pos`, and that is all that
 * was said. */
static int64_t count_of(const cnk_bucket_call *c, const cnk_answer *a, uint64_t pos, chronik_error *err,
                        int64_t *ret_length) {
    if (a->status == 416) {
        *ret_length = a->length < 0 && pos == 0 ? 0 : a->length;
        return 0;
    }
    if (a->length < 0)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s: the store does not say how long it is", c->key);
    const uint64_t length = (uint64_t)a->length, left = length > pos ? length - pos : 0;
    const size_t want = left < c->into_len ? (size_t)left : c->into_len;
    if (a->status == 200 && pos > 0 && want > 0)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s: the store cannot read parts of objects", c->key);
    if (a->got < want) return cnk_error(err, CHRONIK_EIO, 0, "%s: the store sent less than it said", c->key);
    *ret_length = a->length;
    return (int64_t)want;
}

/* A range has one byte at least. */
static int64_t get_range(cnk_bucket *b, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                         int64_t *ret_length) {
    cnk_bucket_call c = {.verb = CNK_BUCKET_GET, .key = key, .into = buf, .into_len = len};
    cnk_answer answer;
    snprintf(c.range, sizeof c.range, "bytes=%llu-%llu", (unsigned long long)pos, (unsigned long long)(pos + len - 1));
    int64_t n = run_on_object(b, &c, err, &answer);
    if (!n) {
        n = count_of(&c, &answer, pos, err, ret_length);
        cnk_answer_free(&answer);
    }
    return n;
}

static int64_t bucket_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                          uint64_t *ret_length) {
    char byte;
    int64_t length = -1, n = cnk_store_key_check(key, err);
    if (n) return n;
    if (pos > INT64_MAX - len) return cnk_error(err, CHRONIK_EINVAL, 0, "%s: no object is so long", key);
    if (len > 0) n = get_range(self, key, pos, buf, len, err, &length);
    if (n >= 0 && length < 0 && (ret_length || len == 0)) {
        const int64_t first = get_range(self, key, 0, &byte, 1, err, &length);
        if (first < 0) return first;
    }
    if (n >= 0 && ret_length) *ret_length = (uint64_t)length;
    return n;
}

static int bucket_remove(void *self, const char *key, chronik_error *err) {
    cnk_bucket_call c = {.verb = CNK_BUCKET_REMOVE, .key = key};
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = cnk_store_key_check(key, &why);
    if (!rc) rc = run_on_object(self, &c, &why, NULL);
    if (!rc || rc == CHRONIK_ENOTFOUND) return 0;
    return cnk_error_because(err, rc, &why);
}

static const chronik_store_ops ops = {sizeof ops, bucket_put, bucket_get, bucket_list, bucket_remove};

void cnk_store_forget_refusal(const cnk_store *store) {
    store = cnk_pace_inner(store);
    if (store->ops == &ops) set_rest(store->self, NULL);
}

/* ---- opening ---------------------------------------------------------------------------------------------------- */

static void bucket_free(void *self) {
    cnk_bucket *b = self;
    cnk_transfer_free(b->transfer);
    cnk_credentials_free(&b->credentials);
    pthread_mutex_destroy(&b->mutex);
    cnk_free(b);
}

/* "bucket/prefix" */
static int set_place(cnk_bucket *b, const char *place, chronik_error *err) {
    const cnk_dialect *d = b->dialect;
    const size_t len = strcspn(place, "/");
    const char *prefix = place[len] ? place + len + 1 : "";
    size_t prefix_len = strlen(prefix);
    while (prefix_len > 0 && prefix[prefix_len - 1] == '/') prefix_len--;
    if (len == 0)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s://%s: the bucket's name is missing: put it into the URL, or set %s", d->scheme, place,
                         d->bucket_variable);
    if (len < 3 || len > d->name_max ||
        strspn(place, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_") != len)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s://%s: a bucket's name has 3 to %zu letters, digits, dots and hyphens", d->scheme, place,
                         d->name_max);
    if (prefix_len > CNK_STORE_PREFIX_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s://%s: the prefix may have %d bytes", d->scheme, place,
                         CNK_STORE_PREFIX_MAX);
    snprintf(b->name, sizeof b->name, "%.*s", (int)len, place);
    snprintf(b->prefix, sizeof b->prefix, "%.*s", (int)prefix_len, prefix);
    if (prefix_len == 0) return 0;
    const int rc = cnk_store_key_check(b->prefix, err);
    b->prefix[prefix_len] = '/', b->prefix[prefix_len + 1] = '\0';
    return rc;
}

bool cnk_bucket_endpoint(cnk_bucket *b, const char *endpoint) {
    if (strncmp(endpoint, "http://", 7) == 0)
        b->scheme = "http://", endpoint += 7;
    else if (strncmp(endpoint, "https://", 8) == 0)
        b->scheme = "https://", endpoint += 8;
    const size_t len = strcspn(endpoint, "/");
    size_t end = strlen(endpoint);
    while (end > len && endpoint[end - 1] == '/') end--;
    if (len == 0 || end >= sizeof b->host || strpbrk(endpoint, "@?#% \t\r\n")) return false;
    snprintf(b->host, sizeof b->host, "%.*s", (int)len, endpoint);
    snprintf(b->base, sizeof b->base, "%.*s", (int)(end - len), endpoint + len);
    return true;
}

int cnk_bucket_open(const cnk_dialect *dialect, const char *place, const cnk_store_options *options, chronik_error *err,
                    cnk_store *ret_store) {
    cnk_bucket *b = cnk_calloc(1, sizeof *b);
    if (!b) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    b->dialect = dialect;
    b->options = *options;
    b->scheme = "https://";
    pthread_mutex_init(&b->mutex, NULL);
    int rc = set_place(b, place, err);
    if (dialect == &cnk_dialect_s3 && options->ca_bundle[0]) b->options.ca_file = options->ca_bundle;
    if (!rc) rc = cnk_transfer_new(b->options.ca_file, err, &b->transfer);
    cnk_credentials_init(&b->credentials, &b->options, b->transfer);
    if (!rc) rc = dialect->open(b, err);
    if (rc)
        bucket_free(b);
    else
        *ret_store = (cnk_store){&ops, b, bucket_free};
    return rc;
}
