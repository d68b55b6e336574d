/* Text from the network, shown so that it cannot command a terminal. */
#ifndef SERVER_TEXT_H
#define SERVER_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "platform/base/bytes.h"

/* Decodes a string of base/json_view.h. The result has a NUL, and is to be freed. NULL: no string, or no memory. */
char *text_from_json(const char *value, size_t *ret_len);
/* Unlike cnk_json_string, this keeps bytes that are not UTF-8: a node searches for them as they are. */
void text_put_json(cnk_writer *to, const char *name, const char *text);
/* Frees a growing writer, and returns its text, which is to be freed. NULL: no memory. */
char *text_take(cnk_writer *from);

size_t text_char(const char *p, size_t left);     /* the bytes of a character of valid UTF-8, or 0 */
size_t text_showable(const char *p, size_t left); /* likewise, but 0 for a character that can command a terminal */
/* Control characters, those that turn the direction of text, and bytes that are no text come as \xNN. lines: but for \n and \t. */
void text_put_shown(FILE *to, const char *text, size_t len, bool lines);
/* Like fprintf. On a terminal it escapes as text_put_shown does with `lines`; a script gets the bytes. */
void text_print(FILE *to, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
