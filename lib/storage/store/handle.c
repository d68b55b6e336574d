/* chronik_store. All calls go through a view, which guards both sides: the host's functions get valid keys and a place for
 * their error, and callers get a possible result and a sentence for each failure.
 *
 * Any thread. Only the reference count changes. */
#include "storage/store/handle.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/cancel.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/process.h"
#include "platform/base/sized.h"
#include "platform/io/stalls.h"
#include "storage/store/handle_state.h"
#include "storage/store/internal.h"

/* ---- views ---------------------------------------------------------------------------------------------------------- */

static int check_process(const chronik_store *store, chronik_error *err) {
    if (!cnk_forked(store->process)) return 0;
    return cnk_error(err, CHRONIK_EFORKED, 0, "the store belongs to the parent process; open one here");
}

static int check_call(const view *v, bool has_arguments, chronik_error *err) {
    cnk_job_progress();
    if (!v || !has_arguments) return cnk_error(err, CHRONIK_EINVAL, 0, "a call of the store lacks an argument");
    if (v->given_up && atomic_load(v->given_up)) return cnk_error(err, CHRONIK_EAGAIN, 0, "the node is stopping");
    return check_process(v->store, err);
}

/* `result` is not a success. */
static int failure(int64_t result, const char *key, chronik_error *why, chronik_error *err) {
    if (result > 0 || result < INT16_MIN || strcmp(chronik_error_name((int)result), "?") == 0)
        return cnk_error(err, CHRONIK_EIO, 0,
                         "%s: the host's store returned the impossible result %lld; errors must be CHRONIK_E*", key,
                         (long long)result);
    why->text[sizeof why->text - 1] = '\0';
    if (why->text[0]) return cnk_error_because(err, (int)result, why);
    return cnk_error(
        err, (int)result, why->sys_errno, "%s in the host's store: %s%s", key, chronik_strerror((int)result),
        result == -1 ? " (it returned -1, which is CHRONIK_ENOMEM; other failures need their own code)" : "");
}

static int read_within(void *arg, uint64_t pos, void *buf, size_t len) {
    const chronik_store_body *body = *(const chronik_store_body **)arg;
    cnk_job_progress();
    return pos > body->length || len > body->length - pos ? CHRONIK_EINVAL : body->read(body->arg, pos, buf, len);
}

static int view_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err) {
    CNK_DEFER_CANCEL();
    const view *v = self;
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = check_call(v, key && body && body->read, err);
    if (!rc) rc = cnk_store_key_check(key, err);
    if (rc) return rc;
    const chronik_store_body guarded = {sizeof guarded, body->length, body->crc32c, read_within, &body};
    rc = v->store->ops.put(v->store->self, key, &guarded, only_new, &why);
    return rc ? failure(rc, key, &why, err) : 0;
}

/* Callers take a short read for a truncated object, so the rest is read here. */
static int64_t view_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                        uint64_t *ret_length) {
    CNK_DEFER_CANCEL();
    const view *v = self;
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = check_call(v, key && (buf || len == 0), err);
    if (!rc) rc = cnk_store_key_check(key, err);
    if (rc) return rc;
    size_t done = 0;
    uint64_t length = 0;
    for (uint8_t *at = buf;;) {
        const int64_t got = v->store->ops.get(v->store->self, key, pos + done, at, len - done, &why, &length);
        if (got < 0 || (uint64_t)got > len - done) return failure(got, key, &why, err);
        done += (size_t)got;
        if (done == len || pos + done >= length) break;
        if (got == 0)
            return cnk_error(err, CHRONIK_EIO, 0,
                             "%s: the host's store read 0 bytes before the object's end; get must return its count",
                             key);
        rc = check_call(v, true, err);
        if (rc) return rc;
        at += got;
    }
    if (ret_length) *ret_length = length;
    return (int64_t)done;
}

typedef struct listing {
    int (*each)(void *arg, const chronik_store_object *object);
    void *arg;
    const char *prefix, *after;
    chronik_error *err;
    int result; /* of the last callback */
    char last[CNK_STORE_KEY_MAX + 1];
} listing;

/* A recovery takes the last key for the newest backup, and sweeps delete listed objects. So a wrong list must fail. */
static int list_one(void *arg, const chronik_store_object *object) {
    listing *l = arg;
    cnk_job_progress();
    if (l->result || cnk_store_key_check(object->key, NULL)) return l->result;
    if (strncmp(object->key, l->prefix, strlen(l->prefix)) != 0) {
        l->result =
            cnk_error(l->err, CHRONIK_EIO, 0, "the host's store must list only keys with the prefix '%s', but gave %s",
                      l->prefix, object->key);
    } else if (l->after && strcmp(object->key, l->after) <= 0) {
        l->result = cnk_error(l->err, CHRONIK_EIO, 0,
                              "the host's store must list keys in ascending order, but gave %s after %s", object->key,
                              l->after);
    } else {
        l->after = memcpy(l->last, object->key, strlen(object->key) + 1);
        l->result = l->each(l->arg, object);
    }
    return l->result;
}

static int view_list(void *self, const char *prefix, const char *after,
                     int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *err) {
    CNK_DEFER_CANCEL();
    const view *v = self;
    chronik_error why = CHRONIK_ERROR_INIT;
    listing l = {.each = each, .arg = arg, .prefix = prefix, .after = after, .err = err};
    int rc = check_call(v, prefix && each, err);
    if (rc) return rc;
    rc = v->store->ops.list(v->store->self, prefix, after, list_one, &l, &why);
    return rc && !l.result ? failure(rc, prefix, &why, err) : l.result;
}

static int view_remove(void *self, const char *key, chronik_error *err) {
    CNK_DEFER_CANCEL();
    const view *v = self;
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = check_call(v, key != NULL, err);
    if (!rc) rc = cnk_store_key_check(key, err);
    if (rc) return rc;
    rc = v->store->ops.remove(v->store->self, key, &why);
    return rc ? failure(rc, key, &why, err) : 0;
}

static const chronik_store_ops view_ops = {sizeof view_ops, view_put, view_get, view_list, view_remove};

int cnk_store_handle_view(chronik_store *store, const atomic_bool *given_up, chronik_error *err, cnk_store *ret_view) {
    view *v = cnk_memdup(&(view){store, given_up}, sizeof *v);
    if (!v) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for a store");
    *ret_view = (cnk_store){&view_ops, v, cnk_free};
    return 0;
}

const chronik_store_ops *chronik_store_ops_get(chronik_store *store, void **ret_self) {
    if (!store || !ret_self) return NULL;
    *ret_self = &store->own;
    return &view_ops;
}

uint32_t chronik_crc32c(uint32_t crc, const void *data, size_t len) { return data ? cnk_crc32c(crc, data, len) : crc; }

/* ---- handles -------------------------------------------------------------------------------------------------------- */

chronik_store *cnk_store_handle_new(void) {
    chronik_store *store = cnk_calloc(1, sizeof *store);
    if (!store) return NULL;
    store->process = cnk_process();
    store->own.store = store;
    atomic_init(&store->refs, 1);
    return store;
}

int chronik_store_new(const chronik_store_ops *ops, void *self, void (*release)(void *self), chronik_error *err,
                      chronik_store **ret_store) {
    chronik_store_ops copy = {0};
    if (!ops || !ret_store) return cnk_error(err, CHRONIK_EINVAL, 0, "ops and ret_store must not be NULL");
    if (!cnk_sized_read(&copy, sizeof copy, ops, CNK_SIZED_FIRST(chronik_store_ops, remove)))
        return cnk_error(err, CHRONIK_EINVAL, 0, "set ops->size to sizeof(chronik_store_ops)");
    if (!copy.put || !copy.get || !copy.list || !copy.remove)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a store needs all of put, get, list and remove");
    chronik_store *store = cnk_store_handle_new();
    if (!store) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for a store");
    store->ops = copy;
    store->self = self;
    store->release = release;
    *ret_store = store;
    return 0;
}

int cnk_store_handle_ref(chronik_store *store, chronik_error *err) {
    if (!store) return cnk_error(err, CHRONIK_EINVAL, 0, "no store is given");
    const int rc = check_process(store, err);
    if (!rc) atomic_fetch_add(&store->refs, 1);
    return rc;
}

void chronik_store_free(chronik_store *store) {
    CNK_DEFER_CANCEL();
    if (!store || cnk_forked(store->process) || atomic_fetch_sub(&store->refs, 1) != 1) return;
    if (store->release) store->release(store->self);
    if (store->conf) store->conf_free(store->conf);
    cnk_free(store->url);
    cnk_free(store);
}
