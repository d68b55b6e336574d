/* These settings are global in SQLite. That is why the library has a copy of SQLite that no host can see. */
#include "sql/engine/system.h"

#include <pthread.h>
#include <sqlite3.h>

#include "platform/base/rng.h"
#include "sql/engine/spool.h"

static _Thread_local sql_budget *current;

sql_budget *cnk_sql_system_enter(sql_budget *b) {
    sql_budget *outer = current;
    b->stack = (uintptr_t)__builtin_frame_address(0);
    current = b;
    return outer;
}

void cnk_sql_system_leave(sql_budget *outer) { current = outer; }

bool cnk_sql_system_hides_values(void) { return current && current->host && current->host->field; }

/* ---- memory --------------------------------------------------------------------------------------------------------- */

/* While SQLite prepares, only a failed allocation stops it. So the deadline and the depth of the stack are checked here. */
static void *on_realloc(void *old, int size) {
    sql_budget *b = current;
    if (b) (void)cnk_sql_stack_fits(b);
    if (b && (size_t)size > b->value_bytes) {
        b->value_bytes = (size_t)size;
        if (b->row_ns_per_kib) b->work_ns = SQL_CHECK_NS;
    }
    return cnk_sql_resize(b, old, (size_t)size);
}

static void *on_malloc(int size) { return on_realloc(NULL, size); }
static void on_free(void *p) { cnk_sql_release(current, p); }
static int on_size(void *p) { return (int)cnk_sql_size_of(p); }
static int on_roundup(int size) { return (size + 7) & ~7; }
static int on_init(void *arg) { return (void)arg, SQLITE_OK; }

/* ---- files ---------------------------------------------------------------------------------------------------------- */

typedef struct file {
    sqlite3_file base;
    sql_spool spool;
} file;

static sql_spool *spool_of(sqlite3_file *f) { return &((file *)f)->spool; }

static int on_close(sqlite3_file *f) {
    cnk_sql_spool_free(spool_of(f));
    return SQLITE_OK;
}

static int on_read(sqlite3_file *f, void *p, int wanted, sqlite3_int64 at) {
    const int64_t left = (int64_t)spool_of(f)->len - at;
    const size_t len = (size_t)(left < 0 ? 0 : left < wanted ? left : wanted);
    if (!cnk_sql_spool_read(spool_of(f), (uint64_t)at, p, len)) return SQLITE_IOERR_READ;
    memset((char *)p + len, 0, (size_t)wanted - len);
    return left < wanted ? SQLITE_IOERR_SHORT_READ : SQLITE_OK;
}

static int on_write(sqlite3_file *f, const void *p, int len, sqlite3_int64 at) {
    return cnk_sql_spool_write(spool_of(f), (uint64_t)at, p, (size_t)len) ? SQLITE_OK : SQLITE_IOERR_WRITE;
}

static int on_truncate(sqlite3_file *f, sqlite3_int64 len) {
    if ((uint64_t)len < spool_of(f)->len) spool_of(f)->len = (uint64_t)len;
    return SQLITE_OK;
}

static int on_file_size(sqlite3_file *f, sqlite3_int64 *ret) {
    *ret = (sqlite3_int64)spool_of(f)->len;
    return SQLITE_OK;
}

static int on_sync_or_lock(sqlite3_file *f, int how) { return (void)f, (void)how, SQLITE_OK; }
static int on_control(sqlite3_file *f, int op, void *arg) { return (void)f, (void)op, (void)arg, SQLITE_NOTFOUND; }
static int on_characteristics(sqlite3_file *f) { return (void)f, 0; }

static int on_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *f, int flags, int *ret_flags) {
    static const sqlite3_io_methods methods = {.iVersion = 1,
                                               .xClose = on_close,
                                               .xRead = on_read,
                                               .xWrite = on_write,
                                               .xTruncate = on_truncate,
                                               .xSync = on_sync_or_lock,
                                               .xFileSize = on_file_size,
                                               .xLock = on_sync_or_lock,
                                               .xUnlock = on_sync_or_lock,
                                               .xFileControl = on_control,
                                               .xDeviceCharacteristics = on_characteristics};
    (void)vfs;
    *(file *)f = (file){{name ? NULL : &methods}, {.budget = current}};
    if (ret_flags) *ret_flags = flags;
    return name ? SQLITE_CANTOPEN : SQLITE_OK;
}

static int on_full_path(sqlite3_vfs *vfs, const char *name, int size, char *ret) {
    (void)vfs, (void)name, (void)size;
    *ret = '\0';
    return SQLITE_CANTOPEN;
}

static int on_access(sqlite3_vfs *vfs, const char *name, int flags, int *ret) {
    (void)vfs, (void)name, (void)flags;
    *ret = 0;
    return SQLITE_OK;
}

static int on_randomness(sqlite3_vfs *vfs, int len, char *ret) {
    cnk_rng rng;
    (void)vfs;
    cnk_rng_seed(&rng, current ? (uint64_t)current->now_ms : 0);
    cnk_rng_fill(&rng, ret, (size_t)len);
    return len;
}

static int on_time(sqlite3_vfs *vfs, sqlite3_int64 *ret_julian_ms) {
    (void)vfs;
    *ret_julian_ms = current->now_ms + INT64_C(210866760000000);
    return SQLITE_OK;
}

static sqlite3_vfs spools = {.iVersion = 2,
                             .szOsFile = sizeof(file),
                             .mxPathname = 512,
                             .zName = "spools",
                             .xOpen = on_open,
                             .xAccess = on_access,
                             .xFullPathname = on_full_path,
                             .xRandomness = on_randomness,
                             .xCurrentTimeInt64 = on_time};
static sqlite3_vfs *real_files;

static bool start(void) {
    static const sqlite3_mem_methods memory = {on_malloc,  on_free, on_realloc, on_size,
                                               on_roundup, on_init, NULL,       NULL};
    sqlite3_config(SQLITE_CONFIG_MULTITHREAD);
    sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    sqlite3_config(SQLITE_CONFIG_MALLOC, &memory);
    sqlite3_config(SQLITE_CONFIG_PAGECACHE, NULL, 0, 0); /* pages are allocated as they are needed */
    if (sqlite3_initialize() != SQLITE_OK) return false;
    real_files = sqlite3_vfs_find(NULL);
    for (sqlite3_vfs *vfs = real_files; vfs; vfs = sqlite3_vfs_find(NULL)) sqlite3_vfs_unregister(vfs);
    return sqlite3_vfs_register(&spools, 1) == SQLITE_OK;
}

int cnk_sql_system_start(void) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static _Atomic bool started;
    if (started) return 0;
    pthread_mutex_lock(&lock);
    if (!started) started = start();
    pthread_mutex_unlock(&lock);
    return started ? 0 : CHRONIK_ENOMEM;
}

#ifdef CNK_TEST_HOOKS
void cnk_sql_system_allow_files(bool allow) {
    if (allow)
        sqlite3_vfs_register(real_files, 1);
    else
        sqlite3_vfs_unregister(real_files);
}
#endif
