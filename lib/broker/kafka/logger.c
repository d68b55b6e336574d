/* See logger.h. */
#include "broker/kafka/logger.h"

#include <stdio.h>

enum { SOURCE_LOGGER = 6 }; /* Kafka's ConfigSource */

static const char *const levels[] = {"ERROR", "WARN", "INFO", "DEBUG", "TRACE", NULL}; /* by CHRONIK_LOG_* */

static int level_of(cnk_text name) {
    for (int i = 0; levels[i]; i++)
        if (cnk_text_is(name, levels[i])) return i;
    return cnk_text_is(name, "FATAL") ? 0 : -1;
}

bool cnk_kafka_logger_is_own(const cnk_kafka_request *r, cnk_kafka_string node) {
    char own[16];
    snprintf(own, sizeof own, "%d", (int)cnk_kafka_node_id(r));
    return r->conn->kafka->options.log_level && cnk_text_is(cnk_kafka_text_of(node), own);
}

cnk_config_row cnk_kafka_logger_row(const cnk_kafka_request *r) {
    return (cnk_config_row){.name = "root",
                            .value = levels[atomic_load(r->conn->kafka->options.log_level)],
                            .source = SOURCE_LOGGER,
                            .doc = ""};
}

int16_t cnk_kafka_logger_check(const cnk_topic_setting *setting, uint8_t change, const char **ret_why) {
    const bool is_root = cnk_text_is(setting->name, "root");
    *ret_why = "The only logger is root. Its level can be set to ERROR, WARN, INFO, DEBUG or TRACE.";
    if (change > CNK_CHANGE_DELETE || (change == CNK_CHANGE_DELETE && is_root)) return CNK_KAFKA_INVALID_REQUEST;
    return is_root && level_of(setting->value) >= 0 ? CNK_KAFKA_NONE : CNK_KAFKA_INVALID_CONFIG;
}

void cnk_kafka_logger_set(const cnk_kafka_request *r, const cnk_topic_setting *checked) {
    atomic_store(r->conn->kafka->options.log_level, level_of(checked->value));
    cnk_kafka_changed(r, CNK_RESOURCE_CLUSTER, checked->name, checked->value);
}
