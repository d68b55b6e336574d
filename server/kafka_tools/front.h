/* The frame of the fronts: chronik-ctl under the names of Kafka's tools, with their flags, output and exit codes.
 *
 * A tool is a front_tool in a file of its own, and a row of the table in front.c. Flags are named without their dashes. */
#ifndef FRONTS_FRONT_H
#define FRONTS_FRONT_H

#include <stdbool.h>
#include <stdint.h>

#include "ctl/admin.h"

typedef struct front_flag {
    const char *name;
    const char *unit; /* NULL: the flag takes no value. In brackets: the value may be left out, and is then "". */
    const char *doc;  /* NULL: Kafka's tool has the flag and the front lacks it */
} front_flag;

typedef struct front_tool {
    const char *name, *doc;
    /* The last one has no name. Every tool also has --bootstrap-server, --command-config, --help and --version. */
    const front_flag *flags;
    int (*run)(void);
    /* Prints a failure as Kafka's tool does. `exception` is the full name of Java's class. NULL: as an uncaught exception. */
    void (*complain)(const char *exception, const char *message);
} front_tool;

/* Parses the command line and runs the tool, if the program's name or its first word names one. Else it returns false. */
bool front_main(int argc, char **argv, int *ret_code);

/* ---- flags ---- */

bool front_has(const char *flag);
const char *front_value(const char *flag);         /* NULL: not given. Fails if it is given twice. */
const char *front_next(const char *flag, int *it); /* each value; start with 0 */
int64_t front_number(const char *flag, int64_t fallback);
int front_count(const char *flags); /* how many of these flags are given; blanks stand between them */
const char *front_arguments(void);  /* the command line behind the tool's name */
/* These end the program with the usage: if the flag is missing; if it is given with one of `others`, which blanks separate. */
void front_require(const char *flag);
void front_exclude(const char *flag, const char *others);

/* ---- the broker ---- */

/* Adds a client property, which is stronger than those of the file. Call it before front_connect. */
void front_property(const char *name_equals_value);
/* Reads the client properties from `file`, or from --command-config if it is NULL, and prepares ctl's client. Its first request
 * waits for a broker until default.api.timeout.ms. `call` is the name of Java's first call, for the sentence of that timeout.
 * If it is NULL, the client tries each broker once. */
const ctl *front_connect(const char *file, const char *call);
/* Compiles one of Java's regular expressions, and tells whether it matches the whole name. Commas count as |, as in Kafka's filters. */
bool front_matches(const char *pattern, const char *name);

/* ---- texts and maps, as Java's ---- */

char *front_trimmed(char *text); /* cuts the blanks at both ends off, in place */
char *front_replaced(const char *text, const char *old, const char *by);

typedef struct front_settings { /* a map from names to values */
    ctl_setting *all;
    int count;
} front_settings;

void front_settings_put(front_settings *map, const char *name, const char *value);
ctl_setting *front_settings_get(const front_settings *map, const char *name); /* NULL: it has no such name */
/* Puts the settings in the order of a HashMap that began with this capacity. */
void front_hash_order(ctl_setting *settings, int count, int capacity);

/* ---- failures; each exits with 1, and so does ctl_die ---- */

#define FRONT_ILLEGAL "java.lang.IllegalArgumentException"

_Noreturn void front_usage(const char *format, ...)
    __attribute__((format(printf, 1, 2))); /* the sentence, then the flags */
_Noreturn void front_throw(const char *exception, const char *format, ...) __attribute__((format(printf, 2, 3)));
void front_check(int error, const char *message);          /* throws a broker's error, unless it is 0 */
const char *front_exception(int error);                    /* the full name of Java's class for a broker's error */
const char *front_message(int error, const char *message); /* the broker's message, or Java's sentence for the error */

#endif
