/* Keeps a view that crashes the process from doing so for ever. The views' thread. */
#ifndef CNK_VIEW_CRASH_NOTE_H
#define CNK_VIEW_CRASH_NOTE_H

#include <stdbool.h>

#include <chronik/io.h>

enum { VIEW_CRASHES_MAX = 3 };

typedef struct view_crash_note { /* zeroed at first */
    const char *dir;             /* NULL: the file has not been read */
    chronik_file *file;
    uint32_t run, crashes; /* as found at the start */
} view_crash_note;

/* Notes that the run with this hash begins. False, once: the process has ended within it VIEW_CRASHES_MAX times. */
bool cnk_view_crash_note_set(view_crash_note *note, const chronik_io *io, const char *dir, uint32_t run);
void cnk_view_crash_note_clear(view_crash_note *note, const chronik_io *io, uint32_t run);

#endif
