/* --key-type: binary keys as people type them. */
#ifndef CTL_KEY_TYPE_H
#define CTL_KEY_TYPE_H

#include "commands.h"
#include "platform/base/bytes.h"

typedef enum ctl_key_type { CTL_KEY_TEXT, CTL_KEY_LONG, CTL_KEY_INT, CTL_KEY_HEX, CTL_KEY_TYPES } ctl_key_type;
extern const char *const ctl_key_type_names[CTL_KEY_TYPES];

ctl_key_type ctl_key_type_of(const ctl *c);
/* Each result lives until the next call of its function. It is null if the input is null or does not fit the type. */
cnk_text ctl_key_to_text(ctl_key_type type, cnk_text bytes);
cnk_text ctl_key_from_text(ctl_key_type type, cnk_text text);

#endif
