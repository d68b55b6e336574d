/* Reads a text file that a person wrote, as base/text_file.h describes. */
#ifndef SERVER_INPUT_H
#define SERVER_INPUT_H

#include <stdbool.h>
#include <stdio.h>

#include "platform/base/text_file.h"

/* Appends the rest of the file to a growing writer. False: errno says why not. */
bool input_append(FILE *from, cnk_writer *to);
/* Returns the file's text, to be freed with free(3). The path - is standard input. NULL: `err` names the file and the cause. */
char *input_read(const char *path, cnk_text_fallback fallback, chronik_error *err);

#endif
