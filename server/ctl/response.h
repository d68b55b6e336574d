/* Reads the JSON of the HTTP port's responses. The texts last until the program ends. */
#ifndef CTL_RESPONSE_H
#define CTL_RESPONSE_H

#include <stdint.h>

const char *ctl_value_text(const char *value);                     /* "": it is no string */
const char *ctl_member_text(const char *object, const char *name); /* likewise */
int64_t ctl_member_number(const char *object, const char *name);   /* -1: it is null or missing */
const char *ctl_time_text(int64_t ms);                             /* 2026-12-24T18:30:00Z */

#endif
