/* Objects as files that can be read. A path is a key.
 *
 * - Opening. A pack is opened by reading its end, and then the part before it. So the first read of a file fetches more than was
 *   asked for, and the file keeps it. A longer index gets a window, which others may take at any time.
 * - Seeking. A read at a new place asks the store for exactly its bytes.
 * - Reading on. A store answers after a delay, but serves many requests at once. So a read that continues an earlier one goes through
 *   windows, and the next windows are fetched ahead. Their number doubles whenever the reader has to wait.
 * - Many readers. A window is reused only when it is read to its end, or has been idle for a while. Readers without a window ask the
 *   store directly, so they do not push out each other's data.
 *
 * Any thread may read. A reader waits for a window that another thread is fetching. */
#include <pthread.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "storage/store/internal.h"

enum {
    END_BYTES = 192 << 10, /* before what the first read asks for */
    WINDOW_BYTES = 4 << 20,
    WINDOWS_MAX = 16, /* of all files */
    AHEAD_MIN = 2,    /* windows on their way behind the one that is read */
    AHEAD_MAX = 12,
    PLACES = 4,           /* readers of one file that are told apart */
    OVERLAP_BYTES = 8192, /* reads are aligned, so the next one begins a little before the end of the last */
    IDLE_MS = 2000
};

typedef struct object object;

typedef struct window {
    cnk_list node; /* in objects->windows, the one used last first */
    chronik_job job;
    cnk_objects *in;
    char key[CNK_STORE_KEY_MAX + 1];
    uint64_t pos, used_ns;
    int64_t got; /* or an error */
    chronik_error error;
    bool reading;         /* it is not filled yet */
    bool index;           /* see index_find */
    bool ahead, begun;    /* a job has it, which may still wait for its turn */
    bool entered, passed; /* a reader has come to it; to its end */
    uint32_t depth;       /* windows that its reader wants ahead */
    uint32_t readers;     /* that wait for it, or copy from it */
    uint8_t bytes[];
} window;

struct object {   /* a chronik_file */
    uint8_t *end; /* what the first read has brought; read by any thread afterwards */
    uint64_t end_pos;
    size_t end_len;
    /* Under the mutex */
    uint64_t places[PLACES]; /* where the last reads without a window ended */
    uint32_t place_count;
    cnk_objects_ahead beyond; /* the part of the read-ahead that lies behind the file's end */
    char key[];
};

struct cnk_objects {
    chronik_io io; /* the host's, but for its disk */
    chronik_disk_ops ops;
    const chronik_store_ops *store; /* NULL: there is none */
    void *store_self;
    bool windows_wanted;
    uint32_t windows_max;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    cnk_list windows;
    uint32_t count, under_way; /* under way: by jobs */
};

static int64_t get(const cnk_objects *o, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err) {
    return o->store->get(o->store_self, key, pos, buf, len, err, NULL);
}

/* ---- windows: with the mutex held ------------------------------------------------------------------------------------ */

static void window_free(cnk_objects *o, window *w) {
    cnk_list_remove(&w->node);
    cnk_free(w);
    o->count--;
}

static window *window_find(const cnk_objects *o, const char *key, uint64_t pos) {
    CNK_LIST_EACH (node, &o->windows) {
        window *w = CNK_CONTAINER(node, window, node);
        if (w->pos == pos && strcmp(w->key, key) == 0) return w;
    }
    return NULL;
}

/* The window of a long index begins anywhere, and reaches to the object's end. */
static window *index_find(const cnk_objects *o, const char *key, uint64_t pos) {
    CNK_LIST_EACH (node, &o->windows) {
        window *w = CNK_CONTAINER(node, window, node);
        if (w->index && w->pos <= pos && strcmp(w->key, key) == 0) return w;
    }
    return NULL;
}

static bool in_use(const window *w) { return w->ahead || w->readers > 0; }

static uint64_t now_ns(const cnk_objects *o) { return o->io.jobs_ops->now_ns(o->io.jobs); }

/* NULL: all windows are needed, or there is no memory. */
static window *window_new(cnk_objects *o, const char *key, uint64_t pos, uint32_t depth) {
    const uint64_t now = now_ns(o);
    if (strlen(key) > CNK_STORE_KEY_MAX) return NULL;
    window *w = o->count < o->windows_max ? cnk_malloc(sizeof *w + WINDOW_BYTES) : NULL;
    if (w) o->count++;
    for (cnk_list *l = o->windows.prev; !w && l != &o->windows;) {
        window *old = CNK_CONTAINER(l, window, node);
        l = l->prev;
        if (in_use(old) || (!old->passed && now - old->used_ns < IDLE_MS * UINT64_C(1000000))) continue;
        cnk_list_remove(&old->node);
        w = old;
    }
    if (!w) return NULL;
    *w = (window){.in = o, .pos = pos, .used_ns = now, .error = CHRONIK_ERROR_INIT, .reading = true, .depth = depth};
    memcpy(w->key, key, strlen(key) + 1);
    cnk_list_push_front(&o->windows, &w->node);
    return w;
}

/* The first caller fills it, without the mutex. That may be a reader, since jobs may have to wait for readers. */
static void window_fill(cnk_objects *o, window *w) {
    if (w->begun) return;
    w->begun = true;
    pthread_mutex_unlock(&o->mutex);
    const int64_t got = get(o, w->key, w->pos, w->bytes, WINDOW_BYTES, &w->error);
    CNK_ASSERT(pthread_mutex_lock(&o->mutex) == 0);
    w->got = got;
    w->reading = false;
    w->used_ns = now_ns(o);
    if (got < 0) w->key[0] = '\0', w->passed = true; /* the next reader tries again */
    pthread_cond_broadcast(&o->changed);
}

static int64_t step_ahead(chronik_job *job) {
    window *w = CNK_CONTAINER(job, window, job);
    cnk_objects *o = w->in;
    CNK_ASSERT(pthread_mutex_lock(&o->mutex) == 0);
    window_fill(o, w);
    w->ahead = false;
    o->under_way--;
    pthread_cond_broadcast(&o->changed);
    pthread_mutex_unlock(&o->mutex);
    return CHRONIK_JOB_DONE;
}

/* Starts the windows of [pos, end), and counts them off. */
static void read_ahead(cnk_objects *o, const char *key, uint64_t pos, uint64_t end, cnk_objects_ahead *ahead) {
    for (; ahead->windows > 0 && pos < end; pos += WINDOW_BYTES, ahead->windows--) {
        window *w = window_find(o, key, pos);
        if (w) {
            w->depth = ahead->depth;
            w->entered = w->passed = false;
        } else if ((w = window_new(o, key, pos, ahead->depth)) != NULL) {
            w->ahead = true;
            w->job = (chronik_job){.step = step_ahead};
            o->under_way++;
            o->io.jobs_ops->submit(o->io.jobs, CHRONIK_LANE_REMOTE, &w->job);
        }
    }
}

static bool continues(const cnk_objects *o, const object *f, uint64_t pos) {
    for (size_t i = 0; i < PLACES; i++)
        if (f->places[i] > 0 && pos <= f->places[i] && f->places[i] - pos <= OVERLAP_BYTES) return true;
    return pos >= WINDOW_BYTES && window_find(o, f->key, pos - pos % WINDOW_BYTES - WINDOW_BYTES);
}

static void window_enter(cnk_objects *o, object *f, window *w) {
    w->entered = true;
    if (w->ahead) w->depth = 2 * w->depth < AHEAD_MAX ? 2 * w->depth : AHEAD_MAX;
    f->beyond = (cnk_objects_ahead){.windows = w->depth, .depth = w->depth};
    read_ahead(o, f->key, w->pos + WINDOW_BYTES, f->end_pos, &f->beyond);
}

/* Takes the mutex. The filled window with this reader in it, or NULL. An opening uses a window only if that has all of the read. */
static window *window_get(cnk_objects *o, object *f, uint64_t pos, size_t len) {
    const uint64_t from = pos - pos % WINDOW_BYTES;
    if (!o->windows_wanted) return NULL;
    CNK_ASSERT(pthread_mutex_lock(&o->mutex) == 0);
    window *w = index_find(o, f->key, pos);
    if (!w && (f->end || pos + len <= from + WINDOW_BYTES)) w = window_find(o, f->key, from);
    const bool worth = pos - from < WINDOW_BYTES / 3; /* else much of the window is read already */
    if (!w && f->end && worth && continues(o, f, pos)) w = window_new(o, f->key, from, AHEAD_MIN);
    if (w) {
        w->readers++;
        w->used_ns = now_ns(o);
        w->passed |= pos + len >= from + WINDOW_BYTES;
        cnk_list_remove(&w->node);
        cnk_list_push_front(&o->windows, &w->node);
        if (!w->entered && !w->index && (f->end || from == 0)) window_enter(o, f, w);
        window_fill(o, w);
        while (w->reading) pthread_cond_wait(&o->changed, &o->mutex);
    } else {
        f->places[f->place_count++ % PLACES] = pos + len;
    }
    pthread_mutex_unlock(&o->mutex);
    return w;
}

/* Takes the mutex. Reads as far as one window goes. */
static int64_t read_part(cnk_objects *o, object *f, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    window *w = window_get(o, f, pos, len);
    if (!w) return get(o, f->key, pos, buf, len, err);
    const uint64_t at = pos - w->pos, there = w->got > (int64_t)at ? (uint64_t)w->got - at : 0;
    const size_t n = there < len ? (size_t)there : len;
    memcpy(buf, w->bytes + at, n);
    const int64_t got = w->got < 0 ? cnk_error_because(err, (int)w->got, &w->error) : (int64_t)n;
    CNK_ASSERT(pthread_mutex_lock(&o->mutex) == 0);
    w->readers--;
    pthread_mutex_unlock(&o->mutex);
    return got;
}

/* Takes the mutex. key NULL: of all files, once their jobs have ended. */
static void forget_windows(cnk_objects *o, const char *key) {
    CNK_ASSERT(pthread_mutex_lock(&o->mutex) == 0);
    while (!key && o->under_way > 0) pthread_cond_wait(&o->changed, &o->mutex);
    for (cnk_list *l = o->windows.next; l != &o->windows;) {
        window *w = CNK_CONTAINER(l, window, node);
        l = l->next;
        if (!in_use(w) && (!key || strcmp(w->key, key) == 0)) window_free(o, w);
    }
    pthread_mutex_unlock(&o->mutex);
}

/* ---- from one file to the next --------------------------------------------------------------------------------------- */

cnk_objects_ahead cnk_objects_beyond(const chronik_io *objects, chronik_file *file, bool finished) {
    cnk_objects *o = objects->disk;
    object *f = (object *)file;
    if (!o->windows_wanted) return (cnk_objects_ahead){0};
    CNK_ASSERT(pthread_mutex_lock(&o->mutex) == 0);
    cnk_objects_ahead ahead = f->beyond;
    f->beyond.windows = 0;
    if (finished) {
        ahead.windows = ahead.depth = ahead.depth ? ahead.depth : AHEAD_MIN;
        CNK_LIST_EACH (node, &o->windows) {
            window *w = CNK_CONTAINER(node, window, node);
            w->passed |= strcmp(w->key, f->key) == 0;
        }
    }
    pthread_mutex_unlock(&o->mutex);
    return ahead;
}

void cnk_objects_fetch(const chronik_io *objects, const char *key, uint64_t bytes, cnk_objects_ahead *ahead) {
    cnk_objects *o = objects->disk;
    CNK_ASSERT(pthread_mutex_lock(&o->mutex) == 0);
    read_ahead(o, key, 0, bytes, ahead);
    pthread_mutex_unlock(&o->mutex);
}

void cnk_objects_index(const chronik_io *objects, const char *key, uint64_t pos, uint64_t bytes) {
    cnk_objects *o = objects->disk;
    if (!o->store || !o->windows_wanted || pos + END_BYTES >= bytes) return;
    if (bytes - pos > WINDOW_BYTES) pos = bytes - WINDOW_BYTES;
    CNK_ASSERT(pthread_mutex_lock(&o->mutex) == 0);
    const bool there = window_find(o, key, pos) || window_find(o, key, pos - pos % WINDOW_BYTES);
    window *w = there ? NULL : window_new(o, key, pos, 0);
    if (w) w->index = w->passed = true; /* its first reader fills it */
    pthread_mutex_unlock(&o->mutex);
}

/* ---- files ----------------------------------------------------------------------------------------------------------- */

static int object_open(void *disk, const char *path, unsigned flags, chronik_error *err, chronik_file **ret_file) {
    cnk_objects *o = disk;
    (void)flags;
    if (!o->store) return cnk_error(err, CHRONIK_EACCES, 0, "%s is in an object store, and none is configured", path);
    const size_t len = strlen(path) + 1;
    object *f = cnk_calloc(1, sizeof *f + len);
    if (!f) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to open it", path);
    memcpy(f->key, path, len);
    *ret_file = (chronik_file *)f;
    return 0;
}

static void object_close(void *disk, chronik_file *file) {
    object *f = (object *)file;
    if (!f) return;
    forget_windows(disk, f->key);
    cnk_free(f->end);
    cnk_free(f);
}

static int64_t read_first(cnk_objects *o, object *f, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    const size_t before = pos < END_BYTES ? (size_t)pos : END_BYTES;
    uint8_t *end = cnk_malloc(before + len);
    if (!end) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to read it", f->key);
    const int64_t got = read_part(o, f, end, before + len, pos - before, err);
    if (got < 0) {
        cnk_free(end);
        return got;
    }
    const size_t asked = (size_t)got > before ? (size_t)got - before : 0;
    if (asked > 0) memcpy(buf, end + before, asked);
    f->end = end;
    f->end_pos = pos - before;
    f->end_len = (size_t)got;
    return (int64_t)asked;
}

static int64_t object_read(void *disk, chronik_file *file, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    cnk_objects *o = disk;
    object *f = (object *)file;
    if (!f->end) return read_first(o, f, buf, len, pos, err);
    size_t done = 0;
    while (done < len) {
        const uint64_t at = pos + done;
        if (at >= f->end_pos) { /* what the first read has brought */
            const uint64_t skip = at - f->end_pos, there = skip < f->end_len ? f->end_len - skip : 0;
            const size_t n = there < len - done ? (size_t)there : len - done;
            memcpy((uint8_t *)buf + done, f->end + skip, n);
            return (int64_t)(done + n);
        }
        const uint64_t left = f->end_pos - at;
        const int64_t n =
            read_part(o, f, (uint8_t *)buf + done, left < len - done ? (size_t)left : len - done, at, err);
        if (n <= 0) return n < 0 ? n : (int64_t)done;
        done += (size_t)n;
    }
    return (int64_t)done;
}

static int object_size(void *disk, chronik_file *file, chronik_error *err, uint64_t *ret_len) {
    const cnk_objects *o = disk;
    const int64_t rc = o->store->get(o->store_self, ((object *)file)->key, 0, NULL, 0, err, ret_len);
    return rc < 0 ? (int)rc : 0;
}

/* ---- all of them ----------------------------------------------------------------------------------------------------- */

int cnk_objects_new(const chronik_io *io, const cnk_store *store, bool ahead, cnk_objects **ret_objects) {
    cnk_objects *o = cnk_calloc(1, sizeof *o);
    if (!o) return CHRONIK_ENOMEM;
    o->store = store->ops;
    o->store_self = store->self;
    o->windows_wanted = ahead;
    o->windows_max = WINDOWS_MAX;
    o->ops = (chronik_disk_ops){.size = sizeof o->ops,
                                .open = object_open,
                                .close = object_close,
                                .read = object_read,
                                .size_get = object_size};
    o->io = *io;
    o->io.disk_ops = &o->ops;
    o->io.disk = o;
    cnk_list_init(&o->windows);
    CNK_ASSERT(pthread_mutex_init(&o->mutex, NULL) == 0 && pthread_cond_init(&o->changed, NULL) == 0);
    *ret_objects = o;
    return 0;
}

void cnk_objects_limit(cnk_objects *o, uint64_t bytes) {
    if (bytes / WINDOW_BYTES < o->windows_max) o->windows_max = (uint32_t)(bytes / WINDOW_BYTES);
}

void cnk_objects_free(cnk_objects *o) {
    if (!o) return;
    forget_windows(o, NULL);
    CNK_ASSERT(o->count == 0); /* all files are closed */
    pthread_cond_destroy(&o->changed);
    pthread_mutex_destroy(&o->mutex);
    cnk_free(o);
}

const chronik_io *cnk_objects_io(const cnk_objects *o) { return &o->io; }
