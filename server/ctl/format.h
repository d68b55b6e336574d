/* Prints one record, as --format, --long, --json, --decode and --key-type say. */
#ifndef CTL_FORMAT_H
#define CTL_FORMAT_H

#include "key_type.h"
#include "records.h"

typedef struct ctl_format {
    const ctl *c;
    const char *text; /* NULL: values alone */
    ctl_key_type key_type;
    bool terminal, decodes, warned;
} ctl_format;

ctl_format ctl_format_of(const ctl *c);
void ctl_format_print(void *arg, const rd_kafka_message_t *m); /* arg: a ctl_format */

#endif
