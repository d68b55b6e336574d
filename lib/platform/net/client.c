/* See client.h. */
#include "platform/net/client.h"

#include "platform/base/mem.h"

void cnk_net_label_replace(cnk_net_label *label, cnk_text text) {
    cnk_net_label_free(label);
    label->p = text.len > 0 ? cnk_malloc(text.len) : NULL;
    if (!label->p) return;

    memcpy(label->p, text.p, text.len);
    label->len = text.len;
}

void cnk_net_label_free(cnk_net_label *label) {
    cnk_free(label->p);
    *label = (cnk_net_label){0};
}
