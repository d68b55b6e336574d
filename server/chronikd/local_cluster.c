#include "local_cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "platform/base/parts.h"

int local_cluster_take(int *argc, char **argv) {
    static const char flag[] = "--nodes";
    const size_t len = sizeof flag - 1;
    for (int i = 1; i < *argc; i++) {
        const char *value = argv[i] + len;
        int words = 1;
        if (strncmp(argv[i], flag, len) != 0 || (*value && *value != '=')) continue;
        if (*value == 0 && i + 1 < *argc) {
            value = argv[i + 1];
            words = 2;
        } else if (*value) {
            value++;
        }
        char *end;
        const long n = strtol(value, &end, 10);
        memmove(argv + i, argv + i + words, (size_t)(*argc - i - words + 1) * sizeof *argv);
        *argc -= words;
        return *end || end == value || n < LOCAL_CLUSTER_NODES_MIN || n > LOCAL_CLUSTER_NODES_MAX ? 0 : (int)n;
    }
    return 1;
}

static long port_of(const chronik_config *config, const char *name) {
    return strtol(chronik_config_get(config, name), NULL, 10);
}

static int set_port(chronik_config *config, const char *name, int index, chronik_error *err) {
    char text[24];
    const long port = port_of(config, name);
    if (strcmp(name, "http.port") == 0 && cnk_part_is_left_out(CNK_PART_HTTP)) return 0;
    if (port == 0) return 0; /* unset, or the kernel's choice */
    snprintf(text, sizeof text, "%ld", port + index);
    return chronik_config_set(config, name, text, err);
}

int local_cluster_set(chronik_config *config, int index, int count, chronik_error *err) {
    static const char *const ports[] = {"kafka.port",   "wal.port", "raft.port",       "http.port",
                                        "metrics.port", "sql.port", "rest.proxy.port", "schema.registry.port"};
    char peers[LOCAL_CLUSTER_NODES_MAX * 96], dir[4096], id[16];
    size_t n = 0;
    for (int i = 0; i < count; i++)
        n += (size_t)snprintf(peers + n, sizeof peers - n, "%s127.0.0.1:%ld:%ld:%ld", i ? "," : "",
                              port_of(config, "kafka.port") + i, port_of(config, "wal.port") + i,
                              port_of(config, "raft.port") + i);
    snprintf(dir, sizeof dir, "%s/node%d", chronik_config_get(config, "data.dir"), index + 1);
    snprintf(id, sizeof id, "%d", index + 1);
    int rc = chronik_config_set(config, "cluster.peers", peers, err);
    if (!rc) rc = chronik_config_set(config, "data.dir", dir, err);
    if (!rc) rc = chronik_config_set(config, "node.id", id, err);
    if (!rc) rc = chronik_config_set(config, "bind.addr", "127.0.0.1", err);
    for (size_t i = 0; !rc && i < sizeof ports / sizeof *ports; i++) rc = set_port(config, ports[i], index, err);
    return rc;
}

const char *local_cluster_other_kind(const chronik_config *config, int count) {
    char path[4096], dir[sizeof path - 32];
    snprintf(dir, sizeof dir, "%s", chronik_config_get(config, "data.dir"));
    if (count > 1) *strrchr(dir, '/') = '\0'; /* local_cluster_set has added /node1 */
    snprintf(path, sizeof path, "%s/%sidentity", dir, count > 1 ? "" : "node1/");
    if (access(path, F_OK) != 0) return NULL;
    return count > 1 ? "the data directory also has a single node, whose records this cluster does not serve. Start "
                       "without --nodes to get them"
                     : "the data directory also has a cluster of --nodes, whose records this node does not serve. "
                       "Start with --nodes to get them";
}
