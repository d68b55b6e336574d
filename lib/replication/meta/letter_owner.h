/* The user who has set a group's dead-letter topic. It is a hidden option of the group: "TOPIC HOST PRINCIPAL". Earlier
 * releases keep it unread while they change the topic, so it counts only for its own TOPIC. Any thread. */
#ifndef CNK_META_LETTER_OWNER_H
#define CNK_META_LETTER_OWNER_H

#include "replication/meta/group_config.h"

#define CNK_GROUP_LETTER_OWNER "errors.deadletterqueue.owner"

typedef struct cnk_letter_owner { /* borrowed from the image */
    cnk_text principal;           /* with a NUL behind it */
    cnk_text host;
    cnk_text both; /* "HOST PRINCIPAL" */
} cnk_letter_owner;

/* Finds the owner of the group's letters to this topic. Returns false if there is none. */
bool cnk_meta_letter_owner(const cnk_meta_image *image, cnk_text group, const char *topic, cnk_letter_owner *ret_owner);

#endif
