/* See file_kinds.h. */
#include "platform/io/file_kinds.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/assert.h"

enum { PATH_BYTES = 300 };

enum {
    REPLACED = CNK_FILE_ATOMIC | CNK_FILE_SYNC,
    DURABLE = REPLACED | CNK_FILE_SYNC_DIR,
    BACKED_UP = CNK_FILE_IN_STORE | CNK_FILE_IN_COPY,
    DATA = REPLACED | BACKED_UP | CNK_FILE_HISTORY,
    DURABLE_MARK = CNK_FILE_MARK | CNK_FILE_SYNC_DIR
};

/* The first row that matches counts. chronikd(1) joins neighbours with the same texts.
 * A failed backup is deleted in this order, so `identity` must stay first. */
const cnk_file_kind cnk_file_kinds[] = {
    {CNK_FILE_IDENTITY, DURABLE | BACKED_UP, "identity", "ids of the directory, node and cluster", "no start"},
    {CNK_FILE_IDENTITY_COPY, 0, "identity.copy", "a single node's spare for `identity`", ""},
    {CNK_FILE_NODE_KEY, DURABLE | CNK_FILE_PRIVATE, "identity.pem", "the key for TLS between nodes",
     "a new key, which needs `replace-node`"},
    {CNK_FILE_KNOWN_NODES, DURABLE, "known-nodes", "the other nodes' keys", ""},
    {CNK_FILE_CLOCK, CNK_FILE_IN_COPY | CNK_FILE_OPTIONAL | CNK_FILE_AFTER_LOG, "clock", "the last clock reading",
     "a jump can go unnoticed"},
    {CNK_FILE_ADMIN_KEY, CNK_FILE_PRIVATE, "admin.key", "the HTTP key, unless `admin.api.key` is set", "a new key"},
    {CNK_FILE_JWKS, DURABLE | CNK_FILE_PRIVATE, "jwks-N.cache", "an OAuth provider's last public keys", ""},
    {CNK_FILE_IN_FORCE, CNK_FILE_ATOMIC | CNK_FILE_AFTER_LOG, "in-force", "values for `config`", ""},
    {CNK_FILE_VIEW_RUN, CNK_FILE_AFTER_LOG, "view-run", "a view's current window", ""},
    {CNK_FILE_FAILED_RUNS, CNK_FILE_AFTER_LOG, "failed-runs", "a count for `restart-loop`", ""},
    {CNK_FILE_RUNNING, CNK_FILE_MARK | CNK_FILE_AFTER_LOG, "running", "a single node has not stopped cleanly",
     "a copy reuses offsets"},
    {CNK_FILE_SCRUB, CNK_FILE_SYNC | CNK_FILE_SYNC_DIR | CNK_FILE_AFTER_LOG, "scrub",
     "the last scrub, and known damage", "damage is reported later"},
    {CNK_FILE_RECOVERING, DURABLE_MARK, "recovering", "a restore is unfinished", "no start"},
    {CNK_FILE_ACCEPT_LOSS, DURABLE_MARK, "accept-loss", "your consent to go on with older data", ""},
    {CNK_FILE_MANIFEST, CNK_FILE_SYNC | CNK_FILE_SYNC_DIR, "backup.files", "the files of an unopened backup", ""},
    {CNK_FILE_TEST, 0, "test-controls", "marks a test's directory", "no controls for tests"},

    {CNK_FILE_OTHER, DURABLE | CNK_FILE_PRIVATE | CNK_FILE_IN_COPY, "shared.toml", "a shared directory's options",
     "defaults apply"},
    {CNK_FILE_OTHER, 0, "shared.*", "its socket, lock and log", ""},
    {CNK_FILE_OTHER, 0, "lock", "locked while in use", ""},
    {CNK_FILE_OTHER, 0, "wal/lock", "locked while in use", ""},

    {CNK_FILE_OLDER, DURABLE_MARK | CNK_FILE_AFTER_LOG, "older", "the node may lack records",
     "it is trusted too early"},
    {CNK_FILE_HALTED, DURABLE_MARK | CNK_FILE_AFTER_LOG, "halted", "the node may lack records",
     "it is trusted too early"},
    {CNK_FILE_TORN, CNK_FILE_MARK, "wal/torn", "the node may lack records", "it is trusted too early"},

    {CNK_FILE_OTHER, DATA, "wal/N.wal", "the write-ahead log", "records are lost"},
    {CNK_FILE_OTHER, DATA, "wal/N.checkpoint", "the state of all partitions", "no start without its spare"},
    {CNK_FILE_OTHER, REPLACED, "wal/N.checkpoint.copy", "a single node's spare", ""},
    {CNK_FILE_OTHER, CNK_FILE_HISTORY, "wal/N.used", "how far the log was fsynced", "a lost end can go unnoticed"},
    {CNK_FILE_SYNCED, CNK_FILE_SYNC, "wal/synced", "how far the log was fsynced", "a lost end can go unnoticed"},
    {CNK_FILE_UNCHECKED, CNK_FILE_SYNC | CNK_FILE_SYNC_DIR, "wal/unchecked",
     "the log's end at a start without the store", "an old snapshot can go unnoticed"},

    {CNK_FILE_OTHER, DATA, "packs/N.pack", "older records", "records can be lost"},
    {CNK_FILE_OTHER, DATA, "packs/N.wal", "older records", "records can be lost"},
    {CNK_FILE_ROSTER, DATA, "packs/N.roster", "the packs of a compacted partition", ""},
    {CNK_FILE_OTHER, REPLACED, "packs/catalog", "the list of packs", ""},
    {CNK_FILE_OTHER, 0, "packs/catalog.before", "describes lost packs", "`fsck` saves less"},
    {CNK_FILE_OTHER, 0, "packs/ballast", "reserve for a full disk, as large as one pack", ""},

    {CNK_FILE_OTHER, BACKED_UP, "packs/segments", "the objects that a backup needs", ""},
    {CNK_FILE_OTHER, BACKED_UP, "packs/backup.damaged", "what a backup may lack", ""},
    {CNK_FILE_GAP, CNK_FILE_SYNC_DIR, "packs/N.gap.damaged", "left by a repair", "backups count as intact"},
    {CNK_FILE_OTHER, 0, "packs/*.damaged", "left by a repair", "backups count as intact"},
    {CNK_FILE_OTHER, 0, "wal/damaged*", "left by a repair", "backups count as intact"},

    {CNK_FILE_OTHER, CNK_FILE_ATOMIC | CNK_FILE_PRIVATE, "index/N.split", "search indexes", "they are rebuilt"},
    {CNK_FILE_OTHER, CNK_FILE_PRIVATE, "sql/N.scratch", "temporary", ""},
    {CNK_FILE_OTHER, 0, "recovering.*", "temporary", ""},
    {CNK_FILE_OTHER, 0, "*.new", "temporary", ""},
    {CNK_FILE_OTHER, 0, "*.tmp", "temporary", ""},
    {0}};

const cnk_file_kind *cnk_file_kind_at(cnk_file_id id) {
    const cnk_file_kind *kind = cnk_file_kinds;
    while (kind->path && kind->id != id) kind++;

    CNK_ASSERT(id != CNK_FILE_OTHER && kind->path);
    return kind;
}

const char *cnk_file_name(cnk_file_id id) {
    const char *path = cnk_file_kind_at(id)->path, *slash = strchr(path, '/');
    return slash ? slash + 1 : path;
}

/* A pattern has at most one N or *. */
static bool matches(const char *pattern, const char *name) {
    const size_t head = strcspn(pattern, "N*"), len = strlen(name);
    if (!pattern[head]) return strcmp(pattern, name) == 0;

    const char *tail = pattern + head + 1;
    if (len < head + strlen(tail) || strncmp(pattern, name, head) != 0) return false;

    const size_t middle = len - head - strlen(tail);
    const bool is_number = middle > 0 && strspn(name + head, "0123456789abcdef") == middle;
    return (pattern[head] == '*' || is_number) && strcmp(name + head + middle, tail) == 0;
}

const cnk_file_kind *cnk_file_kind_find(const char *folder, const char *name) {
    char path[PATH_BYTES];
    if (snprintf(path, sizeof path, "%s%s%s", folder, folder[0] ? "/" : "", name) >= PATH_BYTES) return NULL;

    for (const cnk_file_kind *kind = cnk_file_kinds; kind->path; kind++)
        if (matches(kind->path, path)) return kind;
    return NULL;
}
