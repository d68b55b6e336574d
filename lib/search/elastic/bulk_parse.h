/* Reads the body of Elasticsearch's _bulk. No I/O; any thread. */
#ifndef CNK_ELASTIC_BULK_PARSE_H
#define CNK_ELASTIC_BULK_PARSE_H

#include <chronik/error.h>

#include "platform/base/bytes.h"
#include "platform/base/mem.h"

typedef struct cnk_elastic_bulk_item {
    const char *action;  /* a constant: index, create, update or delete */
    const char *index;   /* "": it names none */
    cnk_text id;         /* p NULL: it has none */
    cnk_text document;   /* points into the body. It is a JSON object, unless the item is refused */
    const char *refusal; /* why the item cannot be stored; NULL: it can */
    bool bad_document;   /* the refusal is about the document, and not about the action */
} cnk_elastic_bulk_item;

typedef struct cnk_elastic_bulk_items { /* in the order of the body */
    cnk_elastic_bulk_item *at;
    size_t count;
} cnk_elastic_bulk_items;

typedef enum cnk_elastic_bulk_option {
    CNK_ELASTIC_BULK_OTHER,      /* the name is no option of Elasticsearch that is known here */
    CNK_ELASTIC_BULK_NO_EFFECT,  /* the value asks for nothing that is left undone */
    CNK_ELASTIC_BULK_NOT_OFFERED /* the option is only taken with another value */
} cnk_elastic_bulk_option;

/* Judges an action's member, or a parameter of the address. */
cnk_elastic_bulk_option cnk_elastic_bulk_option_of(cnk_text name, cnk_text value);

/* Reads all items into the arena. `index` is borrowed, and stands for those that name none. Returns 0, or
 *  - EINVAL: the lines cannot be told apart as items, or there are none. The error names the line;
 *  - ETOOLARGE: there are more than `items_max`;
 *  - ENOMEM. */
int cnk_elastic_bulk_parse(cnk_text body, const char *index, size_t items_max, cnk_arena *arena, chronik_error *err,
                           cnk_elastic_bulk_items *ret_items);

#endif
