/* See logger.h. The host sets the callback while nothing is open, so the two words need no common lock, which a fork could leave taken. */
#include "platform/base/logger.h"

#include <stdatomic.h>

#include <chronik/node.h>

#include "platform/base/cancel.h"

static _Atomic(chronik_logger *) current_logger;
static _Atomic(void *) current_arg;

void chronik_logger_set(chronik_logger *logger, void *arg) {
    atomic_store(&current_arg, arg);
    atomic_store(&current_logger, logger);
}

void cnk_logger_tell(int level, const char *directory, const char *text) {
    chronik_logger *logger = atomic_load(&current_logger);
    if (!logger) return;

    CNK_DEFER_CANCEL();
    logger(atomic_load(&current_arg), level, directory, text);
}
