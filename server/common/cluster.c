/* chronikd cluster: asks the node that runs with this configuration, over HTTP on this machine. Any node will do.
 *
 *     cluster [status]          the nodes, who waits to be let in, and partitions that want attention
 *     cluster add-node ID|HOST… new nodes, which wait with empty data directories
 *                               on a single node: it becomes the first of a cluster, and goes on serving
 *     cluster replace-node ID [--accept-loss]   likewise, in the place of one that has lost its disk
 *     cluster remove-node ID [--force]          others get the node's partitions, then it is gone
 *     cluster cancel [ID]       that node stays, or all that are being removed
 *     cluster shrink N [--wait] removes the highest ids until N nodes are left
 *     cluster may-stop [--wait] do the others keep enough replicas in sync without this node?
 *     cluster rebalance         all nodes get their share of the partitions
 *     cluster upgrade           all nodes run this release, so its features may be used
 *     cluster recover --lost ID,ID [--empty] [--yes]    goes on without a majority; only the plan without --yes
 *     cluster recover --accept-loss             this node's halted partitions go on without the records that it has lost
 *
 * --json prints the node's answer as JSON.
 *
 * Exit codes: 0; 1 where the node cannot be asked, or refuses; 2 for wrong words. */
#include "cluster.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "cluster_release.h"
#include "cluster_wait.h"
#include "http_client.h"
#include "program.h"
#include "text.h"

enum { TARGET_BYTES = 2400, HOST_BYTES = 256, LOST_BYTES = 1500, TRIES = 100, PAUSE_NS = 100000000 };

bool cluster_yes;
static bool empty, waits, forces, accepts_loss;
static char lost[LOST_BYTES];

/* Returns the number of words that the option takes, or 0 if it is not one of `cluster`. `next` may be NULL. */
static int take(const char *word, const char *next, bool recovers) {
    static const char *const valued[] = {"--lost", "--kafka", "--wal", "--raft"};
    bool *flag = strcmp(word, "--json") == 0                         ? &http_wants_json
                 : strcmp(word, "--wait") == 0                       ? &waits
                 : strcmp(word, "--force") == 0                      ? &forces
                 : strcmp(word, "--accept-loss") == 0                ? &accepts_loss
                 : !recovers                                         ? NULL
                 : strcmp(word, "--empty") == 0                      ? &empty
                 : strcmp(word, "--yes") == 0 || !strcmp(word, "-y") ? &cluster_yes
                                                                     : NULL;
    if (flag) return *flag = true;
    for (size_t f = recovers ? 0 : 1; f < sizeof valued / sizeof valued[0]; f++) {
        const size_t len = strlen(valued[f]), used = strlen(lost);
        if (strncmp(word, valued[f], len) != 0 || (word[len] && word[len] != '=')) continue;
        if (f == 0) snprintf(lost + used, sizeof lost - used, "%s,", word[len] ? word + len + 1 : next ? next : "?");
        return word[len] || !next ? 1 : 2;
    }
    return 0;
}

void cluster_take(int *argc, char **argv) {
    bool recovers = false;
    if (*argc < 3 || strcmp(argv[1], "cluster") != 0) return;
    for (int i = 2; i < *argc; i++) recovers |= strcmp(argv[i], "recover") == 0;
    for (int i = 2; i < *argc;) {
        const int words = take(argv[i], i + 1 < *argc ? argv[i + 1] : NULL, recovers);
        memmove(argv + i, argv + i + words, (size_t)(*argc - i - words + 1) * sizeof *argv);
        *argc -= words;
        i += words == 0;
    }
}

/* The one sentence of the answer: {"status":"…"}, or {"error":"…"}. A report in text is printed whole. A refusal counts only at the last try. */
static int change(const chronik_config *config, const char *target, int tries) {
    http_response a = {0};
    for (;;) {
        if (http_request(config, "POST", target, &a)) return 1;
        if (a.status / 100 == 2 || --tries == 0) break;
        free(a.all);
        nanosleep(&(struct timespec){0, PAUSE_NS}, NULL);
    }
    const bool ok = a.status / 100 == 2;
    char *text = strstr(a.body, "\":\""), *end = text ? strrchr(text + 3, '"') : NULL;
    if (end && !(ok && http_wants_json)) *end = '\0';
    if (ok && (http_wants_json || !end))
        text_print(stdout, "%s", a.body);
    else if (ok)
        text_print(stdout, "%s\n", text + 3);
    else
        program_fail(end ? text + 3 : a.body, NULL);
    free(a.all);
    return !ok;
}

/* Asks for no change, so that nothing happens on a node of a cluster. */
static bool is_single(const chronik_config *config) {
    http_response a = {0};
    if (http_request(config, "POST", "/admin/nodes?add=", &a)) exit(1);
    const bool single = strstr(a.body, "this is a single node") != NULL;
    free(a.all);
    return single;
}

/* This machine's address on the way to the node that waits at HOST[:KAFKA[:WAL:RAFT]]. False: nobody listens there. */
static bool address_towards(const char *other, char ret[HOST_BYTES]) {
    char host[HOST_BYTES], raft[8] = "5001";
    struct sockaddr_storage own;
    socklen_t len = sizeof own;
    int host_len = 0;
    if (sscanf(other, other[0] == '[' ? "[%255[^]]]%n" : "%255[^:]%n", host, &host_len) != 1) return false;
    (void)sscanf(other + host_len, ":%*[0-9]:%*[0-9]:%7[0-9]", raft);
    connection c;
    if (!connection_open(&c, host, raft, http_timeout_s * 1000, (char[CONNECTION_WHY_BYTES]){0})) return false;
    const bool found = getsockname(c.fd, (struct sockaddr *)&own, &len) == 0 &&
                       getnameinfo((struct sockaddr *)&own, len, ret, HOST_BYTES, NULL, 0, NI_NUMERICHOST) == 0;
    connection_close(&c);
    return found;
}

/* There is no way back, so a word that names nobody must not get this far. */
static int begin(const chronik_config *config, const char *first) {
    const char *list = chronik_config_get(config, "cluster.peers");
    char target[TARGET_BYTES], own[HOST_BYTES];
    size_t len = (size_t)snprintf(target, sizeof target, "/admin/nodes?begin=");
    for (const char *p = list; *p && len + 1 < sizeof target; p++)
        if (*p > ' ') target[len++] = *p;
    target[len] = '\0';
    if (list[0]) return change(config, target, 1);
    if (strspn(first, "0123456789") == strlen(first))
        return program_fail("this is a single node: name the new nodes by their hosts, or give --cluster-peers", NULL);
    if (!address_towards(first, own))
        return program_fail(first, "no node waits there; start it first, with all nodes in cluster.peers");
    const char *host = http_bind_address(config) ? http_bind_address(config) : own;
    snprintf(target + len, sizeof target - len, strchr(host, ':') ? "[%s]" : "%s", host);
    return change(config, target, 1);
}

static int recover(const chronik_config *config, int count) {
    char target[TARGET_BYTES];
    for (char *blank; (blank = strchr(lost, ' ')) != NULL;) *blank = ',';
    if (count > 1 || lost[strspn(lost, "0123456789,")]) {
        program_fail("name the lost nodes by their ids, with commas between them: cluster recover --lost 2,3", NULL);
        return 2;
    }
    snprintf(target, sizeof target, "/admin/recover?lost=%s%s%s%s", lost, empty ? "&empty" : "",
             cluster_yes ? "&yes" : "", accepts_loss ? "&accept-loss" : "");
    return change(config, target, 1);
}

static int show_status(const chronik_config *config) {
    if (http_show(config, "GET", "/admin/status", false)) return 1;
    fflush(stdout);
    if (!http_wants_json) cluster_note_release(config);
    return 0;
}

int cluster(const chronik_config *config, int count, char **words) {
    static const struct {
        const char *word, *query;
        bool several;
    } changes[] = {{"add-node", "add=", true},
                   {"remove-node", "remove=", false},
                   {"replace-node", "replace=", false},
                   {"cancel", "cancel=", false}};
    char target[TARGET_BYTES];
    const bool recovers = count > 0 && strcmp(words[0], "recover") == 0;
    if ((forces || (accepts_loss && !recovers)) &&
        (count == 0 || (strcmp(words[0], "remove-node") != 0 && strcmp(words[0], "replace-node") != 0))) {
        program_fail("--force and --accept-loss go with 'cluster remove-node ID' and 'cluster replace-node ID'; "
                     "--accept-loss also with 'cluster recover'",
                     NULL);
        return 2;
    }
    if (count == 1 && strcmp(words[0], "may-stop") == 0) return cluster_may_stop(config, waits);
    if (count == 2 && strcmp(words[0], "shrink") == 0) return cluster_shrink(config, words[1], waits);
    if (waits) {
        program_fail("--wait goes with 'cluster may-stop' and 'cluster shrink N'", NULL);
        return 2;
    }
    if (count == 0 || (count == 1 && strcmp(words[0], "status") == 0)) return show_status(config);
    if (count == 1 && strcmp(words[0], "rebalance") == 0) return change(config, "/admin/nodes?rebalance", 1);
    if (count == 1 && strcmp(words[0], "upgrade") == 0)
        return cluster_check_release(config) || change(config, "/admin/nodes?upgrade", 1);
    if (count == 1 && strcmp(words[0], "cancel") == 0) return change(config, "/admin/nodes?cancel=all", 1);
    if (recovers) return recover(config, count);
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        int failed = 0;
        if (strcmp(words[0], changes[i].word) != 0 || count < 2 || (count > 2 && !changes[i].several)) continue;
        const bool begins = changes[i].several && is_single(config); /* the others find it a moment later */
        if (begins) failed = begin(config, words[1]);
        if (begins && !failed)
            fputs(
                "warning: list all nodes in cluster.peers in this node's configuration now. Without that, it starts a "
                "second cluster if it loses its disk\n",
                stderr);
        for (int w = 1; w < count && !failed; w++) {
            snprintf(target, sizeof target, "/admin/nodes?%s%.255s%s%s", changes[i].query, words[w],
                     forces ? "&force" : "", accepts_loss ? "&accept-loss" : "");
            failed = change(config, target, begins ? TRIES : 1);
        }
        return failed;
    }
    program_fail("'cluster' knows status, add-node ID, remove-node ID, replace-node ID, shrink N, cancel, may-stop, "
                 "rebalance, upgrade and recover",
                 NULL);
    return 2;
}
