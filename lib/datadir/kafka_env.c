/* chronik_config_load_kafka_env: the data directory's past decides which of Kafka's variables apply (conf/image.h). */
#include "base/error.h"
#include "conf/image.h"
#include "datadir/identity.h"
#include "io/posix.h"
#include "io/system.h"
#include "runtime/config.h"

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

int chronik_config_load_kafka_env(chronik_config *config, char *const *environment, chronik_error *err) {
    if (!config) return cnk_error(err, CHRONIK_EINVAL, 0, "a config is needed");
    cnk_conf *conf = cnk_config_edit(config);
    const cnk_conf_directory directory =
        cnk_conf_bool(conf, CNK_CONF_KAFKA_ENVIRONMENT) ? inspect(conf) : (cnk_conf_directory){0};
    return cnk_conf_load_image(conf, environment ? environment : cnk_environment(), &directory, err);
}
