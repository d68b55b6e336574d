/* The state that a real thread has for itself: its stack, its registers, errno, and the library's thread-local data. */
#ifndef WORLD_CONTEXT_H
#define WORLD_CONTEXT_H

#include "world/world.h"

enum { STACK_BYTES = 16 << 20, THREAD_LOCAL_BYTES_MAX = 256 };

typedef struct context {
    void (*entry)(void); /* NULL once it has begun */
    void *registers[5];  /* of __builtin_setjmp */
    const void *stack;
    size_t stack_bytes;
    char *deepest; /* its frames lie above this */
    char thread_locals[THREAD_LOCAL_BYTES_MAX];
} context;

/* Finds the library's data. The caller's own context is one of zeros. */
void contexts_begin(void);

/* Prepares a context whose first switch calls `entry`, which must not return. */
void context_init(context *c, void (*entry)(void));

/* Takes back the stack of a context that does not run. */
void context_free(context *c);

/* Goes on in `to`. Returns when another context switches to `from`. */
void context_switch(context *from, context *to);

/* Tells whether the address is that of a static variable. All processes share those. */
bool is_global(const void *address);

#endif
