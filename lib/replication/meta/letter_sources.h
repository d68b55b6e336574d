/* The marks of a default dead-letter topic: one option for each topic whose jobs it has copies of. Nobody has chosen who may
 * read those copies, so reading them also needs READ on each such topic. A mark is never removed. Any thread. */
#ifndef CNK_META_LETTER_SOURCES_H
#define CNK_META_LETTER_SOURCES_H

#include <stdbool.h>
#include <string.h>

#define CNK_LETTER_SOURCE "errors.deadletterqueue.source." /* and the topic's name */

/* Returns the topic that an option of this name marks, or NULL if it is no mark. */
static inline const char *cnk_meta_letter_source(const char *option) {
    return strncmp(option, CNK_LETTER_SOURCE, strlen(CNK_LETTER_SOURCE)) == 0 ? option + strlen(CNK_LETTER_SOURCE)
                                                                              : NULL;
}

#endif
