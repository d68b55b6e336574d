/* A data directory: who may use it, and whose it is.
 *
 *     lock       held exclusively while a node uses the directory; empty; its contents mean nothing
 *     identity   written before anything else, and once more when there is a log:
 *
 *         chronik-directory=1                       the version of this file's form; a release refuses one that it does not know. 2: the
 *                                                   metadata has features; 3: the feature `cluster` has level 8. Each later level raises
 *                                                   the form by one. A single node gets that of CNK_META_BASE_LEVEL at its start
 *         chronik-directory=read-only               in its place: the node serves an older backup, and must not change the store. Earlier
 *                                                   releases refuse it. Then these two follow:
 *         read-only.form=3                          the form that it would have otherwise
 *         read-only.ms=<Unix time, ms>              of the backup
 *         node.id=1
 *         directory.id=<22 characters of base64>    random
 *         cluster.id=<22 characters of base64>      random, unless the cluster has one already
 *         defaults=2                                in a directory without it, an upgrade opens no listener and drops no guard
 *         wal=made                                  wal/ has held a log
 *         wal.born=<Unix time, ns>                  of a single node's wal/; a copy has another time (copied.c)
 *         recovered=<how often>                     it was made from a copy in the object store
 *         epoch.floor=<leader epoch>                of a single node's last repair that left out offsets; it numbers them (log/leap.c)
 *         expiring.since=<Unix time, ms>            the first start of a release in which records expire; 0: it made this
 *         protections=<sum>                         that the node has run with: 1 TLS, 2 SASL, 4 an authorizer, 8 mTLS (wiring/protections.c)
 *         cluster.stage=agreed, or begun            in a cluster, with the next two (cluster/found.h); then the form is 2 or more
 *         cluster.number=<number of the proposal>
 *         cluster.nodes=1:<directory.id>,2:…        all of them, this one too
 *         cluster.proofs=wanted                     nodes that do not prove who they are are refused (cluster/greet.c)
 *         cluster.shards=allowed                    without it, 0.1.6 runs one shard
 *         cluster.secret=<22 characters of base64>  that the founding has drawn; the file is its owner's alone then
 *         cluster.self=<host:kafka:wal:raft>        of a node that began its cluster while it ran, and may have no cluster.peers
 *         directory.key=<22 characters of base64>   directory.id is made of it (cluster/proof.h); of a node that has looked for its cluster
 *         crc32c=<8 hex digits>                     of all bytes before this line
 *
 *       Lines are found by name. Unknown ones are ignored, and kept when the file is written anew. Released versions
 *       read its first 1,023 bytes, so it has no more.
 *
 *     identity.copy  of a single node with a log: the same bytes, for the operator to put back. It is not synced; each start checks it
 *     recovering  a recovery has begun, and wal/ and packs/ are not whole: `identity` is written behind it, and then it goes
 *     accept-loss  made by the operator of a single node: this older copy is to go on (restore.c, copied.c)
 *     wal/       lib/storage/wal
 *     packs/     lib/storage/tier
 *
 * Crash rule. Before all else the names of the directory and of its parents are synced. `identity` is always written as
 * identity.new, synced, renamed, and the directory synced; the first time before wal/ is made. So where wal/ is there and
 * `identity` is not, or does not match its CRC, something else has been at work: ECORRUPT.
 *
 * wal=made is written when the log has been opened, which makes the name of its first file durable; from then on wal/ is
 * never without one. So a log that is missing although the line is there has been taken away, as when its volume is not
 * mounted: ECORRUPT, and nothing is changed. What a crash leaves, and what the next start does:
 *
 *     no line, wal/ missing or empty     makes the log, then writes the line
 *     no line, a log in wal/             opens it, then writes the line; a directory of an older version looks the same
 *     identity.new, whole or not         overwrites it when it writes the line; `identity` is as it was
 *     the rename undone                  as without the line
 *
 * Where the line cannot be written, as on a full disk, the node serves all the same, and the next start tries again. */
#include "node/datadir/identity.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/runtime/runtime.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/lock_holder.h"
#include "platform/io/small_file.h"
#include "replication/meta/features.h"

#define FORM "chronik-directory="
#define FORM_READ_ONLY FORM "read-only\n"
#define BORN "wal.born"
#define FLOOR "epoch.floor"
#define PROTECTIONS "protections"
#define COPY "identity.copy"
#define ADVICE "; restore the file"

enum {
    FORM_FEATURES = 2,
    FORM_BELOW_LEVEL = 5,
    FORM_BASE = CNK_META_BASE_LEVEL - FORM_BELOW_LEVEL,
    FORM_NEWEST = CNK_META_CLUSTER_LEVEL - FORM_BELOW_LEVEL,
    LINES_ADDED_MAX = 64,
    PATH_BYTES = 4200,
    IDENTITY_BYTES_MAX = 1024, /* with the NUL that follows it in memory */
    CRC_LINE_BYTES = 16
};
_Static_assert(FORM_NEWEST <= 9, "the form is one digit");

static int stop_listing(void *arg, const char *name) { return (void)arg, (void)name, 1; }

/* Kafka takes a list in log.dirs. A comma counts as part of a name only in a directory that exists. */
static int refuse_list(const chronik_io *io, const char *path, chronik_error *err) {
    char part[PATH_BYTES];
    const char *comma = strrchr(path, ',');
    if (!comma) return 0;
    snprintf(part, sizeof part, "%.*s", (int)(comma + strcspn(comma, "/") - path), path);
    if (io->disk_ops->list(io->disk, part, stop_listing, NULL, NULL) != CHRONIK_ENOTFOUND) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "data.dir has a comma, but a node has one directory. Join the disks by RAID, or run a node for "
                     "each disk. If the comma is part of the name, make the directory first");
}

/* mkdir -p. A parent that exists may be unreadable, so only the last one's failure counts. */
static int make_directory(const chronik_io *io, const char *path, chronik_error *err) {
    char part[PATH_BYTES];
    size_t len = strlen(path);
    if (len >= sizeof part) return cnk_error(err, CHRONIK_EINVAL, 0, "data.dir is too long; give a shorter path");
    for (size_t i = 1; i < len; i++) {
        if (path[i] != '/') continue;
        memcpy(part, path, i);
        part[i] = '\0';
        (void)io->disk_ops->mkdir(io->disk, part, NULL);
    }
    int rc = io->disk_ops->mkdir(io->disk, path, err);
    return rc == CHRONIK_EEXIST ? 0 : rc;
}

/* Makes the names of the directory and of its parents durable: all of them, since a start that was killed may have made
 * any. Those above may be unreadable, and were not made by us then. */
static int sync_parents(const chronik_io *io, const char *path, chronik_error *err) {
    char part[PATH_BYTES];
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') len--;
    for (bool last = true;; last = false) {
        while (len > 0 && path[len - 1] != '/') len--;
        while (len > 1 && path[len - 1] == '/') len--;
        memcpy(part, len ? path : ".", len ? len : 1);
        part[len ? len : 1] = '\0';
        int rc = io->disk_ops->sync_dir(io->disk, part, last ? err : NULL);
        if (rc && last) return rc;
        if (len == 0 || (len == 1 && path[0] == '/')) return 0;
    }
}

static int corrupt(chronik_error *err, const char *path, const char *why) {
    return cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: %s" ADVICE " from a backup, or give another data.dir", path, why);
}

/* Where the line of the checksum begins: after the newline found. NULL: there is none. */
static const char *crc_newline(const char *text) { return strstr(text, "\ncrc32c="); }

/* The text after "name=" on a line of its own. Lines that follow the checksum are unverified, so they do not count. */
static const char *field(const char *text, const char *name, char *buf, size_t size) {
    const char *end = crc_newline(text);
    size_t n = strlen(name);
    for (const char *line = text; line && *line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : NULL) {
        if (end && line > end) break;
        if (strncmp(line, name, n) != 0 || line[n] != '=') continue;
        size_t len = strcspn(line + n + 1, "\n");
        if (len >= size) return NULL;
        memcpy(buf, line + n + 1, len);
        buf[len] = '\0';
        return buf;
    }
    return NULL;
}

static bool is_read_only(const char *text) { return strncmp(text, FORM_READ_ONLY, strlen(FORM_READ_ONLY)) == 0; }

/* 0: this release does not know it. */
static int form_of(const char *text) {
    char digit[2];
    const char *name = is_read_only(text) ? "read-only.form" : "chronik-directory";
    const int form = field(text, name, digit, sizeof digit) ? digit[0] - '0' : 0;
    return form >= 1 && form <= FORM_NEWEST ? form : 0;
}

static int parse_founding(const char *text, cnk_identity *id) {
    char buf[IDENTITY_BYTES_MAX];
    cnk_founding *f = &id->founding;
    *f = (cnk_founding){.stage = CNK_FOUND_FRESH};
    if (!field(text, "cluster.self", id->self, sizeof id->self)) id->self[0] = '\0';
    if (!field(text, "cluster.stage", buf, sizeof buf)) return 0;
    f->stage = strcmp(buf, "begun") == 0 ? CNK_FOUND_BEGUN : CNK_FOUND_AGREED;
    f->cluster_id = id->cluster_id;
    f->proofs = field(text, "cluster.proofs", buf, sizeof buf) != NULL;
    if (field(text, "cluster.secret", buf, sizeof buf) && cnk_uuid_parse(buf, &f->secret)) return CHRONIK_ECORRUPT;
    if (!field(text, "cluster.number", buf, sizeof buf)) return CHRONIK_ECORRUPT;
    f->number = strtoull(buf, NULL, 10);
    if (!field(text, "cluster.nodes", buf, sizeof buf)) return CHRONIK_ECORRUPT;
    for (char *p = buf; *p;) {
        char *end, *comma = strchr(p, ',');
        if (comma) *comma = '\0';
        const long node = strtol(p, &end, 10);
        if (*end != ':' || f->nodes.count == CNK_REPLICA_VOTERS_MAX ||
            cnk_uuid_parse(end + 1, &f->nodes.voter[f->nodes.count].directory))
            return CHRONIK_ECORRUPT;
        f->nodes.voter[f->nodes.count++].node = (int32_t)node;
        p = comma ? comma + 1 : end + strlen(end);
    }
    return 0;
}

static int parse_identity(const char *path, const char *text, chronik_error *err, cnk_identity *ret) {
    char buf[64];
    const char *crc_line = crc_newline(text);
    if (!crc_line || !field(crc_line + 1, "crc32c", buf, sizeof buf)) return corrupt(err, path, "it has no checksum");
    if (strtoul(buf, NULL, 16) != cnk_crc32c(0, text, (size_t)(crc_line + 1 - text)))
        return corrupt(err, path, "its checksum does not match");
    if (form_of(text) == 0)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s: the directory was made by a later version; use that one",
                         path);
    cnk_identity id;
    if (!field(text, "node.id", buf, sizeof buf)) return corrupt(err, path, "it has no node.id");
    id.node_id = (int32_t)strtol(buf, NULL, 10);
    if (!field(text, "directory.id", buf, sizeof buf) || cnk_uuid_parse(buf, &id.directory_id) ||
        !field(text, "cluster.id", buf, sizeof buf) || cnk_uuid_parse(buf, &id.cluster_id))
        return corrupt(err, path, "it has no ids");
    const char *made = strstr(text, "\nwal=made\n");
    id.log_made = made && made < crc_line;
    id.earlier = !field(text, "defaults", buf, sizeof buf);
    id.key = (cnk_uuid){{0}};
    if (field(text, "directory.key", buf, sizeof buf) && cnk_uuid_parse(buf, &id.key))
        return corrupt(err, path, "its directory.key is not valid");
    id.expiring_since_ms = field(text, "expiring.since", buf, sizeof buf) ? strtoll(buf, NULL, 10) : -1;
    id.recoveries = field(text, "recovered", buf, sizeof buf) ? (uint32_t)strtoul(buf, NULL, 10) : 0;
    id.epoch_floor = field(text, FLOOR, buf, sizeof buf) ? (uint32_t)strtoul(buf, NULL, 10) : 0;
    id.protections = field(text, PROTECTIONS, buf, sizeof buf) ? (uint32_t)strtoul(buf, NULL, 10) : 0;
    if (parse_founding(text, &id)) return corrupt(err, path, "it does not say which nodes the cluster has");
    *ret = id;
    return 0;
}

static bool has_secrets(const char *text) {
    return strstr(text, "\ncluster.secret=") || strstr(text, "\ndirectory.key=");
}

/* What the file holds, with a NUL behind it. */
static int read_identity(const chronik_io *io, const char *dir, cnk_file_id which, chronik_error *err,
                         char text[IDENTITY_BYTES_MAX]) {
    const int64_t len = cnk_small_file_read(cnk_small_file_of(io, dir, which), text, IDENTITY_BYTES_MAX - 1, err);
    if (len < 0) return (int)len;
    text[len] = '\0';
    return 0;
}

/* A node of a cluster can be replaced, and its secrets stay in one file. */
static bool wants_copy(const char *text) {
    return strstr(text, "\nwal=made\n") && !strstr(text, "\ncluster.stage=") && !has_secrets(text);
}

/* Makes the copy say `text`, or removes it. Nothing depends on it, so a failure is left to the next start. */
static void copy_update(const chronik_io *io, const char *dir, const char *text) {
    const cnk_small_file copy = cnk_small_file_of(io, dir, CNK_FILE_IDENTITY_COPY);
    char old[IDENTITY_BYTES_MAX];
    const int rc = read_identity(io, dir, CNK_FILE_IDENTITY_COPY, NULL, old);
    if (rc == 0 && strcmp(old, text) == 0) return;

    if (rc != CHRONIK_ENOTFOUND) (void)cnk_small_file_remove(copy, NULL);
    if (wants_copy(text)) (void)cnk_small_file_write(copy, text, strlen(text), NULL);
}

/* Replaces the advice of `corrupt` if the copy is sound. */
static void advise_copy(const chronik_io *io, const char *dir, chronik_error *err) {
    char path[PATH_BYTES], text[IDENTITY_BYTES_MAX];
    cnk_identity id;
    const char *advice = err ? strstr(err->text, ADVICE) : NULL;
    snprintf(path, sizeof path, "%s/" COPY, dir);
    if (!advice || read_identity(io, dir, CNK_FILE_IDENTITY_COPY, NULL, text) || parse_identity(path, text, NULL, &id))
        return;

    const chronik_error was = *err;
    cnk_error(err, CHRONIK_ECORRUPT, 0, "%.*s" ADVICE " with `cp " COPY " identity` in that directory",
              (int)(advice - err->text), was.text);
}

/* `text` has room for IDENTITY_BYTES_MAX, and holds `len` bytes: all but the checksum's line, which is added. */
static int write_identity(const chronik_io *io, const char *dir, char *text, size_t len, chronik_error *err) {
    if (len + CRC_LINE_BYTES >= IDENTITY_BYTES_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s/identity has no room for another line", dir);
    snprintf(text + len, CRC_LINE_BYTES + 1, "crc32c=%08" PRIx32 "\n", cnk_crc32c(0, text, len));

    cnk_small_file file = cnk_small_file_of(io, dir, CNK_FILE_IDENTITY);
    if (has_secrets(text)) file.flags |= CNK_FILE_PRIVATE;

    const int rc = cnk_small_file_write(file, text, len + CRC_LINE_BYTES, err);
    if (!rc) copy_update(io, dir, text);
    return rc;
}

enum { HAS_DATA = 1, HAS_BEGUN = 2 };

static int note_data(void *arg, const char *name) {
    int *has = arg;
    if (strcmp(name, "wal") == 0 || strcmp(name, "packs") == 0) *has |= HAS_DATA;
    if (strcmp(name, CNK_DIRECTORY_RECOVERING) == 0) *has |= HAS_BEGUN;
    return 0;
}

static int make_identity(const chronik_io *io, const char *dir, const char *path, int32_t node_id, chronik_error *err,
                         cnk_identity *ret) {
    char text[IDENTITY_BYTES_MAX], directory_id[CNK_UUID_TEXT_SIZE], cluster_id[CNK_UUID_TEXT_SIZE];
    int has = 0, rc = io->disk_ops->list(io->disk, dir, note_data, &has, err);
    if (rc < 0) return rc;
    if (has & HAS_BEGUN)
        return cnk_error(err, CHRONIK_ECORRUPT, 0,
                         "%s: a recovery was interrupted; repeat the restore. If a start began it, start again with "
                         "the same recover.from",
                         dir);
    if (has & HAS_DATA) return corrupt(err, path, "it is missing, though the directory holds data");
    uint8_t entropy[32];
    io->entropy(io->entropy_self, entropy, sizeof entropy);
    cnk_identity id = {.node_id = node_id};
    cnk_uuid_make(entropy, &id.directory_id);
    cnk_uuid_make(entropy + 16, &id.cluster_id);
    cnk_uuid_format(&id.directory_id, directory_id);
    cnk_uuid_format(&id.cluster_id, cluster_id);
    int len = snprintf(text, sizeof text,
                       FORM "%d\nnode.id=%" PRId32 "\ndirectory.id=%s\ncluster.id=%s\nexpiring.since=0\ndefaults=2\n",
                       FORM_BASE, id.node_id, directory_id, cluster_id);
    rc = sync_parents(io, dir, err);
    if (!rc) rc = write_identity(io, dir, text, (size_t)len, err);
    if (!rc) *ret = id;
    return rc;
}

static int note_owner(void *arg, const char *name) {
    bool *is = arg; /* Kafka's, ours */
    is[0] = is[0] || strcmp(name, "meta.properties") == 0;
    is[1] = is[1] || strcmp(name, "identity") == 0;
    return 0;
}

/* A directory of Kafka's is left as it is: nothing is written into it, not even the lock. One that cannot be listed may
 * still be ours. */
static int refuse_kafkas(const chronik_io *io, const char *dir, chronik_error *err) {
    bool is[2] = {false, false};
    if (io->disk_ops->list(io->disk, dir, note_owner, is, NULL) < 0 || !is[0] || is[1]) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s holds Kafka's data (meta.properties is there); give data.dir a directory of its own", dir);
}

int cnk_directory_make(const chronik_io *io, const char *dir, chronik_error *err) {
    int rc = refuse_list(io, dir, err);
    if (!rc) rc = make_directory(io, dir, err);
    return rc ? rc : refuse_kafkas(io, dir, err);
}

static int refuse_busy(const char *dir, chronik_error *err) {
    const cnk_holder_name holder = cnk_lock_holder_name(dir);
    return cnk_error(err, CHRONIK_EBUSY, 0,
                     "%.110s is in use by another node%s; stop that process, give another data.dir, or set shared=true "
                     "in all programs",
                     dir, holder.text);
}

int cnk_directory_lock(const chronik_io *io, const char *dir, chronik_error *err, chronik_file **ret_lock) {
    char path[PATH_BYTES];
    int rc = cnk_directory_make(io, dir, err);
    if (rc) return rc;
    snprintf(path, sizeof path, "%s/lock", dir);
    rc = io->disk_ops->lock(io->disk, path, err, ret_lock);
    return rc == CHRONIK_EBUSY ? refuse_busy(dir, err) : rc;
}

int cnk_directory_take(const chronik_io *io, const char *dir, int32_t node_id, chronik_error *err,
                       chronik_file **ret_lock, cnk_identity *ret_identity) {
    char path[PATH_BYTES], text[IDENTITY_BYTES_MAX];
    chronik_file *lock = NULL;
    cnk_identity id = {0};
    int rc = cnk_directory_lock(io, dir, err, &lock);
    if (rc) return rc;
    snprintf(path, sizeof path, "%s/identity", dir);
    chronik_error why = CHRONIK_ERROR_INIT;
    rc = read_identity(io, dir, CNK_FILE_IDENTITY, &why, text);
    if (rc && rc != CHRONIK_ENOTFOUND && err) *err = why;
    if (rc == CHRONIK_ENOTFOUND)
        rc = make_identity(io, dir, path, node_id < 0 ? 1 : node_id, err, &id);
    else if (!rc)
        rc = parse_identity(path, text, err, &id);
    if (rc == CHRONIK_ECORRUPT) advise_copy(io, dir, err);
    const bool only_waited = !cnk_uuid_is_zero(&id.key) && id.founding.stage == CNK_FOUND_FRESH && !id.log_made;
    if (!rc && node_id >= 0 && id.node_id != node_id && only_waited)
        rc = make_identity(io, dir, path, node_id, err, &id);
    if (!rc && node_id >= 0 && id.node_id != node_id)
        rc = cnk_error(err, CHRONIK_EINVAL, 0,
                       "%s belongs to node %" PRId32 ", not to node %" PRId32 "; set node.id=%" PRId32
                       ", or give another data.dir",
                       dir, id.node_id, node_id, id.node_id);
    if (rc) {
        io->disk_ops->close(io->disk, lock);
        return rc;
    }
    *ret_lock = lock;
    *ret_identity = id;
    return 0;
}

void cnk_directory_forget(const chronik_io *io, const char *dir, const cnk_identity *identity) {
    char path[PATH_BYTES];
    int has = 0;
    if (identity->log_made || identity->founding.stage != CNK_FOUND_FRESH || !cnk_uuid_is_zero(&identity->key) ||
        io->disk_ops->list(io->disk, dir, note_data, &has, NULL) < 0 || has)
        return;
    snprintf(path, sizeof path, "%s/identity", dir);
    (void)io->disk_ops->unlink(io->disk, path, NULL);
}

int cnk_directory_peek(const chronik_io *io, const char *dir, cnk_identity *ret_identity) {
    char path[PATH_BYTES], text[IDENTITY_BYTES_MAX];
    snprintf(path, sizeof path, "%s/identity", dir);
    const int rc = read_identity(io, dir, CNK_FILE_IDENTITY, NULL, text);
    return rc ? rc : parse_identity(path, text, NULL, ret_identity);
}

static int stop_at_log(void *arg, const char *name) {
    (void)arg;
    const char *suffix = strrchr(name, '.');
    return suffix && (strcmp(suffix, ".wal") == 0 || strcmp(suffix, ".checkpoint") == 0);
}

int cnk_directory_log_check(const chronik_io *io, const char *dir, const cnk_identity *identity, chronik_error *err) {
    char path[PATH_BYTES];
    if (!identity->log_made) return 0;
    snprintf(path, sizeof path, "%s/wal", dir);
    int rc = io->disk_ops->list(io->disk, path, stop_at_log, NULL, err);
    if (rc > 0) return 0;
    if (rc < 0 && rc != CHRONIK_ENOTFOUND) return rc;
    if (identity->founding.stage == CNK_FOUND_BEGUN)
        return cnk_error(
            err, CHRONIK_ECORRUPT, 0,
            "%s: the log that was made here is missing; mount its volume, or start empty and use 'chronikd "
            "cluster replace-node'. A restore would end the other nodes, and lose their newer records",
            path);
    return cnk_error(
        err, CHRONIK_ECORRUPT, 0,
        "%s: the log that was made here is missing, and packs cannot be read without it; mount its volume, "
        "or restore it from a backup; to begin anew, give another data.dir",
        path);
}

/* The file as it stands, whose bytes before the checksum's line are counted in *ret_len. */
static int read_whole(const chronik_io *io, const char *dir, char text[IDENTITY_BYTES_MAX], size_t *ret_len,
                      chronik_error *err) {
    char path[PATH_BYTES];
    cnk_identity now;
    snprintf(path, sizeof path, "%s/identity", dir);
    int rc = read_identity(io, dir, CNK_FILE_IDENTITY, err, text);
    if (!rc) rc = parse_identity(path, text, err, &now);
    if (!rc) *ret_len = (size_t)(crc_newline(text) + 1 - text);
    return rc;
}

static uint64_t birth_of(const char *text) {
    char buf[32];
    return field(text, BORN, buf, sizeof buf) ? strtoull(buf, NULL, 10) : 0;
}

uint64_t cnk_directory_noted_birth_ns(const chronik_io *io, const char *dir) {
    char text[IDENTITY_BYTES_MAX];
    size_t len;
    return read_whole(io, dir, text, &len, NULL) == 0 ? birth_of(text) : 0;
}

/* Replaces the line among the first `len` bytes, and returns their new number. */
static size_t set_number(char *text, size_t len, const char *name, uint64_t number) {
    char start[LINES_ADDED_MAX];
    snprintf(start, sizeof start, "\n%s=", name);

    text[len] = '\0';
    char *old = strstr(text, start);
    const char *rest = old ? strchr(old + 1, '\n') : NULL;
    if (rest) memmove(old, rest, strlen(rest) + 1);

    len = strlen(text);
    return len + (size_t)snprintf(text + len, LINES_ADDED_MAX, "%s=%" PRIu64 "\n", name, number);
}

int cnk_directory_epoch_floor_note(const chronik_io *io, const char *dir, uint32_t epoch_floor, chronik_error *err) {
    char text[IDENTITY_BYTES_MAX + 2 * LINES_ADDED_MAX];
    size_t len;
    const int rc = read_whole(io, dir, text, &len, err);

    return rc ? rc : write_identity(io, dir, text, set_number(text, len, FLOOR, epoch_floor), err);
}

int cnk_directory_protections_note(const chronik_io *io, const char *dir, cnk_identity *identity, uint32_t protections,
                                   chronik_error *err) {
    char text[IDENTITY_BYTES_MAX + 2 * LINES_ADDED_MAX];
    size_t len;
    int rc = read_whole(io, dir, text, &len, err);

    if (!rc) rc = write_identity(io, dir, text, set_number(text, len, PROTECTIONS, protections), err);
    if (!rc) identity->protections = protections;
    return rc;
}

int cnk_directory_log_note(const chronik_io *io, const char *dir, cnk_identity *identity, int64_t now_ms,
                           uint64_t birth_ns, chronik_error *err) {
    char text[IDENTITY_BYTES_MAX + 3 * LINES_ADDED_MAX];
    size_t len;
    const bool since = identity->expiring_since_ms < 0;
    if (identity->log_made && !since) { /* after a failure, the next start tries again */
        if (read_whole(io, dir, text, &len, NULL)) return 0;

        copy_update(io, dir, text);
        if (birth_ns != 0 && birth_ns != birth_of(text))
            (void)write_identity(io, dir, text, set_number(text, len, BORN, birth_ns), NULL);
        return 0;
    }

    int rc = read_whole(io, dir, text, &len, err);
    if (rc) return rc;
    if (birth_ns != 0) len = set_number(text, len, BORN, birth_ns);
    if (!identity->log_made) len += (size_t)snprintf(text + len, LINES_ADDED_MAX, "wal=made\n");
    if (since) len += (size_t)snprintf(text + len, LINES_ADDED_MAX, "expiring.since=%" PRId64 "\n", now_ms);
    rc = write_identity(io, dir, text, len, err);
    if (rc) return rc;
    identity->log_made = true;
    if (since) identity->expiring_since_ms = now_ms;
    return 0;
}

int cnk_directory_level_note(const chronik_io *io, const char *dir, uint16_t level, chronik_error *err) {
    const int form = level - FORM_BELOW_LEVEL;
    char text[IDENTITY_BYTES_MAX + LINES_ADDED_MAX];
    size_t len;
    int rc = read_whole(io, dir, text, &len, err);
    char *line = rc || form_of(text) >= form || is_read_only(text) ? NULL : strstr(text, FORM);
    if (!line) return rc;
    line[strlen(FORM)] = (char)('0' + form);
    return write_identity(io, dir, text, len, err);
}

/* Lines of these names are written anew, or dropped. */
static bool is_founding_line(const char *line) {
    static const char *const names[] = {"chronik-directory=",
                                        "node.id=",
                                        "cluster.id=",
                                        "cluster.stage=",
                                        "cluster.number=",
                                        "cluster.nodes=",
                                        "cluster.proofs=",
                                        "cluster.secret=",
                                        "cluster.self=",
                                        "cluster.shards=",
                                        FLOOR,
                                        BORN};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strncmp(line, names[i], strlen(names[i])) == 0) return true;
    return false;
}

int cnk_directory_found(const chronik_io *io, const char *dir, cnk_identity *identity, const cnk_founding *f,
                        chronik_error *err) {
    char old[IDENTITY_BYTES_MAX], text[IDENTITY_BYTES_MAX + LINES_ADDED_MAX], id[CNK_UUID_TEXT_SIZE];
    size_t len = 0, n = 0;
    int32_t node = identity->node_id;
    int rc = read_whole(io, dir, old, &len, err);
    if (rc) return rc;
    (void)cnk_founding_has(f, &identity->directory_id, &node);
    cnk_uuid_format(&f->cluster_id, id);
    const int form = form_of(old) > FORM_FEATURES ? form_of(old) : FORM_FEATURES;
    n = (size_t)snprintf(text, sizeof text, FORM "%d\nnode.id=%" PRId32 "\ncluster.id=%s\n", form, node, id);
    for (size_t at = 0; at < len && n < IDENTITY_BYTES_MAX;) {
        const size_t line = strcspn(old + at, "\n") + 1;
        if (!is_founding_line(old + at)) n += (size_t)snprintf(text + n, sizeof text - n, "%.*s", (int)line, old + at);
        at += line;
    }
    n += (size_t)snprintf(text + n, n < sizeof text ? sizeof text - n : 0,
                          "cluster.stage=%s\ncluster.number=%" PRIu64 "\ncluster.nodes=",
                          f->stage == CNK_FOUND_BEGUN ? "begun" : "agreed", f->number);
    for (size_t i = 0; i < f->nodes.count && n < IDENTITY_BYTES_MAX; i++) {
        cnk_uuid_format(&f->nodes.voter[i].directory, id);
        n += (size_t)snprintf(text + n, sizeof text - n, "%" PRId32 ":%s%s", f->nodes.voter[i].node, id,
                              i + 1 < f->nodes.count ? "," : "\n");
    }
    if (f->proofs && n < IDENTITY_BYTES_MAX)
        n += (size_t)snprintf(text + n, sizeof text - n, "cluster.proofs=wanted\n");
    if (n < IDENTITY_BYTES_MAX) n += (size_t)snprintf(text + n, sizeof text - n, "cluster.shards=allowed\n");
    if (!cnk_uuid_is_zero(&f->secret) && n < IDENTITY_BYTES_MAX) {
        cnk_uuid_format(&f->secret, id);
        n += (size_t)snprintf(text + n, sizeof text - n, "cluster.secret=%s\n", id);
    }
    if (identity->self[0] && n < IDENTITY_BYTES_MAX)
        n += (size_t)snprintf(text + n, sizeof text - n, "cluster.self=%s\n", identity->self);
    if (n >= IDENTITY_BYTES_MAX)
        return cnk_error(err, CHRONIK_ETOOLARGE, 0, "%s/identity has no room for so many nodes", dir);
    rc = write_identity(io, dir, text, n, err);
    if (rc) return rc;
    identity->node_id = node;
    if (!cnk_uuid_equal(&identity->cluster_id, &f->cluster_id)) /* /health reads it on any shard */
        identity->cluster_id = f->cluster_id;
    identity->founding = *f;
    return 0;
}

/* moment_ms 0: the directory is not read-only. A read-only one gets the newest form at once, since its form is never raised. */
static int write_recovered(const chronik_io *io, const char *dir, const char *copied, uint32_t recoveries,
                           int64_t moment_ms, chronik_error *err) {
    char text[IDENTITY_BYTES_MAX + 3 * LINES_ADDED_MAX], own[IDENTITY_BYTES_MAX];
    cnk_identity was;
    size_t n = 0, own_len;
    int rc =
        copied ? parse_identity("the copied identity", copied, err, &was) : read_whole(io, dir, own, &own_len, err);
    if (!copied) copied = own;
    const size_t len = rc ? 0 : (size_t)(crc_newline(copied) + 1 - copied);
    if (moment_ms > 0)
        n = (size_t)snprintf(text, sizeof text, FORM_READ_ONLY "read-only.form=%d\nread-only.ms=%" PRId64 "\n",
                             FORM_NEWEST, moment_ms);
    for (size_t at = 0; at < len && len < IDENTITY_BYTES_MAX;) {
        const size_t line = strcspn(copied + at, "\n") + 1;
        const bool replaced = moment_ms > 0 && strncmp(copied + at, FORM, strlen(FORM)) == 0;
        if (!replaced && strncmp(copied + at, "recovered=", 10) != 0 && strncmp(copied + at, BORN, strlen(BORN)) != 0) {
            memcpy(text + n, copied + at, line);
            n += line;
        }
        at += line;
    }
    n += (size_t)snprintf(text + n, LINES_ADDED_MAX, "recovered=%" PRIu32 "\n", recoveries);
    return rc ? rc : write_identity(io, dir, text, n, err);
}

int cnk_directory_check_copied(const char *copied, chronik_error *err, cnk_identity *ret_identity) {
    return parse_identity("the copied identity", copied, err, ret_identity);
}

int cnk_directory_recovered(const chronik_io *io, const char *dir, const char *copied, uint32_t recoveries,
                            chronik_error *err) {
    return write_recovered(io, dir, copied, recoveries, 0, err);
}

int cnk_directory_recovered_read_only(const chronik_io *io, const char *dir, const char *copied, uint32_t recoveries,
                                      int64_t moment_ms, chronik_error *err) {
    return write_recovered(io, dir, copied, recoveries, moment_ms, err);
}

int cnk_directory_read_only(const chronik_io *io, const char *dir, chronik_error *err, int64_t *ret_moment_ms) {
    char text[IDENTITY_BYTES_MAX], buf[32];
    size_t len;
    const int rc = read_whole(io, dir, text, &len, err);
    if (rc) return rc;
    const int64_t ms = is_read_only(text) && field(text, "read-only.ms", buf, sizeof buf) ? strtoll(buf, NULL, 10) : 0;
    if (is_read_only(text) && ms <= 0) return corrupt(err, dir, "its identity file has no read-only.ms");
    *ret_moment_ms = ms;
    return 0;
}

int cnk_directory_key(const chronik_io *io, const char *dir, cnk_identity *identity, chronik_error *err) {
    char old[IDENTITY_BYTES_MAX], text[IDENTITY_BYTES_MAX + 2 * LINES_ADDED_MAX], name[CNK_UUID_TEXT_SIZE],
        key_text[CNK_UUID_TEXT_SIZE];
    uint8_t entropy[16];
    cnk_uuid key;
    size_t len = 0, n;
    int rc = read_whole(io, dir, old, &len, err);
    if (rc) return rc;
    io->entropy(io->entropy_self, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &key);
    const cnk_uuid id = cnk_directory_of_key(&key);
    if (cnk_uuid_is_zero(&id)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    cnk_uuid_format(&id, name);
    cnk_uuid_format(&key, key_text);
    char *at = strstr(old, "\ndirectory.id=");
    if (!at) return corrupt(err, dir, "its identity file begins with an unexpected line");
    memcpy(at + strlen("\ndirectory.id="), name, CNK_UUID_TEXT_SIZE - 1);
    n = (size_t)snprintf(text, sizeof text, "%.*sdirectory.key=%s\n", (int)len, old, key_text);
    rc = write_identity(io, dir, text, n, err);
    if (rc) return rc;
    identity->directory_id = id;
    identity->key = key;
    return 0;
}
