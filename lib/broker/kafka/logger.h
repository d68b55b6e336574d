/* The resource BROKER_LOGGER (KIP-412). A node has one logger, `root`, whose level is log.level until somebody sets it. A restart resets it. */
#ifndef CNK_KAFKA_LOGGER_H
#define CNK_KAFKA_LOGGER_H

#include "broker/kafka/internal.h"

bool cnk_kafka_logger_is_own(const cnk_kafka_request *r, cnk_kafka_string node);
cnk_config_row cnk_kafka_logger_row(const cnk_kafka_request *r);
/* Kafka's code for one change, with a constant sentence. change: CNK_CHANGE_*. */
int16_t cnk_kafka_logger_check(const cnk_topic_setting *setting, uint8_t change, const char **ret_why);
void cnk_kafka_logger_set(const cnk_kafka_request *r, const cnk_topic_setting *checked);

#endif
