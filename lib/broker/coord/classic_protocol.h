/* The subscriptions and assignments that classic consumers exchange. They name topics, so an image translates them, and
 * leaves out the topics that it lacks. Any thread. */
#ifndef CNK_COORD_CLASSIC_PROTOCOL_H
#define CNK_COORD_CLASSIC_PROTOCOL_H

#include "broker/coord/assignment.h"
#include "replication/meta/meta.h"

typedef struct cnk_classic_codec {
    const cnk_meta_image *image;
    cnk_copier memory;
    /* These stay set. */
    bool unreadable; /* malformed bytes, or an assignment with user data */
    bool left_out;
} cnk_classic_codec;

typedef struct cnk_classic_subscription { /* its texts are borrowed from the bytes */
    cnk_names topics;
    cnk_assignment owned;
    cnk_text rack;
} cnk_classic_subscription;

cnk_classic_subscription cnk_classic_subscription_read(cnk_classic_codec *codec, cnk_text bytes);
cnk_assignment cnk_classic_assignment_read(cnk_classic_codec *codec, cnk_text bytes);
cnk_text cnk_classic_subscription_write(cnk_classic_codec *codec, cnk_names topics);
/* In the version of the member's subscription, which may be empty. */
cnk_text cnk_classic_assignment_write(cnk_classic_codec *codec, cnk_assignment set, cnk_text subscription);

#endif
