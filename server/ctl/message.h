/* Building and reading the structs of protocol/messages.h. An array there has `items` and `count`. */
#ifndef CTL_MESSAGE_H
#define CTL_MESSAGE_H

#include "broker/protocol/messages.h"

/* Returns a C string as a request's string; NULL is null. Ends the program if it is too long. */
cnk_kafka_string ctl_string(const char *text);
/* Returns a response's string, or "" for null. Its `data` is a C string too, and NULL for null. */
static inline const char *ctl_chars(cnk_kafka_string s) { return s.data ? s.data : ""; }

/* Returns the items with room for one more. Their memory lasts until the next CTL_ASK has ended. */
void *ctl_items_grow(void *old, int32_t count, size_t size);

/* Appends an item with these initializers to an array of a request. */
#define CTL_PUSH(array, ...)                                                                                           \
    do {                                                                                                               \
        (array).items = ctl_items_grow((array).items, (array).count, sizeof *(array).items);                           \
        (array).items[(array).count] = (__typeof__(*(array).items)){__VA_ARGS__};                                      \
        (array).count++;                                                                                               \
    } while (0)
#define CTL_PUSH_STRING(array, text) CTL_PUSH(array, text, ctl_string(text).len)
#define CTL_LAST(array) ((array).items[(array).count - 1])

/* Loops over an array, which may be null, with a pointer to each item. */
#define CTL_EACH(it, array)                                                                                            \
    for (const __typeof__(*(array).items) *(it) = (array).items;                                                       \
         (array).count > 0 && (it) < (array).items + (array).count; (it)++)

#endif
