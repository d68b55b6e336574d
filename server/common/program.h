/* Error messages of the commands that chronikd and chronik-ctl share. */
#ifndef SERVER_PROGRAM_H
#define SERVER_PROGRAM_H

extern const char *program_name;

/* Prints "program: message: detail" on standard error, and returns the exit code 1. `detail` may be NULL. */
int program_fail(const char *message, const char *detail);
/* Prints a warning on standard error, unless it has been printed before. */
void program_warn_once(const char *text);

#endif
