/* Asks a node of `chronikd test` whether the command's faults have fired. See fixture.h. */
#ifndef CHRONIKD_FIXTURE_VERDICT_H
#define CHRONIKD_FIXTURE_VERDICT_H

#include <stdbool.h>

#include "platform/base/bytes.h"

/* Calls the control `verify` at a node's HTTP address. Returns false after printing why it has failed. A node without that
 * address, or without the controls, passes. */
bool fixture_verify(cnk_text address, const char *admin_key);

#endif
