/* produce --encode: the node turns JSON into keys and values of a schema. */
#ifndef CTL_ENCODE_H
#define CTL_ENCODE_H

#include <chronik/node.h>
#include <librdkafka/rdkafka.h>

#include "commands.h"
#include "platform/base/bytes.h"

enum { CTL_FRAME_BYTES = 5 }; /* a zero, and the schema's id */

typedef struct ctl_encoder ctl_encoder;

/* Finds the schema that the options name for the keys, or for the values. All records get this one version.
 * NULL: that part is not encoded. Ends the program if the schema cannot be found. */
ctl_encoder *ctl_encoder_open(const ctl *c, bool of_keys);

/* The stored key or value that a text was decoded from. Each member is from malloc, or null. */
typedef struct ctl_original {
    cnk_text bytes, header; /* header: the value of __key_schema_id or __value_schema_id */
    char *message;          /* its Protobuf type */
    bool is_bare;           /* set by ctl_encode: the result has no frame, and needs the header */
} ctl_original;

void ctl_original_free(ctl_original *original); /* leaves it zeroed */

/* Returns the name of the header that names the schema of this part. */
const char *ctl_schema_header(bool of_key);
/* Returns the value of that header, which lives as long as `headers`; null if there is none. `headers` may be NULL. */
cnk_text ctl_schema_header_in(const rd_kafka_headers_t *headers, bool of_key);
int32_t ctl_frame_id(cnk_text bytes); /* 0: they do not begin like a frame */

/* Replaces each text with its encoding; a text whose p is NULL stays. The texts are from malloc, before and after.
 * Returns how many are done. If that is less than `count`, *ret_why has the cause, as it follows "line 7 ". */
size_t ctl_encode(const ctl_encoder *encoder, cnk_text *texts, ctl_original *originals, size_t count,
                  const char **ret_why);

#endif
