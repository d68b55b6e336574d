/* chronik_config_load_kafka_env: the container's volumes decide where the data directory is, and its past decides which of Kafka's
 * variables apply (conf/image.h). */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/datadir/identity.h"
#include "node/runtime/config.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/conf/image.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"
#include "platform/net/keystore.h"

enum { MOUNTS_BYTES_MAX = 64 << 20 };

static bool has(const char *dir, const char *name) {
    char path[PATH_MAX];
    return snprintf(path, sizeof path, "%s/%s", dir, name) < (int)sizeof path && access(path, F_OK) == 0;
}

/* A node that has lost its identity, or is half restored, is a node too. */
static cnk_conf_sight look(const char *dir) {
    char path[PATH_MAX];
    struct stat status = {0};
    snprintf(path, sizeof path, "%s", dir);
    for (char *slash; stat(path, &status) != 0 && (slash = strrchr(path, '/')) != NULL;) *slash = '\0';
    return (cnk_conf_sight){.node = has(dir, "identity") || has(dir, "wal") || has(dir, CNK_DIRECTORY_RECOVERING),
                            .kafka = has(dir, "meta.properties"),
                            .writable = access(path, W_OK | X_OK) == 0,
                            .owner = status.st_uid};
}

/* Without /proc no mounts are known. A node that exists is found all the same. */
static int choose_volume(cnk_conf *conf, char *const *environment, chronik_error *err) {
    char piece[4096];
    cnk_writer mounts;
    cnk_writer_growing(&mounts, MOUNTS_BYTES_MAX);
    FILE *file = fopen("/proc/self/mountinfo", "re");
    while (file && fgets(piece, sizeof piece, file)) cnk_write_bytes(&mounts, piece, strlen(piece));
    if (file) fclose(file);
    cnk_write_bytes(&mounts, "", 1);
    const cnk_conf_container container = {(const char *)mounts.data, look};
    const int rc = mounts.error ? cnk_error(err, CHRONIK_ENOMEM, 0, "the list of mounts: out of memory")
                                : cnk_conf_choose_volume(conf, environment, &container, err);
    cnk_writer_free(&mounts);
    return rc;
}

/* The start reports an identity that cannot be read. A backup's age is unknown until it is restored. */
static cnk_conf_directory inspect(const cnk_conf *conf) {
    cnk_posix_disk disk = {.buffered = true};
    const chronik_io io = {.disk_ops = &cnk_posix_disk_ops, .disk = &disk};
    cnk_identity id = {0};
    const int rc = cnk_directory_peek(&io, cnk_conf_text(conf, CNK_CONF_DATA_DIR), &id);
    if (rc)
        return (cnk_conf_directory){.earlier =
                                        rc != CHRONIK_ENOTFOUND || cnk_conf_text(conf, CNK_CONF_RECOVER_FROM)[0]};
    const bool single = id.founding.stage == CNK_FOUND_FRESH && (id.log_made || id.earlier);
    return (cnk_conf_directory){
        .earlier = id.earlier, .began_alone = single || id.self[0], .has_id = true, .node_id = id.node_id};
}

static int read_file(void *arg, const char *path, chronik_error *err, char **ret_bytes, size_t *ret_len) {
    cnk_posix_disk disk = {.buffered = true};
    const chronik_io io = {.disk_ops = &cnk_posix_disk_ops, .disk = &disk};
    (void)arg;
    return cnk_net_file_read(&io, path, err, ret_bytes, ret_len);
}

int chronik_config_load_kafka_env(chronik_config *config, char *const *environment, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!config) return cnk_error(err, CHRONIK_EINVAL, 0, "a config is needed");
    cnk_conf *conf = cnk_config_edit(config);
    const bool wanted = cnk_conf_bool(conf, CNK_CONF_KAFKA_ENVIRONMENT);
    if (!environment) environment = cnk_environment();
    const int rc = choose_volume(conf, environment, err);
    if (rc) return rc;
    cnk_conf_directory directory = wanted ? inspect(conf) : (cnk_conf_directory){0};
    directory.read_file = read_file;
    return cnk_conf_load_image(conf, environment, &directory, err);
}
