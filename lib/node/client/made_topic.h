/* The warning that a reader has made its topic, whose name may be mistyped. Any thread. */
#ifndef CNK_CLIENT_MADE_TOPIC_H
#define CNK_CLIENT_MADE_TOPIC_H

#include "node/runtime/runtime.h"
#include "node/runtime/state.h"

static inline void cnk_client_warn_of_made_topic(cnk_runtime *rt, const char *reader, cnk_text topic) {
    cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                    "a %s has made the topic '%.*s', which did not exist. Check the name, or create the topic first",
                    reader, (int)topic.len, topic.p);
}

#endif
