/* Avro: the model of a schema, and the functions that parse, print and compare schemas and convert their records. A
 * function leaves its error in the walk, checker or output that it gets. */
#ifndef CNK_SCHEMA_AVRO_H
#define CNK_SCHEMA_AVRO_H

#include "schemas/schema/check.h"
#include "schemas/schema/names.h"
#include "schemas/schema/output.h"
#include "schemas/schema/parsed.h"
#include "schemas/schema/scalar.h"

/* Primitive types come first. Each kind of number can be promoted to those behind it. */
typedef enum cnk_avro_kind {
    CNK_AVRO_NULL,
    CNK_AVRO_BOOLEAN,
    CNK_AVRO_INT,
    CNK_AVRO_LONG,
    CNK_AVRO_FLOAT,
    CNK_AVRO_DOUBLE,
    CNK_AVRO_BYTES,
    CNK_AVRO_STRING,
    CNK_AVRO_RECORD,
    CNK_AVRO_ENUM,
    CNK_AVRO_FIXED,
    CNK_AVRO_ARRAY,
    CNK_AVRO_MAP,
    CNK_AVRO_UNION
} cnk_avro_kind;

/* A logical type for a date or a time. */
typedef struct cnk_avro_time {
    const char *name;
    cnk_avro_kind kind;
    unsigned parts;
    int digits;
    int64_t per_second; /* 0: the value counts days */
} cnk_avro_time;

typedef struct cnk_avro_type cnk_avro_type;

/* A record's field, an enum's symbol, or a union's branch. */
typedef struct cnk_avro_member {
    cnk_text name;
    const cnk_avro_type *type;
    const cnk_json_value *source, *default_value;
    cnk_schema_names aliases;
    /* Only resolved fields have these; see avro_resolve.c. */
    bool is_dropped;
    const struct cnk_avro_member *added; /* the reader's field, which the writer lacks */
    cnk_text default_bytes;
} cnk_avro_member;

struct cnk_avro_type {
    cnk_avro_kind kind;
    const char *full_name; /* of a type without a name: that of its kind */
    const cnk_json_value *source;
    cnk_avro_member *members;
    cnk_schema_names names;     /* of the members */
    const cnk_avro_type *items; /* of an array or a map */
    size_t size;                /* of a fixed */
    bool has_default;           /* of an enum */
    bool becomes_double;        /* of a resolved number */
    const cnk_avro_time *time;
    cnk_schema_decimal decimal; /* precision 0: it is none */
    /* Only CNK_SCHEMA_ALL_TYPES converts these three. */
    const cnk_avro_time *debezium_time;
    bool is_uuid, is_variable_decimal;

    /* Only named types have these. */
    const char *name, *space;
    cnk_schema_names aliases; /* full names */
    const cnk_schema *owner;
    size_t serial; /* counts the owner's definitions */
};

/* Returns whether a value is stored without its length, as serializers do with the schema "bytes" in a frame. */
static inline bool cnk_avro_is_raw(const cnk_avro_type *root, bool framed) {
    return framed && root->kind == CNK_AVRO_BYTES;
}

/* Builds schema->avro from the schema's JSON text. */
void cnk_avro_parse(cnk_schema_walk *w, cnk_schema *schema, cnk_text text);
/* Appends the schema's text in the given form. */
void cnk_avro_print(cnk_schema_walk *w, const cnk_schema *schema, cnk_schema_form form, cnk_writer *to);
/* Gives the checker each reason why the type `reader` cannot read values of the type `writer`. */
void cnk_avro_check(cnk_schema_checker *c, const cnk_avro_type *reader, const cnk_avro_type *writer);
/* Returns the reader, or its branch, that stands for a writer's type which is no union. NULL: there is none. */
const cnk_avro_type *cnk_avro_match(cnk_schema_checker *c, const cnk_avro_type *reader, const cnk_avro_type *writer);
/* Writes a record as JSON. It fails with EPROTO unless the record fills the data exactly. */
void cnk_avro_decode(cnk_schema_output *o, const cnk_avro_type *type, bool framed, cnk_reader *data);
/* Writes a record's field as a member, with the name of its branch if that is not evident. False: it has failed. */
bool cnk_avro_decode_field(cnk_schema_output *o, const cnk_avro_member *field, cnk_reader *data);
/* Appends a JSON value in Avro's binary encoding. `tagged`: the value is in Avro's own JSON encoding. */
void cnk_avro_encode(cnk_schema_walk *w, const cnk_avro_type *type, bool framed, bool tagged,
                     const cnk_json_value *value, cnk_writer *to);
/* Appends the default of a field in Avro's binary encoding. */
void cnk_avro_encode_default(cnk_schema_walk *w, const cnk_avro_member *field, cnk_writer *to);

#define CNK_AVRO_VARIABLE_DECIMAL "io.debezium.data.VariableScaleDecimal"

/* Returns the time that Kafka Connect or Debezium means by this name of a type, or NULL. NULL-safe. */
const cnk_avro_time *cnk_avro_connect_time(const cnk_json_value *name);
/* Appends the time as a string of JSON. Returns false, and writes nothing, if it is out of range. */
bool cnk_avro_put_time(cnk_writer *to, const cnk_avro_time *unit, int64_t value);
/* Marks the type if it is a UUID, or a time or decimal of Debezium. Call it after the type's members are parsed. */
void cnk_avro_find_debezium_or_uuid(cnk_avro_type *type);

/* Returns whether the type is a union with several branches beside null. In other unions a value's JSON always shows
 * its branch. */
static inline bool cnk_avro_has_choice(const cnk_avro_type *type) {
    return type->kind == CNK_AVRO_UNION && type->names.count > 1 &&
           (type->names.count > 2 ||
            (type->members[0].type->kind != CNK_AVRO_NULL && type->members[1].type->kind != CNK_AVRO_NULL));
}
/* Returns whether the branch is a record, and another record of the union has the same names of fields. */
bool cnk_avro_has_twin(const cnk_avro_type *choice, const cnk_avro_member *branch);
/* Returns whether the encoder might find another branch than this one for its JSON. Twins do not count. */
bool cnk_avro_has_rival(const cnk_avro_type *choice, const cnk_avro_member *branch, cnk_text json);

#endif
