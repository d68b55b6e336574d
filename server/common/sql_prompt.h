/* Asks for statements on a terminal. */
#ifndef SERVER_SQL_PROMPT_H
#define SERVER_SQL_PROMPT_H

/* Calls `run` in a child process for each statement, until the input ends. Returns the exit code. */
int sql_prompt(int (*run)(const void *arg, const char *statement), const void *arg);

#endif
