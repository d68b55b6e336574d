/* consume --decode: the node turns Avro and Protobuf into JSON. */
#ifndef CTL_DECODE_H
#define CTL_DECODE_H

#include <librdkafka/rdkafka.h>

#include "commands.h"
#include "platform/base/bytes.h"

typedef struct ctl_decoded {
    cnk_text key, value;                     /* null: it is not decoded */
    const char *key_message, *value_message; /* the Protobuf type, or NULL */
} ctl_decoded;

/* The texts live until the next call. Ends the program if the node cannot answer. */
ctl_decoded ctl_decode(const ctl *c, const rd_kafka_message_t *message);

#endif
