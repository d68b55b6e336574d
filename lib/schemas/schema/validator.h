/* A validator, as the three formats see it. */
#ifndef CNK_SCHEMA_VALIDATOR_H
#define CNK_SCHEMA_VALIDATOR_H

#include "schemas/schema/avro.h"
#include "schemas/schema/json_pattern.h"
#include "schemas/schema/proto.h"
#include "schemas/schema/validate.h"

struct cnk_schema_validator {
    atomic_size_t holders;
    cnk_schema *schema;
    bool checks_formats; /* a JSON Schema asks for it in its $vocabulary */
    /* Both maps are by the address of a JSON Schema's member. */
    cnk_map patterns; /* a cnk_json_pattern for `pattern`, `format`, or a name in `patternProperties` */
    cnk_map refs;     /* a mark of json_validate.c, for a reference that needs special care */
};

void cnk_avro_validate(cnk_schema_walk *w, const cnk_avro_type *type, bool framed, cnk_text data);
void cnk_proto_validate(cnk_schema_walk *w, const cnk_proto_node *message, cnk_text data);
int cnk_json_validate_prepare(cnk_schema_validator *validator); /* fills the maps; 0 or ENOMEM */
void cnk_json_validate(cnk_schema_walk *w, const cnk_schema_validator *validator, cnk_text data);

#endif
