/* A node serves only after it has written its votes. A full log tries every second to make a file for them, so no timer is needed
 * here.
 *
 * Owner: shard 0's thread. */
#include "assembly/wiring/no_space.h"

#include <inttypes.h>

#include "node/runtime/state.h"
#include "platform/base/error.h"
#include "storage/wal/refusal.h"
#include "platform/problem/list.h"

enum { PATIENCE_MS = 2500 /* files that the log has deleted may still give their space back */ };

static int explain(chronik_node *node, chronik_error *err) {
    const int code = cnk_wal_refusal(node->rt.wal, CHRONIK_ENOSPC, err);
    if (code != CHRONIK_ENOSPC) return code;
    *err = (chronik_error)CHRONIK_ERROR_INIT;
    return cnk_error(err, code, 0, "the disk is full, and a start must write to the log. Free %" PRIu64 " MB for %s",
                     cnk_wal_space_needed(node->rt.wal) / 1000000 + 1, node->rt.wal_dir);
}

int cnk_node_check_space(chronik_node *node, chronik_error *err) {
    if (node->stop_begun) return 0;
    if (node->settling || !cnk_wal_is_stalled(node->rt.wal)) { /* settling has its own bound */
        node->no_space.until_ns = 0;
        return 0;
    }
    const uint64_t now_ns = node->loops[0]->ops->now_ns(node->loops[0]->self);
    const int code = explain(node, err);
    cnk_problem_raise(node->rt.problems, CNK_PROBLEM_DISK_UNWRITABLE, "", "the start waits: %s", err->text);
    if (node->no_space.until_ns == 0) node->no_space.until_ns = now_ns + PATIENCE_MS * UINT64_C(1000000);
    return node->no_space.gives_up && node->rt.peer_count == 0 && now_ns >= node->no_space.until_ns ? code : 0;
}
