/* A data directory's `identity`, whatever stands in it: it is taken, or refused with a sentence. Byte 0: 1 puts the checksum
 * right first. Where it was taken, the note that there is a log is added, and all else is as before; or there is no room for
 * it, and nothing has changed. Nothing stays open. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/datadir/identity.h"
#include "node/runtime/runtime.h"
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { FILE_BYTES_MAX = 2000 };

static char text[FILE_BYTES_MAX + 64];
static size_t text_len;
static int open_files;

struct chronik_file {
    int unused;
};
static struct chronik_file the_file;

static char fresh[FILE_BYTES_MAX];
static size_t fresh_len;

static int f_mkdir(void *d, const char *path, chronik_error *err) {
    (void)d, (void)path, (void)err;
    return CHRONIK_EEXIST;
}
static int f_lock(void *d, const char *path, chronik_error *err, chronik_file **ret) {
    (void)d, (void)path, (void)err;
    open_files++;
    *ret = &the_file;
    return 0;
}
static int f_open(void *d, const char *path, unsigned flags, chronik_error *err, chronik_file **ret) {
    (void)d, (void)path, (void)err;
    if (flags & CHRONIK_OPEN_EXCL) fresh_len = 0;
    open_files++;
    *ret = &the_file;
    return 0;
}
static void f_close(void *d, chronik_file *f) {
    (void)d;
    open_files -= f != NULL;
}
static int64_t f_read(void *d, chronik_file *f, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    (void)d, (void)f, (void)pos, (void)err;
    size_t n = text_len < len ? text_len : len;
    memcpy(buf, text, n);
    return (int64_t)n;
}

static int f_truncate(void *d, chronik_file *f, uint64_t size, chronik_error *err) {
    (void)d, (void)f, (void)err;
    fresh_len = (size_t)size;
    return 0;
}
static int f_write(void *d, chronik_file *f, const struct iovec *iov, int count, uint64_t pos, chronik_error *err) {
    (void)d, (void)f, (void)err;
    CNK_ASSERT(count == 1 && pos == 0 && fresh_len == 0 && iov->iov_len < 1024); /* all that released versions read */
    memcpy(fresh, iov->iov_base, fresh_len = iov->iov_len);
    return 0;
}
static int f_sync(void *d, chronik_file *f, chronik_error *err) {
    (void)d, (void)f, (void)err;
    return 0;
}
static int f_rename(void *d, const char *from, const char *to, chronik_error *err) {
    (void)d, (void)from, (void)to, (void)err;
    memcpy(text, fresh, text_len = fresh_len);
    return 0;
}
static int f_unlink(void *d, const char *path, chronik_error *err) {
    (void)d, (void)path, (void)err;
    return CHRONIK_ENOTFOUND;
}
static int f_sync_dir(void *d, const char *path, chronik_error *err) {
    (void)d, (void)path, (void)err;
    return 0;
}

static int f_list(void *d, const char *path, int (*each)(void *, const char *), void *arg, chronik_error *err) {
    (void)d, (void)path, (void)err;
    return each(arg, "identity");
}

static void f_entropy(void *self, void *buf, size_t len) {
    (void)self;
    memset(buf, 0x5a, len);
}

static const chronik_disk_ops disk = {.size = sizeof disk,
                                      .list = f_list,
                                      .mkdir = f_mkdir,
                                      .lock = f_lock,
                                      .open = f_open,
                                      .close = f_close,
                                      .read = f_read,
                                      .truncate = f_truncate,
                                      .write = f_write,
                                      .sync = f_sync,
                                      .rename = f_rename,
                                      .unlink = f_unlink,
                                      .sync_dir = f_sync_dir};
static const chronik_io io = {.size = sizeof io, .disk_ops = &disk, .entropy = f_entropy};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0 || size > FILE_BYTES_MAX) return 0;
    text_len = size - 1;
    memcpy(text, data + 1, text_len);
    if (data[0] & 1) { /* the checksum is of all bytes before its line */
        text[text_len++] = '\n';
        text_len += (size_t)sprintf(text + text_len, "crc32c=%08x\n", (unsigned)cnk_crc32c(0, text, text_len));
    }
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_file *lock = NULL;
    cnk_identity id;
    int rc = cnk_directory_take(&io, "/d", data[0] & 2 ? 7 : -1, &err, &lock, &id);
    CNK_ASSERT((rc == 0) == (lock != NULL) && (rc == 0 || err.text[0]));
    if (rc == 0) {
        cnk_identity noted = id, again;
        io.disk_ops->close(io.disk, lock);
        rc = cnk_directory_log_note(&io, "/d", &noted, 1000, 0, &err);
        CNK_ASSERT(rc == 0 || (rc == CHRONIK_EINVAL && text_len > 900));
        CNK_ASSERT(cnk_directory_take(&io, "/d", -1, &err, &lock, &again) == 0);
        io.disk_ops->close(io.disk, lock);
        CNK_ASSERT(again.node_id == id.node_id && cnk_uuid_equal(&again.directory_id, &id.directory_id) &&
                   cnk_uuid_equal(&again.cluster_id, &id.cluster_id) && again.log_made == (rc == 0 || id.log_made));
    }
    CNK_ASSERT(open_files == 0);
    return 0;
}
