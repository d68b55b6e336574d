/* A node writes some files only after it has made its log. So those that it finds before are not its own. */
#include "node/datadir/foreign.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/runtime/state.h"
#include "platform/io/file_kinds.h"

enum { PATH_BYTES = 4200 };

static int stop_at_foreign(void *ret_kind, const char *name) {
    const cnk_file_kind *kind = cnk_file_kind_find("", name);
    *(const cnk_file_kind **)ret_kind = kind;
    return kind && (kind->flags & CNK_FILE_AFTER_LOG);
}

static int save(cnk_runtime *rt, const char *dir, const char *name, chronik_error *err) {
    char from[PATH_BYTES], to[PATH_BYTES + 16];
    uint32_t random;
    rt->io->entropy(rt->io->entropy_self, &random, sizeof random);
    snprintf(from, sizeof from, "%s/%s", dir, name);
    snprintf(to, sizeof to, "%s.saved-%08" PRIx32, from, random);

    const int rc = rt->io->disk_ops->rename(rt->io->disk, from, to, err);
    if (!rc)
        cnk_runtime_log(rt, CHRONIK_LOG_WARN, "the node needs the name '%s', and has moved that file to %s", name, to);
    return rc;
}

int cnk_directory_foreign_save(cnk_runtime *rt, chronik_error *err) {
    const char *dir = cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR);
    if (rt->identity.log_made || rt->identity.earlier) return 0;

    for (;;) {
        const cnk_file_kind *kind = NULL;
        int rc = rt->io->disk_ops->list(rt->io->disk, dir, stop_at_foreign, &kind, err);
        if (rc <= 0) return rc;

        rc = save(rt, dir, kind->path, err);
        if (rc) return rc;
    }
}
