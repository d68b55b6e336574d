/* The commands `token …`: a key and tokens, for people without an OIDC provider. They need no broker. */
#ifndef CTL_TOKEN_H
#define CTL_TOKEN_H

#include "commands.h"

int ctl_token_key(const ctl *c);
int ctl_token_sign(const ctl *c);

#endif
