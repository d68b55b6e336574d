/* HTTP through libcurl, which is opened on first use: it and its TLS would cost every start milliseconds and megabytes.
 *
 * A request blocks its thread, so each uses a handle of its own, with its connections; idle handles wait for the next request. What
 * is declared here is libcurl's binary interface: numbers and types that are never given another meaning (tests/unit/test_store.c
 * compares them with its headers). */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/descriptors.h"
#include "platform/io/library.h"
#include "platform/io/stalls.h"
#include "storage/store/curl.h"
#include "storage/store/internal.h"

enum { IDLE_MAX = 128, CONNECT_MS_MAX = 10000, STALL_S = 10, ASK_BYTES = 1 << 20 };

/* ---- libcurl ---------------------------------------------------------------------------------------------------- */

static struct {
    int (*global_init)(long flags);
    void *(*easy_init)(void);
    void (*easy_reset)(void *handle);
    void (*easy_cleanup)(void *handle);
    int (*easy_setopt)(void *handle, int option, ...);
    int (*easy_perform)(void *handle);
    void *(*slist_append)(void *list, const char *text);
    void (*slist_free_all)(void *list);
} curl;

static int begin(void) { return curl.global_init(CNK_CURL_GLOBAL_DEFAULT); }

static const char *const files[] = {"libcurl.so.4", "libcurl-gnutls.so.4", "/usr/lib/libcurl.4.dylib", NULL};
static const cnk_library_function functions[] = {{"curl_global_init", offsetof(__typeof__(curl), global_init)},
                                                 {"curl_easy_init", offsetof(__typeof__(curl), easy_init)},
                                                 {"curl_easy_reset", offsetof(__typeof__(curl), easy_reset)},
                                                 {"curl_easy_cleanup", offsetof(__typeof__(curl), easy_cleanup)},
                                                 {"curl_easy_setopt", offsetof(__typeof__(curl), easy_setopt)},
                                                 {"curl_easy_perform", offsetof(__typeof__(curl), easy_perform)},
                                                 {"curl_slist_append", offsetof(__typeof__(curl), slist_append)},
                                                 {"curl_slist_free_all", offsetof(__typeof__(curl), slist_free_all)}};
static cnk_library library = {.files = files,
                              .missing = "a bucket is reached through libcurl, which cannot be opened: install it "
                                         "(Debian: libcurl4); a static chronikd never can",
                              .functions = functions,
                              .function_count = sizeof functions / sizeof *functions,
                              .to = &curl,
                              .begin = begin};

/* ---- handles ---------------------------------------------------------------------------------------------------- */

struct cnk_transfer {
    const char *ca_file;
    pthread_mutex_t mutex;
    void *idle[IDLE_MAX];
    int idle_count;
};

int cnk_transfer_new(const char *ca_file, chronik_error *err, cnk_transfer **ret_transfer) {
    int rc = cnk_library_load(&library, err);
    if (rc) return rc;
    cnk_transfer *t = cnk_calloc(1, sizeof *t);
    if (!t) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    t->ca_file = ca_file;
    pthread_mutex_init(&t->mutex, NULL);
    *ret_transfer = t;
    return 0;
}

void cnk_transfer_free(cnk_transfer *t) {
    if (!t) return;
    for (int i = 0; i < t->idle_count; i++) curl.easy_cleanup(t->idle[i]);
    pthread_mutex_destroy(&t->mutex);
    cnk_free(t);
}

static void *take_handle(cnk_transfer *t) {
    pthread_mutex_lock(&t->mutex);
    void *handle = t->idle_count > 0 ? t->idle[--t->idle_count] : NULL;
    pthread_mutex_unlock(&t->mutex);
    return handle ? handle : curl.easy_init();
}

/* After a failure its connections are in doubt, and go. */
static void give_handle(cnk_transfer *t, void *handle, bool good) {
    if (good) {
        pthread_mutex_lock(&t->mutex);
        good = t->idle_count < IDLE_MAX;
        if (good) t->idle[t->idle_count++] = handle;
        pthread_mutex_unlock(&t->mutex);
    }
    if (!good) curl.easy_cleanup(handle);
}

/* ---- sockets ---------------------------------------------------------------------------------------------------- */

bool cnk_transfer_may_reach(const struct sockaddr *address) {
#ifdef CNK_TEST_HOOKS
    if (address->sa_family == AF_INET) {
        struct sockaddr_in in;
        memcpy(&in, address, sizeof in);
        return ntohl(in.sin_addr.s_addr) >> 24 == 127;
    }
    if (address->sa_family != AF_INET6) return false;
    struct sockaddr_in6 in6;
    memcpy(&in6, address, sizeof in6);
    return IN6_IS_ADDR_LOOPBACK(&in6.sin6_addr);
#else
    (void)address;
    return true;
#endif
}

/* As all descriptors of the library, its sockets are closed by exec. */
static int open_socket(void *arg, int purpose, cnk_curl_address *to) {
    (void)arg, (void)purpose;
    if (!cnk_transfer_may_reach(&to->address)) return -1;
    const int fd = socket(to->family, to->type, to->protocol);
    if (fd >= 0) (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    return fd;
}

/* ---- one request ------------------------------------------------------------------------------------------------ */

typedef struct run {
    const cnk_request *request;
    cnk_answer *answer;
    uint64_t sent;  /* of the body */
    int body_error; /* what reading it said */
    bool full;      /* `into` has all that it can hold, and the rest was not wanted */
} run;

static size_t on_send(char *to, size_t size, size_t count, void *arg) {
    run *r = arg;
    const chronik_store_body *body = r->request->body;
    const size_t room = size * count;
    const size_t n = body->length - r->sent < room ? (size_t)(body->length - r->sent) : room;
    if (n == 0) return 0;
    r->body_error = body->read(body->arg, r->sent, to, n);
    if (r->body_error) return CNK_CURL_READFUNC_ABORT;
    r->sent += n;
    cnk_job_progress();
    return n;
}

/* A connection that was kept may turn out to be closed: libcurl begins anew on another. */
static int on_seek(void *arg, int64_t to, int whence) {
    run *r = arg;
    if (whence != SEEK_SET || to < 0 || (uint64_t)to > r->request->body->length) return CNK_CURL_SEEKFUNC_FAIL;
    r->sent = (uint64_t)to;
    return 0;
}

static size_t on_receive(char *from, size_t size, size_t count, void *arg) {
    run *r = arg;
    cnk_answer *a = r->answer;
    const size_t len = size * count;
    cnk_job_progress();
    if (!r->request->into || (a->status != 200 && a->status != 206)) {
        cnk_write_bytes(&a->text, from, len);
        return a->text.error ? 0 : len;
    }
    const size_t room = r->request->into_len - a->got, n = len < room ? len : room;
    if (n) memcpy((char *)r->request->into + a->got, from, n);
    a->got += n;
    r->full = n < len;
    return n;
}

/* Of "name: value", the value without blanks around it; false: it is another header. */
static bool value_of(const char *line, size_t len, const char *name, char *ret_value, size_t size) {
    const size_t n = strlen(name);
    if (len <= n || line[n] != ':' || strncasecmp(line, name, n) != 0) return false;
    const char *from = line + n + 1, *end = line + len;
    while (from < end && (*from == ' ' || *from == '\t')) from++;
    while (end > from && strchr(" \t\r\n", end[-1])) end--;
    snprintf(ret_value, size, "%.*s", (int)(end - from), from);
    return true;
}

int64_t cnk_store_number(const char *text) {
    char *end;
    errno = 0;
    const long long n = strtoll(text, &end, 10);
    return errno || end == text || *end || n < 0 ? -1 : n;
}

static size_t on_header(char *line, size_t size, size_t count, void *arg) {
    run *r = arg;
    cnk_answer *a = r->answer;
    const size_t len = size * count;
    char value[128];
    cnk_job_progress();
    if (len > 5 && memcmp(line, "HTTP/", 5) == 0) { /* after "100 Continue" comes another */
        snprintf(value, sizeof value, "%.*s", (int)len, line);
        if (sscanf(value, "HTTP/%*s %d", &a->status) != 1) a->status = 0;
        a->length = -1;
    } else if (value_of(line, len, "content-range", value, sizeof value)) { /* bytes 0-9/100 */
        const char *whole = strchr(value, '/');
        a->length = whole ? cnk_store_number(whole + 1) : -1;
    } else if (value_of(line, len, "content-length", value, sizeof value)) {
        if (a->status == 200) a->length = cnk_store_number(value);
    } else if (value_of(line, len, "date", value, sizeof value)) {
        a->date_ms = cnk_store_time_http(value);
    } else if (value_of(line, len, "retry-after", value, sizeof value)) {
        a->retry_s = cnk_store_number(value);
    } else if (value_of(line, len, "x-amz-bucket-region", value, sizeof value)) {
        snprintf(a->region, sizeof a->region, "%.63s", value);
    }
    return len;
}

/* libcurl asks each second or so, also while it connects. */
static int on_progress(void *arg, int64_t down_all, int64_t down, int64_t up_all, int64_t up) {
    const cnk_request *q = arg;
    (void)down_all, (void)down, (void)up_all, (void)up;
    return atomic_load(q->given_up);
}

/* libcurl may have a built-in folder of authorities, which it trusts beside the file. Without its two caches, each new connection is verified
 * against the file as it is then. */
static void trust(void *handle, const char *ca_file, bool system_too) {
    curl.easy_setopt(handle, CNK_CURL_CAINFO, ca_file);
    if (!system_too) curl.easy_setopt(handle, CNK_CURL_CAPATH, (const char *)NULL);
    curl.easy_setopt(handle, CNK_CURL_CA_CACHE_TIMEOUT, 0L);
    curl.easy_setopt(handle, CNK_CURL_SSL_SESSIONID_CACHE, 0L);
}

static void set_up(const cnk_transfer *t, void *handle, run *r, void *headers, char *why) {
    const cnk_request *q = r->request;
    const long timeout = (long)q->timeout_ms, connect_ms = q->connect_ms ? (long)q->connect_ms : CONNECT_MS_MAX;
    curl.easy_setopt(handle, CNK_CURL_URL, q->url);
    curl.easy_setopt(handle, CNK_CURL_CUSTOMREQUEST, q->method);
    curl.easy_setopt(handle, CNK_CURL_HTTPHEADER, headers);
    curl.easy_setopt(handle, CNK_CURL_HTTP_VERSION, CNK_CURL_HTTP_1_1);
    curl.easy_setopt(handle, CNK_CURL_PATH_AS_IS, 1L);
    curl.easy_setopt(handle, CNK_CURL_NOSIGNAL, 1L);
    curl.easy_setopt(handle, CNK_CURL_ERRORBUFFER, why);
    curl.easy_setopt(handle, CNK_CURL_TIMEOUT_MS, timeout);
    curl.easy_setopt(handle, CNK_CURL_CONNECTTIMEOUT_MS, timeout < connect_ms ? timeout : connect_ms);
    curl.easy_setopt(handle, CNK_CURL_LOW_SPEED_LIMIT, 1L);
    curl.easy_setopt(handle, CNK_CURL_LOW_SPEED_TIME, q->may_pause ? 0L : (long)STALL_S);
    curl.easy_setopt(handle, CNK_CURL_OPENSOCKETFUNCTION, open_socket);
    curl.easy_setopt(handle, CNK_CURL_HEADERFUNCTION, on_header);
    curl.easy_setopt(handle, CNK_CURL_HEADERDATA, r);
    curl.easy_setopt(handle, CNK_CURL_WRITEFUNCTION, on_receive);
    curl.easy_setopt(handle, CNK_CURL_WRITEDATA, r);
    if (q->given_up) {
        curl.easy_setopt(handle, CNK_CURL_NOPROGRESS, 0L);
        curl.easy_setopt(handle, CNK_CURL_XFERINFOFUNCTION, on_progress);
        curl.easy_setopt(handle, CNK_CURL_XFERINFODATA, (void *)(uintptr_t)q);
    }
    if (q->direct) curl.easy_setopt(handle, CNK_CURL_PROXY, "");
    if (t->ca_file[0]) trust(handle, t->ca_file, q->trusts_system);
    if (q->cert_file) curl.easy_setopt(handle, CNK_CURL_SSLCERT, q->cert_file);
    if (q->key_file) curl.easy_setopt(handle, CNK_CURL_SSLKEY, q->key_file);
    if (!q->body) return;
    curl.easy_setopt(handle, CNK_CURL_UPLOAD, 1L);
    curl.easy_setopt(handle, CNK_CURL_INFILESIZE_LARGE, (int64_t)q->body->length);
    curl.easy_setopt(handle, CNK_CURL_READFUNCTION, on_send);
    curl.easy_setopt(handle, CNK_CURL_READDATA, r);
    curl.easy_setopt(handle, CNK_CURL_SEEKFUNCTION, on_seek);
    curl.easy_setopt(handle, CNK_CURL_SEEKDATA, r);
}

static int perform(cnk_transfer *t, void *handle, run *r, void *headers) {
    char why[CNK_CURL_ERROR_SIZE] = "";
    cnk_answer *a = r->answer;
    set_up(t, handle, r, headers, why);
    cnk_descriptors_fill_standard();
    const int code = curl.easy_perform(handle);
    curl.easy_reset(handle); /* it knows `why` and `r`, and its end may come later */
    cnk_write_u8(&a->text, 0);
    if (r->body_error) return r->body_error;
    if (a->text.error) return a->text.error;
    a->text.len--;
    if (code == 0 || r->full) return 0;
    a->status = 0;
    snprintf(a->why, sizeof a->why, "%.159s", why[0] ? why : "the transfer failed");
    return CHRONIK_EAGAIN;
}

/* libcurl's list of headers; NULL: no memory. Before a large body it asks whether the store wants it, and that waits for an answer. */
static void *headers_of(const cnk_request *request) {
    const bool ask = request->body && request->body->length >= ASK_BYTES;
    void *list = curl.slist_append(NULL, ask ? "expect: 100-continue" : "expect:");
    for (const char *const *header = request->headers; list && *header; header++) {
        void *more = curl.slist_append(list, *header);
        if (!more) curl.slist_free_all(list);
        list = more;
    }
    return list;
}

int cnk_transfer_run(cnk_transfer *t, const cnk_request *request, cnk_answer *ret_answer) {
    run r = {.request = request, .answer = ret_answer};
    *ret_answer = (cnk_answer){.length = -1, .date_ms = -1};
    cnk_writer_growing(&ret_answer->text, CNK_TRANSFER_TEXT_MAX);
    void *headers = headers_of(request), *handle = take_handle(t);
    const int rc = headers && handle ? perform(t, handle, &r, headers) : CHRONIK_ENOMEM;
    if (handle) give_handle(t, handle, rc == 0 && !r.full);
    curl.slist_free_all(headers);
    return rc;
}

void cnk_answer_free(cnk_answer *answer) { cnk_writer_free(&answer->text); }
