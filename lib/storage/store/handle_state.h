/* What handle.c and handle_open.c share. */
#ifndef CNK_STORE_HANDLE_STATE_H
#define CNK_STORE_HANDLE_STATE_H

#include <stdatomic.h>

#include "storage/store/handle.h"

typedef struct view {
    const chronik_store *store;
    const atomic_bool *given_up; /* may be NULL */
} view;

struct chronik_store {
    uint32_t process;
    atomic_uint refs;
    chronik_store_ops ops;
    void *self;
    void (*release)(void *self);
    view own;
    cnk_conf *conf; /* NULL: the host has supplied the store */
    void (*conf_free)(cnk_conf *conf);
    char *url;
};

chronik_store *cnk_store_handle_new(void); /* with one reference. Returns NULL without memory */

#endif
