/* Output: errors, JSON, tables, questions, progress. Also memory that lasts until the program ends. */
#ifndef CTL_PRINT_H
#define CTL_PRINT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "commands.h"
#include "platform/base/json_writer.h"

_Noreturn void ctl_die(int code, const char *format, ...) __attribute__((format(printf, 2, 3)));
extern char *ctl_last_note; /* If it is set, ctl_die prints it after the cause. */
/* A front of Kafka's tools sets this, to print failures in its own way and end the program. `error` is the broker's, or 0. */
extern void (*ctl_on_failure)(int error, const char *text);
void ctl_note(const char *format, ...) __attribute__((format(printf, 1, 2))); /* on standard error */
/* Tells a person of a success: on standard error, and only if that is a terminal. */
void ctl_done(const char *format, ...) __attribute__((format(printf, 1, 2)));
void *ctl_alloc(size_t count, size_t size);                                    /* zeroed; never freed */
char *ctl_text(const char *format, ...) __attribute__((format(printf, 1, 2))); /* likewise */
const char *ctl_list_text(const int32_t *numbers, int count);                  /* 1,2,3 */
const char *ctl_counted(int64_t count, const char *noun);                      /* 1 record, 2 records */
const char *ctl_url_encoded(const char *text);
/* The first opens a JSON object in a new writer. The second closes it, frees the writer, and returns the text. */
cnk_writer ctl_object(void);
char *ctl_object_text(cnk_writer *object);

/* qsort and bsearch for lists that may be NULL where they are empty. */
void ctl_sort(void *list, int count, size_t size, int (*compare)(const void *, const void *));
void *ctl_find(const void *wanted, const void *list, int count, size_t size,
               int (*compare)(const void *, const void *));

extern bool ctl_json; /* --json */

/* JSON on standard output. name: NULL in an array, and for the outermost value. */
void ctl_json_open(const char *name, char bracket); /* { or [ */
void ctl_json_close(void);
void ctl_json_text(const char *name, const char *text);               /* NULL: null */
void ctl_json_bytes(const char *name, const char *bytes, size_t len); /* NAME_base64 where they are no text */
void ctl_json_base64(const char *name, const char *bytes, size_t len);
bool ctl_is_text(const char *bytes, size_t len);
void ctl_json_plain(const char *name, const char *value); /* a number, true, false, null */
void ctl_json_number(const char *name, int64_t value);

/* Columns have | between them. #Name holds numbers, @Name lists of them. In JSON it is an array of objects. */
typedef struct ctl_table ctl_table;
ctl_table *ctl_table_new(const char *columns);
void ctl_table_keep(ctl_table *t, int width); /* cells up to this width stay whole, even if lines wrap */
void ctl_cell(ctl_table *t, const char *format, ...) __attribute__((format(printf, 2, 3))); /* "": there is no value */
void ctl_cell_number(ctl_table *t, bool known, int64_t number);
void ctl_cell_age(ctl_table *t, int64_t ms);          /* 5m; in JSON, milliseconds. Negative: unknown */
void ctl_table_print(ctl_table *t, const char *name); /* name: in JSON */

bool ctl_can_ask(void); /* a person is at a terminal */
/* Goes on only if --yes was given, or a person at a terminal says so and the preview still holds (preview.h). */
void ctl_confirm(const ctl *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* A bar on a terminal's standard error; total 0: it is not known. Anything else that is printed there ends it first. */
void ctl_progress(const char *what, int64_t done, int64_t total);
void ctl_progress_end(void);

#endif
