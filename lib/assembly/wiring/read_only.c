/* Turns the mark in a directory's identity into a store that refuses writes. All else follows from that store (backup/read_only.h). */
#include "assembly/wiring/read_only.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "node/datadir/identity.h"
#include "node/runtime/state.h"
#include "node/runtime/store.h"
#include "platform/base/error.h"
#include "storage/backup/read_only.h"

static const char *dir_of(const cnk_runtime *rt) { return cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR); }

int cnk_node_read_only_check(const chronik_node *node, chronik_error *err) {
    const cnk_runtime *rt = &node->rt;
    int64_t moment_ms = 0;
    const int rc = rt->peer_count > 0 ? cnk_directory_read_only(rt->io, dir_of(rt), err, &moment_ms) : 0;
    if (rc || moment_ms == 0) return rc;
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s is read-only, and joins no cluster; start it without cluster.peers",
                     dir_of(rt));
}

int cnk_node_read_only_open(chronik_node *node, chronik_error *err) {
    cnk_runtime *rt = &node->rt;
    char when[CNK_TIME_TEXT];
    int64_t moment_ms = 0;
    const int rc = cnk_directory_read_only(rt->io, dir_of(rt), err, &moment_ms);
    if (rc || moment_ms == 0) return rc;
    if (!rt->store.ops)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s is read-only, and reads old records from the object store; set object.store.url",
                         dir_of(rt));
    if (cnk_backup_read_only_wrap(&rt->store, moment_ms) || cnk_backup_read_only_wrap(&rt->store_to_read, moment_ms))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                    "this node is read-only, as of %s: it takes no records, and changes nothing in the object store",
                    cnk_runtime_time_text(moment_ms, when));
    return 0;
}

void cnk_node_read_only_tell(const chronik_node *node, char *text, size_t size) {
    const cnk_store *store = &node->rt.store;
    const time_t seconds = (time_t)(cnk_backup_read_only_ms(store->ops, store->self) / 1000);
    const size_t len = strlen(text);
    char when[CNK_TIME_TEXT];
    struct tm utc;
    if (!cnk_backup_is_read_only(store->ops) || !gmtime_r(&seconds, &utc)) return;
    strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", &utc);
    snprintf(text + len, size - len, "%sread-only=%s", len ? " " : "", when);
}
