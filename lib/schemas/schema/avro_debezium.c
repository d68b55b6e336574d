/* Finds the types that only CNK_SCHEMA_ALL_TYPES converts. Debezium names its times in the property connect.name. Its
 * timestamps stand for columns without a time zone. */
#include "schemas/schema/avro.h"
#include "schemas/schema/iso_time.h"

enum { LOCAL = CNK_SCHEMA_DATE | CNK_SCHEMA_CLOCK, UUID_BYTES = 16 };

static const cnk_avro_time times[] = {
    {"io.debezium.time.Date", CNK_AVRO_INT, CNK_SCHEMA_DATE, 0, 0},
    {"io.debezium.time.Time", CNK_AVRO_INT, CNK_SCHEMA_CLOCK, 3, 1000},
    {"io.debezium.time.MicroTime", CNK_AVRO_LONG, CNK_SCHEMA_CLOCK, 6, 1000000},
    {"io.debezium.time.NanoTime", CNK_AVRO_LONG, CNK_SCHEMA_CLOCK, 9, 1000000000},
    {"io.debezium.time.Timestamp", CNK_AVRO_LONG, LOCAL, 3, 1000},
    {"io.debezium.time.MicroTimestamp", CNK_AVRO_LONG, LOCAL, 6, 1000000},
    {"io.debezium.time.NanoTimestamp", CNK_AVRO_LONG, LOCAL, 9, 1000000000},
    {"org.apache.kafka.connect.data.Date", CNK_AVRO_INT, CNK_SCHEMA_DATE, 0, 0},
    {"org.apache.kafka.connect.data.Time", CNK_AVRO_INT, CNK_SCHEMA_CLOCK, 3, 1000},
    {"org.apache.kafka.connect.data.Timestamp", CNK_AVRO_LONG, LOCAL | CNK_SCHEMA_ZONE, 3, 1000},
};

const cnk_avro_time *cnk_avro_connect_time(const cnk_json_value *name) {
    for (size_t i = 0; name && i < sizeof times / sizeof *times; i++)
        if (cnk_json_is(name, times[i].name)) return &times[i];
    return NULL;
}

void cnk_avro_find_debezium_or_uuid(cnk_avro_type *type) {
    const cnk_avro_time *time = cnk_avro_connect_time(cnk_json_member(type->source, "connect.name"));
    if (time && !type->time && type->kind == time->kind) type->debezium_time = time;

    type->is_uuid = type->size == UUID_BYTES && cnk_json_is(cnk_json_member(type->source, "logicalType"), "uuid");
    type->is_variable_decimal = type->kind == CNK_AVRO_RECORD && type->names.count == 2 &&
                                strcmp(type->full_name, CNK_AVRO_VARIABLE_DECIMAL) == 0 &&
                                type->members[0].type->kind == CNK_AVRO_INT &&
                                type->members[1].type->kind == CNK_AVRO_BYTES;
}
