/* The host's callback for log lines that have no queue: chronik_logger_set. Any thread. */
#ifndef CNK_BASE_LOGGER_H
#define CNK_BASE_LOGGER_H

/* Gives the callback a line, if the host has set one. `level` is a CHRONIK_LOG_*. */
void cnk_logger_tell(int level, const char *directory, const char *text);

#endif
