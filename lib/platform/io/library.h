/* Libraries that are opened on first use, and not linked: a program that does not use them starts without them, and
 * runs where they are not installed. The build needs no headers of theirs: a module that uses one declares the
 * functions that it calls. */
#ifndef CNK_IO_LIBRARY_H
#define CNK_IO_LIBRARY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include <chronik/error.h>

typedef struct cnk_library_function {
    const char *name;
    size_t at; /* the offset of the function's pointer in `to` */
} cnk_library_function;

typedef struct cnk_library {
    const char *const
        *files;          /* as the loader knows them (libcurl.so.4), ended by NULL; the first that is there is taken */
    const char *missing; /* the message if no file is found: the library's purpose, and what to install */
    const cnk_library_function *functions;
    size_t function_count;
    void *to; /* a struct of pointers to functions */
    int (*begin)(
        void); /* called once, after the pointers are there; 0, or the library will not do. NULL: nothing to do */
    atomic_bool loaded; /* false to begin with */
} cnk_library;

/* Opens the library unless it is open, and keeps it until the process ends. Returns 0 or EUNSUPPORTED, after which it
 * may be tried again. Any thread. */
int cnk_library_load(cnk_library *library, chronik_error *err);

#endif
