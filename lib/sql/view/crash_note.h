/* Keeps a view that crashes the process from doing so for ever. Any thread. */
#ifndef CNK_VIEW_CRASH_NOTE_H
#define CNK_VIEW_CRASH_NOTE_H

#include <pthread.h>
#include <stdbool.h>

#include <chronik/io.h>

#include "platform/io/system.h"

enum { VIEW_CRASHES_MAX = 3 };

typedef struct view_crash_entry {
    uint32_t run, count; /* 0: it is unused */
} view_crash_entry;

typedef struct view_crash_note { /* zeroed at first, except for the mutex */
    pthread_mutex_t mutex;
    const char *dir; /* NULL: the file has not been read */
    chronik_file *file;
    size_t file_entries;
    view_crash_entry running[CNK_VIEW_THREADS], found[CNK_VIEW_THREADS]; /* now; at the start */
} view_crash_note;

/* Notes that the run with this hash begins. False, once: the process has ended within it VIEW_CRASHES_MAX times. */
bool cnk_view_crash_note_set(view_crash_note *note, const chronik_io *io, const char *dir, uint32_t run);
void cnk_view_crash_note_clear(view_crash_note *note, const chronik_io *io, uint32_t run);

#endif
