/* A node writes these files only after it has made its log. So those that it finds before are not its own. */
#include "node/datadir/foreign.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/runtime/state.h"

static const char *const names[] = {"clock", "in-force", "view-run"};
enum { NAME_COUNT = sizeof names / sizeof *names, PATH_BYTES = 4200 };

static int note_name(void *arg, const char *name) {
    bool *is_found = arg;
    for (size_t i = 0; i < NAME_COUNT; i++) is_found[i] |= strcmp(name, names[i]) == 0;
    return 0;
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
    bool is_found[NAME_COUNT] = {false};
    if (rt->identity.log_made || rt->identity.earlier) return 0;

    int rc = rt->io->disk_ops->list(rt->io->disk, dir, note_name, is_found, err);
    for (size_t i = 0; !rc && i < NAME_COUNT; i++)
        if (is_found[i]) rc = save(rt, dir, names[i], err);
    return rc;
}
