/* Wraps a store so that nothing in it can change. */
#include "storage/backup/read_only.h"

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/backup.h"

typedef struct read_only {
    cnk_store inner;
    int64_t moment_ms;
} read_only;

static int refuse(void *self, const char *key, chronik_error *err) {
    (void)self;
    return cnk_error(err, CHRONIK_EACCES, 0, "%s: a read-only node changes nothing in the object store", key);
}

static int put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err) {
    (void)body, (void)only_new;
    return refuse(self, key, err);
}

static int64_t get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                   uint64_t *ret_length) {
    const cnk_store *inner = &((const read_only *)self)->inner;
    return inner->ops->get(inner->self, key, pos, buf, len, err, ret_length);
}

static int list(void *self, const char *prefix, const char *after,
                int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *err) {
    const cnk_store *inner = &((const read_only *)self)->inner;
    return inner->ops->list(inner->self, prefix, after, each, arg, err);
}

static void release(void *self) {
    cnk_store_close(&((read_only *)self)->inner);
    cnk_free(self);
}

const chronik_store_ops cnk_backup_read_only_ops = {
    .size = sizeof(chronik_store_ops), .put = put, .get = get, .list = list, .remove = refuse};

int cnk_backup_read_only_wrap(cnk_store *store, int64_t moment_ms) {
    read_only *r = cnk_malloc(sizeof *r);
    if (!r) return CHRONIK_ENOMEM;
    *r = (read_only){*store, moment_ms};
    *store = (cnk_store){&cnk_backup_read_only_ops, r, release};
    return 0;
}

int64_t cnk_backup_read_only_ms(const chronik_store_ops *store, const void *self) {
    return cnk_backup_is_read_only(store) ? ((const read_only *)self)->moment_ms : 0;
}
