/* chronikd cluster: asks the node that runs with this configuration, over HTTP on this machine. Any node will do.
 *
 *     cluster [status]          the nodes, who waits to be let in, and partitions that want attention
 *     cluster add-node ID|HOST… new nodes, which wait with empty data directories
 *     cluster replace-node ID   likewise, in the place of one that has lost its disk
 *     cluster remove-node ID    others get the node's partitions, then it is gone
 *     cluster rebalance         all nodes get their share of the partitions
 *     cluster upgrade           all nodes run this release, so its features may be used
 *
 * Exit codes: 0; 1 where the node cannot be asked, or refuses; 2 for wrong words. */
#include "cluster.h"
#include "ask.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void cluster_take(int *argc, char **argv) {
    static const char *const flags[] = {"--kafka", "--wal", "--raft"};
    if (*argc < 3 || strcmp(argv[1], "cluster") != 0) return;
    for (int i = 2; i < *argc; i++)
        for (size_t f = 0; f < sizeof flags / sizeof flags[0]; f++) {
            const size_t len = strlen(flags[f]);
            if (strncmp(argv[i], flags[f], len) != 0 || (argv[i][len] && argv[i][len] != '=')) continue;
            const int words = argv[i][len] || i + 1 == *argc ? 1 : 2;
            memmove(argv + i, argv + i + words, (size_t)(*argc - i - words + 1) * sizeof *argv);
            *argc -= words;
            i--;
            break;
        }
}

/* The one sentence of the answer: {"status":"…"}, or {"error":"…"}. */
static int change(const chronik_config *config, const char *target) {
    ask_answer a = {0};
    if (ask_node(config, "POST", target, &a)) return 1;
    const bool ok = a.status / 100 == 2;
    char *text = strstr(a.body, "\":\""), *end = text ? strrchr(text + 3, '"') : NULL;
    if (end) *end = '\0';
    if (ok)
        puts(end ? text + 3 : a.body);
    else
        ask_fail(end ? text + 3 : a.body, NULL);
    free(a.all);
    return !ok;
}

int cluster(const chronik_config *config, int count, char **words) {
    static const struct {
        const char *word, *query;
        bool several;
    } changes[] = {{"add-node", "add=", true}, {"remove-node", "remove=", false}, {"replace-node", "replace=", false}};
    char target[400];
    if (count == 0 || (count == 1 && strcmp(words[0], "status") == 0))
        return ask_show(config, "GET", "/admin/status", false);
    if (count == 1 && strcmp(words[0], "rebalance") == 0) return change(config, "/admin/nodes?rebalance");
    if (count == 1 && strcmp(words[0], "upgrade") == 0) return change(config, "/admin/nodes?upgrade");
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        int failed = 0;
        if (strcmp(words[0], changes[i].word) != 0 || count < 2 || (count > 2 && !changes[i].several)) continue;
        for (int w = 1; w < count && !failed; w++) {
            snprintf(target, sizeof target, "/admin/nodes?%s%.255s", changes[i].query, words[w]);
            failed = change(config, target);
        }
        return failed;
    }
    ask_fail("'cluster' knows status, add-node ID, remove-node ID, replace-node ID, rebalance and upgrade", NULL);
    return 2;
}
